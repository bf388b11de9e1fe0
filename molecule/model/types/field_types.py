"""Interpret the types that fields have at their source, which their JSON values do not show.

A declared type is an SQL type name as PostgreSQL or DuckDB spells it, or "" if it is unknown. An
object, or a list of objects, declares the types of its own fields as JSON text; see `nest`. A list
of scalars that is not an SQL array declares their type in the same way, as that of the field `[]`.

Invariant: a type never changes a value. A string whose type is binary is the base64 form of bytes.
"""

import datetime as dt
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from enum import StrEnum
from functools import lru_cache
from typing import Any, Final, NamedTuple

import orjson

from molecule.model.types.absent_fields import ABSENT, shared_entry
from molecule.model.types.exact_number import FLOATS

FieldTypes = Mapping[str, str]
"""The declared types of an object's fields. Many documents share one mapping."""
NO_TYPES: Final[FieldTypes] = {}


class Family(StrEnum):
    """A group of types that differ only in size. Its value is the widest usual type."""

    UNKNOWN = ""
    TEXT = "text"
    BOOLEAN = "boolean"
    INTEGER = "bigint"
    DECIMAL = "numeric"
    FLOAT = "double precision"
    BINARY = "bytea"
    DATE = "date"
    TIME = "time"
    TIME_WITH_ZONE = "timetz"
    TIMESTAMP = "timestamp"
    TIMESTAMP_WITH_ZONE = "timestamptz"
    INTERVAL = "interval"
    UUID = "uuid"
    JSON = "jsonb"


class FieldType(NamedTuple):
    """A parsed type. `size` is a decimal's digits, a time's fractional digits or a length."""

    family: Family
    size: int | None = None
    scale: int = 0


BINARY: Final = Family.BINARY.value
CALCULATED: Final = "calculated"
"""A decimal without an SQL type, such as a product. A writer infers its type from the values."""
FIXED_SCALE: Final = "dec("
"""Starts the type of a number that is written with all its places. No source uses this synonym."""
ESCAPED_TEXT: Final = "char varying"
"""The type of HTML or XML whose text is already escaped. No source uses this synonym."""
_SCALARS: Final = "[]"
NOT_NULL: Final = frozenset({"json not null", "jsonb not null"})
"""The types whose null is the JSON value `null`, and not SQL's NULL."""
_NAMED: Final = {
    name: FieldType(family)
    for family, names in {
        Family.TEXT: f"varchar,character varying,character,bpchar,char,{ESCAPED_TEXT}",
        Family.BOOLEAN: "bool",
        Family.INTEGER: "tinyint,smallint,integer,int,int2,int4,int8,utinyint,usmallint,uinteger",
        Family.DECIMAL: "decimal,dec,hugeint,uhugeint",
        Family.FLOAT: "real,float,float4,float8,double",
        Family.BINARY: "blob",
        Family.DATE: "date",
        Family.TIME: "time without time zone",
        Family.TIME_WITH_ZONE: "time with time zone",
        Family.TIMESTAMP: "timestamp without time zone,timestamp_s,timestamp_ms",
        Family.TIMESTAMP_WITH_ZONE: "timestamp with time zone",
        Family.INTERVAL: "interval",
        Family.UUID: "uuid",
        Family.JSON: ",".join(("json", *NOT_NULL)),
    }.items()
    for name in (family.value, *names.split(","))
} | {
    "ubigint": FieldType(Family.DECIMAL, 20),
    "timestamp_ns": FieldType(Family.TIMESTAMP, 9),
    "time_ns": FieldType(Family.TIME, 9),
}
_MODIFIERS: Final = re.compile(r"\(([0-9]{1,8})(?:, ?(-?[0-9]{1,4}))?\)")
_DATE: Final = r"\d{4}-\d\d-\d\d"
_TIME: Final = r"([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d{1,6})?"
_FORMS: Final = {
    Family.TEXT: r"(?s).*",
    Family.BINARY: "",
    Family.DECIMAL: r"-?(0|[1-9]\d*)(\.\d+)?",
    Family.DATE: _DATE,
    Family.TIME: _TIME,
    Family.TIMESTAMP: f"{_DATE}[T ]{_TIME}",
    Family.TIMESTAMP_WITH_ZONE: rf"{_DATE}[T ]{_TIME}(Z|[-+]\d\d:\d\d)",
    Family.UUID: r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}",
}
_CLASSES: Final[Mapping[Family, tuple[type, ...]]] = {
    Family.BOOLEAN: (bool,),
    Family.DECIMAL: (int, *FLOATS),
    Family.FLOAT: (*FLOATS,),
    Family.BINARY: (bytes,),
    Family.JSON: (dict, list),
}
_MICROSECOND_DIGITS: Final = 6


@lru_cache(maxsize=1024)
def parse(declared: str) -> FieldType:
    """Return the family and size of a declared type. Arrays and objects are `UNKNOWN`."""
    named = _NAMED.get(_MODIFIERS.sub("", declared, count=1).lower())
    if named is None:
        return FieldType(Family.UNKNOWN)
    modifiers = _MODIFIERS.search(declared)
    if modifiers is None:
        return named
    size, scale = int(modifiers[1]), int(modifiers[2] or 0)
    return FieldType(named.family, max(size - min(scale, 0), scale), max(scale, 0))


def is_binary(declared: str) -> bool:
    """Return whether the strings of this type stand for bytes."""
    return parse(declared).family is Family.BINARY


def is_decimal(declared: str) -> bool:
    """Return whether the values of this type compare and calculate as exact numbers."""
    return declared == CALCULATED or parse(declared).family is Family.DECIMAL


def is_timestamp(declared: str) -> bool:
    """Return whether the values of this type compare as points in time."""
    return parse(declared).family in (Family.TIMESTAMP, Family.TIMESTAMP_WITH_ZONE)


def not_null(declared: str) -> str:
    """Return the type of the value `null` in a JSON column of this type."""
    return "json not null" if declared.lower() == "json" else "jsonb not null"


def nullable(declared: str) -> str:
    """Reverse `not_null`, and return any other type unchanged."""
    return declared.removesuffix(" not null")


def nest(types: FieldTypes) -> str:
    """Return the declared type of an object with these fields, or of a list of such objects."""
    return orjson.dumps(types, default=dict).decode() if types else ""


@lru_cache(maxsize=256)
def unnest(declared: str) -> FieldTypes:
    """Reverse `nest`. Any other type has no fields."""
    return orjson.loads(declared) if declared.startswith("{") else NO_TYPES


@lru_cache(maxsize=256)
def list_type(declared: str) -> str:
    """Return the type of a list that a step builds from values of this type.

    Only a list of bytes is an SQL array. A writer stores any other as JSON.
    """
    if is_binary(declared.rstrip("[]")):
        return f"{BINARY}[]"
    return nest(document_types(declared))


def item_type(declared: str) -> str:
    """Return the type of the items of a list, which also applies to lists inside it."""
    if types := unnest(declared):
        return types.get(_SCALARS, declared) if len(types) == 1 else declared
    is_json = parse(declared).family is Family.JSON
    return "" if is_json else declared.rstrip("[]")


def document_types(declared: str) -> FieldTypes:
    """Return the `Document.types` of a whole value of this type."""
    scalar = declared.rstrip("[]")
    if scalar == CALCULATED:
        return {_SCALARS: scalar}
    if declared.startswith("{") or parse(scalar).family in (Family.UNKNOWN, Family.JSON):
        return unnest(declared)
    return {_SCALARS: scalar}


def own_types(value: Any, declared: str) -> FieldTypes:
    """Like `document_types`, for a known value. A scalar also keeps a JSON or unknown type."""
    if isinstance(value, dict | list) or declared.endswith(("}", "]")):
        return document_types(declared)
    return {_SCALARS: declared} if declared and type(value) is not bytes else NO_TYPES


def value_type(value: Any, types: FieldTypes) -> str:
    """Reverse `document_types`."""
    if isinstance(value, dict) or _SCALARS not in types:
        return nest(types) if isinstance(value, dict | list | None) else ""
    return list_type(types[_SCALARS]) if isinstance(value, list) else types[_SCALARS]


def admits(declared: str, defaults: Iterable[Any]) -> bool:
    """Return whether a value keeps its type in a conditional that may choose these instead.

    With `paid ?? "never"`, a later row would not fit a column that was created as a date.
    """
    family = parse(declared).family
    return family in (Family.BINARY, Family.UNKNOWN) or have_form(family, defaults)


@lru_cache(maxsize=256)
def binary_part(declared: str) -> str:
    """Return a type without everything but its binary fields, at any depth."""
    if is_binary(declared.rstrip("[]")):
        return declared
    parts = {name: binary_part(inner) for name, inner in unnest(declared).items()}
    return nest({name: part for name, part in parts.items() if part})


def completed(declared: str, other: str) -> str:
    """Return a type in which `other` supplies whatever `declared` leaves unknown."""
    own, added = unnest(declared), unnest(other)
    if not own or not added:
        return declared or other
    return nest({at: completed(own.get(at, ""), added.get(at, "")) for at in {**own, **added}})


def merged_types(types: FieldTypes, fields: Collection[str], added: FieldTypes) -> FieldTypes:
    """Return an object's types after `fields`, with the types `added`, were written to it."""
    if not types and not added:
        return NO_TYPES
    kept = {name: declared for name, declared in types.items() if name not in fields}
    return kept | {name: added[name] for name in fields if added.get(name)}


def widest(types: Collection[str]) -> str:
    """Return a type that holds the values of all these distinct types, or "" if there is none."""
    if len(types) <= 1:
        return next(iter(types), "")
    if not NOT_NULL.isdisjoint(types):
        return widest({nullable(declared).lower() for declared in types})
    if CALCULATED in types:
        family = parse(widest({*types} - {CALCULATED})).family
        if family is Family.INTEGER:
            return CALCULATED
        return family.value if family in (Family.DECIMAL, Family.FLOAT) else ""
    families = {parse(declared).family for declared in types}
    if families == {Family.INTEGER, Family.DECIMAL}:
        return Family.DECIMAL.value
    if len(families) > 1:
        return ""
    family, size = families.pop(), max(parse(declared).size or 0 for declared in types)
    is_finer = family.startswith("time") and size > _MICROSECOND_DIGITS
    return f"{family}({size})" if is_finer else family.value


def shared_type(types: Sequence[str], values: Sequence[Any]) -> str:
    """Return the type of a column, given the type of each value.

    Values without a type widen the type of the others if they have its form, and cancel it if not.
    """
    distinct = set(types)
    if len(distinct) <= 1:
        return widest(distinct)
    if any(map(unnest, distinct)):
        return nest(_shared_fields(types, values))
    if distinct & NOT_NULL:
        shared = shared_type([nullable(own).lower() for own in types], values)
        of_nulls = {own for own, value in zip(types, values, strict=True) if value is None}
        is_json = parse(shared).family is Family.JSON
        return not_null(shared) if is_json and of_nulls <= NOT_NULL else shared
    pairs = [pair for pair in zip(types, values, strict=True) if pair[1] is not None]
    shared = widest({declared for declared, _ in pairs} - {""} or distinct - {""})
    untyped = [value for declared, value in pairs if not declared]
    if not untyped or not shared:
        return shared
    if shared == CALCULATED:
        return shared if have_form(Family.DECIMAL, untyped) else ""
    family = parse(shared).family
    return widest({shared, family.value}) if have_form(family, untyped) else ""


def shared_fields(types: Sequence[FieldTypes], values: Sequence[Any]) -> FieldTypes:
    """Return the field types that hold for all these objects, given those of each."""
    if all(each is types[0] for each in types):
        return types[0] if types else NO_TYPES
    return _shared_fields([nest(each) for each in types], values)


def have_form(family: Family, values: Iterable[Any]) -> bool:
    """Return whether the family's widest type holds all these values exactly."""
    return all(value is None or _has_form(family, value) for value in values)


def _has_form(family: Family, value: Any) -> bool:
    if type(value) is int and family in (Family.INTEGER, Family.FLOAT):
        return value.bit_length() <= (63 if family is Family.INTEGER else 53)
    if not isinstance(value, str):
        return type(value) in _CLASSES.get(family, ())
    form = _FORMS.get(family)
    if form is None or not re.fullmatch(form, value, re.ASCII):
        return False
    if form.startswith(_DATE):
        try:
            dt.datetime.fromisoformat(value)
        except ValueError:
            return False
    return True


def _shared_fields(types: Sequence[str], values: Sequence[Any]) -> FieldTypes:
    objects = [
        (unnest(declared), item if type(item) is dict else {_SCALARS: item})
        for declared, value in zip(types, values, strict=True)
        for item in (value if type(value) is list else (value,))
        if type(item) is not list
    ]
    shared = {}
    for name in dict.fromkeys(name for each in dict.fromkeys(types) for name in unnest(each)):
        if name == ABSENT:
            declared = shared_entry(objects)
        else:
            cells = [item.get(name) for _, item in objects]
            declared = shared_type([own.get(name, "") for own, _ in objects], cells)
        if declared:
            shared[name] = declared
    return shared
