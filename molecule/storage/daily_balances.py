"""The table of daily record counts, which each flush increments.

Invariant: the table holds the postings of exactly the log entries up to the stored log index.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from typing import Any, Final

from molecule.model.records.balance_sheets import DAYS_KEPT, FIGURES, Account, Posting, Sheet
from molecule.storage.row_types import Batch

TABLE: Final = "daily_balances"
_KEY: Final = ("day", "environment", "process", *Account._fields)
COLUMNS: Final = (*_KEY, *FIGURES)
SCHEMA: Final = f"""CREATE TABLE IF NOT EXISTS {TABLE} (
    day INTEGER, environment TEXT, process TEXT, role TEXT, step TEXT, system TEXT,
    in_totals INTEGER, {", ".join(f"{name} INTEGER" for name in FIGURES)},
    PRIMARY KEY ({", ".join(_KEY)})) WITHOUT ROWID"""

_SUMS: Final = ", ".join(
    f"{name} = coalesce({name} + excluded.{name}, {name}, excluded.{name})" for name in FIGURES
)
_ADD: Final = (
    f"INSERT INTO {TABLE} VALUES ({', '.join('?' * len(COLUMNS))}) "  # noqa: S608
    f"ON CONFLICT ({', '.join(_KEY)}) DO UPDATE SET {_SUMS}"
)
_EXPIRE: Final = "DELETE FROM daily_balances WHERE day <= ?"
# One statement reads the rows and the log index that they belong to.
_SELECT: Final = """SELECT meta.value, balances.* FROM meta LEFT JOIN daily_balances AS balances
    ON day = ? AND ? IN ('', environment) AND ? IN ('', process) WHERE meta.name = 'index'"""
_UNEXPLAINED: Final = """SELECT environment, process, sum(unexplained) FROM daily_balances
    WHERE day >= ? AND role = 'total' AND unexplained > 0 GROUP BY environment, process"""

_Rows = list[tuple[Any, ...]]


def statements(batches: Iterable[Batch], stored_index: int) -> Iterator[tuple[str, _Rows]]:
    """Yield the SQL and the values that add the postings after `stored_index`."""
    sheet = Sheet()
    sheet.add(Counter(_postings(batches, stored_index)))
    rows = [
        (*name, *account, *map(figures.get, FIGURES))
        for name, lines in sheet.days.items()
        for account, figures in lines.items()
    ]
    if rows:
        yield _ADD, rows
        yield _EXPIRE, [(max(sheet.days)[0] - DAYS_KEPT,)]


def _postings(batches: Iterable[Batch], after: int) -> Iterator[Posting]:
    return (one for batch in batches if batch.log_index > after for one in batch.postings)


class DailyBalances:
    """Reads the table. `buffered` is a live view of the batches that await a flush."""

    def __init__(
        self, lookup: Callable[[str, Sequence[Any]], Awaitable[_Rows]], buffered: Sequence[Batch]
    ) -> None:
        self._lookup, self._buffered = lookup, buffered

    async def of_day(self, day: int, *, environment: str = "", process: str = "") -> Sheet:
        """Return the sums of the work that finished on one day. An empty name matches all."""
        before = tuple(self._buffered)
        rows = await self._lookup(_SELECT, (day, environment, process))
        sheet = Sheet()
        for row in (row[1:] for row in rows if row[1] is not None):
            figures = zip(FIGURES, row[len(_KEY) :], strict=True)
            sums = sheet.days[row[:3]][Account(row[3], row[4], row[5], bool(row[6]))]
            sums.update({name: figure for name, figure in figures if figure is not None})
        batches = {one.log_index: one for one in (*before, *self._buffered) if one.postings}
        sheet.add(
            Counter(
                one
                for one in _postings(batches.values(), rows[0][0])
                if one[:3] == (day, environment or one.environment, process or one.process)
            )
        )
        return sheet

    async def unexplained(self, since_day: int) -> dict[tuple[str, ...], int]:
        """Return the flushed unexplained differences, by environment and process."""
        return {row[:2]: row[2] for row in await self._lookup(_UNEXPLAINED, (since_day,))}
