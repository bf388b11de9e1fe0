"""A schema that every format can hold, and files with its records."""

from typing import Any

from molecule.config import Limits
from molecule.definition.syntax import safe_yaml
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.value_reader import ValueReader
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.schema_files import load_named
from molecule.formats.writing import write
from molecule.sdk.testing import installed_components

ITEM = """
xml: {record: items/item}
fields:
  sku: {type: text, required: true, format: {width: 6}}
  count: {type: integer, format: {width: 6}}
  price: {type: "decimal(8,2)", format: {width: 10}}
  active: {type: boolean, format: {width: 5}}
  day: {type: date, format: {width: 10}}
"""
ITEM_TYPES = {
    "sku": "text",
    "count": "bigint",
    "price": "numeric(8,2)",
    "active": "boolean",
    "day": "date",
}


def named(text: str, xsd: str = "") -> Schema:
    return load_named("item", {"schemas/item.yaml": text.encode(), "schemas/a.xsd": xsd.encode()})


def item(at: int) -> dict[str, Any]:
    return {"sku": f"{at:05}", "count": at, "price": at + 0.5, "active": True, "day": "2025-01-02"}


def item_file(format_: str, count: int, *, bad: int = -1) -> bytes:
    """Return a file in which the item at index `bad` has a price with three places."""
    rows = [item(at) | ({"price": "1.234"} if at == bad else {}) for at in range(count)]
    return write_with(rows, format_, named(ITEM.replace("decimal(8,2)", "text")))


def read_with(content: bytes, format_: str, schema: Schema, layout: Any = None) -> list[Any]:
    options = ReadOptions(format_, layout=read_layout(format_, layout, schema), schema=schema)
    return list(read([content], options))


def write_with(value: Any, format_: str, schema: Schema, layout: Any = None) -> bytes:
    return write(value, format_, layout=read_layout(format_, layout, schema), schema=schema)


def component_with(type_: str, fields: str, schema: str = ITEM) -> Any:
    """Return a step or trigger with these YAML fields, in a repository with the schema `item`."""
    registry, findings = installed_components(), Findings("", limit=9)
    component = next(one for one in registry.components() if one.type == type_)
    files = {"schemas/item.yaml": schema.encode()}
    reader = ValueReader(findings, registry.expressions, Limits(), files=files)
    node = safe_yaml.load(f"{{{fields}}}".encode(), findings, Limits())
    config = node and reader.config(node, component.spec.fields, "")
    assert not findings.errors, findings.errors
    return component.make(config)
