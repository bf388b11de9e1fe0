"""Read a result of any length into a list builder, from one statement and so one snapshot."""

import time
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final

from molecule.component.contract import CallContext
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.bulk.result_sink import Observer, ResultSink
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.first_rows import SINK_OPTION
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.data.lists.list_builder import ListBuilder
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Batch

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_SQLITE_PROGRESS_STEPS: Final = 100_000


class PageReader(ListBuilder):
    """Passes on the pages of a result, and keeps none."""

    def __init__(self, on_page: Callable[[Mapping[str, Column], int], None]) -> None:
        super().__init__(self._refuse)
        self._on_page = on_page

    def add_rows(self, rows: Rows, size_bytes: int) -> None:
        """Pass on one page."""
        del size_bytes
        self._on_page(rows.fields(), len(rows))

    def _refuse(self, _rows: Rows) -> Batch:
        raise AssertionError("a page reader stores no rows")


async def read_all(
    client: Sql,
    statement: Statement,
    values: Mapping[str, Any],
    call: CallContext,
    *,
    builder: ListBuilder,
    observe: Observer | None = None,
    transform: Callable[[Mapping[str, Column]], Mapping[str, Column]] | None = None,
) -> tuple[tuple[Any, ...], int]:
    """Return the values for the reply and the number of rows that were read.

    `observe` sees every page.
    """
    timeouts, until_s = call.rolling_timeouts, time.monotonic() + call.timeout_s

    def extend_timeouts() -> None:
        nonlocal until_s
        if timeouts is not None:
            timeouts.restart()
            until_s = time.monotonic() + call.timeout_s

    sink = ResultSink(
        builder,
        client.dialect.document_value,
        rows_max=client.configured_rows_max,
        on_page=extend_timeouts,
        observe=observe,
        transform=transform,
    )
    session: int | None = None
    try:
        async with client.streaming_read(call) as connection:
            if timeouts is not None and isinstance(client.dialect, Sqlite):
                await _abort_sqlite_when(connection, lambda: time.monotonic() > until_s)
            elif timeouts is not None and isinstance(client.dialect, Mysql):
                session = (await connection.exec_driver_sql("SELECT CONNECTION_ID()")).scalar()
            await connection.execution_options(**{SINK_OPTION: sink})
            await client.dialect.run_statement(connection, statement, values)
            session = None
        return await sink.finish(), sink.count
    finally:
        sink.close()
        if session is not None:
            client.stop_mysql_query(session)


async def _abort_sqlite_when(connection: "AsyncConnection", is_late: Callable[[], bool]) -> None:
    driver: Any = (await connection.get_raw_connection()).driver_connection
    await driver.set_progress_handler(is_late, _SQLITE_PROGRESS_STEPS)
