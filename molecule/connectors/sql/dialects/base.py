"""The `Dialect` base class, which each database extends, and helpers that they share.

The `sql` connector selects the dialect by URL scheme.

Invariant: an error is classified as definite only if the database certainly committed nothing.
"""

import re
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import dataclass, field
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import unquote, urlsplit

from molecule.connector_base.sql.encoded_bytes import marked_row
from molecule.connector_base.support import tls
from molecule.connectors.sql.dialects.document_values import to_document_value
from molecule.connectors.sql.dialects.error_causes import null_column, with_nulls_hint
from molecule.connectors.sql.dialects.first_rows import FirstRows
from molecule.connectors.sql.dialects.subqueries import Subquery
from molecule.connectors.sql.dialects.vendor_settings import VendorSettings
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.types.field_types import FieldTypes

if TYPE_CHECKING:
    from sqlalchemy import ColumnElement, TableClause
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine

    from molecule.connector_base.sql.statement import Statement
    from molecule.connectors.sql.dialects.first_rows import Result
    from molecule.connectors.sql.dialects.routine_results import RoutineResults

EFFECTS_TABLE: Final = "molecule_effects"
ANSWERS_TABLE: Final = "molecule_answers"
WRITING_OPTION: Final = "molecule_write"
"""The execution option that marks the connection of a write transaction."""
TLS_MODES: Final = ("prefer", "verify", "require", "off")
DEFAULT_PORTS: Final = {
    "postgres": 5432,
    "postgresql": 5432,
    "mysql": 3306,
    "mariadb": 3306,
    "oracle": 2484,  # The TLS port.
    "sqlserver": 1433,
}
_IDENTIFIER: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]{0,62}")
_OBJECT_NAME: Final = re.compile(r"(?! )[\w $#@&()+,/-]{1,128}(?<! )")
"""A part of a table's or routine's name. None of its characters needs an escape inside quotes."""
_OBJECT_NAME_RULE: Final = "without quotes, in letters, digits, spaces and _ $ # @ & ( ) + , / -"
_NOT_IN_COLUMN_NAME: Final = re.compile(r"[\x00\ud800-\udfff]|%\([^)]*\)s|__\[[A-Z]")
"""No database stores these characters, and SQLAlchemy would take the rest for placeholders."""

ColumnType = Any
"""A column's type as `Dialect.read_columns` describes it. Only that dialect interprets it."""


class Dialect(ABC):
    """The database-specific parts of `sql`: connecting, transactions, values and errors."""

    extra: str = ""
    """The package extra that installs the driver, unless every install has it."""
    syntax: str
    """The dialect in which `sql_tokens` reads this database's statements."""
    other_escapes: tuple[str, str] | None = None
    """A query for whether the server treats backslashes the other way, and the `syntax` if so."""
    key_type: str
    """The column type for effect keys, which must be usable as a primary key."""
    text_type: str
    """The column type for strings of any length."""
    read_only_query: str | None
    """A query that returns `yes` if the server rejects all writes, as a replica does."""
    round_trip_s = 0.0
    """The shortest measured time of a request that gives the server no work."""
    has_static_columns = False
    """Whether no query can turn values into column names, as dynamic SQL with a pivot does."""
    reports_interception = False
    """Whether `read_columns` also finds the table's `Interception`."""

    @abstractmethod
    def create_engine(self) -> "AsyncEngine":
        """Create the connection pool without connecting."""

    @property
    def can_reset_sessions(self) -> bool:
        """Whether `reset_session` is worth trying. Otherwise another process logs in again."""
        return False

    async def reset_session(self, connection: "AsyncConnection") -> bool:
        """Return a session to its state after the login; return False if that is impossible."""
        del connection
        return False

    def write_lock(self) -> AbstractAsyncContextManager[object]:
        """Return the lock that serializes this worker's writes, if the database needs one."""
        return nullcontext()

    @abstractmethod
    async def begin_writing(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a transaction that the database aborts on timeout or if the client vanishes."""

    @abstractmethod
    async def begin_reading(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Make the connection read-only for the duration of a call."""

    async def end_reading(self, connection: "AsyncConnection") -> None:
        """Undo `begin_reading`."""
        await connection.rollback()

    @abstractmethod
    async def claim_effect_key(self, connection: "AsyncConnection", key: str) -> bool:
        """Claim an effect key in the current transaction; return False if already claimed.

        Call this before any other write. In databases where DDL commits implicitly, it creates the
        missing bookkeeping tables.
        """

    @abstractmethod
    async def read_columns(
        self, connection: "AsyncConnection", table: str
    ) -> Mapping[str, ColumnType]:
        """Return the type of each column of `table` or `schema.table`, if the table exists."""

    @abstractmethod
    async def lock_row(self, connection: "AsyncConnection", row: str) -> None:
        """Take a lock named `row` until commit, whether or not the table row exists yet.

        Concurrent upserts then check for the row one at a time.
        """

    async def lock_rows(self, connection: "AsyncConnection", rows: Sequence[str]) -> None:
        """Take the locks of several rows, in the given order to avoid deadlocks."""
        for row in rows:
            await self.lock_row(connection, row)

    async def check_no_id_reuse(  # noqa: B027 - sequences and identity columns never do
        self, connection: "AsyncConnection", table: str, column: str
    ) -> None:
        """Raise `StepError` if the column may reuse the number of a deleted row."""

    async def insert_row(
        self,
        connection: "AsyncConnection",
        target: "TableClause",
        row: Mapping[str, Any],
        wanted: "Sequence[ColumnElement[Any]]",
    ) -> FirstRows:
        """Insert a row and return the `wanted` columns as the database filled them."""
        result = await connection.execute(target.insert().values(bound_row(row)).returning(*wanted))
        if not (filled := FirstRows.of(result, 2)).rows:
            raise no_returned_row(target.name)
        return filled

    def check_statement(self, statement: "Statement") -> None:  # noqa: B027 - if DDL is transactional
        """Raise `StepError` for a statement that a rollback would not undo."""

    @abstractmethod
    async def run_statement(
        self,
        connection: "AsyncConnection",
        statement: "Statement",
        values: Mapping[str, Any],
        limit: int | None = None,
    ) -> "Result":
        """Run a statement from a process definition, converting its parameters.

        If `limit` is given, the statement only reads, and rows beyond the limit are not needed.
        """

    def is_binary_type(self, declared: str, /) -> bool:
        """Return whether a type from `read_columns` stores bytes."""
        return declared.partition("(")[0].strip().lower().endswith(("blob", "binary"))

    def marked_parameters(self, values: Mapping[str, Any], types: FieldTypes) -> Mapping[str, Any]:
        """Return the parameters of a request, marked where JSON cannot show their types."""
        return marked_row(values, types)

    def result_column(self, name: str, _statement: "Statement", /) -> str:
        """Return the quoted name of the query's column that documents have as the field `name`."""
        return '"' + name.replace('"', '""') + '"'

    def exact_single(self, column: str) -> str:
        """Return an expression that selects a 32-bit float without loss."""
        return column

    def time_parameter(self, value: str) -> str:
        """Return an ISO 8601 date or time in a form that compares with any such column."""
        return value

    def subquery(self, statement: "Statement") -> Subquery:
        """Return the parts of a query for its use in a FROM clause."""
        return Subquery(statement.body)

    def can_join_keys(self, _statement: "Statement", /) -> bool:
        """Return whether `join_keys` takes thousands of keys for this query."""
        return False

    async def join_keys(
        self,
        _connection: "AsyncConnection",
        statement: "Statement",
        keys: Sequence[Mapping[str, Any]],
        column: str,
        /,
    ) -> "tuple[Statement, Mapping[str, Any]]":
        """Return one query and its values for all keys. `column` holds the index of a row's key."""
        return statement.union(keys, column)

    @abstractmethod
    async def call(
        self, connection: "AsyncConnection", routine: str, values: Mapping[str, Any]
    ) -> "RoutineResults":
        """Call a stored function or procedure and return its results."""

    @abstractmethod
    def value(self, name: str, value: Any, declared: ColumnType) -> "Any | ColumnElement[Any]":
        """Convert a value for a column of the declared type.

        Raises a data error that names the field.
        """

    def document_value(self, value: Any) -> Any:
        """Convert a value that the driver returned to its JSON form."""
        return to_document_value(value)

    def watermark_text(  # noqa: B027 - most drivers read timestamps exactly
        self, column: "ColumnElement[Any]", declared: ColumnType
    ) -> "ColumnElement[Any] | None":
        """Return an expression for a column's exact value, if the driver would round it."""

    @abstractmethod
    def is_read_only_error(self, error: BaseException, /) -> bool:
        """Return whether a write failed because the server or transaction is read-only."""

    @abstractmethod
    def classify_error(self, error: Exception, /, *, committing: bool) -> StepError:
        """Classify a database error as a `StepError`."""


@dataclass(frozen=True, slots=True)
class Address:
    """The address of a database. Never contains the password."""

    host: str
    port: int
    user: str
    database: str
    instance: str = ""
    """The named instance of SQL Server. If `port` is 0, the host's SQL Server Browser knows it."""

    @classmethod
    def parse(cls, url: str) -> "Address":
        """Parse `SCHEME://USER@HOST:PORT/DATABASE`. Raises `InvalidConfig`."""
        try:
            parts = urlsplit(url)
            port = parts.port or DEFAULT_PORTS[parts.scheme]
        except ValueError:  # The error quotes part of the URL, which may be a password.
            raise InvalidConfig(f"url: {tls.MALFORMED_URL}") from None
        if parts.password is not None:
            raise InvalidConfig("url: must not contain a password; use the `password` field")
        if parts.query or parts.fragment:
            raise InvalidConfig(
                "url: must not contain a query string or fragment; use the `tls` and `ca` fields"
            )
        database = unquote(parts.path.removeprefix("/"))
        host, user, instance = parts.hostname or "", unquote(parts.username or ""), ""
        is_sqlserver = parts.scheme == "sqlserver"  # Some of its logins have no user.
        if is_sqlserver:
            host, _, instance = unquote(host).partition("\\")
        if not host or not (user or is_sqlserver) or not database:
            raise InvalidConfig(f"url: must be {parts.scheme}://USER@HOST:PORT/DATABASE")
        return cls(host, 0 if instance and not parts.port else port, user, database, instance)


@dataclass(frozen=True, slots=True)
class ServerSettings:
    """The connection settings of a database server."""

    address: Address
    password: str | None = field(repr=False)
    lock_ms: int
    tls: str
    ca: str | None
    writer: str
    vendor: VendorSettings = field(default_factory=VendorSettings)


def check_identifier(name: str, field: str) -> str:
    """Return `name` if it is a valid table or column name; else raise `InvalidConfig`."""
    if not _IDENTIFIER.fullmatch(name):
        raise InvalidConfig(f"{field}: {name!r} is not a valid table or column name")
    return name


def check_table_name(name: str) -> str:
    """Return `name` if it is a valid `table` or `schema.table`; else raise `InvalidConfig`."""
    if not all(map(_OBJECT_NAME.fullmatch, name.split(".", 1))):
        raise InvalidConfig(
            f"table: {name!r} is not a valid table or column name; write `table` or "
            f"`schema.table` {_OBJECT_NAME_RULE}"
        )
    return name


def check_routine_name(name: str) -> str:
    """Return `name` if it can name a function or procedure; else raise `InvalidConfig`."""
    if not all(map(_OBJECT_NAME.fullmatch, name.split(".", 2))):
        raise InvalidConfig(
            f"routine: {name!r} is not a valid name; write `name`, `schema.name` or, on Oracle, "
            f"`schema.package.name` {_OBJECT_NAME_RULE}"
        )
    return name


def split_table_name(name: str) -> tuple[str | None, str]:
    """Return the schema, if the name has one, and the table."""
    schema, _, table = name.rpartition(".")
    return schema or None, table


@lru_cache(maxsize=4_096)
def is_identifier(name: str) -> bool:
    """Return whether `name` is a valid table or column name."""
    return _IDENTIFIER.fullmatch(name) is not None


@lru_cache(maxsize=4_096)
def is_column_name(name: str) -> bool:
    """Return whether `name` can be the quoted name of a column."""
    return bool(name) and _NOT_IN_COLUMN_NAME.search(name) is None


def check_column_name(name: str, field: str) -> str:
    """Return `name` if it can be the quoted name of a column; else raise `InvalidConfig`."""
    if not is_column_name(name):
        raise InvalidConfig(f"{field}: {name!r} is not a valid table or column name")
    return name


def bound_row(row: Mapping[str, Any], first_number: int = 0) -> Mapping[str, Any]:
    """Return a row with numbered parameters, if SQLAlchemy cannot name them after its columns."""
    if all(map(is_identifier, row)):
        return row
    from sqlalchemy import ColumnElement, bindparam
    from sqlalchemy.types import NullType

    return {
        name: value
        if isinstance(value, ColumnElement)
        else bindparam(f"molecule_{number}", value, NullType())
        for number, (name, value) in enumerate(row.items(), first_number)
    }


def check_storable(name: str, value: Any) -> Any:
    """Return `value` if it can be bound as a parameter; else raise a data error."""
    if isinstance(value, dict | list):
        raise nested_value_error(name, value, "a column")
    return value


def nested_value_error(name: str, value: Any, column: str) -> StepError:
    """Return the data error for an object or a list that `column` cannot hold."""
    kind, parts = ("a list", "items") if isinstance(value, list) else ("an object", "fields")
    fix = f"map one of its {parts} to the column instead"
    return data_error(f"{name}: {kind} cannot be stored in {column}; {fix}", field=name)


def named_arguments(
    routine: str, values: Mapping[str, Any], inputs: Sequence[str]
) -> Mapping[str, Any]:
    """Return a routine's values by parameter name, if they are keyed by position from "1"."""
    if "1" not in values:
        return values
    # A list drops a missing value, which would shift the later ones.
    if len(values) != len(inputs):
        message = f"arguments: {routine} takes {len(inputs)} values, but got {len(values)}"
        raise data_error(message, field="arguments")
    return {name: values[str(position)] for position, name in enumerate(inputs, 1)}


def is_writing(connection: "AsyncConnection") -> bool:
    """Return whether the connection is in a write transaction."""
    return bool(
        connection.sync_connection
        and connection.sync_connection.get_execution_options().get(WRITING_OPTION)
    )


def statement_error(message: str, cause: FailureCause | None = None) -> StepError:
    """Return the permanent error for a statement that the database cannot run."""
    return StepError(message, error_class=ErrorClass.PERMANENT, error_code="statement", cause=cause)


def row_error(message: str, code: str, cause: FailureCause | None) -> StepError:
    """Return the error for a row that the database refuses."""
    message = with_nulls_hint(message, cause)
    named = {"column": null_column(message)} if cause is FailureCause.NULL_VALUE else {}
    return StepError(message, error_class=ErrorClass.DATA, error_code=code, cause=cause, **named)


def missing_table(name: str) -> StepError:
    """Return the error for a table that is not in the database's catalog."""
    message, cause = f"table {name} does not exist", FailureCause.MISSING_TABLE
    return StepError(message, error_class=ErrorClass.PERMANENT, cause=cause)


def no_returned_row(table: str) -> StepError:
    """Return the error for an insert of one row that has not returned that row."""
    return statement_error(
        f"returning: {table} returned no row, because a trigger or rule has "
        "discarded or redirected it; check the table's triggers and rules"
    )


def transient_error(message: str, code: str, *, sent: bool) -> StepError:
    """Return a transient error, whose outcome is unknown if the commit was sent."""
    error_class = ErrorClass.TRANSIENT_UNKNOWN if sent else ErrorClass.TRANSIENT_DEFINITE
    return StepError(message, error_class=error_class, error_code=code)
