"""Derive a shape from a JSON Schema.

A shape cannot express every rule. Alternatives become one object with the fields of all, or an
unknown value, and the JSON Schema itself checks the rest.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final
from urllib.parse import unquote

from molecule.formats.schemas import scalars, shape_limits
from molecule.formats.schemas.json_schema_writer import FORMATS
from molecule.model.errors import InvalidConfig
from molecule.model.types import shapes
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import CONSTRAINTS, LazyFields, Shape

Part = Mapping[str, Any]

_STRINGS: Final = {name: family for family, name in FORMATS.items() if family is not Family.FLOAT}
_JSON_TYPES: Final = {
    str: "string",
    bool: "boolean",
    int: "integer",
    dict: "object",
    list: "array",
    type(None): "null",
}
_ALL_TYPES: Final = frozenset({*_JSON_TYPES.values(), "number"})
_CONSTRAINED: Final = {
    "string": ("pattern", "min_length", "max_length"),
    "number": tuple(scalars.BOUNDS),
    "integer": tuple(scalars.BOUNDS),
    "array": ("min_items", "max_items"),
}
_OBJECT_KEYWORDS: Final = frozenset({"properties", "required", "oneOf", "anyOf"})
_VISITS_MAX: Final = 10 * shape_limits.FIELDS_MAX


def from_json_schema(schema: Any, root: Any = None, *, is_request: bool = False) -> Shape:
    """Return the shape of a JSON Schema. References resolve in `root`, by default the schema.

    A request need not have a required field that is `readOnly`.
    """
    return _Reader(schema if root is None else root, is_request=is_request).shape([schema])


def resolve_pointer(root: Any, reference: str) -> Any:
    """Return the target of a reference such as `#/$defs/Line`, or None."""
    if reference != "#" and not reference.startswith("#/"):
        return None
    for part in unquote(reference).split("/")[1:]:
        if isinstance(root, list):
            root = {str(index): item for index, item in enumerate(root)}
        key = part.replace("~1", "/").replace("~0", "~")
        root = root.get(key) if isinstance(root, dict) else None
    return root


class _Reader:
    def __init__(self, root: Any, *, is_request: bool) -> None:
        self._is_request = is_request
        self._root = root
        self._objects: dict[tuple[int, ...], LazyFields] = {}
        self._visits = 0

    def shape(self, schemas: Sequence[Any], *, required: bool = False, depth: int = 0) -> Shape:
        """Return the shape of values that match all these schemas."""
        parts = self._parts(schemas)
        merged = {key: value for part in reversed(parts) for key, value in part.items()}
        allowed = _ALL_TYPES.intersection(*(self._types(schema, ()) for schema in schemas))
        kind = _single_type(allowed, merged)
        attributes: dict[str, Any] = {
            "required": required and not (self._is_request and merged.get("readOnly")),
            "nullable": "null" in allowed,
            "description": str(merged.get("description") or ""),
            "constraints": _constraints(merged, kind),
        }
        if kind == "object":
            relevant = [part for part in parts if part.keys() & _OBJECT_KEYWORDS]
            key = tuple(map(id, relevant))
            fields = self._objects.setdefault(key, LazyFields(lambda: self._fields(relevant)))
            is_closed = merged.get("additionalProperties") is False
            return shapes.object_of(
                fields if key else {},
                is_open=not is_closed or "patternProperties" in merged,
                name=str(merged.get("$ref", "")).rpartition("/")[2].strip("#"),
                **attributes,
            )
        if kind == "array":
            is_uniform = "prefixItems" not in merged and depth < shape_limits.DEPTH_MAX
            items = [part["items"] for part in parts if "items" in part and is_uniform]
            return shapes.list_of(self.shape(items, depth=depth + 1), **attributes)
        if allowed & {"object", "array"}:
            return Shape(**attributes)
        return shapes.scalar(_family(kind, merged), **attributes)

    def _conjuncts(self, schema: Part) -> list[Any]:
        self._visits += 1
        if self._visits > _VISITS_MAX:
            raise InvalidConfig(shape_limits.TOO_LARGE)
        target = [resolve_pointer(self._root, str(schema["$ref"]))] if "$ref" in schema else []
        return [*target, *_listed(schema, "allOf")]

    def _types(self, schema: Any, enclosing: tuple[int, ...]) -> frozenset[str]:
        """Return the JSON types that a schema allows."""
        if not isinstance(schema, dict) or id(schema) in enclosing:
            return _ALL_TYPES
        if len(enclosing) > shape_limits.DEPTH_MAX:
            raise InvalidConfig(shape_limits.TOO_DEEP)
        enclosing = (*enclosing, id(schema))
        types = _ALL_TYPES
        if "type" in schema:
            types = frozenset(map(str, _listed(schema, "type") or [schema["type"]]))
        elif choices := _choices(schema):
            types = frozenset(_JSON_TYPES.get(type(choice), "number") for choice in choices)
        if "number" in types:
            types |= {"integer"}
        for part in self._conjuncts(schema):
            types &= self._types(part, enclosing)
        if options := _alternatives(schema):
            types &= {name for option in options for name in self._types(option, enclosing)}
        return types | {"null"} if schema.get("nullable") is True else types

    def _parts(self, schemas: Sequence[Any]) -> list[Part]:
        """Return the schemas that every value other than null must match."""
        parts: dict[int, Part] = {}
        pending = list(reversed(schemas))
        while pending:
            schema = pending.pop()
            if isinstance(schema, dict) and id(schema) not in parts:
                parts[id(schema)] = schema
                options = _non_null(schema)
                pending += options if len(options) == 1 else ()
                pending += reversed(self._conjuncts(schema))
        return list(parts.values())

    def _fields(self, parts: Sequence[Part]) -> dict[str, Shape]:
        required = dict.fromkeys(str(name) for part in parts for name in _listed(part, "required"))
        declared: dict[str, list[Any]] = {}
        for name, schema in _properties(parts):
            declared.setdefault(name, []).append(schema)
        options = self._parts([option for part in parts for option in _alternatives(part)])
        optional: dict[str, list[Any]] = {}
        for name, schema in _properties(options):
            optional[name] = [schema] if optional.get(name, [schema]) == [schema] else []
        for name in (*optional, *required):
            declared.setdefault(name, optional.get(name, []))
        if len(declared) > shape_limits.FIELDS_MAX:
            raise InvalidConfig(shape_limits.TOO_LARGE)
        return {name: self.shape(one, required=name in required) for name, one in declared.items()}


def _listed(schema: Part, keyword: str) -> list[Any]:
    value = schema.get(keyword)
    return value if isinstance(value, list) else []


def _choices(schema: Part) -> list[Any]:
    return [schema["const"]] if "const" in schema else _listed(schema, "enum")


def _alternatives(schema: Part) -> list[Any]:
    return _listed(schema, "oneOf") or _listed(schema, "anyOf")


def _non_null(schema: Part) -> list[Any]:
    options = _alternatives(schema)
    return [one for one in options if not (isinstance(one, dict) and one.get("type") == "null")]


def _properties(parts: Sequence[Part]) -> Iterator[tuple[str, Any]]:
    for part in parts:
        if isinstance(part.get("properties"), dict):
            yield from part["properties"].items()


def _single_type(allowed: frozenset[str], merged: Part) -> str:
    if allowed == _ALL_TYPES:
        return "object" if "properties" in merged else "array" if "items" in merged else ""
    types = allowed - ({"null", "integer"} if "number" in allowed else {"null"})
    return next(iter(types)) if len(types) == 1 else ""


def _family(kind: str, merged: Part) -> Family:
    form = "byte" if merged.get("contentEncoding") == "base64" else str(merged.get("format"))
    if kind == "string":
        # Normalizing a date or a UUID could break a rule about its exact text.
        is_literal = merged.keys() & {"enum", "const", "pattern"}
        return Family.TEXT if is_literal else _STRINGS.get(form, Family.TEXT)
    if kind == "number":
        return Family.FLOAT if form in ("float", "double") else Family.DECIMAL
    return {"integer": Family.INTEGER, "boolean": Family.BOOLEAN}.get(kind, Family.UNKNOWN)


def _constraints(merged: Part, kind: str) -> dict[str, Any]:
    limits = {name: merged.get(CONSTRAINTS[name]) for name in _CONSTRAINED.get(kind, ())}
    result = {name: limit for name, limit in limits.items() if not isinstance(limit, bool | None)}
    choices = [choice for choice in _choices(merged) if choice is not None]
    is_plain = all(_JSON_TYPES.get(type(choice)) == kind for choice in choices)
    if choices and is_plain and kind in ("string", "integer"):
        result["enum"] = choices
    return result
