"""Build the SQL that deletes expired rows in batches and measures each retention class.

The state store executes the statements. A sweep cursor in the `meta` table records how far each
class has been deleted, and is written in the same transaction as the batch.

Invariant: a sweep uses a retention cutoff only if all log entries before it are on disk. Otherwise,
rows written later could fall before the cursor and never be deleted.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

import orjson

from molecule.model.effect import COMPENSATION_PREFIX
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.storage.flush_statements import DROP_EXECUTION, Statement
from molecule.storage.row_checksums import checksum


class SweepScope(NamedTuple):
    """The processes to which a set of cutoffs applies, each as its environment and name."""

    only: tuple[str, str] | None = None
    without: frozenset[tuple[str, str]] = frozenset()


ALL_PROCESSES: Final = SweepScope()


class SweepUnit(NamedTuple):
    """A subset of a retention class that one database index can scan, with its own cursor."""

    retention_class: RetentionClass
    state: str = ""
    """The final state of the executions to sweep. Empty means all states."""
    environment: str = ""
    process: str = ""
    """If set, sweep only this process. Executions with dead letters are kept, because the dead
    letters need them.
    """
    scope: SweepScope = ALL_PROCESSES

    @property
    def name(self) -> str:
        """The key of this unit's cursor in the `meta` table."""
        own = f"{self.environment}/{self.process}" if self.process else ""
        only = f" of {'/'.join(self.scope.only)}" if self.scope.only else ""
        return f"swept/{self.retention_class}/{self.state}{own}{only}"


UNITS: Final = (
    SweepUnit(RetentionClass.HISTORY),
    SweepUnit(RetentionClass.COMPLETED_DOCUMENTS, "COMPLETED"),
    SweepUnit(RetentionClass.FAILED_DOCUMENTS, "FAILED"),
    SweepUnit(RetentionClass.FAILED_DOCUMENTS, "CANCELLED"),
    SweepUnit(RetentionClass.TIMELINES),
)
"""The units that a retention sweep scans, in order. History comes first, because deleting it also
deletes the rest of an execution.
"""

_NEXT: Final = (
    "SELECT execution, ended_at_ms, {} FROM history WHERE {} ended_at_ms < ? "
    "AND (ended_at_ms, execution) > (?, ?) ORDER BY ended_at_ms, execution LIMIT ?"
)
_IS_NOT_EXEMPT: Final = "environment || '/' || process NOT IN (SELECT value FROM json_each(?))"
_BY_END: Final = _NEXT.format(_IS_NOT_EXEMPT, "")
_BY_STATE: Final = _NEXT.format(_IS_NOT_EXEMPT, "state = ? AND")
_BY_SCOPE: Final = _NEXT.format("? IN ('', state) AND environment = ?", "process = ? AND")
# Also select other environments and executions that are kept, so that the cursor moves past them.
# Otherwise every sweep would read them again.
_BY_PROCESS: Final = (
    "SELECT execution, ended_at_ms, environment = ? "
    "AND CASE WHEN json_valid(CAST(decrypt(body) AS TEXT)) "
    "THEN coalesce(json_extract(CAST(decrypt(body) AS TEXT), '$.dead_letters'), 0) = 0 ELSE 0 END, "
    "EXISTS (SELECT 1 FROM timeline AS t WHERE t.execution = history.execution "
    "AND (t.event = 'taken_back' OR instr(decrypt(t.body), ?) "
    """OR instr(decrypt(t.body), CAST(',"taken_back",' AS BLOB)))) """
    "FROM history WHERE process = ? AND ended_at_ms < ? "
    "AND (ended_at_ms, execution) > (?, ?) ORDER BY ended_at_ms, execution LIMIT ?"
)
_TIMELINE: Final = DROP_EXECUTION["timeline"]
_PAYLOADS: Final = DROP_EXECUTION["payloads"]
_DELETES: Final[dict[RetentionClass, tuple[str, ...]]] = {
    RetentionClass.HISTORY: tuple(DROP_EXECUTION.values()),
    RetentionClass.COMPLETED_DOCUMENTS: (_PAYLOADS,),
    RetentionClass.FAILED_DOCUMENTS: (_PAYLOADS,),
    RetentionClass.TIMELINES: (_TIMELINE,),
}
SELECT_CURSOR: Final = "SELECT value FROM meta WHERE name = ?"
_PUT_CURSOR: Final = "INSERT OR REPLACE INTO meta VALUES (?, ?)"


def parse_cursor(stored: str) -> tuple[str, int | None]:
    """Split a stored cursor into the cursor and its checksum, which is None if it has none."""
    cursor, _, checksum_hex = stored.rpartition("/")
    # An execution ID contains no slash, so only a cursor with a checksum has two slashes.
    return (cursor, int(checksum_hex, 16)) if "/" in cursor else (stored, None)


def _format_cursor(unit: SweepUnit, at_ms: int, execution: str) -> str:
    text = f"{at_ms}/{execution}"
    return f"{text}/{checksum((unit.name, text)):08x}"


def units_with_cutoffs(
    cutoffs: Mapping[RetentionClass, int],
    processes: Mapping[tuple[str, str], int],
    scope: SweepScope,
) -> Iterator[tuple[SweepUnit, int]]:
    """Yield each sweep unit with its cutoff. `processes` holds the per-process cutoffs."""
    yield from ((unit._replace(scope=scope), cutoffs[unit.retention_class]) for unit in UNITS)
    for (environment, process), before_ms in processes.items():
        yield SweepUnit(RetentionClass.HISTORY, "", environment, process), before_ms


def select_expired(
    unit: SweepUnit, *, before_ms: int, place: str, limit: int
) -> tuple[str, list[Any]]:
    """Return SQL and values that select a unit's next expired executions, oldest first.

    The third column is whether to sweep the execution. For the `retain` option, a fourth one is
    whether to keep its timeline and history. Those are kept if they record compensations, which
    later retries must know about.
    """
    at_ms, _, execution = place.partition("/")
    values = [before_ms, int(at_ms or -1), execution, limit]
    if unit.process:
        return _BY_PROCESS, [unit.environment, COMPENSATION_PREFIX.encode(), unit.process, *values]
    if unit.scope.only:
        return _BY_SCOPE, [unit.state, *unit.scope.only, *values]
    exempt = _names_json(unit.scope.without)
    if unit.state:
        return _BY_STATE, [exempt, unit.state, *values]
    return _BY_END, [exempt, *values]


def _names_json(processes: Iterable[tuple[str, str]]) -> str:
    return orjson.dumps(["/".join(name) for name in processes]).decode()


def delete_statements(unit: SweepUnit, selected: Sequence[tuple[Any, ...]]) -> list[Statement]:
    """Return the statements that delete the selected executions and then advance the cursor."""
    names = [(row[0],) for row in selected if all(row[2:3])]
    fully_deleted = [(row[0],) for row in selected if all(row[2:3]) and not any(row[3:])]
    last, at_ms = selected[-1][:2]
    return [
        *(
            Statement(sql, names if sql is _PAYLOADS else fully_deleted)
            for sql in _DELETES[unit.retention_class]
        ),
        Statement(_PUT_CURSOR, [(unit.name, _format_cursor(unit, at_ms, last))]),
    ]


class Usage(NamedTuple):
    """The storage used by one class of data in the state store, counting documents at full size."""

    name: str
    """A retention class, `live_documents` or `dead_letters`."""
    rows: int
    size_bytes: int


USAGE: Final = """
SELECT CASE WHEN h.state = 'COMPLETED' THEN 'completed_documents'
            WHEN h.state IS NULL THEN 'live_documents' ELSE 'failed_documents' END AS class,
       count(*), sum(p.size_bytes)
FROM payloads AS p LEFT JOIN history AS h ON h.execution = p.execution GROUP BY class
UNION ALL SELECT 'timelines', coalesce(sum(max(1, CAST(ltrim(event, '*') AS INTEGER))), 0),
          coalesce(sum(length(body)), 0) + 64 * count(*) FROM timeline
UNION ALL SELECT 'history', count(*), coalesce(sum(length(body)), 0) + 128 * count(*)
          + (SELECT coalesce(sum(length(content) + key_bytes / 2 + 128), 0) FROM journal_parts)
          FROM history
UNION ALL SELECT 'dead_letters', count(*), coalesce(sum(size_bytes), 0) + 128 * count(*)
          FROM dead_letters
"""

_OLDEST_BY_END: Final = (
    "SELECT max(ended_at_ms) FROM (SELECT ended_at_ms FROM history WHERE ended_at_ms >= ? "
    "AND ended_at_ms < ? ORDER BY ended_at_ms LIMIT ?)"
)
_OLDEST_BY_STATES: Final = (
    "SELECT max(ended_at_ms) FROM (SELECT ended_at_ms FROM history WHERE state IN (?, ?) "
    "AND ended_at_ms >= ? AND ended_at_ms < ? ORDER BY ended_at_ms LIMIT ?)"
)
_OLDEST_BY_PROCESS: Final = (
    "SELECT max(ended_at_ms) FROM (SELECT ended_at_ms FROM history WHERE process = ? "
    "AND ended_at_ms >= ? AND ended_at_ms < ? ORDER BY ended_at_ms LIMIT ?)"
)
_STATES: Final = {
    RetentionClass.COMPLETED_DOCUMENTS: ("COMPLETED", "COMPLETED"),
    RetentionClass.FAILED_DOCUMENTS: ("FAILED", "CANCELLED"),
}


def oldest(
    name: RetentionClass, *, from_ms: int, before_ms: int, count: int, process: str = ""
) -> tuple[str, list[Any]]:
    """Return SQL and values for the latest end time of the `count` oldest executions.

    Only executions that finished from `from_ms` to before `before_ms` count. They are those of
    `process` if it is given, and otherwise those of the retention class `name`.
    """
    values = [from_ms, before_ms, count]
    if process:
        return _OLDEST_BY_PROCESS, [process, *values]
    states = _STATES.get(name)
    return (_OLDEST_BY_STATES, [*states, *values]) if states else (_OLDEST_BY_END, values)


def ended_count(
    name: RetentionClass, *, from_ms: int, before_ms: int, without: Sequence[tuple[str, str]] = ()
) -> tuple[str, list[Any]]:
    """Return SQL and values that count the executions of a class finished in a time range."""
    sql = "SELECT count(*) FROM history WHERE ended_at_ms >= ? AND ended_at_ms < ?"
    values: list[Any] = [from_ms, before_ms]
    if states := _STATES.get(name):
        sql, values = f"{sql} AND state IN (?, ?)", [*values, *states]
    if without:
        sql, values = f"{sql} AND {_IS_NOT_EXEMPT}", [*values, _names_json(without)]
    return sql, values
