"""Describe the call of a stored routine, and collect everything that it returns."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from molecule.component.contract import CallContext
from molecule.connectors.sql.bulk.result_sink import PAGE_ROWS
from molecule.connectors.sql.dialects.first_rows import FirstRows, Result
from molecule.connectors.sql.dialects.result_description import ResultDescription
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy import Connection
    from sqlalchemy.ext.asyncio import AsyncConnection

HAS_WORK_TABLES: Final = "molecule_has_work_tables"
"""Set in `connection.info` if only a reset removes the temporary tables of the last call."""


@dataclass(slots=True)
class RoutineCall:
    """The limits of a running call, and what the dialect has found out about its transaction."""

    name: str
    context: CallContext
    rows_max: int
    """A dialect keeps at most one more row of each result, which makes the step fail."""
    outputs_all: bool = False
    is_outside_transaction: bool = False
    """Set for the second try, after the dialect has raised an error with the code `must_commit`."""
    may_catch_errors: bool = False
    """Set for the second try on SQL Server, after an error with the code `caught_error`.

    The first try keeps XACT_ABORT on, which a write through a linked server requires.
    """
    stop_query: Callable[[int], None] = lambda _: None
    """Stops the statement of the session with this ID."""
    may_have_committed: bool = False
    """A dialect sets this before it sends a call that can commit, and clears it only on proof."""
    has_returned: bool = False
    """Whether a failure from now on is the step's, and not the routine's own error."""
    changed: int = 0
    """The row count of the procedure's last statement, if the database reports it."""

    def too_many_rows(self) -> StepError:
        """Return the error for a large result. A `limit` error would leave the step in doubt."""
        return StepError(
            f"the result has more than {self.rows_max} rows (rows_max); raise `rows_max` on the "
            "connection, or read the rows with `sql.query`",
            error_class=ErrorClass.PERMANENT,
            error_code="rows_max",
        )

    @classmethod
    def of(cls, connection: "AsyncConnection") -> "RoutineCall":
        """Return the call that is running on a connection."""
        running: RoutineCall = connection.info[cls]
        return running

    @contextmanager
    def on(self, connection: "AsyncConnection") -> Iterator[None]:
        """Make this the connection's running call."""
        info = connection.info
        info[RoutineCall] = self
        try:
            yield
        finally:
            info.pop(RoutineCall, None)


@dataclass(frozen=True, slots=True)
class RoutineResults:
    """A routine's result sets in order, and then the row of its output parameters if it has any."""

    results: Sequence[Result]
    joins_last: bool = False
    """Whether each row of the first result also gets the fields of the last result's only row."""
    status: int | None = None
    """The procedure's return status, if the database has such a thing."""
    has_rolled_back: bool = False
    """Whether the procedure that returned `status` has undone the step's transaction."""

    @classmethod
    def of(cls, result: Result) -> "RoutineResults":
        """Return the results of a routine that has at most one."""
        return cls([result] if result.returns_rows else [])


async def all_result_sets(
    connection: "AsyncConnection", sql: str, values: Mapping[str, Any]
) -> list[Result]:
    """Run a statement to its end, which raises an error that follows a result set."""
    from sqlalchemy import text

    limit = RoutineCall.of(connection).rows_max + 1

    def run(blocking: "Connection") -> list[Result]:
        result, sets = blocking.execute(text(sql), values), list[Result]()
        if not result.returns_rows:
            return sets
        cursor, description = result.context.cursor, ResultDescription(result)
        try:
            while cursor.description:
                names = [column[0] for column in cursor.description]
                rows = list(map(tuple, cursor.fetchmany(limit)))
                while len(rows) == limit and cursor.fetchmany(PAGE_ROWS):
                    pass
                sets.append(FirstRows(names, rows, None if sets else description))
                cursor.nextset()
        except BaseException as failure:
            if not isinstance(failure, Exception):  # Cancelled with results left to read.
                blocking.invalidate()
            raise
        result.close()
        return sets

    return await connection.run_sync(run)
