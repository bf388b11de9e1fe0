"""Run a process's own query or write as a prepared statement."""

# The statements are the process's own.

import re
import time
from collections.abc import Hashable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from molecule.component.contract import CallContext
from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support.pools import callers
from molecule.connectors.sql import selected_inserts, table_rules
from molecule.connectors.sql.bulk import effect_ledger
from molecule.connectors.sql.bulk.postgresql import description
from molecule.connectors.sql.bulk.postgresql.writes import WITHOUT_RESULT
from molecule.connectors.sql.bulk.write_counts import WriteCounts, always_inserts, written_table
from molecule.connectors.sql.bulk.writing import Written
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import is_identifier
from molecule.connectors.sql.dialects.first_rows import FirstRows
from molecule.connectors.sql.dialects.interception import Interception
from molecule.connectors.sql.dialects.postgresql.catalog_types import TEXT, PostgresqlType
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.postgresql.number_parameters import own_types
from molecule.connectors.sql.dialects.postgresql.parameters import (
    ParameterTypes,
    key_arrays,
    lateral_join,
    parameter_text,
    widened,
)
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, pipeline_of
from molecule.connectors.sql.dialects.result_description import postgresql_types
from molecule.connectors.sql.prepared.session import OutdatedError, Session, current_check
from molecule.connectors.sql.rows import read_rows
from molecule.connectors.sql.typed_rows import TypedRows, read_typed_rows
from molecule.model.errors import StepError
from molecule.model.types.field_types import FieldTypes

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_QUICK_S: Final = 0.25
"""A slower query takes the general path, where the server can choose a parallel plan."""
_QUERY: Final = """
    SELECT {is_current}, found.*
    FROM (SELECT set_config('transaction_read_only', 'on', true)) AS "read only"
    LEFT JOIN (SELECT true, * FROM (\n{sql}\n) AS result LIMIT {limit}) AS found ON true
"""
"""The server evaluates the left side of this join first, and keeps the order of the right side."""
_LIMITED: Final = "SELECT * FROM (\n{sql}\n) AS result LIMIT {limit}"
_OWN_COLUMNS: Final = 2
_WRITE: Final = """
    WITH "the written" AS (\n{sql}\n RETURNING 1) SELECT {is_current}, count(*) FROM "the written"
"""
_BEFORE_PARENTHESIS: Final = re.compile(r'([\w$.]+|")\s*\(')
_HARMLESS: Final = frozenset({
    "all", "and", "any", "array", "array_agg", "as", "avg", "cast", "coalesce", "concat", "count",
    "date_trunc", "exists", "extract", "filter", "from", "greatest", "in", "join", "json_agg",
    "lateral", "least", "length", "lower", "max", "min", "not", "now", "nullif", "on", "or", "over",
    "round", "select", "string_agg", "sum", "to_char", "trim", "upper", "using", "values", "where",
})  # fmt: skip
"""Another function could notify or change a setting, which only a rollback undoes."""
_Types = Mapping[str, PostgresqlType]


async def read_at_most(
    client: Sql,
    statement: Statement,
    values: Mapping[str, Any],
    call: CallContext,
    limit: int,
    *,
    with_sizes: bool = False,
) -> TypedRows | None:
    """Return the rows of a query in any database, or None if there are more than `limit`.

    `with_sizes` asks for the types of a streamed result, which are more exact in PostgreSQL.
    """
    query, dialect = _Query(statement, values, limit, with_sizes), client.dialect
    outcome = await client.run_prepared(query, call) if statement.is_select else None
    is_first = outcome is None and query.key not in client.recent_calls
    if outcome is None:
        async with client.read_only(call) as connection:
            started_s = time.monotonic()
            if with_sizes and statement.is_select and isinstance(dialect, Postgresql):
                rows = await query.run_unprepared(dialect, connection)
            else:
                result = await dialect.run_statement(connection, statement, values, limit + 1)
                rows = await read_typed_rows(connection, result, dialect, rows_max=limit)
            outcome = rows, time.monotonic() - started_s
    rows, spent_s = outcome
    if spent_s < _QUICK_S + client.network_allowance_s:
        client.recent_calls.add(query.key)
        if is_first:
            await prepare_ahead(client, statement, values, call, limit, with_sizes=with_sizes)
    else:
        client.recent_calls.discard(query.key)
    return rows


async def prepare_ahead(
    client: Sql,
    statement: Statement,
    values: Mapping[str, Any],
    call: CallContext,
    limit: int,
    *,
    with_sizes: bool,
) -> None:
    """Prepare an API's query that has proved quick, so that the next request need not."""
    if statement.is_select and callers.current().is_interactive:
        query = _Preparation(statement, values, limit, with_sizes)
        client.recent_calls.add(query.key)
        # The call has its result already, which neither a failure nor a delay may cost it.
        with suppress(StepError):
            await client.run_prepared(
                query, replace(call, timeout_s=call.timeout_s / 4, rolling_timeouts=None)
            )


def calls_only_known_functions(statement: Statement) -> bool:
    """Return whether a query has no function that may write, wait or draw a random value."""
    return _HARMLESS.issuperset(_BEFORE_PARENTHESIS.findall(statement.text.code.lower()))


async def read_joined(
    client: Sql,
    statement: Statement,
    keys: Sequence[Mapping[str, Any]],
    column: str,
    call: CallContext,
    *,
    with_sizes: bool = False,
) -> tuple[TypedRows | None, float] | None:
    """Run a query for many keys as `Dialect.join_keys` does, or return None to decline."""
    query = _JoinedQuery(statement, {}, client.rows_max, with_sizes, keys=keys, column=column)
    client.recent_calls.add(query.key)
    return await client.run_prepared(query, call) if statement.is_select else None


async def execute(
    client: Sql,
    statement: Statement,
    values: Mapping[str, Any],
    call: CallContext,
    *,
    exactly_once: bool,
) -> Written | None:
    """Run a write, or return None if the general path must run it."""
    if not WITHOUT_RESULT.match(statement.text.bare):
        return None
    write = _Write(statement, values, exactly_once)
    outcome = await client.run_prepared(write, call)
    client.recent_calls.add(write.key)
    return outcome


class _QueryPlan(NamedTuple):
    prepared: Any
    parameters: ParameterTypes
    names: list[str]
    types: FieldTypes
    needs_rollback: bool


@dataclass(slots=True)
class _Query:
    statement: Statement
    values: Mapping[str, Any]
    limit: int
    with_sizes: bool

    @property
    def key(self) -> Hashable:
        return self.statement.source, self.limit, self.with_sizes

    @property
    def _parameter_rows(self) -> Sequence[Mapping[str, Any]]:
        return [self.values]

    def _sql(self, parameters: ParameterTypes) -> str:
        return _cast_sql(parameters.applied(self.statement), parameters)

    def _arguments(self, parameters: ParameterTypes) -> Sequence[str | None] | None:
        is_widened = widened(self.statement, parameters, [self.values])
        return None if is_widened else _texts(self.values, parameters)

    async def plan(self, session: Session) -> _QueryPlan | None:
        own = own_types(self._parameter_rows, self._parameter_rows[0])
        parameters = await session.dialect.parameter_types(session.connection, self.statement, own)
        if any(type_.has_fields for type_ in parameters.values()):
            return None
        is_current = current_check(len(parameters) + 1)
        sql = _QUERY.format(is_current=is_current, sql=self._sql(parameters), limit=self.limit + 1)
        prepared, modifiers = await description.prepare(session.driver, sql, is_kept=True)
        columns, modifiers = prepared.get_attributes()[_OWN_COLUMNS:], modifiers[_OWN_COLUMNS:]
        names = [column.name for column in columns]
        if self.with_sizes:
            types = await session.dialect.sized_types(session.connection, columns, modifiers)
        else:
            types = postgresql_types(names, columns)
        return _QueryPlan(
            prepared,
            parameters,
            names,
            types,
            not calls_only_known_functions(self.statement),
        )

    async def run(
        self, session: Session, plan: _QueryPlan
    ) -> tuple[TypedRows | None, float] | None:
        if not plan.parameters.suits(self._parameter_rows):
            raise OutdatedError
        texts, started_s = self._arguments(plan.parameters), time.monotonic()
        if texts is None:
            return None
        if plan.needs_rollback:
            pipeline_of(session.connection).defer(Query("BEGIN READ ONLY"))
        session.call.before_send()
        records = await plan.prepared.fetch(*texts, session.parsed_at)
        if plan.needs_rollback:
            await session.driver.execute("ROLLBACK")
        spent_s, (is_current, has_rows) = time.monotonic() - started_s, records[0][:_OWN_COLUMNS]
        if not is_current:
            raise OutdatedError
        fetched = [each[_OWN_COLUMNS:] for each in records if has_rows]
        return await self._rows(session.dialect, plan.names, plan.types, fetched), spent_s

    async def run_unprepared(
        self, dialect: Postgresql, connection: "AsyncConnection"
    ) -> TypedRows | None:
        """Run the query once in an open transaction, and report the sizes of its types."""
        own = own_types([self.values], self.values)
        parameters = await dialect.parameter_types(connection, self.statement, own)
        parameters |= widened(self.statement, parameters, [self.values])
        texts = [parameter_text(name, self.values[name], one) for name, one in parameters.items()]
        sql = _LIMITED.format(sql=self._sql(parameters), limit=self.limit + 1)
        driver = (await connection.get_raw_connection()).driver_connection
        prepared, modifiers = await description.prepare(driver, sql)
        columns, fetched = prepared.get_attributes(), await prepared.fetch(*texts)
        types = await dialect.sized_types(connection, columns, modifiers)
        return await self._rows(dialect, [column.name for column in columns], types, fetched)

    async def _rows(
        self, dialect: Postgresql, names: list[str], types: FieldTypes, fetched: Sequence[Any]
    ) -> TypedRows | None:
        values = await read_rows(FirstRows(names, fetched), dialect, rows_max=self.limit)
        if values is None:
            return None
        rows = TypedRows(values)
        rows.names, rows.types, rows.fetched = names, types, fetched
        return rows


class _Preparation(_Query):
    """Plans a query, and then declines to run it."""

    def _arguments(self, _parameters: _Types) -> None:
        return None


@dataclass(slots=True)
class _JoinedQuery(_Query):
    keys: Sequence[Mapping[str, Any]]
    column: str

    @property
    def key(self) -> Hashable:
        return self.statement.source, self.column, self.with_sizes

    @property
    def _parameter_rows(self) -> Sequence[Mapping[str, Any]]:
        return self.keys

    def _sql(self, parameters: ParameterTypes) -> str:
        joined, _ = lateral_join(self.statement, parameters, (), self.column)
        return _cast_sql(joined, dict.fromkeys(parameters, TEXT))

    def _arguments(self, parameters: ParameterTypes) -> Sequence[str] | None:
        if parameters.mixed(self.keys) or widened(self.statement, parameters, self.keys):
            return None
        try:
            return list(key_arrays(parameters, self.keys).values())
        except StepError:
            return None


class _WritePlan(NamedTuple):
    prepared: Any
    parameters: ParameterTypes
    interception: Interception
    may_skip: bool


@dataclass(slots=True)
class _Write:
    statement: Statement
    values: Mapping[str, Any]
    exactly_once: bool

    @property
    def key(self) -> Hashable:
        return self.statement.source

    async def plan(self, session: Session) -> _WritePlan | None:
        table = written_table(self.statement.text) or ""
        if not all(map(is_identifier, table.split("."))):
            return None
        own = own_types([self.values], self.values)
        parameters = await session.dialect.parameter_types(session.connection, self.statement, own)
        sql = _cast_sql(parameters.applied(self.statement), parameters)
        await session.dialect.read_columns(session.connection, table)
        interception = Interception.of(session.connection, table)
        if interception.has_rules or any(type_.has_fields for type_ in parameters.values()):
            return None
        if interception.may_skip_inserts and selected_inserts.parse(self.statement.text):
            return None
        is_current = current_check(len(parameters) + 1)
        prepared = await session.driver.prepare(_WRITE.format(is_current=is_current, sql=sql))
        may_skip = not always_inserts(self.statement.text)
        return _WritePlan(prepared, parameters, interception, may_skip)

    async def run(self, session: Session, plan: _WritePlan) -> Written | None:
        if not plan.parameters.suits([self.values]):
            raise OutdatedError
        texts = _texts(self.values, plan.parameters)
        if texts is None:
            return None

        async def write() -> Written | None:
            if self.exactly_once and not await effect_ledger.claim_if_new(session):
                return None
            ((is_current, count),) = await plan.prepared.fetch(*texts, session.parsed_at)
            if not is_current:
                raise OutdatedError
            counts = WriteCounts()
            counts.add(1, count)
            receipt = counts.receipt(1, plan.interception, may_skip=plan.may_skip)
            # The general path reports a discarded row.
            return None if table_rules.refuses("", receipt) else Written(receipt, count)

        return await session.in_transaction(write)


def _cast_sql(statement: Statement, types: _Types) -> str:
    casts = {
        name: f"CAST(CAST(${number} AS text) AS {type_.cast_target})"
        for number, (name, type_) in enumerate(types.items(), 1)
    }
    return statement.trimmed().substitute(casts.__getitem__)


def _texts(values: Mapping[str, Any], types: _Types) -> list[str | None] | None:
    """Return the parameters, or None if one does not fit its type, which may have changed."""
    try:
        return [parameter_text(name, values[name], type_) for name, type_ in types.items()]
    except StepError:
        return None
