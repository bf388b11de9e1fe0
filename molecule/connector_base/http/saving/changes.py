"""Decide which writes give a stored record and its lines the wanted values. This does no I/O."""

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

from molecule.component.conversions.exact_numbers import decimal_of
from molecule.component.sync.differences import Difference, difference
from molecule.component.sync.values import is_empty, is_negligible, match_key
from molecule.model.sync.links import Values

_SAME: Final = (
    *(Difference.NONE, Difference.SPACING, Difference.ZERO),
    *(Difference.MARKUP, Difference.PHONE_FORMAT),
)
_TYPED_DECIMALS_MAX: Final = 4
"""A number with more decimal places is a quotient, which no application stores as it is."""


class PairedLines(NamedTuple):
    """The stored counterpart of each wanted line, if it has one, and the other stored lines."""

    counterparts: list[Values | None]
    surplus: list[Values]


def is_unchanged(wanted: Any, stored: Any) -> bool:
    """Return whether writing a value would be pointless.

    This is stricter than the check of a write, because a correction may differ only in its case or
    in a last digit.
    """
    if isinstance(wanted, dict) and isinstance(stored, dict):
        return all(is_unchanged(value, stored.get(name)) for name, value in wanted.items())
    if isinstance(wanted, list) and isinstance(stored, list):
        return all(any(is_unchanged(one, other) for other in stored) for one in wanted) and (
            len(wanted) == len(stored)
            and all(any(is_unchanged(one, other) for one in wanted) for other in stored)
        )
    if wanted is False and is_empty(stored):
        return True
    kind = difference(wanted, stored)
    if kind is Difference.ROUNDING and (number := decimal_of(wanted)) is not None:
        places = -int(number.normalize().as_tuple().exponent)
        return places > _TYPED_DECIMALS_MAX and is_negligible(wanted, stored)
    return kind in _SAME or (kind is Difference.CAPITALS and "@" in wanted)


def pair_lines(
    wanted: Sequence[Values],
    stored: Sequence[Values],
    identity: Collection[str],
    changed: Callable[[Values, Values], Sequence[str]],
) -> PairedLines:
    """Pair the lines that agree in the `identity` fields, starting with the most similar ones."""
    groups: Mapping[tuple[str, ...], list[int]] = defaultdict(list)

    def group_of(line: Values) -> list[int]:
        return groups[match_key([line.get(name) or None for name in identity])]

    for position, line in enumerate(stored):
        group_of(line).append(position)
    candidates = sorted(
        (len(changed(line, stored[position])), at, position)
        for at, line in enumerate(wanted)
        for position in group_of(line)
    )
    counterparts: list[Values | None] = [None] * len(wanted)
    unpaired = dict(enumerate(stored))
    for _, at, position in candidates:
        if counterparts[at] is None:
            counterparts[at] = unpaired.pop(position, None)
    return PairedLines(counterparts, list(unpaired.values()))
