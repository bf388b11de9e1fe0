"""The PostgreSQL dialect of the `sql` connector.

Values are sent as strings and cast by the database, so dates, high-precision numbers and JSON
arrive exactly as documents hold them. Each transaction sets server-side timeouts, so the locks of a
frozen or lost node are released automatically.
"""

import ssl
from collections.abc import Mapping
from contextlib import nullcontext
from typing import TYPE_CHECKING, Any, Final

import orjson

from molecule.connectors.sql.dialects.base import (
    EFFECTS_TABLE,
    ServerSettings,
    insert_returning,
    transient_error,
)
from molecule.connectors.support import tls
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy import ColumnElement, CursorResult, TableClause
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine

_ASYNCPG_TLS: Final = {"prefer": "prefer", "require": "require", "off": "disable"}
_IDLE_TIMEOUT_MS: Final = 10_000
"""How long a transaction may be idle before the server aborts it."""
# Report string types without a length, because a cast to `varchar(3)` truncates silently.
_COLUMNS: Final = """
    SELECT attname, CASE format_type(atttypid, NULL)
        WHEN 'character varying' THEN 'varchar' WHEN 'character' THEN 'bpchar'
        ELSE format_type(atttypid, atttypmod) END AS declared
    FROM pg_attribute
    WHERE attrelid = to_regclass(:name) AND attnum > 0 AND NOT attisdropped
"""
_ROUTINE: Final = """
    SELECT CAST(prokind AS text) AS kind, argument.name, CAST(argument.mode AS text) AS mode,
        format_type(argument.type, NULL) AS declared
    FROM pg_proc
    LEFT JOIN LATERAL unnest(
        proargnames, proargmodes, coalesce(proallargtypes, CAST(proargtypes AS oid[]))
    ) AS argument(name, mode, type) ON true
    WHERE pg_proc.oid = to_regproc(:name)
"""
_LIMITS: Final = """
    SELECT set_config('statement_timeout', :left, true), set_config('lock_timeout', :lock, true),
        set_config('idle_in_transaction_session_timeout', :idle, true)
"""
_DEFINITE_CLASSES: Final = ("08", "53", "57", "40")
_DEFINITE_STATES: Final = frozenset({"55P03", "25P03", "0A000"})
_COMPLETION_UNKNOWN: Final = "40003"
"""Distributed PostgreSQL-compatible databases use this state for an ambiguous commit."""
_BROKEN_CLASSES: Final = ("58", "XX")
"""Internal server failures, which may be reported after the commit was already written."""
_DATA_CLASSES: Final = ("22", "23")
_CREDENTIAL_CLASS: Final = "28"


class Postgresql:
    """The `Dialect` for PostgreSQL."""

    extra = "postgres"
    key_type = "text"
    text_type = "text"

    def __init__(self, server: ServerSettings) -> None:
        self._server = server
        self._has_effects_table = False

    def create_engine(self) -> "AsyncEngine":
        """Create the connection pool without connecting."""
        from sqlalchemy import URL
        from sqlalchemy.ext.asyncio import create_async_engine

        address = self._server.address
        return create_async_engine(
            URL.create(
                "postgresql+asyncpg",
                username=address.user,
                password=self._server.password,
                host=address.host,
                port=address.port,
                database=address.database,
            ),
            pool_size=self._server.pool,
            max_overflow=0,
            pool_use_lifo=True,
            connect_args={
                "ssl": self._ssl(),
                "server_settings": {"application_name": self._server.writer, "DateStyle": "ISO"},
            },
        )

    def _ssl(self) -> ssl.SSLContext | str:
        if self._server.tls != "verify":
            return _ASYNCPG_TLS[self._server.tls]
        return tls.create_context(self._server.ca)

    def write_lock(self) -> nullcontext[None]:
        """Return a no-op lock, because the server supports concurrent writers."""
        return nullcontext()

    async def begin_writing(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a transaction that the server aborts when the call's time runs out."""
        await connection.begin()
        await self._set_timeouts(connection, remaining_s)

    async def begin_reading(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a read-only transaction."""
        await connection.execution_options(postgresql_readonly=True)
        await connection.begin()
        await self._set_timeouts(connection, remaining_s)

    async def end_reading(self, connection: "AsyncConnection") -> None:
        """Roll back the read-only transaction."""
        await connection.rollback()

    async def _set_timeouts(self, connection: "AsyncConnection", remaining_s: float) -> None:
        from sqlalchemy import text

        remaining_ms = max(1, int(remaining_s * 1000))
        limits = {
            "left": remaining_ms,
            "lock": min(self._server.lock_ms, remaining_ms),
            "idle": _IDLE_TIMEOUT_MS,
        }
        named = {name: str(milliseconds) for name, milliseconds in limits.items()}
        await connection.execute(text(_LIMITS), named)

    async def claim_effect_key(self, connection: "AsyncConnection", key: str) -> bool:
        """Claim the key by inserting it into the effects table, creating that if necessary."""
        from sqlalchemy import text

        if not self._has_effects_table:
            await self._create_effects_table(connection)
        result = await connection.execute(
            text(f"INSERT INTO {EFFECTS_TABLE} (effect_key) VALUES (:key) ON CONFLICT DO NOTHING"),  # noqa: S608 - a constant
            {"key": key},
        )
        return bool(result.rowcount == 1)

    async def _create_effects_table(self, connection: "AsyncConnection") -> None:
        from sqlalchemy import text

        result = await connection.execute(
            text("SELECT to_regclass(:name) IS NOT NULL"), {"name": EFFECTS_TABLE}
        )
        if not result.scalar():
            # Concurrent attempts to create the table would conflict, so serialize them.
            await self.lock_row(connection, EFFECTS_TABLE)
            await connection.execute(
                text(
                    f"CREATE TABLE IF NOT EXISTS {EFFECTS_TABLE} "
                    f"(effect_key {self.key_type} PRIMARY KEY, "
                    "applied_at timestamptz NOT NULL DEFAULT now())"
                )
            )
            return
        self._has_effects_table = True

    async def read_columns(self, connection: "AsyncConnection", table: str) -> Mapping[str, str]:
        """Return the declared type of each column, finding the table by the search path."""
        from sqlalchemy import text

        rows = await connection.execute(text(_COLUMNS), {"name": f'"{table}"'})
        return {str(row["attname"]): str(row["declared"]) for row in rows.mappings()}

    async def lock_row(self, connection: "AsyncConnection", row: str) -> None:
        """Take an advisory lock for the row, which need not exist."""
        from sqlalchemy import text

        statement = text("SELECT pg_advisory_xact_lock(hashtextextended(:row, 0))")
        await connection.execute(statement, {"row": row})

    async def check_no_id_reuse(
        self, connection: "AsyncConnection", table: str, column: str
    ) -> None:
        """Do nothing, because sequences never reuse a number."""

    async def insert_row(
        self, connection: "AsyncConnection", target: "TableClause", row: Any, wanted: Any
    ) -> Mapping[str, Any]:
        """Insert a row and return the `wanted` columns with RETURNING."""
        return await insert_returning(connection, target, row, wanted)

    def check_statement(self, statement: str) -> None:
        """Accept any statement, because DDL is transactional too."""

    async def call(
        self, connection: "AsyncConnection", routine: str, values: Mapping[str, Any]
    ) -> "CursorResult[Any]":
        """Call a routine with named arguments. Omitted parameters use their defaults."""
        from sqlalchemy import text

        name = ".".join(f'"{part}"' for part in routine.split("."))
        catalog_rows = (await connection.execute(text(_ROUTINE), {"name": name})).mappings().all()
        if not catalog_rows:
            message = f"function or procedure {routine} does not exist or is overloaded"
            raise StepError(message, error_class=ErrorClass.PERMANENT, error_code="statement")
        parameters = {
            str(row["name"]): row for row in catalog_rows if row["mode"] not in ("o", "t")
        }
        arguments, texts = [], {}
        for parameter, value in values.items():
            if parameter not in parameters:
                raise data_error(f"{parameter}: {routine} has no such parameter", field=parameter)
            declared = str(parameters[parameter]["declared"])
            texts[parameter] = as_text(parameter, value, declared)
            escaped = declared.replace(":", r"\:")
            arguments.append(f'"{parameter}" => CAST(CAST(:{parameter} AS text) AS {escaped})')
        is_procedure = catalog_rows[0]["kind"] == "p"
        if is_procedure:
            arguments += [f'"{row["name"]}" => NULL' for row in catalog_rows if row["mode"] == "o"]
        statement = f"{'CALL' if is_procedure else 'SELECT * FROM'} {name}({', '.join(arguments)})"
        return await connection.execute(text(statement), texts)

    def value(self, name: str, value: Any, declared: str) -> "Any | ColumnElement[Any]":
        """Return an expression that casts the value's string form to the column's type."""
        from sqlalchemy import cast, literal
        from sqlalchemy.types import Text

        return cast(literal(as_text(name, value, declared), Text()), _catalog_type(declared))

    def classify_error(self, error_: Exception, *, committing: bool) -> StepError:
        """Classify an error by its SQLSTATE. Without one, the connection itself has failed."""
        from sqlalchemy import exc

        orig = error_.orig if isinstance(error_, exc.DBAPIError) else error_
        message = " ".join(str(orig).split())
        message = message.split(">: ", 1)[-1]
        state = str(getattr(orig, "sqlstate", None) or "")
        if state.startswith(_DATA_CLASSES):
            code = "integrity" if state.startswith("23") else "value"
            return StepError(message, error_class=ErrorClass.DATA, error_code=code)
        if state.startswith(_CREDENTIAL_CLASS):
            return StepError(message, error_class=ErrorClass.PERMANENT, error_code="credential")
        if state.startswith("40") and state != _COMPLETION_UNKNOWN:
            return transient_error(
                message, "conflict", sent=False
            )  # Rolled back, even during a commit.
        if state.startswith(_DEFINITE_CLASSES) or state in _DEFINITE_STATES:
            return transient_error(
                message, "locked" if state == "55P03" else "unavailable", sent=committing
            )
        if committing and state.startswith(_BROKEN_CLASSES):
            return transient_error(message, "unavailable", sent=True)
        if state:
            return StepError(message, error_class=ErrorClass.PERMANENT, error_code="statement")
        if _is_encoding_error(error_):
            return StepError(message, error_class=ErrorClass.DATA, error_code="value")
        return transient_error(message or type(orig).__name__, "unreachable", sent=committing)


def as_text(name: str, value: Any, declared: str) -> str | None:
    """Return the string form of a value for a column type, or raise a data error."""
    match value:
        case None:
            return None
        case bool():
            return "true" if value else "false"
        case str():
            return value
        case int() | float():
            return str(value)
        case bytes():
            return f"\\x{value.hex()}"
        case dict() | list() if declared in ("json", "jsonb"):
            return orjson.dumps(value).decode()
        case _:
            kind = "a list" if isinstance(value, list) else "an object"
            raise data_error(
                f"{name}: {kind} cannot be stored in a column of type {declared}", field=name
            )


def _catalog_type(declared: str) -> Any:
    """Return a SQLAlchemy type that renders as the catalog's type name."""
    from sqlalchemy.types import UserDefinedType

    class Named(UserDefinedType[Any]):
        """Renders the type name verbatim. It comes from the catalog, never from a user."""

        cache_ok = False

        def get_col_spec(self, **_options: Any) -> str:
            return declared

    return Named()


def _is_encoding_error(error_: Exception) -> bool:
    """Return whether the driver failed to encode a parameter, so nothing was sent."""
    from sqlalchemy import exc

    return isinstance(error_, exc.DBAPIError) and "invalid input for query argument" in str(error_)
