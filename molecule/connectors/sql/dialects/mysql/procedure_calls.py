"""Run a CALL in MariaDB or MySQL, and find out whether the procedure has committed.

A savepoint that survives the call proves that it has not. A rollback, as after a deadlock, also
removes the savepoint. The session's statement counters tell that from a commit.
"""

import asyncio
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.support.pools import callers
from molecule.connectors.sql.dialects.first_rows import FirstRows, Result
from molecule.connectors.sql.dialects.mysql import errors as mysql_errors
from molecule.connectors.sql.dialects.result_description import ResultDescription
from molecule.connectors.sql.dialects.routine_results import HAS_WORK_TABLES, RoutineCall

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_COUNTERS: Final = "SHOW SESSION STATUS WHERE Variable_name LIKE 'Com_%' AND Value <> '0'"
_NEVER_COMMITS: Final = re.compile(
    r"Com_(?:(?:select|insert|update|delete|replace|show|stmt|rollback)(?:_\w+)?|do|call_procedure"
    r"|set_option|(?:re)?signal|get_diagnostics|(?:release_)?savepoint|(?:prepare|execute|dealloc)_sql"
    r"|execute_immediate|(?:create|drop)_temporary_table)"
)
_CREATES_TABLE: Final = frozenset({"Com_create_table", "Com_create_temporary_table"})
_YIELD_ROWS: Final = 500
_EXCESS_ROWS_MAX: Final = 10_000
"""Up to this many rows beyond `rows_max` are skipped, which lets the procedure finish its work."""


async def run(
    connection: "AsyncConnection", statement: Callable[[Callable[[Any], str]], str]
) -> list[Result]:
    """Run the CALL to its end, and return the first rows of each result set.

    `statement` returns the SQL, given the function that turns a value into a literal.
    """
    from pymysql import MySQLError  # type: ignore[import-untyped]

    running = RoutineCall.of(connection)
    driver: Any = (await connection.get_raw_connection()).driver_connection
    sql = statement(driver.escape)
    reader, failure = _Reader(driver, running), None
    try:
        await driver.query("SAVEPOINT molecule_call")
        before = await _counters(driver)
        running.context.before_send()
        running.may_have_committed = True
        try:
            await reader.read(sql)
        except MySQLError as error:
            if driver.closed:
                raise
            failure = error
        await _inspect(connection, driver, before, failure)
    except BaseException:
        driver.abort()  # The pool does not know about the driver's unread results.
        await connection.invalidate()
        raise
    if reader.is_stopping:
        await connection.invalidate()  # A late KILL must not stop another step's statement.
        running.has_returned = True
        raise running.too_many_rows()
    if failure is not None:
        if mysql_errors.is_read_only(failure):
            await connection.invalidate()  # After a failover, a new login reaches the primary.
        raise failure
    return reader.sets


async def _inspect(
    connection: "AsyncConnection", driver: Any, before: Mapping[str, str], failure: Exception | None
) -> None:
    from pymysql import MySQLError

    is_intact = False
    with suppress(MySQLError):
        await driver.query("RELEASE SAVEPOINT molecule_call")
        is_intact = True
    running, isolates = RoutineCall.of(connection), callers.current().isolates_calls
    running.may_have_committed = not is_intact
    if is_intact and not isolates:
        return
    used = {name for name, _ in (await _counters(driver)).items() - before.items()}
    if isolates and used & _CREATES_TABLE:
        connection.info[HAS_WORK_TABLES] = True
    if is_intact:
        return
    await driver.query("SELECT @@autocommit")
    if driver.result_rows[0][0]:
        await driver.query("SET autocommit = 0")
    elif failure is not None and all(map(_NEVER_COMMITS.fullmatch, used)):
        # Without a rollback, only a switch of `autocommit` can have removed the savepoint.
        code = mysql_errors.classify_error(failure, committing=False).error_code
        running.may_have_committed = "Com_rollback" not in used and code != "conflict"


async def _counters(driver: Any) -> dict[str, str]:
    await driver.query(_COUNTERS)
    return dict(driver.result_rows)


class _Reader:
    """Reads result sets row by row. The driver's cursors would load all but the first whole."""

    def __init__(self, driver: Any, running: RoutineCall) -> None:
        self._driver, self._running = driver, running
        self.sets: list[Result] = []
        self.is_stopping = False

    async def read(self, sql: str) -> None:
        await self._driver.query(sql, unbuffered=True)
        while True:
            result = self._driver._result  # noqa: SLF001 - the library has no accessor
            if result.description:
                await self._read_set(result)
            if not result.has_next:
                self._running.changed = result.affected_rows
                return
            await self._driver._read_query_result(unbuffered=True)  # noqa: SLF001

    async def _read_set(self, result: Any) -> None:
        running, rows, count = self._running, [], 0
        is_output = running.outputs_all or not self.sets
        try:
            while row := await result._read_rowdata_packet_unbuffered():  # noqa: SLF001
                count += 1
                if is_output and count <= running.rows_max + 1:
                    rows.append(row)
                elif is_output and count == running.rows_max + _EXCESS_ROWS_MAX:
                    self.is_stopping = True
                    running.stop_query(self._driver.thread_id())
                if not count % _YIELD_ROWS:
                    await asyncio.sleep(0)
        finally:
            result.unbuffered_active = False  # After an error, the driver would wait for more rows.
        names = [column[0] for column in result.description]
        self.sets.append(FirstRows(names, rows, ResultDescription.of_mysql(result.fields)))
