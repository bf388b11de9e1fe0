"""Find the new rows of a watched table, in the order in which they are submitted.

There are two strategies:

* Watermark: a column increases with each write. Rows stay in the table, and the position after the
  last submitted row is stored.
* Change table: a database trigger inserts a row for each change. The row is deleted or marked after
  it is submitted.

Invariant: only the database compares values, using the types of its columns.
"""

import asyncio
import hashlib
from collections import deque
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

from molecule.component.contract import CallContext
from molecule.connector_base.support.cursor_values import is_future
from molecule.connector_base.support.null_watermarks import Found, NullWatermarks
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import ColumnType
from molecule.connectors.sql.rows import table_clause
from molecule.connectors.sql.schema import column_names
from molecule.connectors.sql.typed_rows import TypedRows, read_typed_rows
from molecule.model.codec.payload import encode_value
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.types.exact_number import SAFE_INTEGER_MAX
from molecule.model.types.field_types import NO_TYPES, FieldTypes

if TYPE_CHECKING:
    from sqlalchemy import ColumnElement, TableClause
    from sqlalchemy.ext.asyncio import AsyncConnection

_RESPONSE_TIMEOUT_S: Final = 60
_COUNTED_MAX: Final = 10_000
"""Limit for counting the backlog. It is enough to show that the backlog is large."""
_EXACT_WATERMARK: Final = "molecule_watermark"
_RECENT_ROWS: Final = 256
"""The number of submitted rows among which each poll looks for rows that appeared later."""
_FUTURE_ROWS_MAX: Final = 2_000
_KEYS_MAX: Final = 1_000
"""The longest list of keys that every database accepts in a statement."""
_SAMPLES: Final = 50
"""Maximum number of times that the newest row's position is recorded per safety margin
(`margin_ms`).
"""


@dataclass(frozen=True, slots=True)
class Row:
    """A row: its columns as a document value, its key, and bytes that identify its version."""

    value: dict[str, Any]
    key: Any
    name: bytes
    position: list[Any] | None = None
    """The exact watermark and the key, if the row advances a position by watermark."""
    types: FieldTypes = field(default_factory=dict, compare=False)
    key_type: str = ""
    change: str = ""
    """The name that `NullWatermarks` has given to a row without a watermark."""


class RowSource(Protocol):
    """A strategy for finding new rows. Each run of a trigger creates its own instance."""

    rows_max: int
    warning: str
    """What an operator should know after the last poll."""

    async def start(self, position: Any) -> bool:
        """Resume after a stored position, or start from scratch if it is None.

        Returns True if the initial position must be committed.
        """
        ...

    async def poll(self, now_ms: int) -> tuple[Sequence[Row], int]:
        """Return the next rows and the total size of the backlog."""
        ...

    def position_after(self, taken: Sequence[Row]) -> Any:
        """Return the position from which a successor resumes, to commit with these rows."""
        ...

    async def acknowledge(self, taken: Sequence[Row]) -> None:
        """Acknowledge rows that have been committed as executions or dead letters."""
        ...


class WatermarkSource:
    """Reads rows in (watermark, key) order, after a safety margin.

    A transaction with a lower watermark may commit later. Rows are therefore read only up to the
    newest one that was seen `margin_ms` ago, so a lower value that commits within the margin is
    still read in order.

    A row that commits even later, or follows an outlier, appears before the position. Each poll
    therefore also compares the rows between `_floor` and the position with those submitted.
    """

    warning = ""

    def __init__(
        self,
        client: Sql,
        table: str,
        watermark: str,
        key: str,
        *,
        margin_ms: int,
        from_end: bool,
        rows_max: int,
    ) -> None:
        self._client = client
        self._table = table
        self._order = (watermark, key)
        self._safe_position = SafePositionTracker(margin_ms)
        self._from_end = from_end
        self.rows_max = rows_max
        self._after: list[Any] | None = None
        self._floor: list[Any] | None = None
        self._recent: set[str] = set()
        """The fingerprints of the submitted rows after `_floor`."""
        self._nulls = NullWatermarks({})

    async def start(self, position: Any) -> bool:
        """Resume from the stored position if there is one; otherwise start as `from` specifies."""
        if position is not None:
            self._after = position["after"]
            self._floor = position.get("floor", self._after)
            self._recent = set(position.get("recent", ()))
            self._nulls = NullWatermarks(position)
            return False
        if self._from_end:
            async with _open_view(self._client, self._table, self._order) as view:
                await self._nulls.skip_existing(partial(self._null_rows, view))
                self._after = await self._last(view)
                if self._after is not None:
                    due = [*self._rows_after(view, None), *view.up_to(self._order, self._after)]
                    newest = await self._versions(view, due, _RECENT_ROWS + 1, backwards=True)
                    self._floor = newest.pop().position if len(newest) > _RECENT_ROWS else None
                    self._recent = set(map(_fingerprint, newest))
        return True

    async def poll(self, now_ms: int) -> tuple[Sequence[Row], int]:
        """Return the next rows and the backlog, read in one transaction."""
        async with _open_view(self._client, self._table, self._order) as view:
            if late := await self._late_rows(view, now_ms):
                return late, len(late)
            last = await self._last(view)
            if last is not None:
                self._safe_position.observe(last, now_ms)
            until = self._safe_position.until(now_ms)
            new = self._rows_after(view, self._after)
            waiting = await view.count(new) if last is not None else 0
            if waiting and until is None:
                return (), waiting
            rows: list[Row] = []
            if waiting and until is not None:
                due = [*new, *view.up_to(self._order, until)]
                values = await view.rows(due, self._order, self.rows_max, exact=self._order[0])
                rows = list(map(self._row, values, values.row_types()))
            if len(rows) == self.rows_max:
                return rows, waiting
            read = partial(self._null_rows, view)
            nulls = await self._nulls.poll(read, self.rows_max - len(rows))
        self.warning = self._nulls.warning(self._order[0])
        rows += (replace(row, name=change.encode(), change=change) for row, change in nulls)
        return rows, waiting + len(nulls)

    def position_after(self, taken: Sequence[Row]) -> Any:
        """Return the position after the last of the rows."""
        recent = sorted(self._recent.union(_fingerprint(row) for row in taken if not row.change))
        after = next((row.position for row in reversed(taken) if row.position), self._after)
        nulls = self._nulls.position_after(row.change for row in taken if row.change)
        return {"after": after, "floor": self._floor, "recent": recent, **nulls}

    async def acknowledge(self, taken: Sequence[Row]) -> None:
        """Advance the position. The database needs no update, because the cluster stores it."""
        await self.start(self.position_after(taken))

    async def _null_rows(self, view: "_TableView", floor: Any, limit: int) -> list[Found[Row]]:
        watermark, key = self._order
        where = [view.table.c[watermark].is_(None)]
        if floor is not None:
            where.append(view.table.c[key] > view.value(key, floor))
        values = await view.rows(where, (key,), limit)
        rows = (replace(row, position=None) for row in map(self._row, values, values.row_types()))
        return [Found(row.key, row.value, row) for row in rows]

    def _rows_after(
        self, view: "_TableView", position: list[Any] | None
    ) -> "list[ColumnElement[bool]]":
        if position is None:
            return [view.table.c[self._order[0]].is_not(None)]
        return view.after(self._order, position)

    async def _late_rows(self, view: "_TableView", now_ms: int) -> list[Row]:
        """Return the rows before the position that have not been submitted."""
        watermark, key = self._order
        if self._floor is not None and is_future(self._floor[0], now_ms):
            raise self._future_error(
                f"the position {self._floor[0]} is", ", and run `molecule trigger rewind`"
            )
        if self._after is None or self._after == self._floor:
            return []
        between = [*self._rows_after(view, self._floor), *view.up_to(self._order, self._after)]
        limit = len(self._recent) + self.rows_max
        versions = await self._versions(view, between, limit)
        if sum(is_future(row.value[watermark], now_ms) for row in versions) > _FUTURE_ROWS_MAX:
            raise self._future_error(f"more than {_FUTURE_ROWS_MAX} rows are")
        if len(versions) < limit:
            self._recent.intersection_update(map(_fingerprint, versions))
        late = [row.key for row in versions if _fingerprint(row) not in self._recent]
        for row in versions[:-_RECENT_ROWS]:
            if _fingerprint(row) not in self._recent or is_future(row.value[watermark], now_ms):
                break
            self._floor = row.position
            self._recent.remove(_fingerprint(row))
        if not late:
            return []
        where = [
            *self._rows_after(view, self._floor),
            *view.up_to(self._order, self._after),
            view.one_of(key, late[: min(self.rows_max, _KEYS_MAX)]),
        ]
        values = await view.rows(where, self._order, limit)
        rows = map(self._row, values, values.row_types())
        new = [replace(row, position=None) for row in rows if _fingerprint(row) not in self._recent]
        return new[: self.rows_max]

    def _future_error(self, subject: str, advice: str = "") -> StepError:
        return StepError(
            f"watermark: {subject} in the future, so changes would be missed; correct "
            f"{self._order[0]} in {self._table}{advice}",
            error_class=ErrorClass.PERMANENT,
            error_code="statement",
        )

    async def _versions(
        self,
        view: "_TableView",
        where: "Sequence[ColumnElement[bool]]",
        limit: int,
        *,
        backwards: bool = False,
    ) -> list[Row]:
        """Return the matching rows with only their watermark and key."""
        values = await view.rows(
            where, self._order, limit, backwards=backwards, exact=self._order[0], only_order=True
        )
        return list(map(self._row, values))

    async def _last(self, view: "_TableView") -> list[Any] | None:
        """Return the position of the newest row."""
        values = await view.rows(
            self._rows_after(view, self._after),
            self._order,
            1,
            backwards=True,
            exact=self._order[0],
        )
        return self._row(values[0]).position if values else None

    def _row(self, value: dict[str, Any], types: FieldTypes = NO_TYPES) -> Row:
        watermark, key = (value[name] for name in self._order)
        exact = value.pop(_EXACT_WATERMARK, watermark)
        name = encode_value(_identity([watermark, key]))
        return Row(value, key, name, [exact, key], types, types.get(self._order[1], ""))


class ChangeTableSource:
    """Reads a change table in sequence order, and deletes or marks the submitted rows.

    Two changes to the same row are numbered in commit order, because the second waits for the lock
    of the first. A row that commits late is found late, but is never skipped.
    """

    warning = ""

    def __init__(
        self, client: Sql, table: str, key: str, mark: str | None, *, rows_max: int, per_batch: bool
    ) -> None:
        self._client = client
        self._table = table
        self._key = key
        self._mark = mark
        self.rows_max = rows_max
        self._per_batch = per_batch
        self._batch_keys: Sequence[Any] = ()
        self._taken: set[str] = set()
        """Fingerprints of rows that are already executions but may still be in the table."""

    async def start(self, position: Any) -> bool:
        """Restore from `position` which rows were submitted last.

        An interrupted batch is then read again with the same rows, so it maps to the same
        execution.
        """
        self._batch_keys = position["begun"] if position else ()
        self._taken = set(position.get("taken", ())) if position else set()
        async with _open_view(self._client, self._table, (self._key,)) as view:
            await self._client.dialect.check_no_id_reuse(view.connection, self._table, self._key)
        return False

    async def poll(self, now_ms: int) -> tuple[Sequence[Row], int]:
        """Return the oldest unprocessed rows and the backlog."""
        needed = (self._key, self._mark) if self._mark else (self._key,)
        async with _open_view(self._client, self._table, needed) as view:
            open_ = [view.table.c[self._mark].is_(None)] if self._mark else []
            values = TypedRows()
            if self._batch_keys:
                batch_conditions = [*open_, view.one_of(self._key, self._batch_keys)]
                values = await view.rows(batch_conditions, (self._key,), len(self._batch_keys))
                self._batch_keys = ()
            values = values or await view.rows(open_, (self._key,), self.rows_max)
            waiting = await view.count(open_) if values else 0
        rows = list(map(self._row, values, values.row_types()))
        unacknowledged = [row for row in rows if _fingerprint(row) in self._taken]
        if unacknowledged:
            # The database became unavailable before these rows were acknowledged, possibly days
            # ago.
            await self.acknowledge(unacknowledged)
            self._taken.difference_update(map(_fingerprint, unacknowledged))
            return await self.poll(now_ms)
        return rows, waiting

    def position_after(self, taken: Sequence[Row]) -> Any:
        """Return the position that marks these rows as submitted once it is committed."""
        batch_keys = [row.key for row in taken] if self._per_batch else []
        return {"begun": batch_keys, "taken": [_fingerprint(row) for row in taken]}

    async def acknowledge(self, taken: Sequence[Row]) -> None:
        """Delete the submitted rows from the change table, or mark them as processed."""
        from sqlalchemy import func

        client, keys = self._client, [row.key for row in taken]
        async with client.slots.slot(), client.write_transaction(_call()) as connection:
            declared = await client.columns(connection, self._table)
            table = table_clause(self._table, declared)
            values = [client.dialect.value(self._key, key, declared[self._key]) for key in keys]
            these = table.c[self._key].in_(values)
            if self._mark is None:
                await connection.execute(table.delete().where(these))
            else:
                now = {self._mark: func.current_timestamp()}
                await connection.execute(table.update().where(these).values(now))

    def _row(self, value: dict[str, Any], types: FieldTypes = NO_TYPES) -> Row:
        # Include the content, because the table may be truncated and its numbering restarted.
        name, key_type = encode_value(_identity(value)), types.get(self._key, "")
        return Row(value, value[self._key], name, types=types, key_type=key_type)


async def stored_names(client: Sql, table: str, names: Sequence[str]) -> list[str]:
    """Return column names in the table's own case. A name without a column stays as it is."""
    async with _open_view(client, table, ()) as view:
        return [column_names.resolve([name], view.declared).get(name, name) for name in names]


async def last_rows(client: Sql, table: str, order: Sequence[str], count: int) -> list[Row]:
    """Return the newest rows of a table, oldest first, without acknowledging them."""
    async with _open_view(client, table, order) as view:
        values = await view.rows((), order, count, backwards=True)
    key = order[-1]
    return [
        Row(value, value[key], b"", types=types, key_type=types.get(key, ""))
        for value, types in zip(values, values.row_types(), strict=True)
    ][::-1]


async def rows_with_key(client: Sql, table: str, key: str, value: Any) -> TypedRows:
    """Return the rows that have this key now. A view may repeat a key."""
    (key,) = await stored_names(client, table, (key,))
    async with _open_view(client, table, (key,)) as view:
        return await view.rows([view.one_of(key, [value])], (key,), _KEYS_MAX)


def _identity(value: Any) -> Any:
    """Return a value in the form that identifies rows, in which large integers are strings.

    Invariant: the form is the same in every release, or an upgrade would submit rows again.
    """
    if isinstance(value, dict):
        return {name: _identity(item) for name, item in value.items()}
    if isinstance(value, list):
        return [_identity(item) for item in value]
    is_large = isinstance(value, int) and abs(value) > SAFE_INTEGER_MAX
    return str(value) if is_large or isinstance(value, str) else value


def _fingerprint(row: Row) -> str:
    """Return a short hash that identifies this version of the row.

    It is short because each log entry stores one per submitted row.
    """
    return hashlib.sha256(row.name).hexdigest()[:16]


class SafePositionTracker:
    """Tracks the newest position that is old enough that no row can still commit before it."""

    def __init__(self, margin_ms: int) -> None:
        self._margin_ms = margin_ms
        self._seen: deque[tuple[int, list[Any]]] = deque()
        self._until: list[Any] | None = None

    def observe(self, position: list[Any], now_ms: int) -> None:
        """Record the position of the newest row at `now_ms`."""
        if not self._seen or now_ms - self._seen[-1][0] >= self._margin_ms / _SAMPLES:
            self._seen.append((now_ms, position))

    def until(self, now_ms: int) -> list[Any] | None:
        """Return the position up to which rows may be read, or None if there is none yet."""
        while self._seen and now_ms - self._seen[0][0] >= self._margin_ms:
            _, self._until = self._seen.popleft()
        return self._until


@dataclass(frozen=True, slots=True)
class _TableView:
    """A view of the table within one read transaction."""

    client: Sql
    connection: "AsyncConnection"
    table: "TableClause"
    declared: dict[str, ColumnType]

    def after(self, order: tuple[str, str], position: Sequence[Any]) -> "list[ColumnElement[bool]]":
        """Return conditions for the rows after `position`, in a form that can use an index.

        A position without a key comes from a rewind, and includes all rows with its watermark
        value.
        """
        first, second = (self.table.c[name] for name in order)
        if position[1] is None:
            return [first >= self.value(order[0], position[0])]
        at, key = (self.value(name, value) for name, value in zip(order, position, strict=True))
        return [first >= at, (first > at) | (second > key)]

    def up_to(self, order: tuple[str, str], position: Sequence[Any]) -> "list[ColumnElement[bool]]":
        """Return conditions for the rows up to and including `position`."""
        first, second = (self.table.c[name] for name in order)
        at, key = (self.value(name, value) for name, value in zip(order, position, strict=True))
        return [first <= at, (first < at) | (second <= key)]

    def one_of(self, name: str, values: Sequence[Any]) -> "ColumnElement[bool]":
        """Return a condition for the rows whose column has one of `values`."""
        return self.table.c[name].in_([self.value(name, value) for value in values])

    async def rows(
        self,
        where: "Sequence[ColumnElement[bool]]",
        order: Sequence[str],
        at_most: int,
        *,
        backwards: bool = False,
        exact: str | None = None,
        only_order: bool = False,
    ) -> TypedRows:
        """Return the first matching rows in the given order.

        If the driver rounds the column `exact`, each row also has its exact value under
        `_EXACT_WATERMARK`. A rounded position would precede its own row, which would then be read
        forever.
        """
        dialect, query = self.client.dialect, self.table.select()
        if only_order:
            query = query.with_only_columns(*(self.table.c[name] for name in dict.fromkeys(order)))
        if exact is not None:
            text = dialect.watermark_text(self.table.c[exact], self.declared[exact])
            query = query if text is None else query.add_columns(text.label(_EXACT_WATERMARK))
        by = [self.table.c[name] for name in order]
        result = await self.connection.execute(
            query.where(*where)
            .order_by(*(column.desc() for column in by) if backwards else by)
            .limit(at_most)
        )
        rows = await read_typed_rows(self.connection, result, dialect, rows_max=at_most)
        return rows or TypedRows()

    async def count(self, where: "Sequence[ColumnElement[bool]]") -> int:
        """Count the matching rows, up to a limit."""
        from sqlalchemy import func, literal_column, select

        constant: ColumnElement[int] = literal_column("1")
        matching = select(constant.label("one")).select_from(self.table).where(*where)
        counted = select(func.count()).select_from(matching.limit(_COUNTED_MAX).subquery())
        return int((await self.connection.execute(counted)).scalar_one())

    def value(self, name: str, value: Any) -> Any:
        """Return a document value as a parameter for the column."""
        return self.client.dialect.value(name, value, self.declared[name])


@asynccontextmanager
async def _open_view(client: Sql, name: str, needed: Sequence[str]) -> AsyncIterator[_TableView]:
    """Open a read transaction on the table.

    The columns are read each time, because one may be added while the trigger runs.
    """
    # The timeout starts after the wait for a slot.
    async with client.slots.slot(), client.read_only(_call()) as connection:
        declared = dict(await client.dialect.read_columns(connection, name))
        missing = [column for column in needed if column not in declared]
        if missing:
            message = (
                f"{name} has no column {missing[0]}"
                if declared
                else f"the table {name} does not exist"
            )
            raise StepError(message, error_class=ErrorClass.PERMANENT, error_code="statement")
        yield _TableView(client, connection, table_clause(name, declared), declared)


def _call() -> CallContext:
    until = asyncio.get_running_loop().time() + _RESPONSE_TIMEOUT_S
    return CallContext(EffectKey("watch"), _RESPONSE_TIMEOUT_S, until, lambda: None)
