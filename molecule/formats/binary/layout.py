"""The settings of Avro and Protobuf files. The codecs are imported on first use."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from molecule.formats.layout_validation import SettingsReader
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import InvalidConfig

if TYPE_CHECKING:
    from molecule.formats.codecs.codec import Codec

BINARY_FORMATS: Final = ("avro", "protobuf")
AVRO_MAGIC: Final = b"Obj\x01"
AVRO_CODECS: Final = ("deflate", "snappy", "zstandard", "bzip2", "xz", "none")


@dataclass(frozen=True, slots=True)
class BinaryLayout:
    """The settings of either format. Its reader and writer apply `schema` themselves."""

    format: str
    schema: Schema | None = None
    codec: str = AVRO_CODECS[0]
    is_delimited: bool = True
    """False if a Protobuf file is one message without a length."""


def binary_layout(format_: str, value: Any, schema: Schema | None) -> BinaryLayout:
    """Validate the `layout` field. Raises `InvalidConfig`."""
    settings = SettingsReader({} if value is None else value, "layout")
    settings.reject_unknown("codec" if format_ == "avro" else "delimited")
    if format_ == "protobuf" and not is_unresolved(schema):
        codec_of(format_, schema)
    if schema is not None and schema.kind not in BINARY_FORMATS:
        from molecule.formats.schemas.parts import items_of

        schema = items_of(schema)
    codec = settings.choice("codec", AVRO_CODECS, AVRO_CODECS[0])
    return BinaryLayout(format_, schema, codec, settings.boolean("delimited", default=True))


def is_unresolved(schema: Schema | None) -> bool:
    """Return whether only the name is known, because a process is checked without its files."""
    return schema is not None and bool(schema.name) and not schema.files


def codec_of(format_: str, schema: Schema | None) -> "Codec":
    """Return the encoding that a schema has in a format. Raises `InvalidConfig`."""
    if schema is not None and format_ == "avro":
        from molecule.formats.codecs.avro.schema import avro_of

        return avro_of(schema)
    if schema is None or schema.kind != "protobuf":
        raise InvalidConfig(
            "schema: format protobuf needs a schema with a `protobuf` source, which has the "
            "field numbers; create one with `molecule schema import`"
        )
    codec: Codec = schema.native
    return codec
