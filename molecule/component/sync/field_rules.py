"""The rule of one field of a record or a line, with its expressions bound as plain functions."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any, Final

from molecule.component.conversions.declared_values import quoted_number
from molecule.model.sync.links import Values

_WITHOUT_OFFSET: Final = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?")

Reader = Callable[[Values], Any]
"""Computes a value from a record, with None for nothing. Raises `StepError`."""


@dataclass(frozen=True, slots=True)
class FieldTraits:
    """What a side knows about one of its fields. Each default means that it is unknown."""

    is_key: bool = False
    """Whether the field is the record's ID, or a part of it."""
    is_text: bool = False
    is_boolean: bool = False
    is_decimal: bool = False
    scale: int | None = None
    """The number of decimal places to which the side rounds."""
    has_zone: bool = False
    """Whether the field stores an instant, and would read a time without an offset as local."""
    locks_with: bool | int | str | None = None
    """A value that locks the record, and that a create therefore sets with a second request."""
    has_two_blanks: bool = False
    """Whether the field stores both null and the empty string, and keeps them apart."""


_UNKNOWN: Final = FieldTraits()
NO_TRAITS: Final[Mapping[str, FieldTraits]] = MappingProxyType({})
_OF_TYPE: Final = {
    "string": FieldTraits(is_text=True),
    "boolean": FieldTraits(is_boolean=True),
    "decimal": FieldTraits(is_decimal=True),
    "timestamptz": FieldTraits(has_zone=True),
}


def declared_traits(
    fields: Mapping[str, Mapping[str, Any]], lines: str = ""
) -> dict[str, FieldTraits]:
    """Return the traits of a profile's fields, which belong to the list `lines` if that is set."""
    return {
        f"{lines}[].{name}" if lines else name: _OF_TYPE[one["type"]]
        for name, one in fields.items()
        if one.get("type") in _OF_TYPE
    }


@dataclass(frozen=True, slots=True)
class FieldRule:
    """A field that both sides hold."""

    name: str
    read: tuple[Reader, Reader]
    """Each side's value in the target's terms. A reference is an ID of its own side."""
    written_as: tuple[str, str]
    """The field's name in each side's writes, or an empty string if it cannot be written there."""
    owner: int | None = None
    """The side whose value always wins, or None if both may edit the field."""
    back: Reader | None = None
    """Computes the source's value from the target's record, if it is not a plain copy."""
    ref: str = ""
    is_identifier: bool = False
    """Whether the field is listed only under `match`, so that users are not meant to edit it."""
    is_normalized: bool = False
    """Whether any value that an application stores counts as its form of the written one."""
    empty: tuple[Any, Any] = (None, None)
    """The value with which each side spells "nothing". `read` gives None for it."""
    traits: tuple[Mapping[str, FieldTraits], ...] = (NO_TRAITS, NO_TRAITS)
    """Each side's traits by field, which are filled in before its first record is read."""
    quotes_decimals: tuple[bool, bool] = (False, False)
    """Whether each side takes a decimal as a string, and declares no type for this field."""
    computed_decimals: set[int] = field(default_factory=set)
    """The sides from whose records the expression has computed a decimal so far."""

    def traits_at(self, side: int) -> FieldTraits:
        """Return what a side knows about this field."""
        return self.traits[side].get(self.written_as[side], _UNKNOWN)

    def spelled(self, side: int, value: Any) -> Any:
        """Return a value in the form in which a side must receive it."""
        if value is None or value == "":
            return value if self.empty[side] is None else self.empty[side]
        if self.quotes_decimals[side] and (
            self.traits_at(1 - side).is_decimal or 1 - side in self.computed_decimals
        ):
            return quoted_number(value)
        is_time = type(value) is str and self.traits_at(side).has_zone
        # A field that is `normalized` may rely on the side's own time zone.
        if is_time and not self.is_normalized and _WITHOUT_OFFSET.fullmatch(value):
            return f"{value}Z"
        return value
