"""Read and write the body of a message in Avro or Protobuf, which is one bare value."""

from functools import cached_property
from typing import Any

from molecule.formats.binary.layout import (
    AVRO_MAGIC,
    BinaryLayout,
    codec_of,
    is_unresolved,
)
from molecule.formats.codecs.codec import Codec, Decode
from molecule.formats.codecs.errors import Misfit, Undecodable
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import InvalidConfig
from molecule.model.types.field_types import FieldTypes


class BinaryMessages:
    """Bodies without a schema ID. Avro without a schema is a container file, which has its own."""

    def __init__(self, format_: str, layout: Any, schema: Schema | None) -> None:
        if layout is not None:
            raise InvalidConfig(f"layout: a message in format {format_} has none; remove `layout`")
        self.layout = BinaryLayout(format_, schema)
        self.writes_files = format_ == "avro" and schema is None

    def check_schema(self) -> None:
        """Raise `InvalidConfig` unless the settings are enough without a registry."""
        if not self.writes_files and not is_unresolved(self.layout.schema):
            codec_of(self.layout.format, self.layout.schema)

    def is_file(self, content: bytes) -> bool:
        """Return whether a body is an Avro container file."""
        return self.layout.format == "avro" and content.startswith(AVRO_MAGIC)

    def read(self, content: bytes) -> tuple[Any, FieldTypes]:
        """Return the value and its types. Raises `Undecodable`."""
        try:
            return self._decode(content)
        except (Misfit, Undecodable) as error:
            hint = "; if it starts with a schema ID, set `registry_url` on the Kafka connection"
            raise Undecodable(f"{error}{hint if content.startswith(bytes(2)) else ''}") from None

    def write(self, value: Any) -> bytes:
        """Encode a value. Raises `StepError` (data)."""
        return self._codec.encode(value, self.layout.schema)

    @cached_property
    def _codec(self) -> Codec:
        return codec_of(self.layout.format, self.layout.schema)

    @cached_property
    def _decode(self) -> Decode:
        if self.writes_files:
            raise Undecodable("the message is not an Avro container file, so it needs a `schema`")
        return self._codec.decoder(self.layout.schema)
