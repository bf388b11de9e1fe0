"""The `cursor`, `lookback` and `since` settings of `sql.query`, which load only changed rows.

The cursor is stored with the number of rows for each of the highest values. A row that appears
among those later was committed late, or follows an outlier, and the next load starts at that row.
The rows that a load reads again are left out unless they have changed.

Invariant: the cursor that an execution submits never exceeds the rows that its query returned.
"""

import base64
import copy
import time
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from decimal import Decimal
from itertools import accumulate
from typing import Any, Final, NamedTuple

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.spec import Field
from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support import saved_cursors
from molecule.connector_base.support.cursor_values import NOT_FINITE, NUMBER, TIME, is_future
from molecule.connector_base.support.overlap import NULL
from molecule.connector_base.support.saved_cursors import CursorSettings, SavedCursor, cursor_text
from molecule.connectors.sql.dialects.base import Dialect, check_column_name, statement_error
from molecule.connectors.sql.polling.delivered_rows import DeliveredRows, Page, rank
from molecule.connectors.sql.time_rules import CURSOR_PARAMETERS
from molecule.data.rows.columns import Column, Kind
from molecule.migrations import sql_cursors
from molecule.model.errors import InvalidConfig
from molecule.model.types.exact_number import exact_fraction, exact_integer
from molecule.model.types.field_types import is_binary

FIELDS: Final = {
    "cursor": Field.text(
        "Result column for an incremental load: a timestamp, date, number or "
        "`rowversion` that grows with every change. The step then outputs only the rows "
        "that are new or have changed since the last completed execution. On MariaDB "
        "and SQL Server, later loads keep an `ORDER BY` only as far as it names "
        "selected columns.",
        required=False,
    ),
    **saved_cursors.FIELDS,
}

_BOUND, _FLOOR = CURSOR_PARAMETERS
_ROWVERSION_BYTES: Final = 8
_RECENT_VALUES_MAX: Final = 2_000
_RECENT_ROWS_MAX: Final = 100_000
_NEWEST_ROWS: Final = 500
"""So many rows are recognised even before the lookback, in case a late row ties with them."""
_RESET_VALUES_MIN: Final = 100
"""If at least this many of the highest values all disappear, the source counts as reset."""

ReadRows = Callable[[Statement, Mapping[str, Any], int], Awaitable[list[dict[str, Any]] | None]]
"""Runs a query and returns its rows, or None if there are more than the given number."""


class Start(NamedTuple):
    """The lower bound of a repeated load. Without a `value`, the load reads all rows."""

    column: str
    value: str | None
    is_rowversion: bool


def _rowversion_bytes(cell: bytes | str) -> bytes:
    return cell if isinstance(cell, bytes) else base64.b64decode(cell)


class Cursor(CursorSettings):
    """The settings of an incremental load."""

    def __init__(self, config: Config, statement: Statement) -> None:
        check_column_name(config.text("cursor"), "cursor")
        super().__init__(config, statement_error)
        self.statement = statement
        if not statement.is_select:
            raise InvalidConfig("cursor: requires a statement that is a SELECT")
        if any(name in (_BOUND, _FLOOR) for name, _ in statement.placeholders):
            raise InvalidConfig(f"parameters: {_BOUND} and {_FLOOR} are reserved for `cursor`")

    @classmethod
    def of(cls, config: Config, statement: Statement) -> Cursor | None:
        """Return the step's settings, or None if it reads all rows."""
        return cls(config, statement) if saved_cursors.is_incremental(config) else None

    def with_statement(self, statement: Statement) -> Cursor:
        """Return these settings for the statement as its database reads it."""
        other = copy.copy(self)
        other.statement = statement
        return other

    def start_of(self, rows: Iterable[Mapping[str, Any]]) -> Start:
        """Return where a query must start to return the rows of an earlier load again."""
        column, lowest, is_rowversion = self.column, None, False
        for row in rows:
            if column not in row:
                column = next(name for name in row if name.casefold() == column.casefold())
            if (cell := row[column]) is None:
                continue
            text = cursor_text(cell)
            if NOT_FINITE.fullmatch(text) or (TIME.fullmatch(text) and text < "0002"):
                return Start(column, None, is_rowversion=False)
            if is_rowversion := not (TIME.fullmatch(text) or NUMBER.fullmatch(text)):
                text = str(int.from_bytes(_rowversion_bytes(cell)))
            lowest = min(text, lowest or text, key=rank)
        # A database may compare a float or a time with more digits than it returns.
        return Start(column, lowest and saved_cursors.minus(lowest, Decimal(1)), is_rowversion)


class IncrementalLoad:
    """The cursor of one call. Each combination of parameter values has its own.

    If `target` differs from that of the previous load, the rows that are read again are output.
    """

    def __init__(
        self,
        cursor: Cursor,
        step: str,
        values: Mapping[str, Any],
        call: CallContext,
        target: str = "",
    ) -> None:
        self._cursor, self._values, self._target = cursor, values, target
        self._saved = SavedCursor(step, values, call)
        self._settings = [cursor.column, cursor.since]
        self._column = cursor.column
        self._fingerprint = cursor.statement.fingerprint()
        self._now_ms = time.time_ns() // 1_000_000
        self._lower_bound: str | None = None
        self._highest: str | None = None
        self._floor = cursor.since
        self._recent: dict[str, int] = {}
        """The number of rows that have been read for each value from `_floor` on, highest first."""
        self._settled: frozenset[str] = frozenset()
        """The values before the lookback that have no new rows, and are not counted again."""
        self._delivered = DeliveredRows({}, self._settled)
        self._saved_values = self._future_rows = 0
        self._is_rowversion = False
        self._notes: list[str] = []

    async def start(self, dialect: Dialect, read: ReadRows) -> tuple[Statement, Mapping[str, Any]]:
        """Read the saved cursor, and return the statement and values for the rows from there on."""
        cursor = self._cursor
        if clause := cursor.statement.row_limit():
            raise statement_error(
                f"cursor: the statement's {clause} applies before the cursor does, so rows beyond "
                f"it would never be read; remove {clause}, because a result may have any length"
            )
        bound = cursor.since
        saved = await self._saved.read()
        self._fingerprint = sql_cursors.fingerprint(
            saved, cursor.statement.source, self._fingerprint
        )
        state = sql_cursors.upgraded(
            saved,
            settings=self._settings,
            statement=self._fingerprint,
            minus_lookback=cursor.minus_lookback,
        )
        if state.get("value") is not None and self._accept(state):
            self._highest, self._column = state["value"], state["column"]
            self._is_rowversion = state.get("rowversion", False)
            self._floor, self._saved_values = state["floor"], len(state["recent"])
            bound = cursor.minus_lookback(state["value"])
            bound = await self._include_late_rows(dialect, read, bound, state["recent"])
        elif state.get("value") is not None or state.get("settings") != self._settings:
            state = {}
        earlier = state["delivered"] if state.get("target") == self._target else {}
        self._delivered = DeliveredRows(earlier, self._settled)
        self._lower_bound = bound
        return self._from(bound, dialect)

    def repeat(self, dialect: Dialect, start: Start) -> tuple[Statement, Mapping[str, Any]]:
        """Return the statement and values for all rows from `start` on, whatever is saved."""
        self._column, self._is_rowversion = start.column, start.is_rowversion
        return self._from(start.value, dialect)

    def _from(self, bound: str | None, dialect: Dialect) -> tuple[Statement, Mapping[str, Any]]:
        if bound is None:
            return self._cursor.statement, self._values
        column = self._quoted_column(dialect)
        condition = f"{column} >= :{_BOUND} OR {column} IS NULL"
        statement = self._select(dialect, "*", condition, is_ordered=True)
        return statement, {**self._values, _BOUND: self._parameter(bound, dialect)}

    def _quoted_column(self, dialect: Dialect) -> str:
        return f"changed.{dialect.result_column(self._column, self._cursor.statement)}"

    def _select(self, dialect: Dialect, columns: str, where: str, *, is_ordered: bool) -> Statement:
        """Return a query on the result of the step's statement."""
        inner = dialect.subquery(self._cursor.statement)
        query = f"SELECT {columns} FROM (\n{inner.body}\n) changed WHERE {where}"  # noqa: S608 - quoted
        parts = (inner.prefix, query, inner.order if is_ordered else "", inner.hints)
        return self._cursor.statement.rewritten(" ".join(filter(None, parts)))

    def _accept(self, state: Mapping[str, Any]) -> bool:
        """Return whether a saved cursor applies to this load. If not, note the reason."""
        if state["settings"] != self._settings:
            reason = "`cursor` or `since` has changed"
        elif state["statement"] != self._fingerprint:
            reason = "the statement has changed"
        elif is_future(state["value"], self._now_ms):
            reason = "it is in the future"
        else:
            return True
        self._notes.append(f"the saved cursor {state['value']} was discarded, because {reason}")
        return False

    async def _include_late_rows(
        self, dialect: Dialect, read: ReadRows, bound: str, known: Mapping[str, int]
    ) -> str | None:
        """Return `bound`, or a lower one if there are unread rows before it."""
        column = self._quoted_column(dialect)
        where = f"{column} < :{_BOUND}"
        values = {**self._values, _BOUND: self._parameter(bound, dialect)}
        if self._floor is not None:
            where += f" AND {column} >= :{_FLOOR}"
            values[_FLOOR] = self._parameter(self._floor, dialect)
        counted = f"{column} AS cursor_value, COUNT(*) AS cursor_rows"
        statement = self._select(dialect, counted, f"{where} GROUP BY {column}", is_ordered=False)
        rows = await read(statement, values, _RECENT_ROWS_MAX)
        counts: Counter[str] = Counter()
        for value, count in map(dict.values, rows or ()):
            counts[self._text(value)] += int(count)
        start = self._floor if rows is None else bound
        for value in reversed(self._in_order(counts)):
            if counts[value] > known.get(value, 0):
                start = value
            else:
                self._recent[value] = counts[value]
        self._settled = frozenset(self._recent)
        if start != bound:
            self._notes.append(f"new rows appeared before the saved cursor {self._highest}")
            self._highest = start
        return start

    def observe(self, columns: Mapping[str, Column]) -> list[bool] | None:
        """Advance the cursor over a page, and return which rows to output, or None for all."""
        if self._column not in columns:
            alike = [name for name in columns if name.casefold() == self._column.casefold()]
            if len(alike) != 1:
                raise statement_error(
                    f"cursor: the result has no column {self._column}, only {', '.join(columns)}"
                )
            self._column = alike[0]
        column = columns[self._column]
        self._is_rowversion |= is_binary(column.declared)
        values = self._texts(column)
        counts = Counter(values)
        has_null = counts.pop(NULL, 0) > 0
        if column.declared.startswith(("text", "character")) and not all(
            TIME.fullmatch(text) or NOT_FINITE.fullmatch(text) for text in counts
        ):
            raise statement_error(
                f"cursor: {self._column} is text; cast it to a number or a timestamp"
            )
        # The next load finds a row that has appeared among the settled ones since their count.
        for value in self._settled.intersection(counts):
            del counts[value]
        if self._highest is not None:
            counts.setdefault(self._highest, 0)
        ordered = self._in_order(counts)
        while ordered and is_future(ordered[-1], self._now_ms):
            self._future_rows += counts[ordered.pop()]
        always_read = {NULL} if has_null else set()
        if len(ordered) < len(counts):
            always_read |= counts.keys() - set(ordered)
        if ordered:
            self._keep_recent(ordered, counts)
        # The last value may only stand for an earlier page.
        own = ordered if not ordered or counts[ordered[-1]] else ordered[:-1]
        self._delivered.add(Page(values, columns, own, always_read), self._overlap_floor())
        return self._delivered.new_rows(values, columns)

    @property
    def repeats(self) -> int:
        """The number of unchanged rows that were left out."""
        return self._delivered.repeats

    def _overlap_floor(self) -> str | None:
        """Return the lowest value whose rows the next load has to recognise."""
        if self._highest is None:
            return None
        newest = list(self._recent)[:_NEWEST_ROWS]
        fitting = bisect_right(
            list(accumulate(map(self._recent.__getitem__, newest))), _NEWEST_ROWS
        )
        lowest = newest[fitting - 1] if fitting else self._highest
        return min(lowest, self._cursor.minus_lookback(self._highest), key=rank)

    def _in_order(self, texts: Counter[str]) -> list[str]:
        """Return the finite values in ascending order. Raises `StepError` for other strings."""
        times = list(filter(TIME.fullmatch, texts))
        numbers = [] if times else list(filter(NUMBER.fullmatch, texts))
        for text in texts.keys() - (times or numbers):
            if not NOT_FINITE.fullmatch(text):
                raise statement_error(
                    f"cursor: {self._column} must hold only timestamps or only numbers, "
                    f"but it holds {text[:40]!r}"
                )
        # MySQL allows a zero date.
        return sorted(text for text in times if text >= "0001") or sorted(numbers, key=Decimal)

    def _keep_recent(self, ordered: list[str], counts: Counter[str]) -> None:
        """Keep the counts of the highest values, and raise the floor if they are too many."""
        key = None if TIME.fullmatch(ordered[-1]) else Decimal
        added = ordered[-_RECENT_VALUES_MAX:]
        if self._floor is not None and self._floor in self._recent:
            added = added[bisect_left(added, rank(self._floor), key=rank) :]
        merged = {**self._recent, **dict(zip(added, map(counts.__getitem__, added), strict=True))}
        for value in self._recent.keys() & added:
            merged[value] += self._recent[value]
        values = sorted(merged, key=key, reverse=True)[:_RECENT_VALUES_MAX]
        totals = list(accumulate(map(merged.__getitem__, values)))
        del values[bisect_left(totals, _RECENT_ROWS_MAX) + 1 :]
        if self._floor in values:
            del values[values.index(self._floor) + 1 :]
        elif len(values) == _RECENT_VALUES_MAX or totals[-1] >= _RECENT_ROWS_MAX:
            self._floor = values[-1]
        self._highest = values[0]
        self._recent = dict(zip(values, map(merged.__getitem__, values), strict=True))

    async def finish(self) -> str:
        """Submit the new cursor, and return a description for the timeline."""
        if self._future_rows:
            self._notes.append(f"{self._future_rows} rows in the future did not move the cursor")
        delivered, warning = self._delivered.finish()
        if self._highest is not None and self._floor is not None and not any(self._recent.values()):
            advice = "if it was reset, change `since` to read it again"
            if self._saved_values >= _RESET_VALUES_MIN:
                self._highest, advice = None, "the next load reads all rows"
            self._notes.append(f"the source no longer has any row from {self._floor} on; {advice}")
        state: dict[str, Any] = {
            "settings": self._settings,
            "value": self._highest,
            "column": self._column,
            "statement": self._fingerprint,
            "floor": self._floor,
            "recent": dict(self._recent),
            "delivered": delivered,
            "target": self._target,
        }
        if self._is_rowversion:
            state["rowversion"] = True
        await self._saved.submit(state)
        start = self._lower_bound or "the start"
        summary = f"{self._column} from {start}, new cursor {self._highest or 'none'}"
        return "; ".join(filter(None, (summary, *self._notes, warning)))

    def _texts(self, column: Column) -> list[str]:
        """Return a column's values as the cursor stores them, with `NULL` for null."""
        cells = column.values
        if column.kind is not Kind.ANY and not self._is_rowversion and None not in cells:
            return cells if column.kind is Kind.TEXT else list(map(str, cells))
        return [NULL if cell is None else self._text(cell) for cell in cells]

    def _text(self, cell: Any) -> str:
        """Return a value as the cursor stores it. A rowversion becomes its number."""
        if not self._is_rowversion:
            return cursor_text(cell)
        raw = _rowversion_bytes(cell)
        if len(raw) != _ROWVERSION_BYTES:
            raise statement_error(
                f"cursor: {self._column} is binary but no rowversion; cast it to a number"
            )
        if self._cursor.since is not None:  # It was sent before the column's type was known.
            raise statement_error(f"since: requires that you cast {self._column} to a bigint")
        return str(int.from_bytes(raw))

    def _parameter(self, bound: str, dialect: Dialect) -> Any:
        """Return the bound as a document value. SQLite would not compare a string with a number."""
        if self._is_rowversion:
            return max(int(Decimal(bound)), 0).to_bytes(_ROWVERSION_BYTES)
        if NUMBER.fullmatch(bound):
            return exact_fraction(bound) if "." in bound else exact_integer(bound)
        return dialect.time_parameter(bound)
