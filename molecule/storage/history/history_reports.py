"""Sort, group and count finished executions.

Each report includes the rows that are not yet written to SQLite. The stored rows are limited to the
log index that was on disk when the buffer was read, so a concurrent flush counts nothing twice.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple

import orjson

from molecule.model.naming import part_ids
from molecule.model.runtime.storage_cipher import StorageCipher
from molecule.storage import sql_queries
from molecule.storage.history.history_search import Order
from molecule.storage.history.search_index import BLOCK_ROWS, FIRST_UNSUMMARIZED
from molecule.storage.read_pool import Rows
from molecule.storage.row_types import HistoryQuery, HistoryRow

_RECENT_SUCCESSORS_MAX: Final = 10_000

_OUTCOMES: Final = f"""
WITH summaries AS (
  SELECT block, environment, process, state, min_ended, row_ids,
    block * {BLOCK_ROWS} > ?3 AND min_ended >= ?1 AND min_ended / ?2 = max_ended / ?2
    AND (SELECT log_index FROM history WHERE rowid < (block + 1) * {BLOCK_ROWS}
         ORDER BY rowid DESC LIMIT 1) <= ?4 AS is_whole
  FROM history_summaries INDEXED BY {{index}}
  WHERE block >= (?3 + 1) / {BLOCK_ROWS} AND max_ended >= ?1 AND NOT is_part),
other_rows (id) AS (
  SELECT value FROM summaries CROSS JOIN json_each('[' || row_ids || ']') WHERE NOT is_whole
  UNION ALL
  SELECT h.rowid FROM stale_blocks CROSS JOIN history AS h NOT INDEXED
  WHERE block >= (?3 + 1) / {BLOCK_ROWS} AND block < {FIRST_UNSUMMARIZED}
    AND h.rowid >= block * {BLOCK_ROWS} AND h.rowid < (block + 1) * {BLOCK_ROWS}
  UNION ALL
  SELECT rowid FROM history WHERE rowid >= max({FIRST_UNSUMMARIZED} * {BLOCK_ROWS}, ?3))
SELECT at_ms / ?2 * ?2, environment, process, state, sum(executions), max(last_row) FROM (
  SELECT min_ended AS at_ms, environment, process, state,
    length(row_ids) - length(replace(row_ids, ',', '')) + 1 AS executions,
    (block + 1) * {BLOCK_ROWS} - 1 AS last_row
  FROM summaries WHERE is_whole
  UNION ALL
  SELECT ended_at_ms, environment, process, state, 1, rowid FROM history NOT INDEXED
  WHERE rowid IN (SELECT id FROM other_rows WHERE id > ?3) AND ended_at_ms >= ?1
    AND log_index <= ?4 AND instr(execution, '{part_ids.SEPARATOR}') = 0)
GROUP BY 1, 2, 3, 4
"""  # noqa: S608
"""Counts from time ?1 in buckets of ?2, after row ?3 and up to log index ?4.

If all rows of a summary in the search index count towards one bucket, they are not read.
"""


class FailureCount(NamedTuple):
    """Failed executions with the same cause. `latest` is the id of the one that ended last."""

    environment: str
    process: str
    step: str
    error_code: str
    executions: int
    first_at_ms: int
    last_at_ms: int
    latest: str


class OutcomeCount(NamedTuple):
    """The executions of one process that ended in one state during one time bucket."""

    start_ms: int
    environment: str
    process: str
    state: str
    executions: int


class OutcomeCounts(NamedTuple):
    """Counts of stored rows up to `last_row`, and of the rows that are still buffered."""

    stored: list[OutcomeCount]
    last_row: int
    buffered: list[OutcomeCount]


class Successor(NamedTuple):
    """A retry, rerun or redrive: an execution whose origin is another one. Sorts by acceptance."""

    accepted_at_ms: int
    execution: str
    origin: str
    begins_at: str
    input_size_bytes: int
    idempotency_key: str
    ended_at_ms: int
    serial: int = 0
    repair_of: str = ""
    is_resumed: bool = False


class Successors(NamedTuple):
    """The successors stored up to `log_index`, and those that are still buffered."""

    stored: list[Successor]
    log_index: int
    buffered: list[Successor]
    retained_from_ms: int
    """The end time of the oldest stored execution."""


def _successors(bodies: Iterable[bytes]) -> Iterator[Successor]:
    for body in bodies:
        try:
            view = orjson.loads(body)
        except orjson.JSONDecodeError:
            continue  # One corrupt row must not make every failure unreadable.
        if view.get("origin", "") not in ("", view.get("id")) and not view.get("part_of"):
            yield Successor(
                view["accepted_at_ms"],
                view["id"],
                view["origin"],
                view.get("begins_at", ""),
                view.get("input_size_bytes", 0),
                view.get("idempotency_key", ""),
                view.get("ended_at_ms") or view["changed_at_ms"],
                view.get("serial", 0),
                view.get("repair_of", ""),
                bool(view.get("resumed_at")),
            )


def _successors_among(rows: Iterable[HistoryRow]) -> Iterator[Successor]:
    """Parse only the top-level rows that are not their own origin, which are few."""
    return _successors(
        row.body
        for row in rows
        if part_ids.SEPARATOR not in row.execution
        and row.body.find(f'"origin":"{row.execution}"'.encode()) < 0
    )


class HistoryReports:
    """Runs the queries that may read all of the history, on the store's scan connections."""

    def __init__(
        self,
        *,
        scan: Callable[[str, Sequence[Any]], Awaitable[Rows]],
        search: Callable[[HistoryQuery, Order, int], Awaitable[Rows]],
        buffered: Callable[[], tuple[int, Sequence[HistoryRow]]],
        verified_row: Callable[[tuple[Any, ...]], HistoryRow],
        cipher: StorageCipher,
    ) -> None:
        """Create the reports; `buffered` returns the log index on disk and the rows after it."""
        self._scan, self._search, self._buffered = scan, search, buffered
        self._verified_row, self._cipher = verified_row, cipher
        self._recent_after: int | None = None
        self._recent: list[Successor] = []
        """Every successor that was flushed after the log index `_recent_after`, if that is set."""

    def observe_flush(self, rows: Iterable[HistoryRow]) -> None:
        """Keep the successors among the rows that leave the buffer, because no index finds them."""
        if self._recent_after is not None:
            self._recent += _successors_among(rows)
            if len(self._recent) > _RECENT_SUCCESSORS_MAX:
                self._recent_after, self._recent = None, []

    def _split(self, query: HistoryQuery) -> tuple[str, list[Any], list[HistoryRow]]:
        """Return the SQL condition and values for the stored matches, and the buffered matches."""
        flushed_index, rows = self._buffered()
        conditions, values = sql_queries.history_conditions(query, self._cipher)
        matches = [row for row in rows if sql_queries.matches_history_query(row, query, "")]
        return " AND ".join([*conditions, "h.log_index <= ?"]), [*values, flushed_index], matches

    async def sorted_rows(self, query: HistoryQuery, order: Order, limit: int) -> list[HistoryRow]:
        """Return the first `limit` matches in `order`."""
        # A row that is flushed during the search is in both places, and is merged by its id.
        rows = {
            row.execution: row
            for row in self._buffered()[1]
            if sql_queries.matches_history_query(row, query, "") and order.includes(order.key(row))
        }
        for row in map(self._verified_row, await self._search(query, order, limit)):
            rows.setdefault(row.execution, row)
        return sorted(rows.values(), key=order.key, reverse=order.descending)[:limit]

    async def count(self, query: HistoryQuery, limit: int) -> int:
        """Return the number of matches, up to `limit`."""
        where, values, buffered = self._split(query)
        ((stored,),) = await self._scan(
            f"SELECT count(*) FROM (SELECT 1 FROM history AS h WHERE {where} LIMIT ?)",  # noqa: S608
            [*values, limit],
        )
        return min(int(stored) + len(buffered), limit)

    async def failures(self, query: HistoryQuery) -> list[FailureCount]:
        """Group the matches by process, step and error code, most recent first."""
        where, values, buffered = self._split(query)
        step, code = (sql_queries.body_field(name, self._cipher) for name in ("step", "error_code"))
        # The padded time makes the greatest string belong to the latest execution.
        stored = await self._scan(
            f"SELECT h.environment, h.process, {step}, {code}, count(*), min(h.ended_at_ms), "  # noqa: S608
            "max(h.ended_at_ms), substr(max(printf('%020d', h.ended_at_ms) || h.execution), 21) "
            f"FROM history AS h WHERE {where} GROUP BY 1, 2, 3, 4",
            values,
        )
        groups = {row[:4]: FailureCount(*row) for row in stored}
        for row in buffered:
            body = orjson.loads(row.body)
            cause = (row.environment, row.process, body["step"], body["error_code"])
            at_ms = row.ended_at_ms
            known = groups.get(cause) or FailureCount(*cause, 0, at_ms, at_ms, row.execution)
            last = max((known.last_at_ms, known.latest), (at_ms, row.execution))
            first_ms = min(known.first_at_ms, at_ms)
            groups[cause] = FailureCount(*cause, known.executions + 1, first_ms, *last)
        return sorted(groups.values(), key=lambda group: group.last_at_ms, reverse=True)

    async def successors(self, *, after_index: int) -> Successors:
        """Return the top-level successors that finished after the log index `after_index`.

        This scans the whole history, unless `after_index` is the previous call's `log_index`.
        """
        index, rows = self._buffered()
        buffered = [*_successors_among(rows)]
        is_continued = after_index == self._recent_after
        stored = self._recent if is_continued else []
        self._recent_after, self._recent = index, []
        if index > after_index and not is_continued:
            body = "decrypt(h.body)" if self._cipher.is_active else "h.body"
            matches = await self._scan(
                f"SELECT {body} FROM history AS h WHERE h.log_index > ? AND h.log_index <= ? "  # noqa: S608
                f"AND instr(h.execution, ?) = 0 AND {sql_queries.has_other_origin(self._cipher)}",
                [after_index, index, part_ids.SEPARATOR],
            )
            stored += _successors(match[0] for match in matches)
        ((oldest_ms,),) = await self._scan("SELECT coalesce(min(ended_at_ms), 0) FROM history", [])
        return Successors(stored, index, buffered, oldest_ms)

    async def outcomes(self, *, since_ms: int, bucket_ms: int, after_row: int) -> OutcomeCounts:
        """Count the top-level executions that ended from `since_ms` on, by bucket and process.

        To count only the rows that were stored since an earlier call, pass its `last_row` as
        `after_row`.
        """
        flushed_index, rows = self._buffered()
        buffered = Counter(
            (row.ended_at_ms // bucket_ms * bucket_ms, row.environment, row.process, row.state)
            for row in rows
            if row.ended_at_ms >= since_ms and part_ids.SEPARATOR not in row.execution
        )
        stored = await self._scan(
            _OUTCOMES.format(index="summaries_by_block" if after_row else "summaries_by_end"),
            [since_ms, bucket_ms, after_row, flushed_index],
        )
        return OutcomeCounts(
            [OutcomeCount(*row[:5]) for row in stored],
            max((row[5] for row in stored), default=after_row),
            [OutcomeCount(*key, count) for key, count in buffered.items()],
        )

    async def last_row(self) -> int:
        """Return the highest row ID, which decreases if the newest rows are deleted."""
        return int((await self._scan("SELECT coalesce(max(rowid), 0) FROM history", []))[0][0])

    async def recount(
        self, start_ms: int, bucket_ms: int, *, last_row: int, expected: int
    ) -> list[OutcomeCount] | None:
        """Count one bucket again up to `last_row`, or return None if it has `expected` rows."""
        rows = (
            "FROM history INDEXED BY history_by_end WHERE ended_at_ms >= ? AND ended_at_ms < ? "
            "AND rowid <= ? AND instr(execution, ?) = 0"
        )
        values = [start_ms, start_ms + bucket_ms, last_row, part_ids.SEPARATOR]
        if (await self._scan(f"SELECT count(*) {rows}", values))[0][0] == expected:
            return None
        sql = f"SELECT environment, process, state, count(*) {rows} GROUP BY 1, 2, 3"
        return [OutcomeCount(start_ms, *row) for row in await self._scan(sql, values)]
