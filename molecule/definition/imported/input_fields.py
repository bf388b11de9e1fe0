"""Derive from the schemas of an operation's inputs the types to which its values are converted."""

from collections.abc import Iterator, Mapping
from typing import Any

from molecule.component.conversions.declared_values import EACH_ITEM
from molecule.component.imported_api import SCHEMA_PREFIX, ApiOperation


def of(operation: ApiOperation, shared: Mapping[str, Any]) -> dict[str, str]:
    """Return the type of each input, and of its nested values, by dotted name."""
    inputs = operation.inputs.items()
    return {path: kind for name, x in inputs for path, kind in _types(name, x.schema, shared)}


def _types(path: str, schema: Any, shared: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    if not isinstance(schema, Mapping):
        return
    if "$ref" in schema:
        name = str(schema["$ref"]).removeprefix(SCHEMA_PREFIX)
        # A schema that contains itself is followed once.
        yield from _types(path, shared.get(name), {**shared, name: None})
        return
    declared = schema.get("type")
    kinds = sorted(set(map(str, declared if isinstance(declared, list) else [declared])) - {"null"})
    if kinds == ["number", "string"]:
        yield path, "decimal"
    elif kinds == ["string"] and schema.get("format") == "date":
        yield path, "date"
    elif declared and len(kinds) == 1:
        yield path, kinds[0]
    properties = schema.get("properties")
    for name, one in properties.items() if isinstance(properties, Mapping) else ():
        yield from _types(f"{path}.{name}", one, shared)
    yield from _types(f"{path}.{EACH_ITEM}", schema.get("items"), shared)
