"""Convert the items of lists and maps, adding each item's position to its `Misfit`."""

from collections.abc import Collection, Iterable
from typing import Any

from molecule.formats.codecs.errors import Misfit
from molecule.formats.codecs.scalars import Convert


def convert_items(convert: Convert, items: Iterable[Any]) -> list[Any]:
    """Convert each item."""
    converted: list[Any] = []
    try:
        converted.extend(map(convert, items))
    except Misfit as misfit:
        raise misfit.within(len(converted)) from None
    return converted


def convert_values(convert: Convert, entries: Any) -> dict[str, Any]:
    """Convert each value of a map."""
    converted = {}
    for key, value in to_object(entries).items():
        try:
            converted[key] = convert(value)
        except Misfit as misfit:
            raise misfit.within(key) from None
    return converted


def to_list(value: Any) -> list[Any]:
    """Accept a list or its only item, which is how an expression returns a list of one."""
    if value is None:
        raise Misfit(value, "a list")
    return value if isinstance(value, list) else [value]


def to_object(value: Any, names: Collection[str] | None = None) -> dict[str, Any]:
    """Accept an object that has no fields other than `names`."""
    if not isinstance(value, dict):
        raise Misfit(value, "an object")
    if names is not None and (unknown := value.keys() - names):
        name = min(unknown)
        raise Misfit(value[name], "no value, because the schema has no such field").within(name)
    return value
