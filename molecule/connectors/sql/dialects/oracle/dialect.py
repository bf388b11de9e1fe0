"""The Oracle dialect of the `sql` connector. It has never been tested on a real server.

Oracle stores names in upper case, commits on every CREATE, and rarely grants users named locks. So
this dialect maps lower-case names to upper case, creates its bookkeeping tables before it writes
anything, and locks rows of `molecule_locks` instead of names.
"""

import hashlib
import zlib
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support import tcp_keepalive
from molecule.connectors.sql.dialects import keyword_checks
from molecule.connectors.sql.dialects.base import (
    ANSWERS_TABLE,
    EFFECTS_TABLE,
    ServerSettings,
    bound_row,
    split_table_name,
    statement_error,
)
from molecule.connectors.sql.dialects.first_rows import FirstRows, Result
from molecule.connectors.sql.dialects.oracle import catalog, routines
from molecule.connectors.sql.dialects.oracle import errors as oracle_errors
from molecule.connectors.sql.dialects.oracle import values as oracle_values
from molecule.connectors.sql.dialects.oracle.values import TIMESTAMP_FORMAT, column_value
from molecule.connectors.sql.dialects.server import ServerDialect
from molecule.connectors.sql.dialects.value_conversion import shortest_utc
from molecule.model.errors import InvalidConfig

if TYPE_CHECKING:
    from sqlalchemy import TableClause
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine

_SESSION: Final = (
    f"ALTER SESSION SET TIME_ZONE = 'UTC' NLS_NUMERIC_CHARACTERS = '.,' "
    f"NLS_DATE_FORMAT = '{TIMESTAMP_FORMAT}' NLS_TIMESTAMP_FORMAT = '{TIMESTAMP_FORMAT}.FF' "
    f"NLS_TIMESTAMP_TZ_FORMAT = '{TIMESTAMP_FORMAT}.FFTZH:TZM'"
)
_CONNECT_S: Final = 10
CHAR_BYTES_MAX: Final = 2_000
CHAR_PARAMETERS_OPTION: Final = "molecule_char_parameters"
"""The execution option that names the array parameters to bind as CHAR."""
_LOCK_SLOTS: Final = 256
_HAS_TABLES: Final = "molecule_has_tables"
_LOCKS_TABLE: Final = "molecule_locks"
_LOCK_SLOTS_QUERY: Final = f"SELECT LEVEL - 1 AS place FROM dual CONNECT BY LEVEL <= {_LOCK_SLOTS}"  # noqa: S608 - a constant
_LOCK_OWN_ROW: Final = f"""
    DECLARE
        locked_place NUMBER;
        PROCEDURE take_lock(wanted NUMBER) IS BEGIN
            SELECT place INTO locked_place FROM {_LOCKS_TABLE} WHERE place = wanted
            FOR UPDATE WAIT {{:d}};
        END;
    BEGIN
        take_lock(:slot);
    EXCEPTION WHEN NO_DATA_FOUND THEN
        take_lock(:shared_slot);
        BEGIN
            take_lock(:slot);
        EXCEPTION WHEN NO_DATA_FOUND THEN
            BEGIN
                EXECUTE IMMEDIATE 'INSERT INTO {_LOCKS_TABLE} (place) VALUES (:1)' USING :slot;
            EXCEPTION WHEN OTHERS THEN NULL;
            END;
        END;
    END;
"""  # noqa: S608 - a constant
"""Locks a name's own row, or its shared row for as long as it has none.

Invariant: only the holder of the shared row inserts the own row. Writers therefore exclude each
other even if that insert fails. It is dynamic, so that the block compiles without the privilege.
"""
_COLUMNS: Final = """
    SELECT column_name AS name, data_type AS kind, data_scale AS scale FROM all_tab_columns
    WHERE table_name = :object_name
        AND owner = COALESCE(:schema_name, SYS_CONTEXT('USERENV', 'CURRENT_SCHEMA'))
    ORDER BY column_id
"""


class Oracle(ServerDialect):
    """The `Dialect` for Oracle 12.2 and later."""

    syntax = "oracle"
    extra = "oracle"
    key_type = "VARCHAR2(1000 CHAR)"
    text_type = "CLOB"
    read_only_query: str | None = (
        "SELECT 'yes' FROM dual WHERE SYS_CONTEXT('USERENV', 'DATABASE_ROLE') = 'PHYSICAL STANDBY'"
    )

    call = staticmethod(routines.call)
    value = staticmethod(column_value)
    is_binary_type = staticmethod(oracle_values.is_binary_type)
    time_parameter = staticmethod(shortest_utc)
    document_value = staticmethod(oracle_values.document_value)
    watermark_text = staticmethod(oracle_values.watermark_text)
    classify_error = staticmethod(oracle_errors.classify_error)

    def __init__(self, server: ServerSettings) -> None:
        if server.tls == "prefer":
            raise InvalidConfig(
                "tls: Oracle uses separate ports with and without TLS; set verify, "
                "require or off, and put the matching port in the url"
            )
        if server.vendor.wallet and server.tls == "off":
            raise InvalidConfig("wallet: requires TLS; remove `tls: off`")
        if server.vendor.wallet_password and not server.vendor.wallet:
            raise InvalidConfig("wallet_password: requires `wallet`")
        super().__init__(server)

    def create_engine(self) -> "AsyncEngine":
        """Create the connection pool without connecting."""
        from sqlalchemy import event

        engine = self._create_pool(
            "oracle+oracledb://",
            pool_pre_ping=True,
            connect_args={"async_creator_fn": self._connect},
        )
        engine.dialect.identifier_preparer = _upper_case_preparer(engine.dialect)
        event.listen(engine.sync_engine, "connect", _begin_session)
        event.listen(engine.sync_engine, "before_cursor_execute", keyword_checks.reject_writes)
        event.listen(engine.sync_engine, "before_cursor_execute", _bind_like_literals)
        return engine

    async def _connect(self, *_address: Any, **_options: Any) -> Any:
        import oracledb

        address, tls, vendor = self._server.address, self._server.tls, self._server.vendor
        connection = await oracledb.connect_async(
            user=address.user,
            password=self._server.password,
            host=address.host,
            port=address.port,
            service_name=None if vendor.sid else address.database,
            sid=address.database if vendor.sid else None,
            wallet_location=vendor.wallet,
            wallet_password=vendor.wallet_password,
            expire_time=max(1, tcp_keepalive.IDLE_S // 60),  # TCP keepalive, in minutes.
            tcp_connect_timeout=_CONNECT_S,
            protocol="tcp" if tls == "off" else "tcps",
            ssl_context=self._tls_context(),
            ssl_server_dn_match=tls == "verify",
        )
        connection.client_identifier = self._server.writer
        return connection

    async def begin_writing(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a transaction whose statements the driver aborts on timeout."""
        await connection.begin()
        connection.info[_HAS_TABLES] = False  # They may have been dropped since the last write.
        await _set_timeout(connection, remaining_s)

    async def begin_reading(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a read-only transaction, and reject statements that would end it."""
        await connection.begin()
        await _set_timeout(connection, remaining_s)
        await connection.exec_driver_sql("SET TRANSACTION READ ONLY")
        await connection.execution_options(**{keyword_checks.READ_ONLY_OPTION: True})

    async def claim_effect_key(self, connection: "AsyncConnection", key: str) -> bool:
        """Claim the key by inserting it into the effects table, creating that if necessary."""
        from sqlalchemy import exc, text

        await self._create_tables(connection)
        try:
            await connection.execute(
                text(f"INSERT INTO {EFFECTS_TABLE} (effect_key) VALUES (:effect_key)"),  # noqa: S608 - a constant
                {"effect_key": key},
            )
        except exc.IntegrityError as failure:
            if oracle_errors.error_number(failure) != oracle_errors.DUPLICATE:
                raise
            return False
        return True

    async def _create_tables(self, connection: "AsyncConnection") -> None:
        """Create all bookkeeping tables now, because a later CREATE would commit midway."""
        from sqlalchemy import exc

        if connection.info.get(_HAS_TABLES):
            return
        key = f"(effect_key {self.key_type} PRIMARY KEY"
        for name, columns in (
            (EFFECTS_TABLE, f"{key}, applied_at TIMESTAMP DEFAULT SYS_EXTRACT_UTC(SYSTIMESTAMP))"),
            (ANSWERS_TABLE, f"{key}, answer {self.text_type})"),
            (_LOCKS_TABLE, f"(place PRIMARY KEY) AS {_LOCK_SLOTS_QUERY}"),
        ):
            if not await self.read_columns(connection, name):
                try:
                    await connection.exec_driver_sql(f"CREATE TABLE {name} {columns}")
                except exc.DBAPIError as failure:
                    if oracle_errors.error_number(failure) != oracle_errors.NAME_TAKEN:
                        raise  # `NAME_TAKEN` means another session just created it.
        connection.info[_HAS_TABLES] = True

    async def read_columns(self, connection: "AsyncConnection", table: str) -> Mapping[str, str]:
        """Return the type of each column in lower case, with whole numbers as `integer`."""
        schema, table = split_table_name(table)
        rows = await catalog.describe(
            connection, _COLUMNS, schema and to_catalog_name(schema), to_catalog_name(table)
        )
        return {
            from_catalog_name(str(row["name"])): _declared_type(str(row["kind"]), row["scale"])
            for row in rows
        }

    async def lock_row(self, connection: "AsyncConnection", row: str) -> None:
        """Emulate a lock named `row` by locking the `molecule_locks` row that it hashes to."""
        from sqlalchemy import text

        await self._create_tables(connection)
        wait_s = max(1, round(self._server.lock_ms / 1000))
        await connection.execute(
            text(f"SELECT place FROM {_LOCKS_TABLE} WHERE place = :slot FOR UPDATE WAIT {wait_s}"),  # noqa: S608 - constants
            {"slot": _shared_slot(row)},
        )

    async def lock_rows(self, connection: "AsyncConnection", rows: Sequence[str]) -> None:
        """Take the locks of an upsert with one statement, in the order of their shared rows.

        Once these names have their own rows, upserts of different tables never wait for each
        other. The names of `lock_row` must share rows, because their number has no limit.
        """
        await self._create_tables(connection)
        slots = sorted((_shared_slot(row), _own_slot(row)) for row in rows)
        await connection.exec_driver_sql(
            _LOCK_OWN_ROW.format(max(1, round(self._server.lock_ms / 1000))),
            [{"slot": own, "shared_slot": shared} for shared, own in slots],
        )

    async def run_statement(
        self,
        connection: "AsyncConnection",
        statement: Statement,
        values: Mapping[str, Any],
        limit: int | None = None,
    ) -> Result:
        """Run a statement without its final semicolon, which Oracle refuses."""
        return await super().run_statement(connection, statement.trimmed(), values, limit)

    async def insert_row(
        self, connection: "AsyncConnection", target: "TableClause", row: Any, wanted: Any
    ) -> FirstRows:
        """Insert a row, then select it by ROWID so that each column keeps its type."""
        from sqlalchemy import String, func, literal_column, select

        row_id: Any = literal_column("ROWID")
        insert_result = await connection.execute(
            target.insert()
            .values(bound_row(row))
            .returning(func.rowidtochar(row_id, type_=String(18)))
        )
        selected = await connection.execute(
            select(*wanted).where(row_id == func.chartorowid(insert_result.scalar_one()))
        )
        return FirstRows.of(selected, 2)

    def result_column(self, name: str, statement: Statement, /) -> str:
        """Return the name in the case that Oracle stores, unless the query itself quotes it."""
        exact = super().result_column(name, statement)
        return exact if exact in statement.source else to_catalog_name(exact)

    def check_statement(self, statement: Statement) -> None:
        """Reject statements such as DDL, which implicitly commit the whole transaction."""
        if statement.text.first_keyword not in ("INSERT", "UPDATE", "DELETE", "MERGE"):
            raise statement_error(
                "Oracle can roll back only INSERT, UPDATE, DELETE and MERGE if the step "
                "fails; use `sql.query` to read and `sql.call` for procedures"
            )

    def is_read_only_error(self, error: BaseException) -> bool:
        """Return whether a write failed because the server is read-only."""
        return oracle_errors.error_number(error) == oracle_errors.READ_ONLY


def _shared_slot(name: str) -> int:
    return zlib.crc32(name.encode()) % _LOCK_SLOTS


def _own_slot(name: str) -> int:
    return _LOCK_SLOTS + int.from_bytes(hashlib.sha256(name.encode()).digest()[:7])


def _declared_type(kind: str, scale: int | None) -> str:
    if kind != "NUMBER" or scale is None:
        return kind.lower()
    return "integer" if scale == 0 else f"number(38,{scale})"


def to_catalog_name(name: str) -> str:
    """Upper-case a lower-case name, as Oracle stores it; leave other names unchanged."""
    return str.upper(name) if str.islower(name) else str(name)


def from_catalog_name(name: str) -> str:
    """Lower-case an upper-case name; leave other names unchanged."""
    return name.lower() if name.isupper() else name


def _upper_case_preparer(dialect: Any) -> Any:
    # The base class is dynamic.
    class Preparer(type(dialect.identifier_preparer)):  # type: ignore[misc]
        """Quotes the names from process definitions in the case that Oracle stores."""

        def quote_identifier(self, value: str) -> str:
            return str(super().quote_identifier(to_catalog_name(value)))

    return Preparer(dialect)


def _bind_like_literals(
    _connection: Any, cursor: Any, _statement: str, values: Any, context: Any, _many: Any
) -> None:
    """Bind strings as CHAR, because a VARCHAR2 never equals the padded value of a CHAR column."""
    import oracledb

    strings = context.execution_options.get(CHAR_PARAMETERS_OPTION)
    if isinstance(values, dict) and not context.isinsert:
        strings = [
            name
            for name, value in values.items()
            if isinstance(value, str) and 0 < len(value.encode(errors="replace")) <= CHAR_BYTES_MAX
        ]
    if strings:
        cursor.setinputsizes(**dict.fromkeys(strings, oracledb.DB_TYPE_CHAR))


def _begin_session(connection: Any, _record: Any) -> None:
    cursor = connection.cursor()
    cursor.execute(_SESSION)
    cursor.close()


async def _set_timeout(connection: "AsyncConnection", remaining_s: float) -> None:
    """Set the driver's timeout for each round trip to the server."""
    raw: Any = (await connection.get_raw_connection()).driver_connection
    raw.call_timeout = max(1, int(remaining_s * 1000))
