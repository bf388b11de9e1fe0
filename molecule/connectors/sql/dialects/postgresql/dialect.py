"""The PostgreSQL dialect of the `sql` connector.

Values are sent as strings and cast by the database, so dates, high-precision numbers and JSON
arrive exactly as documents hold them. Each transaction sets server-side timeouts, so the locks of a
frozen or lost node are released automatically.
"""

import re
import ssl
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.sql.encoded_bytes import with_marked_decimals
from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support import tls
from molecule.connector_base.support.outbound_guard import OutboundGuard
from molecule.connectors.sql.dialects import error_causes, first_rows
from molecule.connectors.sql.dialects.base import (
    EFFECTS_TABLE,
    ServerSettings,
    row_error,
    statement_error,
    transient_error,
)
from molecule.connectors.sql.dialects.interception import Interception
from molecule.connectors.sql.dialects.postgresql import parameters as postgresql_parameters
from molecule.connectors.sql.dialects.postgresql import pooled_settings, procedure_calls
from molecule.connectors.sql.dialects.postgresql import results as postgresql_results
from molecule.connectors.sql.dialects.postgresql.catalog_types import PostgresqlType, TypeCatalog
from molecule.connectors.sql.dialects.postgresql.number_parameters import (
    OwnTypes,
    column_types,
    differing_types,
)
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, Result, pipeline_of
from molecule.connectors.sql.dialects.postgresql.values import as_text
from molecule.connectors.sql.dialects.routine_results import RoutineResults
from molecule.connectors.sql.dialects.server import ServerDialect
from molecule.data.rows import json_nulls
from molecule.data.rows.columns import Column
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.outbound_list import Destination
from molecule.model.types.field_types import NOT_NULL, FieldTypes
from molecule.support import sql_tokens

if TYPE_CHECKING:
    from sqlalchemy import ColumnElement
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine

_ASYNCPG_TLS: Final = {"prefer": "prefer", "require": "require", "off": "disable"}
_IDLE_TIMEOUT_MS: Final = 10_000
"""How long a transaction may be idle before the server aborts it."""
_UPDATE_TRIGGER: Final = "EXISTS (SELECT FROM pg_trigger WHERE tgrelid = {}.oid AND tgtype&19 = 19)"
"""Whether a table has a trigger BEFORE UPDATE FOR EACH ROW."""
_SKIPS_INSERTS: Final = """
    EXISTS (SELECT FROM pg_rewrite WHERE ev_class = t.oid AND ev_type = '3' AND is_instead)
    OR EXISTS (
        SELECT FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
        WHERE tgtype&5 = 5 AND tgtype&66 <> 0
            AND tgrelid IN (SELECT t.oid UNION SELECT relid FROM pg_partition_tree(t.oid))
            AND (prosrc !~* 'return +new *;' OR prosrc ~* 'return(?! +new *;)')
    )
"""
"""Whether a rule replaces inserts, or a trigger may return something other than the new row."""
_COLUMNS: Final = f"""
    SELECT attname, atttypid, atttypmod, (
        SELECT to_json(ARRAY[
            relhasrules OR relrowsecurity OR {_UPDATE_TRIGGER.format("t")} OR EXISTS (
                SELECT FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid WHERE inhparent = t.oid
                    AND (c.relhassubclass OR c.relhastriggers AND {_UPDATE_TRIGGER.format("c")})
            ),
            relkind = 'r' AND relhassubclass,
            EXISTS (SELECT FROM pg_rewrite WHERE ev_class = t.oid AND ev_type <> '1'),
            has_table_privilege(t.oid, 'SELECT'),
            {_SKIPS_INSERTS}
        ]) FROM pg_class t WHERE t.oid = to_regclass($1)
            AND (relhastriggers OR relhasrules OR relrowsecurity OR relhassubclass)
    ) FROM pg_attribute
    WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped
    ORDER BY attnum
"""  # noqa: S608 - constants
_UNNAMED_STATEMENTS: Final = {
    "statement_cache_size": 0,
    "prepared_statement_cache_size": 0,
    "prepared_statement_name_func": lambda: "",
}
_LIMITS: Final = """
    SELECT set_config('statement_timeout', $1, true), set_config('lock_timeout', $2, true),
        set_config('idle_in_transaction_session_timeout', $3, true),
        to_regclass($4) IS NOT NULL AS has_effects_table,
        current_setting('transaction_isolation') <> 'read committed' AS has_snapshot
"""
_PATTERN_MATCH: Final = re.compile(r"~|\^@|\b(?:i?like|similar|starts_with)\b", re.IGNORECASE)
_LOCK_ROWS: Final = """
    SELECT pg_advisory_xact_lock(hashtextextended(name, 0))
    FROM unnest(CAST($1 AS text[])) AS name
"""
_NO_TEMPORARY_OBJECTS: Final = "pg_catalog.pg_my_temp_schema() = 0"
_RESET: Final = (
    "SET SESSION AUTHORIZATION DEFAULT; RESET ROLE; RESET ALL; CLOSE ALL; UNLISTEN *; "  # noqa: S608 - constants
    "DISCARD SEQUENCES; SELECT pg_catalog.pg_advisory_unlock_all(); {timeouts}; "
    f"SELECT WHERE {_NO_TEMPORARY_OBJECTS} "
    "AND NOT EXISTS (SELECT FROM pg_catalog.pg_prepared_statement() WHERE from_sql)"
)
"""Works like DISCARD ALL, but keeps the driver's prepared statements. It selects no row if the
session has had temporary objects, to which those may refer, or has prepared its own.
"""
_SESSION_TIMEOUT: Final = "molecule_session_timeout_s"
_TIMEOUT_SLACK: Final = 0.1
"""The part of a call's remaining time by which the session's statement timeout may be shorter."""
HAS_EFFECTS_TABLE: Final = "molecule_has_effects_table"
HAS_SNAPSHOT: Final = "molecule_has_snapshot"
"""Set in `connection.info` if the transaction cannot see what others commit after its start."""
_DEFINITE_CLASSES: Final = ("08", "53", "57", "40")
_DEFINITE_STATES: Final = frozenset({"55P03", "25P03", "0A000"})
_BLAME: Final = {"53100": Blame.OVERLOAD, "53200": Blame.EITHER, "53300": Blame.OVERLOAD}
"""The server is out of disk, memory or connections, and may still pass the connection's test."""
_COMPLETION_UNKNOWN: Final = "40003"
"""Distributed PostgreSQL-compatible databases use this state for an ambiguous commit."""
_BROKEN_CLASSES: Final = ("58", "XX")
"""Internal server failures, which may be reported after the commit was already written."""
_DATA_CLASSES: Final = ("22", "23")
_RAISED_STATE: Final = "P0001"
_LOGIN_FAILED_STATE: Final = "28P01"
_CREDENTIAL_CLASS: Final = "28"
_READ_ONLY_STATE: Final = "25006"
_UNTYPED_PARAMETER_STATE: Final = "42P18"
_UNDECODABLE: Final = ("cannot decode type", "unhandled standard data type", "no decoder for")


class Postgresql(ServerDialect):
    """The `Dialect` for PostgreSQL."""

    syntax = "postgres"
    other_escapes = (
        "SELECT current_setting('standard_conforming_strings') = 'off'",
        sql_tokens.BACKSLASH_ESCAPES,
    )
    has_static_columns = True
    key_type = "text"
    text_type = "text"
    read_only_query: str | None = (
        "SELECT 'yes' WHERE pg_is_in_recovery() "
        "OR current_setting('default_transaction_read_only') = 'on'"
    )

    reports_interception = True

    document_value = staticmethod(postgresql_results.document_value)

    def __init__(self, server: ServerSettings) -> None:
        super().__init__(server)
        self.is_behind_pooler = False
        self._types = TypeCatalog()
        self._custom_names = pooled_settings.CustomNames()

    def create_engine(self) -> "AsyncEngine":
        """Create the connection pool without connecting."""
        from sqlalchemy import event

        engine = self._create_pool(
            self._url("postgresql+asyncpg"),
            json_deserializer=json_nulls.load_cell,
            connect_args=self._connect_options(),
        )
        event.listen(engine.sync_engine, "do_connect", self._connect)
        return engine

    async def connect_for_replication(self, guard: OutboundGuard) -> Any:
        """Open an `asyncpg` connection outside the pool that accepts replication commands."""
        import asyncpg

        address = self._server.address
        if guard.allowed is not None:
            guard.check(Destination("host", address.host, address.port))
            await guard.check_lookup(address.host)
        return await asyncpg.connect(
            host=address.host,
            port=address.port,
            user=address.user,
            password=self._server.password,
            database=address.database,
            **self._connect_options(replication="database"),
        )

    def _connect_options(self, **settings: str) -> dict[str, Any]:
        from molecule.connectors.sql.dialects.postgresql._driver import Connection

        settings |= {"application_name": self._server.writer, "DateStyle": "ISO"}
        return {"ssl": self._ssl(), "server_settings": settings, "connection_class": Connection}

    def _connect(self, dialect: Any, _record: Any, arguments: Any, options: Any) -> Any:
        """Open a connection that keeps prepared statements, unless it leads to a pooler.

        A pooler such as PgBouncer may run each transaction in a different server session, where a
        statement's name is unknown or belongs to another client's statement.
        """
        if not self.is_behind_pooler:
            connection = dialect.connect(*arguments, **options)
            if connection.run_async(partial(self._inspect, dialect)):
                connection.run_async(self._prepare_session)
                return connection
            self.is_behind_pooler = True
            connection.close()
        connection = dialect.connect(*arguments, **options, **_UNNAMED_STATEMENTS)
        connection.run_async(self._prepare_session)
        return connection

    async def _inspect(self, library_dialect: Any, driver: Any) -> bool:
        from asyncpg import PostgresError

        started_s = time.monotonic()
        # A compatible server may lack a part of the catalog.
        with suppress(PostgresError), self._types.loading_common_types(driver.pipeline):
            is_direct: bool = await driver.inspect(library_dialect)
            self.record_round_trip(time.monotonic() - started_s)
            return is_direct
        return bool(await driver.inspect(library_dialect))

    async def _prepare_session(self, driver: Any) -> None:
        await postgresql_results.install_decoders(driver)

    def _ssl(self) -> ssl.SSLContext | str:
        if self._server.tls != "verify":
            return _ASYNCPG_TLS[self._server.tls]
        return tls.create_context(self._server.ca)

    @property
    def can_reset_sessions(self) -> bool:
        """False behind a pooler, where a reset could reach the session of another client."""
        return not self.is_behind_pooler

    async def reset_session(self, connection: "AsyncConnection") -> bool:
        """Undo settings, roles, cursors and advisory locks in one round trip."""
        blocking: Any = connection.sync_connection
        timeout_s = connection.info.get(_SESSION_TIMEOUT)
        reset = _RESET.format(timeouts=self._session_timeouts(timeout_s) if timeout_s else "")
        return bool(await blocking.connection.driver_connection.execute(reset) == "SELECT 1")

    async def begin_writing(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a transaction that the server aborts when the call's time runs out."""
        connection.info.pop(_SESSION_TIMEOUT, None)  # A process's own statement may change it.
        limits = await self._begin(connection, remaining_s)
        # The idle timeout must be running before the fencing check.
        await pipeline_of(connection).flush()
        *_, connection.info[HAS_EFFECTS_TABLE], connection.info[HAS_SNAPSHOT] = limits.rows[0]

    async def begin_reading(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a read-only transaction, in the round trip of its first statement."""
        await connection.execution_options(postgresql_readonly=True)
        await self._begin(connection, remaining_s)

    async def _begin(self, connection: "AsyncConnection", remaining_s: float) -> Result:
        pipeline, limits = pipeline_of(connection), self._limits(remaining_s)
        result = await pipeline.begin(connection, limits)
        if self.is_behind_pooler and await pooled_settings.repeat(connection):
            result = pipeline.defer(limits)  # The search path may have changed.
        pipeline.defer_expected()
        return result

    def set_session_timeouts(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Set the timeouts of a direct connection's session, unless they already suit the call."""
        slack_s = remaining_s * _TIMEOUT_SLACK
        if slack_s / 10 <= remaining_s - connection.info.get(_SESSION_TIMEOUT, 0) <= slack_s:
            return
        timeout_s = remaining_s - slack_s / 2
        pipeline_of(connection).defer(Query(self._session_timeouts(timeout_s)), commits=True)
        connection.info[_SESSION_TIMEOUT] = timeout_s

    def _session_timeouts(self, timeout_s: float) -> str:
        return (
            f"SELECT set_config('statement_timeout', '{int(timeout_s * 1000)}', false), "
            f"set_config('lock_timeout', '{self._server.lock_ms:d}', false), "
            f"set_config('idle_in_transaction_session_timeout', '{_IDLE_TIMEOUT_MS}', false)"
        )

    def _limits(self, remaining_s: float) -> Query:
        remaining_ms = max(1, int(remaining_s * 1000))
        lock_ms = min(self._server.lock_ms, remaining_ms)
        return Query(
            _LIMITS, (remaining_ms, lock_ms, _IDLE_TIMEOUT_MS, EFFECTS_TABLE), is_kept=True
        )

    async def claim_effect_key(self, connection: "AsyncConnection", key: str) -> bool:
        """Claim the key by inserting it into the effects table, creating that if necessary."""
        from sqlalchemy import text

        if not connection.info[HAS_EFFECTS_TABLE]:
            await self._create_effects_table(connection)
        result = await connection.execute(
            text(f"INSERT INTO {EFFECTS_TABLE} (effect_key) VALUES (:key) ON CONFLICT DO NOTHING"),  # noqa: S608 - a constant
            {"key": key},
        )
        return bool(result.rowcount == 1)

    async def _create_effects_table(self, connection: "AsyncConnection") -> None:
        from sqlalchemy import text

        # Concurrent attempts to create the table would conflict, so serialize them.
        await self.lock_row(connection, EFFECTS_TABLE)
        await connection.execute(
            text(
                f"CREATE TABLE IF NOT EXISTS {EFFECTS_TABLE} "
                f"(effect_key {self.key_type} PRIMARY KEY, "
                "applied_at timestamptz NOT NULL DEFAULT now())"
            )
        )

    def expect_columns(self, connection: "AsyncConnection", table: str) -> None:
        """Read a table's columns in the round trip that starts the next transaction."""
        pipeline_of(connection).expect(_columns_query(table))

    async def read_columns(
        self, connection: "AsyncConnection", table: str
    ) -> Mapping[str, PostgresqlType]:
        """Return the declared type of each column, using the search path if there is no schema."""
        rows = await pipeline_of(connection).read(_columns_query(table))
        found = Interception()
        if rows and rows[0][-1]:
            may_skip, has_children, has_rules, is_readable, skips_inserts = rows[0][-1]
            found = Interception(
                may_skip_updates=may_skip,
                hides_counts=has_children,
                has_rules=has_rules,
                is_readable=is_readable,
                may_skip_deletes=True,
                may_skip_inserts=skips_inserts,
            )
        found.remember(connection, table)
        return {
            column: await self._types.describe(connection, oid, modifier)
            for column, oid, modifier, _ in rows
        }

    async def lock_row(self, connection: "AsyncConnection", row: str) -> None:
        """Take an advisory lock for the row, which need not exist."""
        await self.lock_rows(connection, [row])
        await pipeline_of(connection).flush()

    async def lock_rows(self, connection: "AsyncConnection", rows: Sequence[str]) -> None:
        """Take the advisory locks of several rows in order, before the next statement runs."""
        pipeline_of(connection).defer(lock_query(rows))

    async def parameter_types(
        self, connection: "AsyncConnection", statement: Statement, own: OwnTypes
    ) -> postgresql_parameters.ParameterTypes:
        """Return the type of each parameter, given the types of its values."""
        return await postgresql_parameters.parameter_types(connection, self._types, statement, own)

    async def batch_types(
        self, connection: "AsyncConnection", statement: Statement, columns: Mapping[str, Column]
    ) -> postgresql_parameters.ParameterTypes | None:
        """Return the types of a batch's parameters, or None if a row alone would get others."""
        own = column_types(columns)
        types = await self.parameter_types(connection, statement, own)
        kinds = differing_types({name: columns[name] for name in types.suited})
        hold = await postgresql_parameters.hold_for_each(
            connection, self._types, statement, own, types=types, kinds=kinds
        )
        return types if hold else None

    async def sized_types(
        self, connection: "AsyncConnection", attributes: Sequence[Any], modifiers: Sequence[int]
    ) -> FieldTypes:
        """Return the types of a prepared statement's columns, with their lengths and scales."""
        types = [(one.type.oid, size) for one, size in zip(attributes, modifiers, strict=True)]
        names = await self._types.names(connection, types)
        return {one.name: name for one, name in zip(attributes, names, strict=True)}

    def marked_parameters(self, values: Mapping[str, Any], types: FieldTypes) -> Mapping[str, Any]:
        """Also mark decimals, and JSON's `null`, which a parameter of a JSON type keeps."""
        marked = with_marked_decimals(super().marked_parameters(values, types), types)
        return {
            name: json_nulls.JSON_NULL if value is None and types.get(name) in NOT_NULL else value
            for name, value in marked.items()
        }

    def can_join_keys(self, statement: Statement, /) -> bool:
        """Return False for a pattern match, which uses an index only if its pattern is constant."""
        return not _PATTERN_MATCH.search(statement.text.code)

    async def join_keys(
        self,
        connection: "AsyncConnection",
        statement: Statement,
        keys: Sequence[Mapping[str, Any]],
        column: str,
        /,
    ) -> tuple[Statement, Mapping[str, Any]]:
        """Return a query that is planned once and runs for each key, and its values."""
        types = await postgresql_parameters.shared_types(connection, self._types, statement, keys)
        types |= postgresql_parameters.widened(statement, types, keys)
        return postgresql_parameters.lateral_join(statement, types, keys, column)

    async def call(
        self, connection: "AsyncConnection", routine: str, values: Mapping[str, Any]
    ) -> RoutineResults:
        """Call a routine with named arguments. Omitted parameters use their defaults."""
        await self.watch_settings(connection, "", values.values())
        return await postgresql_parameters.call(
            connection, self._types, routine, values, is_behind_pooler=self.is_behind_pooler
        )

    async def run_procedure(
        self, connection: "AsyncConnection", statement: Statement, values: Mapping[str, Any]
    ) -> first_rows.Result:
        """Run a CALL or DO statement that may commit."""
        await self.watch_settings(connection, statement.source, values.values())
        is_pooled = self.is_behind_pooler
        async with procedure_calls.allowing_commits(connection, is_behind_pooler=is_pooled):
            return await self.run_statement(connection, statement, values)

    async def watch_settings(
        self, connection: "AsyncConnection", sql: str, values: Iterable[Any]
    ) -> None:
        """Keep the settings that a statement changes from the other clients of a pooler."""
        if self.is_behind_pooler:
            await pooled_settings.watch(connection, self._custom_names, sql, values)

    async def drop_leftovers(self, connection: "AsyncConnection") -> bool:
        """Like `reset_session` for the same process, so temporary tables need no new login."""
        if self.is_behind_pooler:
            pooled_settings.forget(connection)
            return True
        blocking: Any = connection.sync_connection
        connection.info.pop(_SESSION_TIMEOUT, None)
        reset = _RESET.format(timeouts="DISCARD TEMP").replace(_NO_TEMPORARY_OBJECTS, "true")
        return bool(await blocking.connection.driver_connection.execute(reset) == "SELECT 1")

    async def run_statement(
        self,
        connection: "AsyncConnection",
        statement: Statement,
        values: Mapping[str, Any],
        limit: int | None = None,
    ) -> first_rows.Result:
        """Run a statement, converting each parameter to the type that the server expects."""
        return await postgresql_parameters.run_statement(
            connection, self._types, statement, values, limit
        )

    def value(self, name: str, value: Any, declared: PostgresqlType) -> "Any | ColumnElement[Any]":
        """Return an expression that casts the value's string form to the column's type."""
        from sqlalchemy import cast, literal
        from sqlalchemy.types import Text

        return cast(
            literal(as_text(name, value, declared), Text()), named_type()(declared.cast_target)
        )

    def is_read_only_error(self, error: BaseException) -> bool:
        """Return whether a write failed because the server is read-only."""
        return getattr(getattr(error, "orig", error), "sqlstate", None) == _READ_ONLY_STATE

    def classify_error(self, error_: Exception, *, committing: bool) -> StepError:
        """Classify an error by its SQLSTATE. Without one, the connection itself has failed."""
        from sqlalchemy import exc

        orig = error_.orig if isinstance(error_, exc.DBAPIError) else error_
        message = " ".join(str(orig).split())
        message = message.split(">: ", 1)[-1]
        state = str(getattr(orig, "sqlstate", None) or "")
        if orig is not None and state.startswith((*_DATA_CLASSES, _RAISED_STATE)):
            message = _row_message(orig)
        cause = error_causes.BY_SQLSTATE.get(state)
        if state.startswith(_DATA_CLASSES):
            code = "integrity" if state.startswith("23") else "value"
            return row_error(message, code, cause)
        if state.startswith(_CREDENTIAL_CLASS):
            if state == _LOGIN_FAILED_STATE and self._server.password is None:
                message += "; set `password` on the connection"
            return StepError(message, error_class=ErrorClass.PERMANENT, error_code="credential")
        if state.startswith("40") and state != _COMPLETION_UNKNOWN:
            return transient_error(
                message, "conflict", sent=False
            )  # Rolled back, even during a commit.
        if state.startswith(_DEFINITE_CLASSES) or state in _DEFINITE_STATES:
            return transient_error(
                message, "locked" if state == "55P03" else "unavailable", sent=committing
            ).blaming(_BLAME.get(state))
        if committing and state.startswith(_BROKEN_CLASSES):
            return transient_error(message, "unavailable", sent=True)
        if state == _UNTYPED_PARAMETER_STATE:
            message += "; give that placeholder a type, as in `CAST(:name AS text)`"
        if state:
            return statement_error(message, cause)
        if any(phrase in message for phrase in _UNDECODABLE):
            message += "; cast that column to text in the statement or in a view"
            return statement_error(message, cause)
        if _is_encoding_error(error_):
            return row_error(message, "value", cause)
        return transient_error(message or type(orig).__name__, "unreachable", sent=committing)


def _row_message(error: BaseException) -> str:
    """Return the same message for a refused row, whichever way it was sent."""
    message, detail = str(next(iter(error.args), "")), getattr(error, "detail", None)
    # The whole row would include stored values that the process has never read.
    if detail and not detail.startswith("Failing row"):
        message += f" DETAIL: {detail}"
    return " ".join(message.split()).split("'>: ", 1)[-1]


def lock_query(rows: Sequence[str]) -> Query:
    """Return the statement that takes the advisory locks of several rows in order."""
    return Query(_LOCK_ROWS, (tuple(rows),), is_kept=True)


def _columns_query(table: str) -> Query:
    return Query(_COLUMNS, (postgresql_parameters.quoted_name(table),), is_kept=True)


@cache
def named_type() -> Any:
    """Return a SQLAlchemy type class whose instances render as the name that they are given."""
    from sqlalchemy.types import UserDefinedType

    class Named(UserDefinedType[Any]):
        """Renders the type name verbatim. It comes from the catalog, never from a user."""

        cache_ok = True

        def __init__(self, name: str) -> None:
            self.name = name

        def get_col_spec(self, **_options: Any) -> str:
            return self.name

    return Named


def _is_encoding_error(error_: Exception) -> bool:
    """Return whether the driver failed to encode a parameter, so nothing was sent."""
    from sqlalchemy import exc

    return isinstance(error_, exc.DBAPIError) and "invalid input for query argument" in str(error_)
