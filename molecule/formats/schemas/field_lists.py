"""Convert between shapes and the `fields` and `types` of a schema file."""

import difflib
import re
from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.formats.schemas import scalars, shape_limits
from molecule.model.errors import InvalidConfig
from molecule.model.types import field_types, shapes, type_names
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import ANNOTATIONS, CONSTRAINTS, Kind, LazyFields, Shape

SCALAR: Final = "scalar"
"""Takes the place of a type for a field that holds any single value."""
_STRUCTURES: Final = ("type", "fields", "items")
KEYS: Final[Mapping[str, type]] = {
    **dict.fromkeys((*CONSTRAINTS, *ANNOTATIONS, "items"), object),
    **dict.fromkeys(("type", "description", "pattern"), str),
    **dict.fromkeys(("required", "nullable", "open"), bool),
    **dict.fromkeys(scalars.LENGTHS, int),
    "fields": dict,
    "enum": list,
}
_WORDS: Final = {
    str: "a string",
    bool: "true or false",
    int: "a whole number",
    dict: "a map of names to types",
    list: "a list",
}


def from_data(data: Mapping[str, Any]) -> Shape:
    """Return the shape that a schema file lists. Raises `InvalidConfig` with the fact `where`."""
    types = data.get("types", {})
    if not isinstance(types, dict):
        raise _error("types", f"must be {_WORDS[dict]}")
    root = {key: value for key, value in data.items() if key not in ("schema", "types")}
    shape = _Reader(types).shape({"nullable": False, **root}, "")
    shape_limits.check(shape)
    return shape


def reject_unknown_keys(data: Collection[str], allowed: Collection[str], where: str = "") -> None:
    """Raise `InvalidConfig` for the first key that is not allowed."""
    for key in data:
        if re.fullmatch(r"\d+\)", key):
            raise _error(where, type_names.QUOTE_HINT)
        if key not in allowed:
            raise _error(_join(where, key), f"unknown setting; {nearest(key, allowed)}")


def nearest(word: str, candidates: Collection[str]) -> str:
    """Return a hint with the closest candidate, or else with the first candidates."""
    close = difflib.get_close_matches(word, candidates, n=1)
    return f"did you mean {close[0]}?" if close else f"use one of {', '.join([*candidates][:30])}"


class _Reader:
    def __init__(self, types: Mapping[str, Any]) -> None:
        self._types = types
        self._named: dict[str, Shape] = {}

    def shape(self, data: Any, where: str, depth: int = 0) -> Shape:
        if depth > shape_limits.DEPTH_MAX:
            raise _error(where, shape_limits.TOO_DEEP)
        data = _settings(data, where)
        base = self._structure(data, where, depth)
        required = data.get("required", False)
        shape = replace(
            base,
            required=required,
            nullable=data.get("nullable", not required),
            is_open=data.get("open", base.is_open),
            description=data.get("description", base.description),
            constraints={**base.constraints, **{k: data[k] for k in data if k in CONSTRAINTS}},
            annotations={**base.annotations, **{k: data[k] for k in data if k in ANNOTATIONS}},
        )
        for name in shape.constraints:
            if name in data:
                _check_constraint(shape, name, _join(where, name))
        return shape

    def _structure(self, data: Mapping[str, Any], where: str, depth: int) -> Shape:
        if "fields" in data:
            return shapes.object_of(LazyFields(lambda: self._fields(data["fields"], where)))
        if "items" in data:
            return shapes.list_of(self.shape(data["items"], _join(where, "items"), depth + 1))
        name = data["type"]
        if name in self._types:
            if name not in self._named:
                shape = self.shape(self._types[name], f"types.{name}", depth + 1)
                self._named[name] = replace(shape, name=name)
            return self._named[name]
        if built_in := _built_in(name):
            return built_in
        if name in ("list", "array", "object"):
            hint = "write `items: TYPE` for a list, or `fields` for an object"
            raise _error(where, f"unknown type {name}; {hint}")
        raise _error(where, type_names.unknown_type(name, [SCALAR, *self._types]))

    def _fields(self, fields: Mapping[str, Any], where: str) -> dict[str, Shape]:
        if len(fields) > shape_limits.FIELDS_MAX:
            raise _error(where, shape_limits.TOO_LARGE)
        prefix = _join(where, "fields")
        return {name: self.shape(one, f"{prefix}.{name}") for name, one in fields.items()}


def _settings(data: Any, where: str) -> Mapping[str, Any]:
    if isinstance(data, str):
        return {"type": data}
    if type(data) is not dict:
        raise _error(where, "must be a type such as text, or a map with type, fields or items")
    reject_unknown_keys(data, KEYS, where)
    for key, value in data.items():
        if KEYS[key] not in (object, type(value)):
            raise _error(_join(where, key), f"must be {_WORDS[KEYS[key]]}")
    if sum(key in data for key in _STRUCTURES) != 1:
        raise _error(where, "set exactly one of type, fields (an object) and items (a list)")
    return data


def _built_in(name: str) -> Shape | None:
    declared = type_names.declared_type(name)
    family, size, scale = field_types.parse(declared)
    if family is Family.JSON:
        # It may hold JSON text from a file, which the JSON type would declare to be a string.
        return Shape()
    if size is not None and family in (Family.DECIMAL, Family.TEXT):
        is_text = family is Family.TEXT
        return shapes.scalar(f"varchar({size})" if is_text else f"numeric({size},{scale})")
    return shapes.scalar(declared) if family or name == SCALAR else None


def _applies(constraint: str, shape: Shape) -> bool:
    if constraint.endswith("_items"):
        return shape.kind is Kind.LIST
    if shape.kind in (Kind.LIST, Kind.OBJECT):
        return False
    if constraint in scalars.BOUNDS:
        return shape.family in scalars.NUMERIC or shape.family.startswith(("date", "time"))
    return constraint == "enum" or shape.family not in (*scalars.NUMERIC, Family.BOOLEAN)


def _check_constraint(shape: Shape, name: str, where: str) -> None:
    limit = shape.constraints[name]
    if not _applies(name, shape):
        raise _error(where, f"does not apply to {scalars.expectation(shape)}")
    is_text_enum = name == "enum" and shape.family is Family.TEXT
    if is_text_enum and not all(isinstance(choice, str | None) for choice in limit):
        raise _error(where, 'quote the values of a text field, as in "01"')
    try:
        list(scalars.checks(replace(shape, constraints={name: limit})))
    except ValueError as error:
        raise _error(where, f"expected {error}") from None


def type_name(shape: Shape) -> str:
    """Return the type of a scalar or unknown shape as a schema file writes it."""
    if shape.kind is Kind.UNKNOWN:
        return shape.type or "any"
    return type_names.name_of(shape.type) or SCALAR


def shared_types(root: Shape) -> dict[int, tuple[str, Shape]]:
    """Return a unique name for each object type with several uses, by the ID of its fields."""
    objects = list(shapes.object_types(root))
    uses = Counter(id(one.innermost.fields) for each, _ in objects for one in each.fields.values())
    uses[id(root.innermost.fields)] += 1
    result, taken = {}, Counter[str]()
    for shape, path in objects:
        if uses[id(shape.fields)] > 1:
            name = shape.name.rpartition("}")[2] or (path[-1] if path else "Root")
            name = re.sub(r"[^A-Za-z0-9_.]", "_", name) or "Type"
            taken[name] += 1
            is_free = taken[name] == 1 and _built_in(name) is None
            result[id(shape.fields)] = (name if is_free else f"{name}-{taken[name]}", shape)
    return result


def to_data(root: Shape) -> dict[str, Any]:
    """Reverse `from_data`."""
    shared = shared_types(root)

    def fields(shape: Shape) -> dict[str, Any]:
        return {"fields": {name: short(one) for name, one in shape.fields.items()}}

    def short(shape: Shape) -> Any:
        data = full(shape)
        return data["type"] if list(data) == ["type"] else data

    def full(shape: Shape) -> dict[str, Any]:
        flags = {"description": shape.description, "required": shape.required}
        data = {key: value for key, value in {**flags, "open": shape.is_open}.items() if value}
        if shape.nullable == shape.required:
            data["nullable"] = shape.nullable
        data |= {**shape.constraints, **shape.annotations}
        if shape.items is not None:
            return data | {"items": short(shape.items)}
        if shape.kind is not Kind.OBJECT:
            return {"type": type_name(shape), **data}
        if id(shape.fields) in shared:
            return {"type": shared[id(shape.fields)][0], **data}
        return data | fields(shape)

    types = {name: fields(shape) for name, shape in shared.values()}
    return full(replace(root, required=False, nullable=True)) | ({"types": types} if types else {})


def _join(where: str, key: str) -> str:
    return f"{where}.{key}" if where else key


def _error(where: str, message: str) -> InvalidConfig:
    return InvalidConfig(f"{where}: {message}" if where else message, where=where)
