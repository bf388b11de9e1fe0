"""Run a statement in MariaDB or MySQL, correcting parameters that the server misreads.

These servers do not report the types of parameters. If a string does not fit the type that it is
compared with, they use its valid prefix and only warn: `'NA'` becomes 0, and a timestamp loses its
zone. The warning is the only sign of the parameter's type, so it is acted on.
"""

import re
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from molecule.component.batches.contract import refuse_batches
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.dialects import first_rows
from molecule.connectors.sql.dialects.base import is_writing
from molecule.connectors.sql.dialects.mysql import errors as mysql_errors
from molecule.connectors.sql.dialects.mysql import floats
from molecule.connectors.sql.dialects.mysql.values import to_utc
from molecule.expression.expression import data_error
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_ZONED_TIMESTAMP: Final = re.compile(r"\d{4}-\d\d-\d\d[T ][\d:.]+(?:Z|[+-]\d\d:?\d\d)")
_WRONG_VALUE: Final = frozenset({1292, 1525})
_SCRIPT_LENGTH_MAX: Final = 100_000
_SAVEPOINT: Final = "SAVEPOINT molecule_statement"


async def run_statement(
    connection: "AsyncConnection",
    statement: Statement,
    values: Mapping[str, Any],
    limit: int | None,
    on_utc: Callable[[set[str]], None] = lambda _: None,
) -> first_rows.Result:
    """Run a statement, and run it again in UTC if the server rejects a timestamp's zone.

    A timestamp cannot be converted in advance, because it may be meant for a string column.
    `on_utc` receives the names of the converted parameters.
    """
    from sqlalchemy import exc

    driver: Any = (await connection.get_raw_connection()).driver_connection
    values = dict(values)
    zoned = _zoned(values)
    if zoned:
        await connection.exec_driver_sql(_SAVEPOINT)
    is_streamed = limit is not None or first_rows.sink_of(connection) is not None
    while True:
        sent = statement
        if statement.is_select and is_streamed and not is_writing(connection):
            sent, driver.widened_columns = await floats.widened(
                connection, driver, statement, values
            )
        try:
            result = await first_rows.execute(
                connection, sent.render(), values, limit, must_disconnect=True
            )
        except exc.DBAPIError as failure:
            is_wrong_value = mysql_errors.error_number(failure) in _WRONG_VALUE
            misread = _misread(values, [mysql_errors.error_message(failure)])
            if not (is_wrong_value and zoned & misread.keys()):
                raise
        else:
            if connection.invalidated or not driver.has_warnings:
                return result
            misread = await _warned_about(connection, values)
            # A search such as `id = :text OR name = :text` is right despite its warning.
            if not (misread if is_writing(connection) else zoned & misread.keys()):
                return result
        finally:
            driver.widened_columns = ()
        if not zoned & misread.keys():
            name = min(misread)
            raise data_error(f"{name}: {misread[name]}", field=name)
        await connection.exec_driver_sql(f"ROLLBACK TO {_SAVEPOINT}")
        values |= {name: to_utc(values[name]) for name in zoned & misread.keys()}
        on_utc(zoned & misread.keys())
        zoned -= misread.keys()


class RepeatedStatement:
    """Runs a write for many rows, and learns from the first ones which timestamps need UTC."""

    def __init__(self, connection: "AsyncConnection", driver: Any, statement: Statement) -> None:
        self._connection, self._driver, self._statement = connection, driver, statement
        self._probed: set[str] = set()
        self._in_utc: set[str] = set()
        self._outcomes: deque[tuple[int, list[str]] | Exception] = deque()
        """The row count and warnings, or the error, of each row that `run_ahead` has run."""
        self.returned: tuple[str, ...] = ()
        """The columns of the statement's result."""
        self._is_one_statement = False
        self._takes_scripts = True

    async def run_ahead(self, rows: Iterable[Mapping[str, Any]]) -> None:
        """Run the next rows in one request, up to the first error. `run` reports each outcome."""
        if self._outcomes or not (self._is_one_statement and self._takes_scripts):
            return
        script, driver = self._script(rows), self._driver
        if not script:
            return
        try:
            self._takes_scripts = await driver.allow_scripts()
            if self._takes_scripts:
                await self._run_script(script)
                await driver.forbid_scripts()
        except BaseException:
            await self._connection.invalidate()
            raise

    def _script(self, rows: Iterable[Mapping[str, Any]]) -> list[str]:
        script, length = [], 0
        body = self._statement.trimmed()
        with suppress(StepError):  # The row with an invalid value fails in its turn.
            for values in rows:
                sql = self._filled(body, self._sent(values))
                if (
                    not _zoned(values) <= self._probed
                    or (length := length + len(sql)) > _SCRIPT_LENGTH_MAX
                ):
                    break
                script.append(f"{sql}\n;SHOW WARNINGS")
        return script

    async def _run_script(self, script: list[str]) -> None:
        import aiomysql

        driver = self._driver
        try:
            for index in range(len(script)):
                count = await (driver.next_result() if index else driver.query(";".join(script)))
                has_warnings = driver.has_warnings
                await driver.next_result()
                shown = driver.result_rows if has_warnings else ()
                self._outcomes.append(
                    (count, [text for _, code, text in shown if code in _WRONG_VALUE])
                )
        except aiomysql.Error as failure:
            if driver.closed or mysql_errors.is_read_only(failure):
                raise
            self._outcomes.append(failure)

    def _sent(self, values: Mapping[str, Any]) -> dict[str, Any]:
        in_utc = self._in_utc and _zoned(values) & self._in_utc
        return {**values, **{name: to_utc(values[name]) for name in in_utc}}

    def _filled(self, statement: Statement, sent: Mapping[str, Any]) -> str:
        return statement.substitute(lambda name: self._driver.escape(sent[name]))

    async def _outcome(self, sent: Mapping[str, Any]) -> tuple[int, dict[str, str]]:
        """Return the row count and the misread parameters."""
        if self._outcomes:
            outcome = self._outcomes.popleft()
            if isinstance(outcome, Exception):
                raise outcome
            return outcome[0], _misread(sent, outcome[1])
        count = await query(self._connection, self._driver, self._filled(self._statement, sent))
        if not self._is_one_statement:
            self.returned = tuple(column.name for column in self._driver.result_fields)
        self._is_one_statement = True  # The server would have refused several.
        return count, await _warned_about(
            self._connection, sent
        ) if self._driver.has_warnings else {}

    async def run(self, values: Mapping[str, Any]) -> int:
        """Run the statement with one row's converted parameters, and return its row count."""
        import aiomysql

        zoned = _zoned(values)
        if not zoned <= self._probed:
            result = await run_statement(
                self._connection, self._statement, values, None, self._in_utc.update
            )
            self._probed |= zoned
            self.returned = first_rows.column_names(result)
            return result.rowcount
        sent = self._sent(values)
        try:
            count, misread = await self._outcome(sent)
        except aiomysql.Error as failure:
            if (
                not (zoned - self._in_utc)
                & _misread(sent, [mysql_errors.error_message(failure)]).keys()
            ):
                raise
            self._probed.clear()  # The earlier rows matched nothing, so they stored no timestamp.
            return await self.run(values)
        if (zoned - self._in_utc) & misread.keys():
            raise refuse_batches("the server misreads only some time zones")
        if misread:
            raise data_error(f"{min(misread)}: {misread[min(misread)]}", field=min(misread))
        return count


async def query(connection: "AsyncConnection", driver: Any, sql: str) -> int:
    """Run a statement without SQLAlchemy's overhead, and return the number of matched rows."""
    try:
        return int(await driver.query(sql))
    except BaseException as failure:
        is_broken = driver.closed or not isinstance(failure, Exception)
        if is_broken or mysql_errors.is_read_only(failure):
            await connection.invalidate()
        raise


def _zoned(values: Mapping[str, Any]) -> set[str]:
    return {
        name
        for name, value in values.items()
        if isinstance(value, str) and _ZONED_TIMESTAMP.fullmatch(value)
    }


async def _warned_about(connection: "AsyncConnection", values: Mapping[str, Any]) -> dict[str, str]:
    shown = (await connection.exec_driver_sql("SHOW WARNINGS")).mappings()
    return _misread(values, [row["Message"] for row in shown if row["Code"] in _WRONG_VALUE])


def _misread(values: Mapping[str, Any], messages: list[str]) -> dict[str, str]:
    """Return the message for each string parameter that one of the messages quotes."""
    return {
        name: message
        for message in messages
        for name, value in values.items()
        if isinstance(value, str) and value and f"value: '{value}'" in message
    }
