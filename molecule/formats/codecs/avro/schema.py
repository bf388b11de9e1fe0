"""A compiled Avro schema, and the loader of `.avsc` files."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import cached_property, lru_cache
from typing import Any, Self

import orjson

from molecule.formats.codecs.avro.binary import BinaryCodec
from molecule.formats.codecs.avro.derived_schemas import schema_of_shape
from molecule.formats.codecs.avro.encoding import Encoders
from molecule.formats.codecs.avro.resolution import Resolvers
from molecule.formats.codecs.avro.types import NO_DEFAULT, AvroType, parse_type
from molecule.formats.codecs.codec import Codec
from molecule.formats.codecs.errors import Undecodable
from molecule.formats.codecs.scalars import Convert
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.sources import Loaded, text_of
from molecule.model.errors import InvalidConfig
from molecule.model.types import shapes
from molecule.model.types.shapes import LazyFields, Shape


class AvroSchema(Codec):
    """A schema, given as JSON with that of its references. Raises `InvalidConfig`."""

    def __init__(self, text: str | bytes, references: Iterable[str] = ()) -> None:
        try:
            source, referenced = orjson.loads(text), list(map(orjson.loads, references))
            self.text = orjson.dumps(source).decode()
        except (orjson.JSONDecodeError, orjson.JSONEncodeError) as error:
            raise InvalidConfig(f"the Avro schema is not valid JSON: {error}") from None
        self.type = parse_type(source, referenced)
        self.shape = _shape(self.type, {})
        try:
            self._to_raw = Encoders().of(self.type)
        except RecursionError:
            raise InvalidConfig("the Avro schema is nested too deeply") from None

    @cached_property
    def binary(self) -> BinaryCodec:
        """The encoding of raw values, which needs the `avro` extra."""
        return BinaryCodec(self.type)

    def parse(self, content: bytes) -> Any:
        """Return the raw value. Raises `Undecodable`."""
        source = self.binary.open(content)
        raw = self.binary.read(source)
        if left := len(content) - source.tell():
            raise Undecodable(
                f"{left} bytes follow the Avro value, so it was written with another schema"
            )
        return raw

    def resolver(self, reader: Self) -> Convert:
        """Return the function from a raw value to the document value of `reader`."""
        return Resolvers().of(self.type, reader.type)

    def serialize(self, value: Any) -> bytes:
        """Encode a document value. Raises `Misfit`."""
        return self.binary.write(self._to_raw(value))


@lru_cache(maxsize=64)
def avro_of(schema: Schema) -> AvroSchema:
    """Return a schema's Avro source, or else derive one from its shape. Raises `InvalidConfig`."""
    if isinstance(schema.native, AvroSchema):
        return schema.native
    return AvroSchema(orjson.dumps(schema_of_shape(schema.shape, schema.name)))


def load(path: str, _options: Mapping[str, str], files: Mapping[str, bytes]) -> Loaded:
    """Read an `.avsc` file. Raises `InvalidConfig`."""
    text = text_of(path, files)
    try:
        schema = AvroSchema(text)
    except InvalidConfig as error:
        raise InvalidConfig(f"{path}: {error.message}") from None
    return Loaded(schema.shape, {path: text}, schema)


def _shape(type_: AvroType, records: dict[AvroType, LazyFields]) -> Shape:
    branches, shape = type_.branches, shapes.UNKNOWN
    if type_.tags:
        tagged = {tag: _shape(branch, records) for branch, tag in type_.tags.items()}
        shape = shapes.object_of(tagged)
    elif type_.kind == "union" and len(branches) == 1:
        shape = _shape(branches[0], records)
    elif type_.kind == "record":
        fields = records.setdefault(type_, LazyFields(lambda: _fields(type_, records)))
        shape = shapes.object_of(fields, name=type_.label)
    elif type_.kind == "array":
        items = _shape(type_.members[0], records)
        shape = shapes.list_of(items, type="jsonb" if items.type == "jsonb" else "")
    elif type_.kind == "map":
        shape = Shape(type="jsonb")
    elif type_.declared:
        constraints = {"enum": list(type_.symbols)} if type_.symbols else {}
        shape = shapes.scalar(type_.declared, constraints=constraints)
    return replace(shape, nullable=type_.is_nullable)


def _fields(record: AvroType, records: dict[AvroType, LazyFields]) -> dict[str, Shape]:
    return {
        name: replace(
            _shape(field.type, records),
            required=field.default is NO_DEFAULT and not field.type.is_nullable,
            description=field.doc,
        )
        for name, field in record.fields.items()
    }
