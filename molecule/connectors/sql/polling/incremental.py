"""The `cursor`, `lookback` and `since` settings of `sql.query`, which load only changed rows.

The cursor is stored with the number of rows for each of the highest values. A row that appears
among those later was committed late, or follows an outlier, and the next load starts at that row.

Invariant: the cursor that an execution submits never exceeds the rows that its query returned.
"""

import base64
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from decimal import Decimal
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.spec import Field
from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support import saved_cursors
from molecule.connector_base.support.cursor_values import NOT_FINITE, NUMBER, TIME, is_future
from molecule.connector_base.support.saved_cursors import CursorSettings, SavedCursor, cursor_text
from molecule.connectors.sql.dialects.base import Dialect, check_column_name, statement_error
from molecule.connectors.sql.time_rules import CURSOR_PARAMETERS
from molecule.data.rows.columns import Column
from molecule.migrations import sql_cursors
from molecule.model.errors import InvalidConfig
from molecule.model.types.exact_number import exact_fraction, exact_integer
from molecule.model.types.field_types import is_binary

FIELDS: Final = {
    "cursor": Field.text(
        "Result column for an incremental load: a timestamp, date, number or `rowversion` that "
        "grows with every change. "
        "Only rows at or after its highest value in the last completed execution are read, "
        "as well as rows in which it is null and rows that were committed late.",
        required=False,
    ),
    **saved_cursors.FIELDS,
}

_BOUND, _FLOOR = CURSOR_PARAMETERS
_ROWVERSION_BYTES: Final = 8
_RECENT_VALUES_MAX: Final = 2_000
_RECENT_ROWS_MAX: Final = 100_000
_RESET_VALUES_MIN: Final = 100
"""If at least this many of the highest values all disappear, the source counts as reset."""

ReadRows = Callable[[Statement, Mapping[str, Any], int], Awaitable[list[dict[str, Any]] | None]]
"""Runs a query and returns its rows, or None if there are more than the given number."""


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


class IncrementalLoad:
    """The cursor of one call. Each combination of parameter values has its own."""

    def __init__(
        self, cursor: Cursor, step: str, values: Mapping[str, Any], call: CallContext
    ) -> None:
        self._cursor, self._values = cursor, values
        self._saved = SavedCursor(step, values, call)
        self._settings = [cursor.column, cursor.since]
        self._column = cursor.column
        self._now_ms = time.time_ns() // 1_000_000
        self._lower_bound: str | None = None
        self._highest: str | None = None
        self._floor = cursor.since
        self._recent: Counter[str] = Counter()
        """The number of rows that have been read for each value from `_floor` on."""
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
        state = sql_cursors.upgraded(
            await self._saved.read(),
            settings=self._settings,
            statement=cursor.statement.fingerprint(),
            minus_lookback=cursor.minus_lookback,
        )
        if state.get("value") is not None and self._accept(state):
            self._highest, self._column = state["value"], state["column"]
            self._is_rowversion = state.get("rowversion", False)
            self._floor, self._saved_values = state["floor"], len(state["recent"])
            bound = cursor.minus_lookback(state["value"])
            bound = await self._include_late_rows(dialect, read, bound, state["recent"])
        self._lower_bound = bound
        if bound is None:
            return cursor.statement, self._values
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
        fingerprint = self._cursor.statement.fingerprint()
        if state["settings"] != self._settings:
            reason = "`cursor` or `since` has changed"
        elif state["statement"] != fingerprint:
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
        rows = await read(statement, values, 2 * _RECENT_VALUES_MAX)
        counts: Counter[str] = Counter()
        for value, count in map(dict.values, rows or ()):
            counts[self._text(value)] += int(count)
        start = self._floor if rows is None else bound
        for value in self._in_order(counts):
            if counts[value] > known.get(value, 0):
                start = value
                break
            self._recent[value] = counts[value]
        if start != bound:
            self._notes.append(f"new rows appeared before the saved cursor {self._highest}")
            self._highest = start
        return start

    def observe(self, columns: Mapping[str, Column]) -> None:
        """Advance the cursor over a page of the result."""
        if self._column not in columns:
            alike = [name for name in columns if name.casefold() == self._column.casefold()]
            if len(alike) != 1:
                raise statement_error(
                    f"cursor: the result has no column {self._column}, only {', '.join(columns)}"
                )
            self._column = alike[0]
        column = columns[self._column]
        self._is_rowversion |= is_binary(column.declared)
        text_of = self._text if self._is_rowversion else cursor_text
        counts = Counter(text_of(cell) for cell in column.values if cell is not None)
        if column.declared.startswith(("text", "character")) and not all(
            TIME.fullmatch(text) or NOT_FINITE.fullmatch(text) for text in counts
        ):
            raise statement_error(
                f"cursor: {self._column} is text; cast it to a number or a timestamp"
            )
        counts.update(self._recent)
        if self._highest is not None:
            counts.setdefault(self._highest, 0)
        ordered = self._in_order(counts)
        while ordered and is_future(ordered[-1], self._now_ms):
            self._future_rows += counts[ordered.pop()]
        if ordered:
            self._highest = ordered[-1]
            self._keep_recent(ordered, counts)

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
        self._recent, rows = Counter(), 0
        for value in reversed(ordered):
            self._recent[value], rows = counts[value], rows + counts[value]
            is_full = len(self._recent) >= _RECENT_VALUES_MAX or rows >= _RECENT_ROWS_MAX
            if is_full or value == self._floor:
                self._floor = value
                return

    async def finish(self) -> str:
        """Submit the new cursor, and return a description for the timeline."""
        if self._future_rows:
            self._notes.append(f"{self._future_rows} rows in the future did not move the cursor")
        if self._highest is not None:
            self._cursor.minus_lookback(self._highest)  # Fails now instead of in the next load.
        if self._highest is not None and self._floor is not None and not self._recent.total():
            advice = "if it was reset, change `since` to read it again"
            if self._saved_values >= _RESET_VALUES_MIN:
                self._highest, advice = None, "the next load reads all rows"
            self._notes.append(f"the source no longer has any row from {self._floor} on; {advice}")
        state: dict[str, Any] = {
            "settings": self._settings,
            "value": self._highest,
            "column": self._column,
            "statement": self._cursor.statement.fingerprint(),
            "floor": self._floor,
            "recent": dict(self._recent),
        }
        if self._is_rowversion:
            state["rowversion"] = True
        await self._saved.submit(state)
        start = self._lower_bound or "the start"
        summary = f"{self._column} from {start}, new cursor {self._highest or 'none'}"
        return "; ".join((summary, *self._notes))

    def _text(self, cell: Any) -> str:
        """Return a value as the cursor stores it. A rowversion becomes its number."""
        if not self._is_rowversion:
            return cursor_text(cell)
        raw = cell if isinstance(cell, bytes) else base64.b64decode(cell)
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
