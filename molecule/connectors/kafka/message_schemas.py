"""Decode the keys of Kafka messages, and find the registered schemas of their values."""

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.connectors.kafka.keys import KEY_FIELDS, key_settings
from molecule.connectors.kafka.registry.client import RegistryClient
from molecule.connectors.kafka.registry.deserializer import Deserializer
from molecule.formats.binary.layout import BINARY_FORMATS
from molecule.formats.binary.messages import BinaryMessages
from molecule.formats.codecs.errors import Misfit, Undecodable
from molecule.formats.schema_field import schema_of
from molecule.formats.schemas.json_schema import Schema
from molecule.model.codec import lossless_json
from molecule.model.codec.payload import encode_value
from molecule.model.errors import InvalidConfig
from molecule.triggers.messages import Message, TimeSlicer

if TYPE_CHECKING:
    from aiokafka import ConsumerRecord

SCHEMA_FIELDS: Final = {
    **KEY_FIELDS,
    "registry": Field.choice(
        "`auto` reads schema IDs if the connection has a "
        "[schema registry](avro-protobuf.md#schema-registry). `none` is for a topic without them.",
        ("auto", "none"),
        default="auto",
    ),
}


class KafkaSchemas:
    """Applies `SCHEMA_FIELDS` to messages."""

    def __init__(self, config: Config) -> None:
        self._value = config.text("format"), schema_of(config)
        self._key_format, self._key_schema = key_settings(config)
        self._bare_keys = BinaryMessages(self._key_format, None, self._key_schema)
        self._uses_registry = config.text("registry") == "auto"
        self._orders_by_key = config.optional_text("partitioned") == "key"
        if not self._uses_registry:
            self.check(None)

    def check(self, registry: RegistryClient | None) -> None:
        """Raise `InvalidConfig` if no message could be read with these settings."""
        for prefix, (format_, schema) in {"": self._value, "key_": self._key}.items():
            if registry is None and format_ in BINARY_FORMATS:
                try:
                    BinaryMessages(format_, None, schema).check_schema()
                except InvalidConfig as error:
                    fix = "or use the connection's registry_url"
                    raise InvalidConfig(f"{prefix}{error.message}, {fix}") from None

    @property
    def _key(self) -> tuple[str, Schema | None]:
        return self._key_format, self._key_schema

    async def apply(
        self,
        registry: RegistryClient | None,
        records: Sequence["ConsumerRecord"],
        messages: list[Message],
    ) -> list[Message]:
        """Return the messages with decoders. Raises `StepError` if the registry is unavailable."""
        registry = registry if self._uses_registry else None
        if registry is None and self._key_format == "text":
            return messages
        keys, values = Deserializer(registry, *self._key), Deserializer(registry, *self._value)
        result, time_slicer = [], TimeSlicer()
        for record, message in zip(records, messages, strict=True):
            await time_slicer.give()
            result.append(
                await _with_decoder(values, record, await self._with_key(keys, record, message))
            )
        return result

    async def _with_key(
        self, keys: Deserializer, record: "ConsumerRecord", message: Message
    ) -> Message:
        if record.key is None or self._key_format == "text":
            return message
        header = dict(record.headers).get("__key_schema_id")
        try:
            _, size, decode = await keys.resolve(record.key, header, f"{record.topic}-key")
            if self._key_format == "json":
                key = _json_key(record.key[size:], self._key_schema)
            else:
                key, _ = (decode or self._bare_keys.read)(record.key[size:])
        except (Misfit, Undecodable) as error:
            return replace(message, problem=f"the key cannot be read: {error}")
        # The bytes include the schema ID, which may change while the key stays the same.
        text = key if isinstance(key, str) else encode_value(key).decode()
        return replace(
            message,
            facts={**message.facts, "key": key},
            key=message.key and text,
            ordering_key=text if self._orders_by_key else message.ordering_key,
        )


async def _with_decoder(
    values: Deserializer, record: "ConsumerRecord", message: Message
) -> Message:
    if message.is_tombstone or message.problem:
        return message
    header = dict(record.headers).get("__value_schema_id")
    try:
        schema_id, size, decode = await values.resolve(
            message.content, header, f"{record.topic}-value"
        )
    except Undecodable as error:
        return replace(message, problem=f"the message cannot be read: {error}")
    if schema_id is None:
        return message
    facts = {**message.facts, "schema_id": schema_id.id}
    return replace(message, facts=facts, prefix_bytes=size, decode=decode)


def _json_key(content: bytes, schema: Schema | None) -> Any:
    try:
        key = lossless_json.loads(content)
    except ValueError as error:
        raise Undecodable(f"invalid JSON: {error}") from None
    key, mismatches = schema.attempt(key) if schema else (key, ())
    if mismatches:
        raise Undecodable(str(mismatches[0]))
    return key
