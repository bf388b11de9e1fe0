"""The fields that give the keys of Kafka messages a format, in the trigger and the publisher."""

from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import InvalidConfig

KEY_FIELDS: Final = {
    "key_format": Field.choice(
        "Format of the message key.", ("text", "json", "avro", "protobuf"), default="text"
    ),
    "key_schema": Field.schema("Name of the [schema](schemas.md) of the message key."),
}


def key_settings(config: Config) -> tuple[str, Schema | None]:
    """Return the format and schema of the keys. Raises `InvalidConfig`."""
    if config.has("key_schema") and config.text("key_format") == "text":
        raise InvalidConfig("key_schema: requires a `key_format` of json, avro or protobuf")
    return config.text("key_format"), config.anything("key_schema")
