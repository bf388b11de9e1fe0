"""The `schema` field that all readers and writers share."""

from typing import Any, Final, Protocol, runtime_checkable

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.formats.layouts import Layout, XmlLayout, read_layout
from molecule.formats.records import ReadOptions
from molecule.formats.schemas.json_schema import Schema
from molecule.model.types.shapes import UNKNOWN, Shape

SCHEMA: Final = Field.schema(
    "Schema of one record, which gives its fields their types and order. A record that does not "
    "fit fails alone. See [formats](formats.md#schemas)."
)


def schema_of(config: Config) -> Schema | None:
    """Return a component's schema, if it has one."""
    schema: Schema | None = config.anything("schema") if "schema" in config else None
    return schema


def record_schema(schema: Schema, layout: Layout | None) -> Schema:
    """Return the schema of one record, given a schema that may describe the whole file."""
    from molecule.formats.schemas.parts import items_of

    if isinstance(layout, XmlLayout) and layout.binding is not None:
        return layout.binding.schema
    return schema if schema.kind == "avro" else items_of(schema)


@runtime_checkable
class ReadsRecords(Protocol):
    """A reader or trigger that can convert each record to a schema."""

    record_schema: Schema | None


def record_schema_of(component: object) -> Schema | None:
    """Return the schema to which a component converts each record that it reads."""
    return component.record_schema if isinstance(component, ReadsRecords) else None


@runtime_checkable
class ParsesRows(Protocol):
    """A reader or trigger that sets aside the rows which it cannot parse."""

    row_options: ReadOptions | None
    """The format, layout and schema with which a corrected row is read."""


def record_shape(format_: str, layout: Any, schema: Schema | None) -> Shape:
    """Return the shape of the records that a component with these fields reads or writes."""
    if schema is None:
        return UNKNOWN
    return record_schema(schema, read_layout(format_, layout, schema)).shape
