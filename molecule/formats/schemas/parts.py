"""Use a part of a schema as a schema of its own."""

from functools import lru_cache

from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.schema_files import NamedSchema
from molecule.formats.schemas.sources import Loaded
from molecule.model.types.shapes import Shape


@lru_cache(maxsize=64)
def part_of(schema: Schema, shape: Shape) -> Schema:
    """Return the schema for one of the shapes in `schema`."""
    return schema if shape is schema.shape else NamedSchema(schema.name, Loaded(shape, {}))


def items_of(schema: Schema) -> Schema:
    """Return the schema of the items of a list, and any other schema as it is."""
    return part_of(schema, schema.shape.items or schema.shape)
