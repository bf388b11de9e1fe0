"""The `kafka.publish` operation, which waits for all in-sync replicas."""

import asyncio
from typing import Any

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import sends_in_order
from molecule.connector_base.support.body_writer import BodyWriter
from molecule.connector_base.support.brokers import CONTENT, MESSAGE_ID, Content
from molecule.connector_base.support.forwarded_values import ForwardedValues, header_pairs
from molecule.connector_base.support.target_errors import no_answer
from molecule.connectors.kafka.connector import Kafka
from molecule.connectors.kafka.keys import KEY_FIELDS, key_settings
from molecule.connectors.kafka.producer import Message
from molecule.connectors.kafka.registry.serializer import MODES, Serializer
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig
from molecule.model.types.field_types import NO_TYPES


@operation(
    "kafka.publish",
    Spec(
        title="Publish a message",
        main_fields=("key", "content", "format", "headers"),
        search_terms=("send", "produce"),
        summary="Publish each document to a topic.",
        fields={
            "topic": Field.template("Topic to publish to."),
            "key": Field.template(
                "Message key. Messages with the same key keep their order.", required=False
            ),
            "partition": Field.template(
                "Partition number. By default the message key selects the partition.",
                required=False,
            ),
            **CONTENT,
            **KEY_FIELDS,
            "registry": Field.choice(
                "Use of the connection's [schema registry](avro-protobuf.md#schema-registry): "
                "`register` the step's schema, `lookup` its ID only, or write with the subject's "
                "`latest` version. `auto` is `register` for Avro and Protobuf if there is a "
                "registry, and otherwise `none`.",
                MODES,
                default="auto",
            ),
            "subject": Field.template(
                "Registry subject of the message value. Default: `TOPIC-value`.", required=False
            ),
            "tombstone": Field.expression(
                "Condition under which the message has no value, which deletes its `key` from a "
                "compacted topic.",
                required=False,
            ),
            "headers": Field.template("Message headers, as a map of names to strings.", default={}),
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: no leader, too few replicas, topic not found, or "
            "schema registry unavailable. "
            "transient.unknown: no acknowledgement before the timeout, despite "
            "resending. permanent: credentials rejected, or access denied. limit: "
            "message too large. data: a value that the format cannot represent, or "
            "partition not found."
        ),
        across_failover=(
            "The message is not resent, unless `effect: idempotent` is set. Consumers "
            "can deduplicate by the `message-id` header."
        ),
        messaging_system="kafka",
        example=Example(
            config="""
                type: kafka.publish
                connection: orders
                topic: late-flights
                key: ${flight}
                headers: {carrier: "${carrier}"}
            """,
            given=({"flight": "UA15", "carrier": "UA"},),
            gives=(
                (
                    "publish to late-flights",
                    {
                        "topic": "late-flights",
                        "key": b"UA15",
                        "partition": None,
                        "headers": {"carrier": "UA"},
                        "content": b'{"flight":"UA15","carrier":"UA"}',
                    },
                ),
            ),
        ),
    ),
)
class KafkaPublish(Capabilities, standard=True):
    """Publishes a message and outputs its topic, partition and offset."""

    effect = Effect.ONCE
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._topic = config.template("topic")
        self._key = config.optional_template("key")
        self.writes = sends_in_order(self._key, self._topic)
        self._partition = config.optional_template("partition")
        self._content = Content(config, may_use_registry=True)
        self._subject = config.optional_template("subject")
        mode = config.text("registry")
        key_format, key_schema = key_settings(config)
        self._values = Serializer(self._content.writer, mode)
        self._keys = Serializer(BodyWriter(key_format, key_schema), mode)
        self._has_text_keys = key_format == "text"
        self._uses_registry = self._values.uses_registry or self._keys.uses_registry
        self.waits_out_outages = self._uses_registry
        self.fails_alone = self._content.has_schema or self._uses_registry or key_schema is not None
        if mode not in ("auto", "none") and not self._uses_registry:
            raise InvalidConfig("registry: applies only to the formats avro, protobuf and json")
        if self._subject is not None and not self._values.uses_registry:
            raise InvalidConfig("subject: the value does not use the registry; set `registry`")
        self._headers = config.template("headers")
        self._tombstone = config.optional_expression("tombstone")
        if self._tombstone is not None and self._key is None:
            raise InvalidConfig("tombstone: requires `key`, which names the record to delete")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the topic, key, partition, headers and body."""
        names = context.names
        topic = self._topic.text(document, names)
        forwarded = ForwardedValues(names)
        headers = forwarded.repeatable_headers(self._headers.value(document, names))
        if MESSAGE_ID in headers:
            raise data_error(
                f"headers.{MESSAGE_ID}: is reserved for the effect key", field="headers"
            )
        is_tombstone = self._tombstone is not None and self._tombstone.is_true(document, names)
        body = {
            "topic": topic,
            "key": self._prepare_key(self._key.value(document, names), forwarded)
            if self._key
            else None,
            "partition": _partition_number(self._partition.value(document, names))
            if self._partition
            else None,
            "headers": forwarded.restore(headers),
            "content": None if is_tombstone else self._prepare_value(document, names),
        }
        if self._subject is not None:
            body["subject"] = self._subject.text(document, names)
        return Request(f"publish to {topic}", body)

    def _prepare_value(self, document: Document, names: Names) -> Any:
        if self._values.uses_registry:
            return self._values.prepare(*self._content.value(document, names))
        return self._content.write(document, names)

    def _prepare_key(self, value: Any, forwarded: ForwardedValues) -> Any:
        if self._has_text_keys or value is None:
            return _encode_key(value, forwarded)
        return self._keys.prepare(value, NO_TYPES)

    async def _serialize(self, client: Kafka, body: Any, call: CallContext) -> Any:
        """Return the request's body with the final bytes of its key and value."""
        topic, registry = body["topic"], client.registry
        subject = body.get("subject") or f"{topic}-value"
        # If the step's own timeout expired here, the unsent message would be in doubt.
        left_s = min(call.timeout_s, call.deadline - asyncio.get_running_loop().time())
        try:
            async with asyncio.timeout(left_s / 2):
                key = await self._keys.finish(body["key"], registry, f"{topic}-key")
                content = await self._values.finish(body["content"], registry, subject)
        except TimeoutError:
            raise no_answer("the schema registry timed out", "unreachable", sent=False) from None
        return {**body, "key": key, "content": content}

    async def perform(self, client: Kafka, request: Request, call: CallContext) -> Reply:
        """Publish the message and wait until all in-sync replicas have stored it."""
        body = request.body
        if self._uses_registry:
            body = await self._serialize(client, body, call)
        headers = {**call.trace, **body["headers"], MESSAGE_ID: call.effect_key}
        message = Message(
            body["topic"],
            body["content"],
            body["key"],
            body["partition"],
            tuple(
                (name, value.encode() if isinstance(value, str) else value)
                for name, value in header_pairs(headers)
            ),
        )
        partition, offset = await client.publish(message, call)
        detail = f"{message.topic}/{partition}: {offset}"
        return Reply(({"topic": message.topic, "partition": partition, "offset": offset},), detail)


def _encode_key(value: Any, forwarded: ForwardedValues) -> bytes | None:
    if value is None and forwarded.is_keyless:
        return None
    value = forwarded.restore(value)
    if isinstance(value, bytes):
        return value
    if isinstance(value, bool) or not isinstance(value, str | int):
        raise data_error("key: must be a string, an integer or bytes", field="key")
    return str(value).encode()


def _partition_number(value: Any) -> int:
    text = str(value)
    if isinstance(value, bool) or not text.isascii() or not text.isdigit():
        raise data_error("partition: must be a non-negative integer", field="partition")
    return int(text)
