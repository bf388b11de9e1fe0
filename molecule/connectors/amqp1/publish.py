"""The `amqp1.publish` operation, which sends one message per document."""

import base64
import json
import time
from collections.abc import Mapping
from decimal import Decimal
from functools import partial
from typing import Any, Final

from molecule import sdk
from molecule.connectors.amqp1._addresses import (
    JMS_BROKERS,
    Destination,
    address_of,
    chosen_field,
    reply_capability,
)
from molecule.connectors.amqp1._codec import Decoder, Symbol, Timestamp, UByte, UInt, encode
from molecule.connectors.amqp1._composites import composite, describe
from molecule.connectors.amqp1._incoming import DEFAULT_PRIORITY
from molecule.connectors.amqp1.connector import Amqp1
from molecule.sdk import Field
from molecule.sdk.messaging import ForwardedValues

_ID_BYTES_MAX: Final = 128
"""The limit of Service Bus."""
_BYTES: Final = "application/octet-stream"
_TTL_MS_MAX: Final = 49 * 86_400_000
"""The whole days that fit in AMQP's 32-bit field."""
_LONG: Final = range(-(2**63), 2**63)
_BINARY_FORMATS: Final = ("bytes", "excel", "parquet", "avro", "protobuf")
_PROPERTIES: Final = ("subject", "correlation_id", "reply_to", "group_id")


@sdk.operation(
    "amqp1.publish",
    sdk.Spec(
        title="Publish a message",
        search_terms=("send", "jms"),
        summary="Publish each document to a queue or topic, and wait until the broker accepts it.",
        fields={
            "queue": Field.template("Queue to publish to.", required=False),
            "topic": Field.template(
                "Topic to publish to, instead of a queue. On RabbitMQ, an exchange.", required=False
            ),
            "address": Field.template(
                "Address in the broker's own syntax, such as the `reply_to` of a received "
                "message, instead of a queue or topic. Use it only for replies: Artemis creates "
                "an unknown address as a topic without subscribers, which loses the message.",
                required=False,
            ),
            **sdk.CONTENT,
            "send_as": Field.choice(
                "Kind of message, as JMS names it. `auto` sends UTF-8 text as a text message, "
                "except to Service Bus and RabbitMQ, and anything else as bytes.",
                ("auto", "text", "bytes", "map"),
                default="auto",
            ),
            "headers": Field.template(
                "Application properties, as a map of names to strings, numbers or booleans.",
                default={},
            ),
            "subject": Field.template(
                "Subject: the JMS type, or the routing key for a RabbitMQ exchange.", required=False
            ),
            "correlation_id": Field.template(
                "ID of a related message, such as the request that this one answers.",
                required=False,
            ),
            "reply_to": Field.template("Queue that replies should be sent to.", required=False),
            "group_id": Field.template(
                "JMS message group, or Service Bus session ID.", required=False
            ),
            "priority": Field.integer("Message priority.", default=DEFAULT_PRIORITY, maximum=9),
            "expires": Field.duration(
                "How long the broker keeps the message if it is not consumed."
            ),
            "persistent": Field.boolean("Keep the message across broker restarts.", default=True),
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: connection failure, or the broker is throttling. "
            "transient.unknown: no confirmation, or a rejection after which the message may be "
            "stored. permanent: destination not found, access denied, or message too large."
        ),
        across_failover=(
            "A message that may have been published is not resent. The message ID is the "
            "effect key, which stays the same across retries. If the broker or its consumers "
            "deduplicate by ID, set `effect_key` and `target_honours_key` to allow a retry."
        ),
        messaging_system="amqp",
        example=sdk.Example(
            config="""
                type: amqp1.publish
                connection: broker
                queue: orders.${country}
                headers: {source: shop}
            """,
            given=({"country": "at"},),
            gives=(
                (
                    "publish to the queue orders.at",
                    {
                        "queue": "orders.at",
                        "content": b'{"country":"at"}',
                        "headers": {"source": "shop"},
                        "properties": {},
                    },
                ),
            ),
        ),
    ),
)
class Amqp1Publish(sdk.Capabilities, standard=True):
    """Publishes a message. Its effect is `once`, because brokers do not deduplicate by default."""

    writes = sdk.Writes(sdk.WriteKind.SEND, is_queued=True)
    effect = sdk.Effect.ONCE
    default_output = "keep"

    def __init__(self, config: sdk.Config) -> None:
        self._kind = chosen_field(config, "queue", "topic", "address")
        self._name = config.template(self._kind)
        self._content = sdk.Content(config)
        self.fails_alone = self._content.has_schema
        self._headers = config.template("headers")
        self._properties = {name: config.template(name) for name in _PROPERTIES if config.has(name)}
        self._priority = UByte(config.integer("priority"))
        self._persistent = config.boolean("persistent")
        self._ttl_ms = UInt(config.duration_ms("expires")) if config.has("expires") else None
        if self._ttl_ms is not None and not 0 < self._ttl_ms <= _TTL_MS_MAX:
            raise sdk.InvalidConfig("expires: must be between 1 ms and 49 days")
        self._send_as, format_ = config.text("send_as"), config.text("format")
        if self._send_as == "map" and format_ != "json":
            raise sdk.InvalidConfig("send_as: `map` sends the fields of an object; remove `format`")
        is_utf8 = format_.startswith("json") or config.text("charset") in ("utf-8", "ascii")
        if format_ in _BINARY_FORMATS or not is_utf8:
            if self._send_as == "text":
                raise sdk.InvalidConfig("send_as: `text` needs a text format in UTF-8; use `bytes`")
            self._send_as = "bytes"

    def prepare(self, document: sdk.Document, context: sdk.StepContext) -> sdk.Request:
        """Build the request from the destination, body, headers and properties."""
        names, kind = context.names, self._kind
        name = self._name.text(document, names)
        if not name:
            raise sdk.data_error(f"{kind}: must not be empty", field=kind)
        content, media_type = self._content.encode(document, names)
        if self._send_as == "map" and not (
            media_type.endswith("json") and content.startswith(b"{")
        ):
            raise sdk.data_error(
                "send_as: `map` requires the value to be an object", field="send_as"
            )
        forwarded = ForwardedValues(names)
        headers = _check_headers(self._headers.value(document, names), forwarded)
        properties = {key: each.text(document, names) for key, each in self._properties.items()}
        if "correlation_id" in properties:
            properties["correlation_id"] = forwarded.restore(properties["correlation_id"])
        body = {kind: name, "content": content, "headers": headers, "properties": properties}
        if media_type != self._content.media_type:
            body["media_type"] = media_type
        if encoded := {
            header: base64.b64decode(original)
            for header, original in forwarded.facts.get("encoded_headers", {}).items()
            if header in headers and forwarded.has_header(header, headers[header])
        }:
            body["encoded_headers"] = encoded
        if kind == "address" and (capability := reply_capability(name, forwarded.facts)):
            body["capability"] = capability
        return sdk.Request(f"publish to the {kind} {name}", body)

    async def perform(
        self, client: Amqp1, request: sdk.Request, call: sdk.CallContext
    ) -> sdk.Reply:
        """Publish, and wait until the broker has taken responsibility for the message."""
        body = request.body
        routing_key = body["properties"].get("subject", "") if self._kind == "topic" else ""
        destination = Destination(
            self._kind, body[self._kind], routing_key, body.get("capability", "")
        )
        await client.publish(destination, partial(self._encode, body, call), call)
        return sdk.Reply(detail=f"{request.target}: {len(body['content'])} bytes")

    def _encode(self, body: Mapping[str, Any], call: sdk.CallContext, broker: str) -> bytes:
        now_ms = time.time_ns() // 1_000_000
        properties = {name: value for name, value in body["properties"].items() if value}
        properties["message_id"] = sdk.short_id(call.effect_key, bytes_max=_ID_BYTES_MAX)
        properties["creation_time"] = Timestamp(now_ms)
        if self._ttl_ms is not None:
            properties["absolute_expiry_time"] = Timestamp(now_ms + self._ttl_ms)
        if reply_to := properties.get("reply_to"):
            properties["reply_to"] = address_of(broker, Destination("queue", reply_to))
        value = self._body_value(body["content"], broker, body.get("media_type", ""))
        if isinstance(value, bytes):
            # JMS brokers turn bytes with a textual content type into a text message.
            is_jms = broker in JMS_BROKERS
            media_type = body.get("media_type", self._content.media_type)
            properties["content_type"] = Symbol(_BYTES if is_jms else media_type)
        header = {"durable": self._persistent, "priority": self._priority, "ttl": self._ttl_ms}
        originals = {
            name: Decoder(each).read() for name, each in body.get("encoded_headers", {}).items()
        }
        sections = (
            composite("header", **header),
            composite("properties", **properties),
            describe("application-properties", {**call.trace, **body["headers"], **originals}),
            describe("data" if isinstance(value, bytes) else "amqp-value", value),
        )
        return b"".join(map(encode, sections))

    def _body_value(self, content: bytes, broker: str, media_type: str) -> Any:
        if self._send_as == "map":
            return json.loads(content, parse_int=_exact_integer, parse_float=_exact_fraction)
        is_text = broker in JMS_BROKERS and media_type != _BYTES
        if self._send_as == "bytes" or (self._send_as == "auto" and not is_text):
            return content
        try:
            return content.decode()
        except UnicodeDecodeError:  # An HL7 message can declare its own charset.
            message = "send_as: the content is not UTF-8, so it needs `send_as: bytes`"
            raise sdk.data_error(message, field="send_as") from None


def _check_headers(headers: Any, forwarded: ForwardedValues) -> dict[str, Any]:
    if not isinstance(headers, dict):
        raise sdk.data_error("headers: must be a map of names to values", field="headers")
    for name, value in headers.items():
        is_copied_null = value is None and forwarded.has_header(name, None)
        if not is_copied_null and not isinstance(value, str | int | float):
            message = f"headers.{name}: must be a string, a number or a boolean"
            raise sdk.data_error(message, field="headers")
    return {
        str(name): str(value) if isinstance(value, int) and int(value) not in _LONG else value
        for name, value in forwarded.restore(headers).items()
    }


def _exact_integer(digits: str) -> int | str:
    return int(digits) if len(digits) <= 20 and int(digits) in _LONG else digits


def _exact_fraction(digits: str) -> float | str:
    return float(digits) if Decimal(repr(float(digits))) == Decimal(digits) else digits
