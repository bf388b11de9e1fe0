"""The `SyncSide` of the `sql` connector. Each request is one transaction."""

import copy
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, Protocol, Self
from zoneinfo import ZoneInfo

from molecule.component.batches.contract import refused_rows
from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.spec import Field
from molecule.component.sync.sides import (
    SendRequest,
    SideFields,
    StoredChildren,
    SyncPage,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WholeRecord,
    WriteResult,
)
from molecule.component.sync.stored_children import own_fields
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql import time_rules
from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.bulk.databases import WRITERS
from molecule.connectors.sql.dialects.base import (
    Dialect,
    check_column_name,
    check_table_name,
    is_writing,
    missing_table,
    transient_error,
)
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.connectors.sql.sync import change_cursor
from molecule.connectors.sql.sync.catalog import read_catalog
from molecule.connectors.sql.sync.change_cursor import ChangeCursor
from molecule.connectors.sql.sync.child_rows import CHILD_SETTINGS, ChildRows, ChildTables
from molecule.connectors.sql.sync.child_writes import WritesWithLines
from molecule.connectors.sql.sync.foreign_keys import cascading_columns
from molecule.connectors.sql.sync.kept_columns import KeptColumns
from molecule.connectors.sql.sync.layout import TableLayout, TableSettings
from molecule.connectors.sql.sync.postgresql_queries import PostgresqlQueries
from molecule.connectors.sql.sync.queries import Key, TableQueries
from molecule.connectors.sql.sync.whole_rows import add_other_columns, assigned_columns
from molecule.connectors.sql.sync.writes import OTHER_KEYS, TableWrites
from molecule.expression.names import Names
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.sync.links import RecordId, Values, WriteKind
from molecule.support import sql_tokens

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_TIME_RULES: Final = time_rules.TimeRules(refuses_ambiguous_dates=True)
_READING_RULES: Final = replace(_TIME_RULES, requires_zone=False)
_ROUND_TRIPS_MAX: Final = 250
"""The writes per transaction, in a database where each may need a round trip."""
_PARENTS_MAX: Final = 500
"""The records of one page, if they have lines. Every database takes that many keys in one query."""
_Writes = TableWrites | WritesWithLines


class _Client(Protocol):
    """The part of `Sql` that a side uses. That class imports this module."""

    dialect: Dialect
    time_zone: ZoneInfo | None

    def read_only(self, call: CallContext) -> AbstractAsyncContextManager["AsyncConnection"]: ...

    def write_transaction(
        self, call: CallContext
    ) -> AbstractAsyncContextManager["AsyncConnection"]: ...


class _Position(NamedTuple):
    start: Key | None
    next_cursor: list[Any] | None
    """It is taken before the first page, so it covers the edits made during the list."""
    is_whole: bool = False
    """Whether all rows are listed in spite of a cursor, because many lines have changed."""


class SqlSide(SyncSide):
    """A table or view."""

    settings: ClassVar[Mapping[str, Field]] = {
        "table": Field.text("Table or view, as `name` or `schema.name`."),
        "key": Field.texts(
            "Columns that identify a row. Defaults to the primary key.", required=False
        ),
        "changed": Field.text(
            "Column with a time or number that rises with each insert and update. Without it, "
            "every poll reads all rows.",
            required=False,
        ),
        "overlap": Field.duration(
            "Longest time between setting `changed` and committing the row.", default="1m"
        ),
        "where": Field.text(
            "SQL condition for the rows that take part. A row that stops meeting it counts as "
            "deleted.",
            required=False,
        ),
    }
    child_settings = CHILD_SETTINGS
    batch_size = 2_000
    lists_current = True
    has_whole_records = True

    def __init__(self, config: Config, fields: SideFields) -> None:
        super().__init__(config, own_fields(fields))
        changed, where = config.optional_text("changed"), config.optional_text("where")
        self._table = table = TableSettings(
            check_table_name(config.text("table")),
            [check_column_name(name, "key") for name in dict.fromkeys(config.texts("key"))],
            changed and check_column_name(changed, "changed"),
            where and _checked_condition(where),
            *(_columns(config, name) for name in ("parent", "references")),
        )
        # The rows that a new `where` excludes must lose their links instead of being deleted.
        self.identity = repr((table.table, table.key, (where or "").split()))
        self.collection, self.can_hide = repr((table.table, table.key, [])), bool(where)
        self.change_field = table.changed or ""
        self.can_find = bool(fields.matched)
        self._layout: TableLayout | None = None
        self._children = {one.name: _child_side(one) for one in fields.children}
        if self._children:
            self.batch_size = _PARENTS_MAX
        self._writes_max = self.batch_size
        self._kept = KeptColumns(list(self._children))

    def for_run(self, send: SendRequest, names: Names) -> Self:
        """Return a copy that reads the columns of its tables again."""
        side = super().for_run(send, names)
        side._children = {k: one.for_run(send, names) for k, one in self._children.items()}  # noqa: SLF001
        side._kept = KeptColumns(list(self._children))  # noqa: SLF001
        return side

    async def field_names(self) -> Collection[str]:
        """Return the columns. Raises `StepError` if the side uses one that is missing."""

        async def names(queries: TableQueries) -> Collection[str]:
            self.field_traits = queries.layout.traits()
            if isinstance(children := queries.children, ChildTables):
                self.field_traits |= children.traits()
            return [*queries.layout.columns, *self._children]

        return await self._read(names)

    async def list_page(self, cursor: Any, position: Any) -> SyncPage:
        """List the rows in the order of their keys."""
        return await self._read(partial(self._list, cursor, position))

    async def get(self, ids: Sequence[RecordId]) -> Sequence[SyncRecord | StepError | None]:
        """Return the row of each ID."""

        async def get(queries: TableQueries) -> Sequence[SyncRecord | StepError | None]:
            results = await queries.get(ids)
            self._check_unique_match(queries, [k for k in results if isinstance(k, SyncRecord)])
            return results

        return await self._read(get)

    async def hidden(self, ids: Sequence[RecordId]) -> Collection[RecordId]:
        """Return the IDs of the rows that `where` excludes."""

        async def hidden(queries: TableQueries) -> Collection[RecordId]:
            queries.children = None
            shown, queries.scope = await queries.get(ids), []
            rows = zip(ids, shown, await queries.get(ids), strict=True)
            return [key for key, admitted, row in rows if row and not admitted]

        return await self._read(hidden)

    async def cascading_fields(self) -> Collection[str]:
        """Return the columns of the foreign keys that delete a row with its parent."""
        return await self._read(cascading_columns)

    async def whole(self, records: Sequence[SyncRecord]) -> Sequence[WholeRecord]:
        """Return the rows and their lines with every column that can be read."""

        async def perform(client: _Client, call: CallContext) -> Sequence[WholeRecord]:
            rows = [dict(one.values) for one in records]
            unread = await add_other_columns(partial(self._reading, client, call), rows)
            for name, child in self._children.items():
                for row in rows:
                    row[name] = list(map(dict, row[name]))
                lines = [line for row in rows for line in row[name]]
                reading = partial(child._reading, client, call)  # noqa: SLF001
                unread += [f"{name}[].{one}" for one in await add_other_columns(reading, lines)]
            for record, row in zip(records, rows, strict=True):
                self._kept.remember(record.id, row)
            return [WholeRecord(row, unread) for row in rows]

        return await self.send(perform)

    async def assigned_fields(self) -> Collection[str]:
        """Return the generated columns and keys, and the columns by which lines refer to rows."""

        async def assigned(queries: TableQueries) -> Collection[str]:
            names = await assigned_columns(queries)
            for child in queries.children.each if isinstance(queries.children, ChildTables) else ():
                names |= {f"{child.name}[].{one}" for one in await assigned_columns(child.lines)}
            return names

        return await self._read(assigned)

    async def find(self, matches: Sequence[Values]) -> Sequence[SyncRecord]:
        """Return the rows that have the values of any match."""
        return await self._read(lambda queries: queries.find(matches)) if matches else []

    async def write(self, writes: Sequence[SyncWrite]) -> Sequence[WriteResult]:
        """Write a batch. After a rollback, repeat it without the refused rows, or in halves."""
        results: dict[int, WriteResult] = {}
        pending = [list(range(len(writes)))]
        while pending:
            if not (part := pending.pop()):
                continue
            pending.append(part[self._writes_max :])
            del part[self._writes_max :]
            try:
                perform = partial(self._try_writes, [writes[at] for at in part])
                decided = await self.send(perform, is_write=True)
            except StepError as error:
                unsent = transient_error(error.message, "unavailable", sent=False)
                results |= {at: unsent.blaming(error.blame) for some in pending for at in some}
                results |= dict.fromkeys(part, error)
                break
            results |= {part[at]: result for at, result in decided.items()}
            rest = [at for at in part if at not in results]
            pending += [rest] if decided else [rest[len(rest) // 2 :], rest[: len(rest) // 2]]
        self._kept.forget(writes)
        return [results[at] for at in range(len(writes))]

    async def _try_writes(
        self, writes: Sequence[SyncWrite], client: _Client, call: CallContext
    ) -> Mapping[int, WriteResult]:
        """Return all results by index, or write nothing and return the known refusals."""
        transact = partial(self._transact, client, call, writes)
        if writes[0].kind is not WriteKind.CREATE:
            outcome = await transact(lambda table, due: table.change(due))
        else:
            outcome = await transact(lambda table, due: table.create(due, trusts_keys=True))
            if isinstance(outcome, StepError) and outcome.error_code == OTHER_KEYS:
                outcome = await transact(lambda table, due: table.create(due, trusts_keys=False))
            if isinstance(outcome, StepError) and len(writes) > 1 and not refused_rows(outcome):
                cause = outcome
                outcome = await transact(lambda table, due: table.find_refused_creates(due, cause))
        if not isinstance(outcome, StepError):
            return dict(enumerate(outcome))
        refused = refused_rows(outcome) or ({0: outcome} if len(writes) == 1 else {})
        return {at: tables.with_column(error, writes[at].values) for at, error in refused.items()}

    async def _transact(
        self,
        client: _Client,
        call: CallContext,
        writes: Sequence[SyncWrite],
        apply: Callable[[_Writes, Sequence[SyncWrite]], Awaitable[list[WriteResult]]],
    ) -> list[WriteResult] | StepError:
        """Commit a transaction. Return an error that a row may have caused, and raise any other."""
        try:
            # With `is_once`, a table that cannot roll back leaves the outcome unknown.
            async with client.write_transaction(replace(call, is_once=True)) as connection:
                with time_rules.following(_TIME_RULES.on(client)):
                    queries = await self._open(client, connection)
                    due = await self._kept.checked(queries, writes)
                    if isinstance(children := queries.children, ChildTables):
                        return await apply(WritesWithLines(queries, children, self.fields), due)
                    return await apply(TableWrites(queries), due)
        except StepError as error:
            # A trigger's own error counts as a rejected statement.
            is_rejected = error.error_class is ErrorClass.PERMANENT and (
                error.error_code == "statement"
            )
            if is_rejected or error.error_class is ErrorClass.DATA or refused_rows(error):
                return error
            raise

    async def _read[T](self, read: Callable[[TableQueries], Awaitable[T]]) -> T:
        async def perform(client: _Client, call: CallContext) -> T:
            async with self._reading(client, call) as queries:
                return await read(queries)

        return await self.send(perform)

    @asynccontextmanager
    async def _reading(self, client: _Client, call: CallContext) -> AsyncIterator[TableQueries]:
        async with client.read_only(call) as connection:
            with time_rules.following(_READING_RULES.on(client)):
                yield await self._open(client, connection)

    async def _open(self, client: _Client, connection: "AsyncConnection") -> TableQueries:
        dialect, name, layout = client.dialect, self._table.table, self._layout
        if layout is not None and not is_writing(connection):
            columns = layout.columns
        # A value that is converted for a column's former type could be stored wrongly.
        elif not (columns := await dialect.read_columns(connection, name)):
            raise missing_table(name)
        writer = WRITERS[type(dialect)](dialect, connection, name, columns)
        if layout is None or columns != layout.columns:
            catalog = await read_catalog(writer)
            layout = self._layout = TableLayout(self._table, self.fields, writer, catalog)
            self.has_unique_match = catalog.is_unique(self.fields.matched)
            if not isinstance(dialect, Postgresql | Sqlite):
                self._writes_max = _ROUND_TRIPS_MAX
        queries_class = PostgresqlQueries if isinstance(dialect, Postgresql) else TableQueries
        queries = queries_class(writer, layout)
        if self._children:
            children = [
                ChildRows(key, copy.copy(queries), await one._open(client, connection))  # noqa: SLF001
                for key, one in self._children.items()
            ]
            for child in children:
                child.check()
            queries.children = ChildTables(children)
        return queries

    async def _list(
        self, cursor: list[Any] | None, position: _Position | None, queries: TableQueries
    ) -> SyncPage:
        """List a page. After the table's own cursor come those of its child tables, by name."""
        if not isinstance(children := queries.children, ChildTables):
            return await self._list_rows(cursor, position, queries)
        if position is not None:
            page = await self._list_rows(None if position.is_whole else cursor, position, queries)
            return page._replace(next=page.next and position._replace(start=page.next.start))
        floors = {k: ChangeCursor(*one) for more in (cursor or [])[2:] for k, one in more.items()}
        following = None
        if self._table.changed and all(one.can_list_changes for one in self._children.values()):
            following = await self._next_cursor(_own(cursor), queries)
        parents = None
        if following:
            of_lines = {
                one.name: await self._next_cursor(floors.get(one.name), one.lines)
                for one in children.each
                if one.lines.layout.settings.changed
            }
            following.append(of_lines)
            if cursor:
                parents = await children.with_changed_lines(queries, floors, self.batch_size)
        first = _Position(None, following, is_whole=parents is None)
        page = await self._list(cursor, first, queries)
        records = {one.id: one for one in (*(parents or ()), *page.records)}
        return page._replace(records=list(records.values()))

    @property
    def can_list_changes(self) -> bool:
        """Whether a poll can find this child table's edits without reading all of it."""
        return bool(self._table.changed) or self.config.boolean("touches_parent")

    async def _list_rows(
        self, previous: list[Any] | None, position: _Position | None, queries: TableQueries
    ) -> SyncPage:
        changed, layout, limit = self._table.changed, queries.layout, self.batch_size + 1
        since = _own(previous)
        start, cursor = (position or (None, await self._next_cursor(since, queries)))[:2]
        records, conditions = None, []
        if changed and since:
            conditions.append(queries.above(changed, since.floor))
            if start is None:
                records = await queries.first_changes(changed, since.floor, limit)
        # Many rows can share one `changed` value, so only the key gives cheap pages.
        if records is None or len(records) == limit:
            records = await queries.page(start, limit, *conditions)
        if len({one.id for one in records}) < len(records):
            raise next(one for one in layout.by_id(records).values() if isinstance(one, StepError))
        self._check_unique_match(queries, records)
        if len(records) < limit:
            return SyncPage(records, cursor=cursor)
        if start is None and list(layout.key) != layout.catalog.primary_key:
            await queries.check_null_keys()
        following = records.pop().values
        return SyncPage(records, _Position([following[name] for name in layout.key], cursor))

    async def _next_cursor(
        self, since: ChangeCursor | None, queries: TableQueries
    ) -> list[Any] | None:
        if not (changed := queries.layout.settings.changed):
            return None
        highest, now_ms = await queries.highest(changed), time.time_ns() // 1_000_000
        if ceiling := change_cursor.ceiling(highest, now_ms):
            highest = await queries.highest(changed, ceiling)
        overlap_ms = self.config.duration_ms("overlap")
        return list(change_cursor.advanced(since, highest, now_ms, overlap_ms))

    def _check_unique_match(self, queries: TableQueries, records: Sequence[SyncRecord]) -> None:
        """Stop relying on a unique index for nulls and for the spellings of a mail address."""
        for name in self.fields.matched if self.has_unique_match else ():
            values = [one.values[name] for one in records]
            if None in values or queries.needs_folding(name, values):
                self.has_unique_match = False


def _own(cursor: list[Any] | None) -> ChangeCursor | None:
    return ChangeCursor(*cursor[:2]) if cursor else None


def _columns(config: Config, name: str) -> list[str]:
    return [check_column_name(one, name) for one in config.texts(name)] if name in config else []


def _child_side(child: StoredChildren) -> SqlSide:
    try:
        if written := child.fields.written.intersection(child.config.texts("parent")):
            raise InvalidConfig(f"parent: the sync fills `{min(written)}`, so do not map it")
        return SqlSide(child.config, child.fields)
    except InvalidConfig as error:
        raise InvalidConfig(f"children.{child.name}: {error.message}") from None


def _checked_condition(where: str) -> str:
    def is_condition(text: sql_tokens.SqlText) -> bool:
        return ";" not in text.bare and not any(text.parameters())

    condition = f"(\n{where}\n)"
    if not any(map(is_condition, sql_tokens.readings(condition))):
        raise InvalidConfig(
            "where: must be one SQL condition, without a semicolon or `:name` parameters"
        )
    return Statement.of(condition).render()
