"""Convert between Singer's JSON Schemas and the types that travel with documents.

Whole values alone make a field `integer` only on request. A target keeps a column's first type,
and would round the fractions of later runs.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.sdk import programs
from molecule.sdk.programs import Family, FieldTypes, Values

_INFERRED: Final = (
    ("boolean", Values.BOOLEAN),
    ("integer", Values.INT64 | Values.UNSIGNED_INTEGER),
    ("number", Values.NUMBER),
    ("object", Values.OBJECT),
    ("array", Values.LIST),
    ("string", Values.ANY),
)
_TYPES: Final = {
    Family.BOOLEAN: "boolean",
    Family.INTEGER: "integer",
    Family.FLOAT: "number",
    Family.DECIMAL: "number",
}
_FORMATS: Final = {
    Family.DATE: "date",
    Family.TIMESTAMP_WITH_ZONE: "date-time",
    Family.TIMESTAMP: "date-time",
    Family.DECIMAL: "singer.decimal",
}
_PENDING_MAX: Final = 256


class SchemaBuilder:
    """Derives a JSON Schema that accepts all added values, without keeping them."""

    def __init__(self) -> None:
        self._seen = Values.NONE
        self._pending: list[Any] = []
        """The latest values, because classifying many at once is faster."""
        self._families: set[Family] = set()
        self._fields: dict[str, SchemaBuilder] = {}
        self._items: SchemaBuilder | None = None

    def add_object(self, value: Mapping[str, Any], types: FieldTypes) -> None:
        """Add an object whose fields have these declared types."""
        self._seen |= Values.OBJECT
        for name, item in value.items():
            if name not in self._fields:
                self._fields[name] = SchemaBuilder()
            self._fields[name].add(item, types.get(name, ""))

    def add(self, value: Any, declared: str) -> None:
        """Add a value. A declared type that does not hold it counts as unknown."""
        if declared:
            family = programs.parse_type(declared).family
            self._families.add(family if programs.have_form(family, (value,)) else Family.UNKNOWN)
        elif value is not None:
            self._families.add(Family.UNKNOWN)
        self._pending.append(value)
        if len(self._pending) == _PENDING_MAX:
            self._seen |= programs.classify(self._pending)
            self._pending.clear()
        if isinstance(value, dict):
            self.add_object(value, programs.unnest(declared))
        elif isinstance(value, list):
            self._items = self._items or SchemaBuilder()
            for item in value:
                self._items.add(item, declared.removesuffix("[]"))

    def schema(self) -> dict[str, Any]:
        """Return the schema. A field with only nulls and no declared type is a string."""
        family = next(iter(self._families)) if len(self._families) == 1 else Family.UNKNOWN
        seen = self._seen | programs.classify(self._pending)
        types = {programs.infer(one, _INFERRED) for one in seen} or {_TYPES.get(family, "string")}
        # Some targets store `number` as a float, which would round long identifiers.
        is_long = Values.LARGE_INTEGER in seen and seen & Values.NUMBER in Values.INT63
        is_identifier = family is Family.UNKNOWN and is_long
        is_whole = "number" not in types and (family is Family.INTEGER or is_identifier)
        if "integer" in types and not is_whole:
            types = types - {"integer"} | {"number"}
        schema: dict[str, Any] = {"type": [*sorted(types), "null"]}
        if types == {"string"} and family in _FORMATS:
            schema["format"] = _FORMATS[family]
        if "object" in types:
            schema["properties"] = {name: field.schema() for name, field in self._fields.items()}
        if self._items is not None:
            schema["items"] = self._items.schema()
        return schema


def declared_types(schema: Any, records: Sequence[Mapping[str, Any]]) -> FieldTypes:
    """Return the types in a tap's schema, without those that its records contradict."""
    fields = schema.get("properties") if isinstance(schema, dict) else None
    types = {}
    for name, field in fields.items() if isinstance(fields, dict) else ():
        for family in _families_of(field) if isinstance(field, dict) else ():
            if programs.have_form(family, (record.get(name) for record in records)):
                types[name] = family.value
                break
    return types


def _families_of(field: Mapping[str, Any]) -> list[Family]:
    listed = field["type"] if isinstance(field.get("type"), list) else [field.get("type")]
    types = [name for name in listed if name != "null"]
    if types == ["string"]:
        return [family for family, name in _FORMATS.items() if name == field.get("format")]
    if types == ["number"]:
        return [Family.DECIMAL]
    return [family for family, name in _TYPES.items() if types == [name]]
