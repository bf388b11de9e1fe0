"""Evaluate the keys and operands of `aggregate`, and reject the documents that are invalid."""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

import orjson

from molecule.component.batches.contract import LongList
from molecule.component.batches.decimal_keys import spelled_alike, with_plain_amounts
from molecule.component.batches.list_step import reject_rows
from molecule.component.batches.mapping import evaluate_columns, without_failed
from molecule.component.conversions.exact_numbers import is_number
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, Expressions, data_error, format_value
from molecule.expression.names import Names
from molecule.model.codec import lossless_json
from molecule.model.errors import StepError
from molecule.steps.lists.long_list_grouping import Grouping, KeyedRows

WHOLE_VALUE: Final = "$"
"""The members' column with each document's value. An operand's column is its index as a string."""
_ABSENT: Final = "absent "
"""Starts the name of a column that marks the nulls of an operand which stand for `NOTHING`."""
_COMPARING: Final = ("min", "max")
_ADDING: Final = ("sum", "average")
_PLAIN_KEYS: Final = frozenset({str, int, type(None)})


class Operand(NamedTuple):
    """An output field, its function, and the name of its expression in errors."""

    name: str
    function: str
    where: str


class Settings(NamedTuple):
    by: Expressions
    functions: Sequence[Expressions]
    operands: Sequence[Operand]
    keeps_values: bool


class AggregateInputs:
    """The groups of one list. Only errors that depend on a group make it read the list again."""

    def __init__(self, source: LongList, settings: Settings) -> None:
        self._source, self._settings = source, settings
        self._compared: set[tuple[int, bool]] = set()
        """The operands of `min` and `max`, each with whether a value was a number or a string."""
        self._late: dict[int, set[int]] = {}
        """The rows of each batch that were rejected because of the other rows of their group."""
        self.grouping = Grouping(source, (keyed for *_, keyed in self._batches(is_first=True)))
        if self._reject_strings_among_numbers():
            self.grouping = Grouping(source, (keyed for *_, keyed in self._batches()))

    def reject_groups(self, errors: Mapping[int, StepError]) -> None:
        """Reject all documents of the groups with these leaders."""
        if errors:
            for (_, rows, _), leaders in zip(self._batches(), self.grouping.leaders, strict=True):
                failed = {at: errors[one] for at, one in enumerate(leaders) if one in errors}
                reject_rows(self._source, rows, failed)

    def _batches(self, *, is_first: bool = False) -> Iterator[tuple[int, Rows, KeyedRows]]:
        for number, batch in enumerate(self._source.batches()):
            names = self._source.context(batch).names
            heads, members, errors = self._evaluate(batch, names)
            if is_first:
                reject_rows(self._source, batch, errors)
            rows, heads, members = (
                without_failed(without_failed(each, errors), self._late.get(number, ()))
                for each in (batch, heads, members)
            )
            if len(rows):
                yield number, rows, KeyedRows(_keys(heads), heads, members, names)

    def _evaluate(self, rows: Rows, names: Names) -> tuple[Rows, Rows, dict[int, StepError]]:
        by, functions, operands, keeps_values = self._settings
        keys, errors = evaluate_columns(by, rows, names)
        keys = [key.select(_with_nulls) if _has_gaps(key) else key for key in keys]
        columns: list[Column] = []
        for expressions in functions:
            evaluated, failed = evaluate_columns(expressions, rows, names)
            columns, errors = columns + evaluated, failed | errors
        fields = {WHOLE_VALUE: rows.as_column()} if keeps_values else {}
        for index, (operand, column) in enumerate(zip(operands, columns, strict=True)):
            fields[str(index)] = filled = (
                column.select(_with_nulls) if _has_gaps(column) else column
            )
            if operand.function in _ADDING + _COMPARING:
                fields[str(index)] = filled = with_plain_amounts(filled.with_null_for_empty())
                errors = self._invalid_values(index, filled) | errors
            elif filled is not column:
                fields[f"{_ABSENT}{index}"] = Column([one is NOTHING for one in column.values])
        if any(column.is_arrow for column in columns):
            from molecule.data.rows.arrow_columns import as_arrow

            fields = {name: as_arrow(column) for name, column in fields.items()}
        heads = replace(rows, columns=dict(zip(by.items, keys, strict=True)) or None, whole=None)
        nulls = {WHOLE_VALUE: Column([None] * len(rows), Kind.TEXT)}
        return heads, Rows(len(rows), fields or nulls), errors

    def _invalid_values(self, index: int, column: Column) -> dict[int, StepError]:
        operand = self._settings.operands[index]
        others: dict[int, Any] = {}
        if column.kind is not Kind.INTEGER:
            numbered = enumerate(column.values)
            others = {at: one for at, one in numbered if one is not None and not is_number(one)}
        if operand.function in _COMPARING:
            if len(others) + column.values.count(None) < len(column.values):
                self._compared.add((index, True))
            if others:
                self._compared.add((index, False))
            others = {at: one for at, one in others.items() if not isinstance(one, str)}
        return {at: _invalid(operand, value) for at, value in others.items()}

    def _reject_strings_among_numbers(self) -> bool:
        mixed = sorted(at for at, kind in self._compared if kind and (at, False) in self._compared)
        if not mixed:
            return False
        has_number = {index: bytearray(self.grouping.leaders.count) for index in mixed}
        for (*_, keyed), leaders in zip(self._batches(), self.grouping.leaders, strict=True):
            for index in mixed:
                for leader, value in zip(leaders, keyed.members.column(str(index)), strict=True):
                    has_number[index][leader] |= is_number(value)
        late = {}
        for (number, rows, keyed), leaders in zip(
            self._batches(), self.grouping.leaders, strict=True
        ):
            errors = {
                at: _invalid(self._settings.operands[index], value)
                for index in reversed(mixed)
                for at, value in enumerate(keyed.members.column(str(index)))
                if has_number[index][leaders[at]] and value is not None and not is_number(value)
            }
            reject_rows(self._source, rows, errors)
            late[number] = set(errors)
        self._late = late
        return any(late.values())


def operand_column(fields: Mapping[str, Column], index: int) -> tuple[Column, list[Any] | None]:
    """Return an operand of the members and, if some lack it, its values with `NOTHING`."""
    column, absent = fields[str(index)], fields.get(f"{_ABSENT}{index}")
    if absent is None:
        return column, None
    pairs = zip(column.values, absent.values, strict=True)
    return column, [NOTHING if is_absent else value for value, is_absent in pairs]


def _has_gaps(column: Column) -> bool:
    return column.kind is Kind.ANY and not column.is_arrow and NOTHING in column.values


def _with_nulls(values: list[Any]) -> list[Any]:
    return [None if value is NOTHING else value for value in values]


def _invalid(operand: Operand, value: Any) -> StepError:
    problem = (
        f"must return numbers, but returned {format_value(value)}"
        if operand.function in _ADDING
        else f"{format_value(value)} cannot be compared with the other values of its group"
    )
    return data_error(f"{operand.where}: {problem}", field=operand.where)


def _keys(heads: Rows) -> Sequence[Hashable]:
    """Return a key for each row. Keys are equal if the fields are equal as JSON or in value."""
    columns = list(map(spelled_alike, (heads.columns or {}).values()))
    is_plain = all(column.kind is not Kind.ANY for column in columns)
    if len(columns) == 1:
        values = columns[0].values
        return (
            values
            if is_plain
            else [one if type(one) in _PLAIN_KEYS else _json(one) for one in values]
        )
    cells = zip(*(column.values for column in columns), strict=True)
    # Decoding frees the serializer's buffer, which is much larger than its content.
    return list(map(bytes.decode, map(orjson.dumps if is_plain else _json, cells))) or [None] * len(
        heads
    )


def _json(value: Any) -> bytes:
    return bytes(memoryview(lossless_json.dumps(value, option=orjson.OPT_SORT_KEYS)))
