"""Give a number or a boolean its own type where PostgreSQL would take the parameter for text.

The server infers `text` both where a statement needs it, as in `code = :a`, and where nothing
decides, as in `:a > :b`. Only the server can tell these apart, so it is asked whether the statement
is still valid with the value's type. No statement runs for that.
"""

import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Any, Final

from molecule.connector_base.sql.encoded_bytes import is_decimal_string
from molecule.connectors.sql.dialects.postgresql.pipeline import Pipeline
from molecule.data.rows.columns import Column, Kind
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import is_decimal

_TEXT_OID: Final = 25
_STRINGS: Final = frozenset({_TEXT_OID, 1042, 1043})
"""The OIDs of `text`, `char` and `varchar`."""
_NUMERAL: Final = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?")
_CHOICES_MAX: Final = 1_000
_TYPE_STATES: Final = frozenset({"42P18", "42P08", "42725", "42883", "42804"})
"""The errors of a statement that the types of its parameters may resolve."""


class OwnType(Enum):
    """The kind of a parameter's values."""

    INTEGER = auto()
    DECIMAL = auto()
    BOOLEAN = auto()
    NUMERAL = auto()
    """A string that spells a number."""
    OTHER = auto()


_CANDIDATES: Final = {
    OwnType.INTEGER: ("pg_catalog.int8", "pg_catalog.int4"),
    OwnType.DECIMAL: ("pg_catalog.numeric", "pg_catalog.int4"),
    OwnType.BOOLEAN: ("pg_catalog.bool",),
}
"""The server's types to try, in order. Operators such as `->` exist only for `int4`."""

type OwnTypes = Mapping[str, OwnType]
"""Omits a parameter that is null, which suits any type."""
type _Casts = Mapping[str, str]
type _Oids = Mapping[str, int]


def own_types(rows: Sequence[Mapping[str, Any]], names: Iterable[str]) -> OwnTypes:
    """Return the type that each of these parameters has in all rows."""
    found = {name: _shared(row.get(name) for row in rows) for name in names}
    return {name: own for name, own in found.items() if own is not None}


def differing_types(columns: Mapping[str, Column]) -> list[OwnTypes]:
    """Return the types of each kind of row, or nothing if all rows agree or none has a number."""
    if not any(map(_may_have_numbers, columns.values())):
        return []
    kinds = {name: _of_cells(column) for name, column in columns.items()}
    distinct = [set(one) for one in kinds.values()]
    if all(len(one) < 2 for one in distinct) or all(x.isdisjoint(_CANDIDATES) for x in distinct):
        return []
    return [
        {name: own for name, own in zip(kinds, row, strict=True) if own is not None}
        for row in dict.fromkeys(zip(*kinds.values(), strict=True))
    ]


def _may_have_numbers(column: Column) -> bool:
    return column.kind is not Kind.TEXT or is_decimal(column.declared)


def _of_cells(column: Column) -> list[OwnType | None]:
    if column.kind is not Kind.ANY and _may_have_numbers(column):
        own = _of_column(column)
        return [None if value is None else own for value in column.values]
    return [None if value is None else _of_value(value) for value in column.values]


def column_types(columns: Mapping[str, Column]) -> OwnTypes:
    """Like `own_types`, for a batch."""
    found = {name: _of_column(column) for name, column in columns.items()}
    return {name: own for name, own in found.items() if own is not None}


def has_numbers(own: OwnTypes) -> bool:
    """Return whether any parameter is a number or a boolean."""
    return not _CANDIDATES.keys().isdisjoint(own.values())


def is_about_types(error: Exception) -> bool:
    """Return whether other types of its parameters may make a rejected statement valid."""
    return getattr(error, "sqlstate", None) in _TYPE_STATES


def _of_column(column: Column) -> OwnType | None:
    values = column.values
    if column.kind is Kind.ANY or values.count(None) == len(values):
        return _shared(values)
    if column.kind is Kind.INTEGER:
        return OwnType.INTEGER
    if is_decimal(column.declared):
        return OwnType.DECIMAL
    return OwnType.NUMERAL if all(map(_NUMERAL.fullmatch, filter(None, values))) else OwnType.OTHER


def _shared(values: Iterable[Any]) -> OwnType | None:
    found = set[OwnType]()
    for value in values:
        if value is not None:
            found.add(own := _of_value(value))
            if own is OwnType.OTHER:
                return own
    if len(found) > 1:
        return OwnType.OTHER if OwnType.BOOLEAN in found else OwnType.DECIMAL
    return next(iter(found), None)


def _of_value(value: Any) -> OwnType:
    match value:
        case bool():
            return OwnType.BOOLEAN
        case int() if -(2**63) <= value < 2**63:
            return OwnType.INTEGER
        case int() | float() | ExactNumber():
            return OwnType.DECIMAL
        case str() if is_decimal_string(value):
            return OwnType.DECIMAL
        case str() if _NUMERAL.fullmatch(value):
            return OwnType.NUMERAL
    return OwnType.OTHER


@dataclass(frozen=True, slots=True)
class Choice:
    """The types of a statement's parameters."""

    oids: _Oids
    inferred: _Oids | None
    """The types without `casts`, or None if the server then rejects the statement."""
    casts: _Casts
    strings: Collection[str] = ()
    """The parameters whose type depends on whether their strings spell numbers."""

    def has_number_as_text(self, own: OwnTypes) -> bool:
        """Return whether a number or a boolean would arrive as a string."""
        return any(
            own.get(name) in _CANDIDATES for name in self.oids if self.oids[name] in _STRINGS
        )

    def suited_types(self, own: OwnTypes) -> dict[str, set[OwnType]]:
        """Return the kinds of values for which the choice holds, for parameters that it limits."""
        suited, inferred = {}, self.inferred
        for name in self.oids:
            if inferred is None or inferred[name] == _TEXT_OID:
                one = own.get(name, OwnType.OTHER)
                is_exact = one in _CANDIDATES or name in self.strings
                suited[name] = {one} if is_exact else {OwnType.NUMERAL, OwnType.OTHER}
        return suited


@dataclass(frozen=True, slots=True)
class Trials:
    """Describes one statement with different casts."""

    pipeline: Pipeline
    names: list[str]
    sql: Callable[[_Casts], str]

    async def describe(self, casts: _Casts) -> _Oids | Exception:
        """Return the type of each parameter, or the server's objection."""
        oids = await self.pipeline.try_describing(self.sql(casts))
        return oids if isinstance(oids, Exception) else dict(zip(self.names, oids, strict=True))


class Choices:
    """Remembers the outcome of trials, because the server logs each one that fails."""

    def __init__(self) -> None:
        self._known: dict[tuple[str, tuple[tuple[str, OwnType], ...]], Choice] = {}

    async def choose(self, trials: Trials, own: OwnTypes) -> Choice:
        """Return the types for a statement whose values have these types."""
        numbers = {name: one for name, one in own.items() if one in _CANDIDATES}
        choice = await self._for_numbers(trials, numbers)
        # In `coalesce(:number, :string)`, the string would have to fit the number's type.
        strings = {
            name: "pg_catalog.numeric" if own[name] is OwnType.NUMERAL else "pg_catalog.text"
            for name, oid in (choice.inferred or {}).items()
            if oid == _TEXT_OID != choice.oids[name] and name in own and name not in numbers
        }
        if not strings:
            return choice
        fixed = replace(trials, sql=lambda casts: trials.sql({**strings, **casts}))
        oids = (await self._for_numbers(fixed, numbers)).oids
        return replace(choice, oids=oids, strings=strings.keys())

    async def _for_numbers(self, trials: Trials, numbers: OwnTypes) -> Choice:
        key = trials.sql({}), tuple(numbers.items())
        known = self._known.get(key)
        if known and known.inferred is None and await trials.describe(known.casts) == known.oids:
            return known
        inferred = await trials.describe({})
        if known and known.inferred == inferred:
            return known
        if isinstance(inferred, Exception):
            choice = await _repaired(trials, numbers, inferred)
        else:
            choice = await _instead_of_text(trials, numbers, inferred)
        if len(self._known) >= _CHOICES_MAX:
            del self._known[next(iter(self._known))]
        self._known[key] = choice
        return choice


async def _instead_of_text(trials: Trials, numbers: OwnTypes, inferred: _Oids) -> Choice:
    wanted = {name: own for name, own in numbers.items() if inferred[name] == _TEXT_OID}
    casts = {name: _CANDIDATES[own][0] for name, own in wanted.items()}
    if len(casts) > 1 and not isinstance(oids := await trials.describe(casts), Exception):
        return Choice(oids, inferred, casts)
    choice = Choice(inferred, inferred, {})
    for name, own in wanted.items():
        for type_ in _CANDIDATES[own]:
            casts = {**choice.casts, name: type_}
            if not isinstance(oids := await trials.describe(casts), Exception):
                choice = Choice(oids, inferred, casts)
                break
    return choice


async def _repaired(trials: Trials, numbers: OwnTypes, error: Exception) -> Choice:
    """Type the numbers of a statement such as `SELECT :a + :b`, or raise its error."""
    if not is_about_types(error):
        raise error
    every = {name: _CANDIDATES[own][0] for name, own in numbers.items()}
    for casts in filter(None, (every, *(_without(every, name) for name in every))):
        if not isinstance(oids := await trials.describe(casts), Exception):
            break
    else:
        raise error
    choice = Choice(oids, None, casts)
    # With a needless cast, an integer column would round a fraction instead of refusing it.
    for name in sorted(casts, key=lambda name: numbers[name] is OwnType.DECIMAL):
        oids = await trials.describe(fewer := _without(choice.casts, name))
        if not isinstance(oids, Exception) and all(
            oids[one] != _TEXT_OID for one in casts if one not in fewer
        ):
            choice = Choice(oids, None, fewer)
    return choice


def _without(casts: _Casts, omitted: str) -> dict[str, str]:
    return {name: type_ for name, type_ in casts.items() if name != omitted}
