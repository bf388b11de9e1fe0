"""Derive an Avro schema from a declared type or a shape."""

import re
from typing import Any, Final

from molecule.formats.codecs.avro.types import NAME
from molecule.model.errors import InvalidConfig
from molecule.model.types.field_types import Family, parse
from molecule.model.types.shapes import Kind, Shape

_NARROW: Final = {
    **dict.fromkeys(("tinyint", "smallint", "integer", "int", "int2", "int4"), "int"),
    **dict.fromkeys(("real", "float4"), "float"),
}
_BY_FAMILY: Final[dict[Family, Any]] = {
    Family.BOOLEAN: "boolean",
    Family.INTEGER: "long",
    Family.FLOAT: "double",
    Family.BINARY: "bytes",
    Family.DATE: {"type": "int", "logicalType": "date"},
    Family.TIME: {"type": "long", "logicalType": "time-micros"},
    Family.UUID: {"type": "string", "logicalType": "uuid"},
}
_TIMESTAMPS: Final = {Family.TIMESTAMP: "local-timestamp", Family.TIMESTAMP_WITH_ZONE: "timestamp"}
_UNITS: Final = dict.fromkeys((0, 1, 2, 3), "millis") | dict.fromkeys((7, 8, 9), "nanos")
USUAL_PRECISION: Final = 38
_USUAL_SCALE: Final = 9


def schema_of_declared(declared: str) -> Any:
    """Return the Avro type of a declared type, which is a string if Avro has no better one."""
    family, size, scale = parse(declared)
    if family is Family.DECIMAL:
        precision, scale = (size, scale) if size else (USUAL_PRECISION, _USUAL_SCALE)
        return {"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale}
    if family in _TIMESTAMPS:
        unit = "micros" if size is None else _UNITS.get(size, "micros")
        return {"type": "long", "logicalType": f"{_TIMESTAMPS[family]}-{unit}"}
    return _NARROW.get(declared.lower()) or _BY_FAMILY.get(family, "string")


def field_entry(name: str, type_: Any) -> dict[str, Any]:
    """Return a record's field, which defaults to null if it may be null. Raises `InvalidConfig`."""
    if not NAME.fullmatch(name):
        raise InvalidConfig(
            f"format avro cannot write the field {name!r}; rename it to letters, digits and "
            "underscores, without a digit at the start"
        )
    is_nullable = isinstance(type_, list) and type_[0] == "null"
    return {"name": name, "type": type_} | ({"default": None} if is_nullable else {})


def schema_of_shape(root: Shape, name: str) -> Any:
    """Return the Avro schema for the conformed values of a shape. Raises `InvalidConfig`."""
    names: dict[int, str] = {}

    def optional(shape: Shape, path: str, *, is_optional: bool) -> Any:
        return ["null", describe(shape, path)] if is_optional else describe(shape, path)

    def describe(shape: Shape, path: str) -> Any:
        if shape.items is not None:
            items = optional(shape.items, path, is_optional=shape.items.nullable)
            return {"type": "array", "items": items}
        if shape.kind is Kind.SCALAR and shape.type:
            return schema_of_declared(shape.type)
        if shape.kind is not Kind.OBJECT:
            raise InvalidConfig(f"schema: format avro needs a type for {path}, which has none")
        if id(shape.fields) in names:
            return names[id(shape.fields)]
        # The name does not depend on other fields, so that later versions stay compatible.
        label = re.sub(r"\W|^(?=\d)", "_", path[0].upper() + path[1:], flags=re.ASCII)
        while label in names.values():
            label += "_"
        names[id(shape.fields)] = label
        fields = [
            field_entry(
                key, optional(one, f"{path}.{key}", is_optional=one.nullable or not one.required)
            )
            for key, one in shape.fields.items()
        ]
        return {"type": "record", "name": label, "fields": fields}

    return describe(root, name or "Record")
