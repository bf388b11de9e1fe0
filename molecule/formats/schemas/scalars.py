"""Check the constraints of single values, and convert times whose zone is optional."""

import datetime as dt
import operator
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from molecule.formats.schemas.mismatch import show
from molecule.model.types import field_types
from molecule.model.types.conversions import EXPECTED, Converter, converter, to_decimal
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import Kind, Shape

Check = tuple[Callable[[Any], bool], str]

NUMERIC: Final = (Family.INTEGER, Family.DECIMAL, Family.FLOAT)
BOUNDS: Final = {
    "minimum": (operator.ge, "at least"),
    "maximum": (operator.le, "at most"),
    "exclusive_minimum": (operator.gt, "more than"),
    "exclusive_maximum": (operator.lt, "less than"),
}
LENGTHS: Final = {
    "min_length": (operator.ge, "at least", "character"),
    "max_length": (operator.le, "at most", "character"),
    "min_items": (operator.ge, "at least", "item"),
    "max_items": (operator.le, "at most", "item"),
}
_FINAL_ZONE: Final = re.compile(r"(Z|[-+][01][0-9]:[0-5][0-9])\s*$")
_ZONED: Final = {
    Family.DATE: Family.TEXT,
    Family.TIME: Family.TIME_WITH_ZONE,
    Family.TIMESTAMP: Family.TIMESTAMP_WITH_ZONE,
}
_CHOICES_SHOWN: Final = 10


def expectation(shape: Shape) -> str:
    """Return the words for a value of this shape, such as "a whole number"."""
    if shape.kind is Kind.SCALAR:
        return EXPECTED.get(shape.family, "a single value")
    return {Kind.OBJECT: "an object", Kind.LIST: "a list"}.get(shape.kind, "a value")


def has_optional_zone(shape: Shape) -> bool:
    """Return whether a date or time may have a zone or lack one, as in XML Schema."""
    xml = shape.annotations.get("xml")
    return isinstance(xml, dict) and bool(xml.get("optional_zone")) and shape.family in _ZONED


def with_optional_zone(family: Family) -> Converter:
    """Return a converter that keeps the zone of a value that has one."""
    local = converter(family)

    def convert(value: Any) -> Any:
        zone = _FINAL_ZONE.search(value) if isinstance(value, str) else None
        return local(value[: zone.start()]) + zone[1] if zone else local(value)

    return convert


def zoned_type(family: Family, values: list[str | None]) -> str:
    """Return the type of values with optional zones, which is text if no other holds them all."""
    zoned = {bool(_FINAL_ZONE.search(value)) for value in values if value}
    return str(Family.TEXT if len(zoned) > 1 else _ZONED[family] if True in zoned else family)


def constraints_of(shape: Shape) -> Mapping[str, Any]:
    """Return a shape's constraints, including the length in a type such as `varchar(20)`."""
    family, size, _ = field_types.parse(shape.type)
    if family is Family.TEXT and size is not None:
        return {"max_length": size, **shape.constraints}
    return shape.constraints


def checks(shape: Shape) -> Iterator[Check]:
    """Yield a test and an expectation for each constraint on a converted value."""
    for name, limit in constraints_of(shape).items():
        if name in LENGTHS:
            yield _length_check(name, limit)
        elif name in BOUNDS:
            yield _bound_check(name, limit, shape.family)
        elif name == "pattern":
            yield pattern_check(limit)
        elif name == "enum":
            choices = [choice for choice in limit if choice is not None]
            if shape.kind is Kind.SCALAR:
                choices = list(map(converter(shape.type), choices))
            shown = ", ".join(map(show, choices[:_CHOICES_SHOWN]))
            yield choices.__contains__, f"one of {shown}{', ...' * (len(choices) > _CHOICES_SHOWN)}"


def _length_check(name: str, limit: int) -> Check:
    compare, words, unit = LENGTHS[name]
    return (
        lambda value: not isinstance(value, str | list) or compare(len(value), limit),
        f"{words} {limit} {unit}{'' if limit == 1 else 's'}",
    )


def _bound_check(name: str, limit: Any, family: Family) -> Check:
    compare, words = BOUNDS[name]
    key: Converter = to_decimal
    bound = limit
    if family.startswith(("date", "time")):
        has_date = family.startswith(("date", "timestamp"))
        key = dt.datetime.fromisoformat if has_date else dt.time.fromisoformat
        bound = converter(family)(limit)
    bound = key(bound)
    return lambda value: compare(key(value), bound), f"{words} {limit}"


def pattern_check(pattern: str) -> Check:
    """Return the test and the expectation of a `pattern` constraint."""
    # Unlike `re`, this engine runs in linear time.
    from jsonschema_rs import RegexOptions, validator_for

    try:
        validator = validator_for({"pattern": pattern}, pattern_options=RegexOptions())
    except ValueError:
        raise ValueError("a regular expression without look-around or backreferences") from None
    return (
        lambda value: type(value) is not str or validator.is_valid(value),
        f"text that matches {pattern}",
    )
