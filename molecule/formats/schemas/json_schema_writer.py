"""Describe a shape as a JSON Schema (draft 2020-12)."""

from typing import Any, Final

from molecule.formats.schemas import field_lists, scalars
from molecule.model.types import conversions, field_types
from molecule.model.types.exact_number import exact_integer
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import CONSTRAINTS, Kind, Shape

FORMATS: Final = {
    Family.DATE: "date",
    Family.TIME: "time-local",
    Family.TIME_WITH_ZONE: "time",
    Family.TIMESTAMP: "date-time-local",
    Family.TIMESTAMP_WITH_ZONE: "date-time",
    Family.INTERVAL: "duration",
    Family.UUID: "uuid",
    Family.BINARY: "byte",
    Family.FLOAT: "double",
}
_TYPES: Final = {
    Family.BOOLEAN: ["boolean"],
    Family.INTEGER: ["integer"],
    Family.DECIMAL: ["number"],
    Family.FLOAT: ["number"],
    Family.UNKNOWN: ["string", "number", "boolean"],
}
_FLOAT_EXPONENT_MAX: Final = 300


def to_json_schema(root: Shape, ref_prefix: str = "#/$defs/") -> dict[str, Any]:
    """Return a JSON Schema of conformed values. Types with several uses are in `$defs`."""
    shared = field_lists.shared_types(root)

    def members(shape: Shape) -> dict[str, Any]:
        properties = {name: describe(one) for name, one in shape.fields.items()}
        schema: dict[str, Any] = {"properties": properties}
        if required := [name for name, one in shape.fields.items() if one.required]:
            schema["required"] = required
        return schema if shape.is_open else schema | {"additionalProperties": False}

    def describe(shape: Shape) -> dict[str, Any]:
        types, schema = [], _keywords(shape)
        if shape.items is not None:
            types, schema["items"] = ["array"], describe(shape.items)
        elif shape.kind is Kind.OBJECT:
            types, named = ["object"], shared.get(id(shape.fields))
            schema |= {"$ref": ref_prefix + named[0]} if named else members(shape)
        elif shape.kind is Kind.SCALAR and shape.family is not Family.JSON:
            types = _TYPES.get(shape.family, ["string"])
        if not types:
            return schema if shape.nullable else schema | {"not": {"type": "null"}}
        types = [*types, "null"] if shape.nullable else types
        return {"type": types if len(types) > 1 else types[0], **schema}

    definitions = {name: members(shape) for name, shape in shared.values()}
    return describe(root) | ({"$defs": definitions} if definitions else {})


def _keywords(shape: Shape) -> dict[str, Any]:
    family, size, scale = field_types.parse(shape.type)
    schema: dict[str, Any] = {"description": shape.description} if shape.description else {}
    if family in FORMATS:
        schema["format"] = FORMATS[family]
    if family is Family.DECIMAL and size is not None and size <= _FLOAT_EXPONENT_MAX:
        schema["multipleOf"] = float(f"1e-{scale}")
        schema["exclusiveMinimum"] = exact_integer(-(10 ** (size - scale)))
        schema["exclusiveMaximum"] = exact_integer(10 ** (size - scale))
    for name, limit in scalars.constraints_of(shape).items():
        if name == "enum":
            convert = conversions.converter(shape.type or Family.JSON)
            choices = [convert(choice) for choice in limit if choice is not None]
            schema["enum"] = [*choices, None] if shape.nullable else choices
        elif name not in scalars.BOUNDS:
            schema[CONSTRAINTS[name]] = limit
        elif family in scalars.NUMERIC:
            schema[CONSTRAINTS[name]] = conversions.converter(Family.DECIMAL)(limit)
    return schema
