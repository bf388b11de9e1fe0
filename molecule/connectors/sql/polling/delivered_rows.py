"""Leave out the rows of an incremental query that the previous load has delivered."""

from bisect import bisect_left
from collections import deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from decimal import Decimal
from itertools import compress
from typing import Any, Final

from molecule.connector_base.support.cursor_values import NOT_FINITE, NUMBER
from molecule.connector_base.support.overlap import NULL, Overlap, digests
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows

_ROWS_MAX: Final = 50_000
_HELD_BYTES_MAX: Final = 16 << 20


@dataclass(slots=True)
class Page:
    """Consecutive rows of a result, and the cursor value of each."""

    values: list[str]
    columns: Mapping[str, Column]
    ordered: list[str]
    """The distinct values in ascending order, without those that are `always_read`."""
    always_read: set[str]
    """The values that every load reads, such as null and future times."""

    @property
    def size_bytes(self) -> int:
        """The approximate size of the rows."""
        return sum(column.size_bytes for column in self.columns.values())


class DeliveredRows:
    """The overlap of one load.

    Only the end of a result shows which rows the next load reads again. Pages are therefore held
    until later ones outdate them, so that most rows need no digest.
    """

    def __init__(self, earlier: Mapping[str, str], settled: frozenset[str]) -> None:
        """`settled` has the values before the lower bound among which no row has appeared."""
        carried = {value: earlier[value] for value in settled & earlier.keys()}
        self._overlap, self._settled = Overlap(_ROWS_MAX, earlier, carried), settled
        self._known = settled | earlier.keys()
        self._held: deque[Page] = deque()
        self._floor: Any = None
        self.repeats = 0

    def new_rows(self, values: list[str], columns: Mapping[str, Column]) -> list[bool] | None:
        """Return for each row of a page whether it is new or changed, or None if all are."""
        if self._known.isdisjoint(values):
            return None
        is_new = [value not in self._known for value in values]
        compared = [value in self._known and value not in self._settled for value in values]
        found = digests(_records(Rows(len(values), columns).where(compared)))
        for at, digest in zip(compress(range(len(values)), compared), found, strict=True):
            is_new[at] = self._overlap.is_new(values[at], digest)
        self.repeats += is_new.count(False)
        return None if all(is_new) else is_new

    def add(self, page: Page, floor: str | None) -> None:
        """Note a page, of which the rows from `floor` on are needed as far as is known."""
        self._floor = rank(floor or NULL)
        self._held = deque(
            one for one in (*self._held, page) if one.always_read or self._needed(one.ordered[-1:])
        )
        while len(self._held) > 1 and sum(one.size_bytes for one in self._held) > _HELD_BYTES_MAX:
            self._remember(self._held.popleft())

    def finish(self) -> tuple[dict[str, str], str]:
        """Return the digests to save, and a warning if they are too many."""
        while self._held:
            self._remember(self._held.popleft())
        self._overlap.trim(rank, self._floor)
        return self._overlap.current, self._overlap.warning()

    def _needed(self, ordered: list[str]) -> list[str]:
        if self._floor is None:
            return ordered
        return ordered[bisect_left(ordered, self._floor, key=rank) :]

    def _remember(self, page: Page) -> None:
        needed = {*self._needed(page.ordered), *page.always_read} - self._settled
        needed.discard(self._overlap.cut or "")
        count = len(page.values)
        indexes = list(compress(range(count), map(needed.__contains__, page.values)))
        rows = Rows(count, page.columns).take(indexes)
        self._overlap.add(map(page.values.__getitem__, indexes), _records(rows))
        if self._overlap.needs_trim:
            self._overlap.trim(rank, self._floor)


def rank(value: str) -> Any:
    """Return what a cursor value is sorted by, or None if it is null or not finite."""
    if NUMBER.fullmatch(value):
        return Decimal(value)
    return None if value == NULL or NOT_FINITE.fullmatch(value) else value


def _records(rows: Rows) -> Iterator[list[Any]]:
    return map(list, zip(*map(_cells, rows.fields().values()), strict=True))


def _cells(column: Column) -> list[Any]:
    if not column.declared.startswith("json"):
        return column.values
    # Only the type distinguishes JSON's `null` from SQL's NULL.
    pairs = zip(column.values, column.value_types(), strict=True)
    return [[value, declared if value is None else ""] for value, declared in pairs]
