"""Find the stored rows of one person, for an erasure or an export. Only flushed rows are read."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, Final

import orjson

from molecule.data.record_journal import journal
from molecule.model.naming import part_ids
from molecule.model.runtime.failures.failed_steps import RESUME_SLOT
from molecule.model.runtime.storage_cipher import StorageCipher
from molecule.storage import sql_queries
from molecule.storage.read_pool import Rows

LINK_PREFIX: Final = "\x01"
"""Precedes an execution's id in the name of a `history_track` row that is a link, not a key."""
_EXECUTION_ACTOR: Final = "execution:"
END_OF_TIME_MS: Final = 2**62
_KEYS_AT_ONCE: Final = 2_000


def dispatcher_of(actor: str) -> str:
    """Return the id of the execution that an actor stands for, or an empty string."""
    return actor.removeprefix(_EXECUTION_ACTOR) if actor.startswith(_EXECUTION_ACTOR) else ""


def predecessors(execution: str, origin: str, actor: str) -> list[str]:
    """Return the top-level executions that a top-level execution retries or was dispatched by."""
    if part_ids.SEPARATOR in execution:
        return []
    names = (origin, dispatcher_of(actor).partition(part_ids.SEPARATOR)[0])
    return [name for name in names if name and name != execution]


def links(view: Mapping[str, Any]) -> tuple[tuple[str, str], ...]:
    """Return the entries that let the index of business keys find a retry or a dispatched child.

    Their values are empty, so no text search matches them.
    """
    if view["origin"] == view["id"] and not view["actor"].startswith(_EXECUTION_ACTOR):
        return ()
    names = predecessors(view["id"], view["origin"], view["actor"])
    return tuple((LINK_PREFIX + name, "") for name in names)


class ErasureQueries:
    """Runs the queries on the store's scan connections."""

    def __init__(
        self, scan: Callable[[str, Sequence[Any]], Awaitable[Rows]], cipher: StorageCipher
    ) -> None:
        self._scan, self._cipher = scan, cipher

    async def with_key(self, environment: str, name: str, value: str, *, limit: int) -> list[str]:
        """Return the finished top-level executions that have a business key."""
        return await self._column(
            "SELECT execution FROM history_track AS t CROSS JOIN history USING (execution) "
            "WHERE t.name = ? AND t.value IN (SELECT value FROM json_each(?)) "
            "AND environment = ? AND NOT instr(execution, ?) LIMIT ?",
            *(name, _json(self._cipher.stored_forms(value)), environment),
            *(part_ids.SEPARATOR, limit),
        )

    async def is_tracked(self, name: str) -> bool:
        """Return whether any finished execution has a business key of this name."""
        return bool(await self._column("SELECT 1 FROM history_track WHERE name = ? LIMIT 1", name))

    async def key_values(self, name: str) -> AsyncIterator[list[str]]:
        """Yield all values of a business key, in batches."""
        last = ""
        while True:
            (packed,) = await self._column(
                "SELECT json_group_array(value) FROM (SELECT DISTINCT value FROM history_track "
                "WHERE name = ? AND value > ? ORDER BY value LIMIT ?)",
                *(name, last, _KEYS_AT_ONCE),
            )
            if not (stored := orjson.loads(packed)):
                return
            last = max(stored)
            yield [str(self._cipher.decrypt(value)) for value in stored]

    async def successors(self, execution: str) -> list[str]:
        """Return the finished retries and dispatched children that have a link to an execution."""
        sql = "SELECT execution FROM history_track WHERE name = ?"
        return await self._column(sql, LINK_PREFIX + execution)

    async def received(self, execution: str) -> list[str]:
        """Return the links of the queue items and collected documents that an execution got."""
        return await self._column("SELECT link FROM handovers WHERE execution = ?", execution)

    async def attempts(self, origin: str) -> list[str]:
        """Return the finished retries, resumes and redrives of an execution."""
        return await self._names(
            "SELECT execution FROM history_track CROSS JOIN history AS h USING (execution) "  # noqa: S608
            f"WHERE name = ? AND {sql_queries.body_field('origin', self._cipher)} = ?",
            *(LINK_PREFIX + origin, origin),
        )

    async def period_from(self, from_ms: int, rows: int) -> range:
        """Return the next period in which about so many executions ended. The last one is open."""
        sql = "SELECT ended_at_ms FROM history WHERE ended_at_ms > ? ORDER BY 1 LIMIT 1 OFFSET ?"
        return range(from_ms, min(await self._column(sql, from_ms, rows), default=END_OF_TIME_MS))

    async def count_since(self, environment: str, from_ms: int) -> Rows:
        """Return each process with the number of its executions that have ended since a time."""
        return await self._scan(
            "SELECT process, count(*) FROM history WHERE ended_at_ms >= ? AND environment = ? "
            "GROUP BY +process",
            (from_ms, environment),
        )

    async def unindexed_with(
        self, environment: str, name: str, value: str, period: range, *, journaled_ms: int
    ) -> list[tuple[str, str]]:
        """Return the id and process of the executions that may have a key without an index entry.

        Before `journaled_ms`, executions took their keys from their first document only. So does
        an execution that no node of this cluster has run. No index has a key that is nested in
        another person's record.
        """
        keyed = "SELECT 1 FROM journal_parts WHERE execution = h.execution AND key_bytes"
        is_indexed = (
            f"iif(EXISTS ({keyed}), EXISTS ({keyed} AND instr({self._plain('content')}, ?4)), "  # noqa: S608
            f"""NOT instr({self._plain("h.body")}, CAST('"node":""' AS BLOB)) AND """
            "submitted_at_ms >= ?5 AND EXISTS "
            "(SELECT 1 FROM history_track AS t WHERE t.execution = h.execution AND +t.name = ?2))"
        )
        (packed,) = await self._column(
            "SELECT json_group_array(json_array(execution, process)) FROM history AS h "  # noqa: S608
            "WHERE ended_at_ms >= ?6 AND ended_at_ms < ?7 AND environment = ?1 "
            f"AND iif({is_indexed}, {self._may_contain('h.execution', '?3', is_indexed=True)}, "
            f"{self._may_contain('h.execution', '?3')})",
            *(environment, name, _escaped(value), journal.all_records_marker(name)),
            *(journaled_ms, period.start, period.stop),
        )
        return list(map(tuple, orjson.loads(packed)))

    async def that_may_contain(self, executions: Iterable[str], text: str) -> list[str]:
        """Return the executions whose rows contain a string, or refer to content that may."""
        may_contain = self._may_contain("named.value", "?2")
        sql = f"SELECT value AS execution FROM json_each(?1) AS named WHERE {may_contain}"  # noqa: S608
        return await self._names(sql, _json(executions), _escaped(text))

    def _may_contain(self, execution: str, text: str, *, is_indexed: bool = False) -> str:
        inline, in_body = self._plain("inline"), f"instr({self._plain('body')}, {text})"
        marks = (text, "CAST('\"$bytes\"' AS BLOB)", "CAST('\"digest\"' AS BLOB)")
        in_payload = " OR ".join(f"instr({inline}, {mark})" for mark in marks)
        in_payload += f" OR digest IS NOT NULL OR {self._plain('slot')} = '{RESUME_SLOT}'"
        conditions = (
            f"EXISTS (SELECT 1 FROM {table} WHERE execution = {execution} AND ({test}))"  # noqa: S608
            for table, test in {
                "payloads": in_payload,
                "history": in_body,
                "timeline": in_body,
            }.items()
            if table == "payloads" or not is_indexed
        )
        return f"({' OR '.join(conditions)})"

    async def _names(self, sql: str, *values: object) -> list[str]:
        """Return a query's executions through a single result row; see `table_scan.py`."""
        (packed,) = await self._column(f"SELECT json_group_array(execution) FROM ({sql})", *values)  # noqa: S608
        return list(orjson.loads(packed))

    async def unlinked_successors(self, environment: str, until_ms: int) -> Rows:
        """Return the id, origin and actor of the retries and children that finished by `until_ms`.

        This reads every row of that time, because those rows are stored without links.
        """
        origin, actor = (sql_queries.body_field(name, self._cipher) for name in ("origin", "actor"))
        return await self._scan(
            f"SELECT execution, {origin}, {actor} FROM history AS h "  # noqa: S608
            "WHERE ended_at_ms <= ? AND environment = ? "
            f"AND ({sql_queries.has_other_origin(self._cipher)} "
            f"OR instr({self._plain('body')}, ?))",
            [until_ms, environment, f'"actor":"{_EXECUTION_ACTOR}'.encode()],
        )

    async def parts(self, execution: str) -> list[str]:
        """Return the finished parts of a distributed `foreach`."""
        sql = "SELECT execution FROM history WHERE execution BETWEEN ? AND ?"
        return await self._column(sql, *part_ids.part_id_range(execution))

    async def slots(self, execution: str) -> list[str]:
        """Return the names of an execution's payloads."""
        return await self._column("SELECT slot FROM payloads WHERE execution = ?", execution)

    async def dead_letters_of(self, execution: str) -> Rows:
        """Return the log index and position of each of an execution's dead letters."""
        return await self._scan(
            "SELECT log_index, position FROM dead_letters "
            "WHERE execution IN (SELECT value FROM json_each(?))",
            [_json(self._cipher.stored_forms(execution))],
        )

    async def dead_letters_with(self, environment: str, text: str) -> Rows:
        """Return the log index and position of each dead letter that may contain a string."""
        columns = ("error", "document", "execution")
        quoted = " OR ".join(f"instr({self._plain(name)}, ?2)" for name in columns)
        return await self._scan(
            "SELECT log_index, position FROM dead_letters WHERE environment = ?1 "  # noqa: S608
            f"AND (digest IS NOT NULL OR instr({self._plain('inline')}, ?3) OR {quoted} "
            f"OR instr({self._plain('inline')}, ?4))",
            [environment, text, _escaped(text), b'"$bytes"'],
        )

    def _plain(self, column: str) -> str:
        return f"decrypt({column})" if self._cipher.is_active else column

    async def _column(self, sql: str, *values: object) -> list[Any]:
        return [row[0] for row in await self._scan(sql, values)]


def _escaped(text: str) -> bytes:
    return orjson.dumps(text)[1:-1]


def _json(values: Iterable[object]) -> str:
    return orjson.dumps(list(values)).decode()
