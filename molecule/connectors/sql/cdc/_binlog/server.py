"""Query a server's binary log status, and check that it is set up for change capture."""

import asyncio
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from typing import Any, Final

import aiomysql

from molecule.connectors.sql.cdc._binlog import retention
from molecule.connectors.sql.cdc._binlog.position import (
    OFFSET_MAX,
    Address,
    Location,
    expired_error,
    replaced_error,
)
from molecule.connectors.sql.cdc.session import setup_error
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.mysql.errors import error_number
from molecule.model.errors import StepError

DENIED: Final = frozenset({1044, 1045, 1142, 1143, 1227})
_MISSING: Final = frozenset({1049, 1146})
_REQUIRED: Final = {
    "binlog_format": "ROW",
    "binlog_row_image": "FULL",
    "binlog_row_metadata": "FULL",
    "binlog_row_value_options": "",
}
_VARIABLES: Final = (
    *_REQUIRED, "log_bin", "read_only", "log_slave_updates", "log_replica_updates",
    "lower_case_table_names", "innodb_native_foreign_keys",
)  # fmt: skip
_WRITERS: Final = "SELECT trx_id FROM information_schema.innodb_trx WHERE trx_rows_modified > 0"
_WRITERS_REFRESH_S: Final = 0.11
"""InnoDB refreshes its list of transactions only after nothing has read it for 0.1 seconds."""


def quote(name: str) -> str:
    """Quote an SQL identifier."""
    return "`" + name.replace("`", "``") + "`"


class _Cursor(aiomysql.Cursor):  # type: ignore[misc]  # Untyped library.
    async def _show_warnings(self, _connection: Any) -> None:
        """Keep the server's notes from becoming Python warnings."""


class Session:
    """A connection from the pool, on which each statement has its own timeout."""

    def __init__(self, driver: Any, timeout_s: float) -> None:
        self.driver = driver
        self.timeout_s = timeout_s
        self.is_mariadb = "MariaDB" in driver.server_version

    async def fetch(self, statement: str) -> list[Any]:
        """Return all rows of a statement."""
        async with asyncio.timeout(self.timeout_s), self.driver.cursor(_Cursor) as cursor:
            await cursor.execute(statement)
            return list(await cursor.fetchall())

    async def try_fetch(self, statement: str) -> list[Any]:
        """Return all rows, or none if the table is missing or hidden from the user."""
        try:
            return await self.fetch(statement)
        except aiomysql.MySQLError as failure:
            if error_number(failure) not in DENIED | _MISSING:
                raise
            return []

    async def fetch_with(self, privilege: str, statement: str) -> list[Any]:
        """Return all rows of a statement that needs a privilege, such as `PROCESS ON *.*`."""
        try:
            return await self.fetch(statement)
        except aiomysql.MySQLError as failure:
            if error_number(failure) not in DENIED:
                raise
        raise await self.privilege_error(privilege)

    async def privilege_error(self, privilege: str) -> StepError:
        """Return the error that names the missing grant."""
        return setup_error(
            f"the database user lacks a privilege; run `{await self.grant(privilege)}`", "privilege"
        )

    async def grant(self, privilege: str) -> str:
        """Return the statement that grants a privilege to the connection's user."""
        ((account,),) = await self.fetch("SELECT CURRENT_USER()")
        user, _, host = account.rpartition("@")
        return f"GRANT {privilege} TO '{user}'@'{host}'"


@asynccontextmanager
async def open_session(client: Sql, timeout_s: float) -> AsyncIterator[Session]:
    """Provide a session. The server ends it if it is idle for several seconds."""
    async with client.long_read(timeout_s) as connection:
        yield Session((await connection.get_raw_connection()).driver_connection, timeout_s)


async def check_settings(session: Session) -> dict[str, str]:
    """Return the server's settings. Raises `StepError` unless it logs complete rows."""
    values = dict(await session.fetch(f"SHOW GLOBAL VARIABLES WHERE Variable_name IN {_VARIABLES}"))
    if "binlog_row_metadata" not in values:
        raise setup_error("change capture requires MySQL 8.0 or MariaDB 10.5, or later", "binlog")
    wrong = [
        f"{name} = '{value}'"
        for name, value in _REQUIRED.items()
        if values.get(name, value) != value
    ]
    if values["log_bin"] != "ON":
        options = ", ".join(f"`{each}`" for each in ("log_bin = binlog", *wrong))
        raise setup_error(
            f"the binary log is off; add {options} to the server's option file, and restart it",
            "binlog",
        )
    if wrong:
        scope = "GLOBAL" if session.is_mariadb else "PERSIST"
        statement = "SET " + ", ".join(f"{scope} {each}" for each in wrong)
        keep = ", add the same to the server's option file" if session.is_mariadb else ""
        raise setup_error(
            f"the binary log does not hold complete rows; run `{statement}`{keep}, and reconnect "
            "the applications that write to the database",
            "binlog",
        )
    name = "log_replica_updates" if "log_replica_updates" in values else "log_slave_updates"
    if values[name] != "ON":
        running = await session.fetch("SHOW GLOBAL STATUS LIKE 'Slaves_running'")
        if values["read_only"] != "OFF" or any(int(count) for _, count in running):
            raise setup_error(
                "the server is a replica that does not log the changes it receives; point the "
                f"connection's url at the primary, or restart the server with `{name} = ON`",
                "standby",
            )
    return values


async def check_logged(session: Session, databases: Collection[str]) -> None:
    """Raise `StepError` if the server leaves one of the databases out of its log."""
    only, ignored = (await _status(session))[2:4]
    for database in sorted(databases):
        if only and database not in only.split(","):
            fix = f"add `binlog_do_db = {database}` to"
        elif not only and database in ignored.split(","):
            fix = f"remove `binlog_ignore_db = {database}` from"
        else:
            continue
        raise setup_error(
            f"the binary log omits database {database}; {fix} the server's option file, and "
            "restart it",
            "binlog",
        )


async def log_end(session: Session) -> Location:
    """Return the current end of the log."""
    file, offset, *_ = await _status(session)
    return Location(file, min(offset, OFFSET_MAX))


async def visible_end(session: Session) -> Location:
    """Return a recent location, all of whose preceding changes are visible to queries.

    A commit is logged before it is visible, much earlier with semisynchronous replication.
    """
    if session.is_mariadb:
        status = dict(await session.fetch("SHOW STATUS LIKE 'Binlog_snapshot_%'"))
        return Location(status["Binlog_snapshot_file"], int(status["Binlog_snapshot_position"]))

    end, older = await log_end(session), await writers(session)
    deadline = asyncio.get_running_loop().time() + session.timeout_s
    while older:
        if asyncio.get_running_loop().time() > deadline:
            raise setup_error(
                f"the capture starts once transaction {min(older)} has ended; find it in "
                "information_schema.innodb_trx",
                "slot_pending",
            )
        older &= await writers(session)
    return end


async def writers(session: Session) -> set[str]:
    """Return the open transactions that have changed rows."""
    await asyncio.sleep(_WRITERS_REFRESH_S)
    return {str(row[0]) for row in await session.fetch_with("PROCESS ON *.*", _WRITERS)}


async def server_id(session: Session) -> int:
    """Return the number that tells the server from its primary and its replicas."""
    return int((await session.fetch("SELECT @@global.server_id"))[0][0])


async def file_ends(session: Session) -> list[Location]:
    """Return the end of each file of the log, oldest first."""
    files = await session.fetch_with("REPLICATION CLIENT ON *.*", "SHOW BINARY LOGS")
    return [Location(file, min(size, OFFSET_MAX)) for file, size, *_ in files]


async def read_retention(session: Session) -> retention.Retention:
    """Return whether the server keeps its log long enough, and how to change that."""
    statement = f"SHOW GLOBAL VARIABLES WHERE Variable_name IN {retention.VARIABLES}"
    variables = dict(await session.fetch(statement))
    return retention.judge(variables, await session.try_fetch(retention.RDS_QUERY))


async def check_retained(session: Session, start: Location, *read: Address) -> None:
    """Raise `StepError` unless the log still has `start`, and the addresses read after it."""
    ends = await file_ends(session)
    if all(end.file != start.file for end in ends):
        is_same_log = ends[0].file.rpartition(".")[0] == start.file.rpartition(".")[0]
        if is_same_log and ends[0].lsn > start.lsn:
            raise expired_error(start.file, (await read_retention(session)).fix)
        raise replaced_error(start)
    for address in ((start.lsn, 0, 0), *read):
        if not any((end.lsn - end.offset, 0, 0) < address <= (end.lsn, 0, 0) for end in ends):
            raise replaced_error(start)


async def _status(session: Session) -> Any:
    version = tuple(map(int, session.driver.server_version.split(".")[:2]))
    name = "MASTER" if session.is_mariadb or version < (8, 2) else "BINARY LOG"
    rows = await session.fetch_with("REPLICATION CLIENT ON *.*", f"SHOW {name} STATUS")
    if not rows:
        await check_settings(session)
    return rows[0]
