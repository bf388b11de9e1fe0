"""Insert or upsert a few rows with a prepared statement, if nothing intercepts a table's writes."""

# ruff: noqa: S608  # The statements contain only quoted names.

import math
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple, cast

from molecule.component.contract import CallContext, Receipt
from molecule.component.mappings.empty_fields import has_absent_fields
from molecule.connector_base.support.pools import callers
from molecule.connectors.sql.bulk import effect_ledger, tables, versions
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.postgresql import statements as postgresql_statements
from molecule.connectors.sql.bulk.postgresql.encoding import parameter_rows
from molecule.connectors.sql.bulk.postgresql.writes import IS_PLAIN, PostgresqlWriter
from molecule.connectors.sql.bulk.row_locks import lock_names
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.bulk.writing import Written
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.interception import Interception
from molecule.connectors.sql.dialects.postgresql.catalog_types import PostgresqlType
from molecule.connectors.sql.dialects.postgresql.dialect import HAS_SNAPSHOT
from molecule.connectors.sql.dialects.postgresql.parameters import quoted_name
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, pipeline_of
from molecule.connectors.sql.prepared.session import TOO_LATE, OutdatedError, Session, current_check
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError

_DELAY_S_MAX: Final = 2.0
"""The server undoes a write without a separate commit that ends this long after its fencing check.
It could otherwise overwrite the later writes of a worker that has taken over.
"""
_IS_SUITABLE: Final = f"""
    SELECT {IS_PLAIN} AND (cardinality(CAST($2 AS text[])) = 0 OR (
        SELECT bool_and(indimmediate AND is_exact) FROM pg_index, LATERAL (
            SELECT array_agg(CAST(attname AS text)) AS names,
                bool_and(indcollation[place] = attcollation AND opcdefault) AS is_exact
            FROM generate_series(0, indnkeyatts - 1) AS place
            JOIN pg_attribute ON attrelid = t.oid AND attnum = indkey[place]
            JOIN pg_opclass o ON o.oid = indclass[place]
        ) AS keys
        WHERE indrelid = t.oid AND indisunique AND indisvalid AND indpred IS NULL
            AND indexprs IS NULL AND names @> $2 AND names <@ $2
    )) FROM pg_class t WHERE t.oid = to_regclass($1)
"""
_INSERT: Final = "INSERT INTO {table} ({columns}) SELECT {given} WHERE {is_current} RETURNING false"
_IS_LOCKED: Final = "pg_advisory_xact_lock(hashtextextended({lock}, 0)) IS NOT NULL"
"""The general path inserts without ON CONFLICT, so it relies on every writer taking this lock."""
_CHECK_TIME: Final = f"""CAST(
    CASE WHEN clock_timestamp() > to_timestamp({{until}}) THEN '{TOO_LATE}' END AS integer
)"""
_UPSERT: Final = f"""
    INSERT INTO {{table}} ({{columns}}) SELECT {{given}} WHERE {{is_current}} AND {_IS_LOCKED}
    ON CONFLICT ({{match}}) DO UPDATE SET {{changes}} RETURNING xmax <> 0, {_CHECK_TIME}
"""
_UPDATE_FIRST: Final = f"""
    WITH "the changed" AS (
        UPDATE {{table}} AS "the kept" SET {{changes}}
        WHERE {{is_current}} AND (SELECT {_IS_LOCKED}) AND {{same}} RETURNING true, {_CHECK_TIME}
    ), "the added" AS (
        INSERT INTO {{table}} ({{columns}}) SELECT {{given}}
        WHERE {{is_current}} AND {_IS_LOCKED} AND NOT EXISTS (TABLE "the changed")
        ON CONFLICT ({{match}}) DO UPDATE SET {{changes}} RETURNING xmax <> 0, {_CHECK_TIME}
    ) TABLE "the changed" UNION ALL TABLE "the added"
"""
"""For a row that omits columns. An INSERT would use up a sequence value or violate NOT NULL, even
if the row exists.
"""
_UPSERT_UNLESS_NEWER: Final = f"""
    WITH "the changed" AS (
        UPDATE {{table}} AS "the kept" SET {{changes}}
        WHERE {{is_current}} AND (SELECT {_IS_LOCKED}) AND {{same}}{{not_newer}}
        RETURNING true, {_CHECK_TIME}
    ), "the added" AS (
        INSERT INTO {{table}} AS "the kept" ({{columns}}) SELECT {{given}}
        WHERE {{is_current}} AND {_IS_LOCKED} AND NOT EXISTS (TABLE "the changed") AND NOT EXISTS (
            SELECT FROM {{table}} AS "the kept" WHERE {{same}} AND NOT (true{{not_newer}})
        )
        ON CONFLICT ({{match}}) DO UPDATE SET {{changes}} WHERE true{{not_newer}}
        RETURNING xmax <> 0, {_CHECK_TIME}
    ), "the done" AS (TABLE "the changed" UNION ALL TABLE "the added")
    TABLE "the done" UNION ALL
    SELECT NULL, NULL WHERE {{is_current}} AND NOT EXISTS (TABLE "the done")
"""
"""Returns null for a row that it leaves out, because no result means that the plan is outdated."""


async def write_rows(
    client: Sql, table: TargetTable, rows: Rows, call: CallContext, *, exactly_once: bool
) -> Written | None:
    """Write a few rows that have the same fields, or return None if the general path must."""
    shapes = tables.shapes(rows) if 0 < len(rows) <= tables.FEW_ROWS else ()
    if len(shapes) != 1 or table.creates or table.new_columns == "add":
        return None
    if table.key and has_absent_fields(rows):  # The general path finds the columns' defaults.
        return None
    write = _Write(table, next(iter(shapes)), rows, exactly_once)
    if callers.current().is_interactive:  # The next request should find the statement prepared.
        client.recent_calls.add(write.key)
    written = await client.run_prepared(write, call)
    client.recent_calls.add(write.key)
    return written


class _Plan(NamedTuple):
    prepared: Any
    columns: Mapping[str, PostgresqlType]
    written: Sequence[str]
    match: Mapping[str, str]
    """The column of each `match` field."""


@dataclass(slots=True)
class _Write:
    table: TargetTable
    fields: tuple[str, ...]
    rows: Rows
    exactly_once: bool

    @property
    def key(self) -> Hashable:
        return self.table, self.fields

    async def plan(self, session: Session) -> _Plan | None:
        name, connection = self.table.name, session.connection
        if connection.info[HAS_SNAPSHOT]:  # The snapshot may show an outdated catalog.
            return None
        # Parsing a write locks the table's definition until the transaction ends.
        await session.driver.prepare(f"INSERT INTO {quoted_name(name)} DEFAULT VALUES", name="")
        columns = await session.dialect.read_columns(connection, name)
        try:
            write = self._fitting(session, columns)
            written, match = list(write.resolve(self.fields).values()), write.match
        except StepError:
            return None
        query = Query(_IS_SUITABLE, (quoted_name(name), tuple(match)), is_kept=True)
        is_suitable = await pipeline_of(connection).read(query) == [(True,)]
        if not is_suitable or any(columns[each].has_fields for each in written):
            return None
        upsert = _UPSERT if len(written) == len(columns) else _UPDATE_FIRST
        version = cast("PostgresqlWriter", write.writer).version_column
        sql = postgresql_statements.for_one(
            _UPSERT_UNLESS_NEWER if version else upsert if match else _INSERT,
            name,
            tuple((each, columns[each].cast_target) for each in written),
            tuple(match),
            Interception(),
            version=version,
            is_current=current_check(len(written) + 1),
            lock=f"${len(written) + 2}",
            until=f"${len(written) + 3}",
        )
        match_columns = dict(zip(self.table.key, match, strict=True))
        return _Plan(await session.driver.prepare(sql), columns, written, match_columns)

    async def run(self, session: Session, plan: _Plan) -> Written | None:
        write = self._fitting(session, plan.columns)
        try:
            values = await self._values(write, plan.written)
        except StepError:  # The general path checks the rows against the table as it is now.
            return None
        locks = lock_names(self.table.name, plan.match, self.rows.values()) if plan.match else []

        async def send(until_s: float = math.inf) -> Written | None:
            if self.exactly_once and not await effect_ledger.claim_if_new(session):
                return None
            if len(locks) > 1:
                await session.dialect.lock_rows(session.connection, locks)
            more = (session.parsed_at, locks[0], until_s) if locks else (session.parsed_at,)
            if len(values) == 1:
                results = await plan.prepared.fetch(*values[0], *more)
            else:
                results = await plan.prepared.fetchmany([(*row, *more) for row in values])
            if len(results) < len(values):
                raise OutdatedError
            matched = [result[0] for result in results]
            receipt, notes = Receipt(len(values), len(values)), write.detail()
            if None in matched:
                older = tuple(at for at, one in enumerate(matched) if one is None)
                receipt = Receipt(
                    len(values), len(values) - len(older), len(older), skipped_at=older
                )
                notes = write.detail(versions.LEFT_OUT.format(len(older)))
            return Written(receipt, updated=matched.count(True), notes=notes)

        # A separate commit keeps a failure definite, which a write that cannot be repeated needs.
        if len(values) > 1 or not plan.match or session.call.is_once or self.exactly_once:
            return await session.in_transaction(send)
        latest_s = session.server_time_s() + _DELAY_S_MAX
        session.call.before_send()
        session.is_committing = True
        return await send(latest_s)

    async def _values(self, write: TableWrite, names: Sequence[str]) -> list[tuple[Any, ...]]:
        if self.rows.count == 1:
            row = write.fit_row(self.rows.values()[0], self.rows.types)
            return [tuple(map(row.__getitem__, names))]
        return parameter_rows(map((await write.fit(self.rows)).columns.__getitem__, names))

    def _fitting(self, session: Session, columns: Mapping[str, PostgresqlType]) -> TableWrite:
        table = self.table
        writer = PostgresqlWriter(session.dialect, session.connection, table.name, columns)
        write = TableWrite(writer, table.key, table.new_columns == "ignore", table.rounding)
        write.nulls_empty_strings = not table.takes_only_keys
        if table.version:
            write.compare_versions(table.version)
        return write
