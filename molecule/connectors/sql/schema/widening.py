"""Decide when a column that Molecule created needs a wider type.

Such a column has a comment that records how its type was chosen. No other column ever changes.

Invariant: the guessed types of a load do not depend on how its rows are divided into batches.
"""

import re
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Any, Final

from molecule.connectors.sql.schema import column_types
from molecule.connectors.sql.schema.column_types import Guess, Spellings
from molecule.data.rows.columns import Column
from molecule.model.codec import lossless_json
from molecule.model.types import field_types
from molecule.model.types.field_types import CALCULATED, Family
from molecule.model.types.inference import Values

_COMMENT: Final = re.compile(
    r"molecule: (guessed|copied|stated) ([a-z0-9_ ,()\[\]]+), load ([0-9a-f]+)"
)
_LITERAL: Final = re.compile(r"-?(?:0|[1-9][0-9]{0,99})(?:\.[0-9]{1,99})?|true|false")
_INTEGER_DIGITS: Final = {"smallint": 5, "integer": 10, "bigint": 19}
_AS_VALUES: Final = {
    Family.BOOLEAN: Guess.BOOLEAN,
    Family.INTEGER: Guess.INTEGER,
    Family.FLOAT: Guess.FRACTION,
}
_FRACTIONAL: Final = (Guess.DECIMAL, Guess.FRACTION, Guess.LONG_DECIMAL)
_CHAINS: Final = (tuple(_INTEGER_DIGITS), ("real", "double precision"), ("date", "timestamp"))


@dataclass(frozen=True, slots=True)
class OwnType:
    """The type of a column that Molecule created."""

    name: Guess | str
    """A guess from the values, or else the source's type in PostgreSQL's spelling."""
    spellings: Spellings
    load: str
    """Identifies the execution that created the column."""
    is_stated: bool = False
    """Whether the step's `column_types` chose the type, so that no value may change its kind."""

    @classmethod
    def of(cls, column: Column, load: str) -> OwnType:
        """Return the type for a new column."""
        if spellings := column_types.from_declared(column.declared):
            return cls(spellings.postgresql, spellings, load)
        guess = column_types.guess(column)
        return cls(guess, guess.spellings, load)

    @classmethod
    def stated(cls, name: str, load: str) -> OwnType | None:
        """Return the type that `column_types` names, if that is a known one."""
        spellings = column_types.from_stated(name)
        if spellings == Guess.JSON.spellings:  # Such a column holds any value, and never widens.
            return cls(Guess.JSON, spellings, load)
        return spellings and cls(spellings.postgresql, spellings, load, is_stated=True)

    @classmethod
    def parse(cls, comment: str) -> OwnType | None:
        """Reverse `comment`, or return None for any other comment."""
        parts = _COMMENT.fullmatch(comment)
        if parts is None:
            return None
        if parts[1] == "guessed":
            guess = next((one for one in Guess if one == parts[2]), None)
            return None if guess is None else cls(guess, guess.spellings, parts[3])
        return (cls.stated if parts[1] == "stated" else cls.copied)(parts[2], parts[3])

    @classmethod
    def copied(cls, declared: str, load: str) -> OwnType | None:
        """Return the closest equivalent of a source's type, if that is a known one."""
        spellings = column_types.exactly_declared(declared)
        return None if spellings is None else cls(spellings.postgresql, spellings, load)

    @property
    def comment(self) -> str:
        """The column's comment, which needs no escaping."""
        origin = "guessed" if isinstance(self.name, Guess) else "copied"
        return f"molecule: {'stated' if self.is_stated else origin} {self.name}, load {self.load}"

    def guessed(self, guess: Guess) -> OwnType:
        """Return this column with another guessed type."""
        return replace(self, name=guess, spellings=guess.spellings)

    def for_new_column(self, column: Column) -> OwnType:
        """Return this stated type for a column's first values, which may declare the same."""
        given = column_types.from_declared(column.declared)
        if given and given.postgresql == self.spellings.postgresql:
            return OwnType.of(column, self.load)
        return self.widened(column, self.load)

    def widened(self, column: Column, load: str) -> OwnType:
        """Return a type that also holds these values, or this type if there is none."""
        if self.name is Guess.NULL:
            return OwnType.of(column, self.load)
        if isinstance(self.name, Guess):
            return self.guessed(_wider_guess(self.name, column, is_new=load == self.load))
        given, family = column_types.from_declared(column.declared), field_types.parse(self.name)[0]
        if self.is_stated:
            name = _wider_declared(self.name, given.postgresql) if given else self.name
            if family is Family.INTEGER and not given and _has_fractions(column):
                name = "numeric"
            return OwnType.stated(name, self.load) or self
        is_untyped = (
            given is None and load == self.load and column_types.guess(column) != Guess.NULL
        )
        if is_untyped and column.declared == CALCULATED and family is Family.INTEGER:
            return self.guessed(_wider_guess(Guess.INTEGER, column, is_new=True))
        if is_untyped and field_types.have_form(family, column.values):
            given = column_types.from_declared(family.value)
        elif is_untyped and family not in (Family.UNKNOWN, Family.JSON, Family.BINARY):
            # One list with these values and the earlier ones would have had no declared type.
            earlier = _AS_VALUES.get(family, Guess.TEXT)
            return self.guessed(_wider_guess(earlier, column, is_new=True))
        name = _wider_declared(self.name, given.postgresql) if given else self.name
        spellings = column_types.exactly_declared(name) or self.spellings
        return OwnType(spellings.postgresql, spellings, self.load)


def _has_fractions(column: Column) -> bool:
    numbers = [one for one in map(_parse_literal, column.values) if not isinstance(one, str)]
    return column_types.guess_of_numbers(Column(numbers)) in _FRACTIONAL


def _wider_guess(current: Guess, column: Column, *, is_new: bool) -> Guess:
    if current is Guess.TEXT and column.classes is Values.TEXT:
        return current
    # Queries rely on the type after the first load, so from then on only a value widens it.
    given = column_types.guess(column) if is_new else column_types.guess_of_numbers(column)
    if Guess.BYTES in (current, given):
        return current
    wider = column_types.combine(current, given)
    if wider is Guess.MIXED and current is not Guess.MIXED and not is_new:
        # Queries rely on the type by now, so a later CSV file does not turn numbers into text.
        parsed = Column(list(map(_parse_literal, column.values)))
        return column_types.combine(current, column_types.guess(parsed))
    return wider


def _parse_literal(value: Any) -> Any:
    if not isinstance(value, str) or not _LITERAL.fullmatch(value):
        return value
    is_short_fraction = "." in value and Decimal(repr(float(value))) == Decimal(value)
    return float(value) if is_short_fraction else lossless_json.loads(value)


def _wider_declared(current: str, given: str) -> str:
    for chain in _CHAINS:
        if current in chain and given in chain:
            return max(current, given, key=chain.index)
    types = [field_types.parse(name) for name in (current, given)]
    families = {one.family for one in types}
    sizes = [
        _INTEGER_DIGITS.get(name) or field_types.parse(name).size or 0 for name in (current, given)
    ]
    if families == {Family.TEXT}:
        return f"varchar({max(sizes)})" if all(sizes) else "text"
    if families <= {Family.INTEGER, Family.DECIMAL}:
        scale = max(one.scale for one in types)
        whole = max(size - one.scale for size, one in zip(sizes, types, strict=True))
        return f"numeric({whole + scale},{scale})" if all(sizes) else "numeric"
    return current
