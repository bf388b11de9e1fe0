"""The stored state of an `sql.replicate` trigger, which is kept in the `name` of trigger groups.

Each table has a group, to which its executions belong. One more group describes the source.
"""

from collections import Counter
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any, Final, Self
from urllib.parse import quote

import orjson

from molecule.model.naming.shared_groups import shared_group

SQL_REPLICATE: Final = "sql.replicate"
SQL_EXTRACT: Final = "sql.extract"


class Phase(StrEnum):
    """The progress of one table."""

    LOADING = "loading"
    """A load of all rows is due or running."""
    REPLICATING = "replicating"
    FAILING = "failing"
    HELD = "held"
    """None of the table's columns may be replicated."""
    DROPPED = "dropped"
    """The source no longer has the table, or `tables` no longer matches it."""


@dataclass(frozen=True, slots=True)
class _Record:
    def encode(self) -> str:
        """Return the record as the `name` of its group."""
        return orjson.dumps(self).decode()

    @classmethod
    def decode(cls, name: str) -> Self:
        """Reverse `encode`, ignoring the fields of later releases."""
        stored = orjson.loads(name or "{}")
        return cls(**{one: stored[one] for one in cls.__dataclass_fields__ if one in stored})


@dataclass(frozen=True, slots=True)
class TableState(_Record):
    """The columns and progress of one table."""

    table: str = ""
    """The name that patterns and operators use, with the schema unless that is the default one."""
    origin: str = ""
    """The source table, if this is one of its further copies. `table` is then `ORIGIN@STEP`."""
    step: str = ""
    """The path of the write that this copy belongs to, or "" if each execution runs all writes."""
    target: str = ""
    source: str = ""
    """The table as written after FROM."""
    phase: str = Phase.LOADING
    error: str = ""
    note: str = ""
    """The reason why the trigger's method cannot follow the table."""
    source_columns: dict[str, str] = field(default_factory=dict)
    """The SQL type of every column at the source, in order."""
    column_ids: dict[str, str] = field(default_factory=dict)
    """Identifiers that survive a rename, if the database has them."""
    key: list[str] = field(default_factory=list)
    """Empty unless all columns of the key are replicated."""
    excluded: list[str] = field(default_factory=list)
    hashed: list[str] = field(default_factory=list)
    held: list[str] = field(default_factory=list)
    dropped_protected: list[str] = field(default_factory=list)
    """The columns that were excluded or hashed when the table lost them."""
    lost_columns: dict[str, list[str]] = field(default_factory=dict)
    """The columns that were replicated and no longer arrive, each with its possible new names."""
    missing_columns: dict[str, str] = field(default_factory=dict)
    """The lost columns that have stopped the table, each with its likely new name or ""."""
    protected_inputs: dict[str, list[str]] = field(default_factory=dict)
    """For each generated column, the protected columns from which it is computed."""
    is_new: bool = False
    """Whether the table appeared after the first start, so that no review has covered it."""
    earlier_approvals: dict[str, int] = field(default_factory=dict)
    """For each held column, the approvals that were meant for former columns of its name."""
    submitted: int = 0
    """The number of the table's last execution."""
    settled: int = 0
    """The executions up to this number must no longer write, because newer rows may follow them."""
    load: int = 0
    """The number of the execution that last loaded all rows."""
    cascade_read: int = 0
    """The number of the execution that last read the rows of a cascade."""
    loaded_at_ms: int = 0
    is_load_due: bool = True
    definition: str = ""
    """A digest of the columns and settings with which the table is loaded."""
    read_at_ms: int = 0
    """The time before which all changes are in the submitted executions."""
    last_change: list[int] = field(default_factory=list)
    """The position in the source's log of the last submitted change."""
    passed_load: int = 0
    """The last load after whose end a binary log was read to its end."""
    load_gtids: str = ""
    """The GTID set whose changes that load may have seen."""
    created: str = ""
    """The table's creation time on the current MySQL or MariaDB server."""
    first_created: str = ""
    """The creation time in `definition`, which after a failover is that of a former server."""
    unsuccessful: int = 0
    """The failed and cancelled executions that have been accounted for."""
    failures: int = 0
    """The failures since the last success."""
    retry_at_ms: int = 0

    def as_copy_of(self, first: TableState) -> TableState:
        """Return this state with the columns of the table's first copy."""
        return replace(
            self,
            origin=first.table,
            target=first.target,
            source=first.source,
            source_columns=first.source_columns,
            column_ids=first.column_ids,
            key=first.key,
            excluded=first.excluded,
            hashed=first.hashed,
            held=first.held,
        )

    @property
    def last_query(self) -> int:
        """The number of the last execution that may have seen rows before the log showed them."""
        return max(self.load, self.cascade_read)

    @property
    def source_name(self) -> str:
        """The name of the source table."""
        return self.origin or self.table

    @property
    def columns(self) -> dict[str, str]:
        """The SQL types of the columns that the target receives."""
        return {
            name: "text" if name in self.hashed else declared
            for name, declared in self.source_columns.items()
            if name not in self.excluded and name not in self.held
        }


@dataclass(frozen=True, slots=True, kw_only=True)
class Destination:
    """One write step, and what it receives of one source table."""

    step: str
    place: str
    """The table and connection that a load replaces, or "" if several sources may share them."""
    columns: dict[str, str]
    key: list[str]
    """The field that has each column of the source's key, or none if the steps change one."""
    copies: dict[str, str]
    """The field that has each source column which arrives unchanged."""
    has_steps: bool
    definition: list[str]
    """Changes whenever the same source rows may give other rows, or go elsewhere."""


@dataclass(frozen=True, slots=True)
class ColumnUse:
    """The columns of one source table on which a step relies."""

    step: str
    named: frozenset[str]
    """The columns that it reads or overwrites, and would miss under another name."""
    needed: frozenset[str]
    """Those that it would also miss if they were dropped."""
    overwritten: frozenset[str] = frozenset()
    """Those that it may mask."""
    stated_reads: frozenset[str] = frozenset()
    """The names that it certainly reads from a row, without the process's `optional_fields`."""
    stated_sets: frozenset[str] = frozenset()
    """Likewise, the names that it sets while it keeps the row's other columns."""


@dataclass(frozen=True, slots=True)
class SourceState(_Record):
    """The facts that concern all tables."""

    current_at_ms: dict[str, int] = field(default_factory=dict)
    """For every known table, the time before which all its changes are in the target. Until the
    first load ends, it is the time at which the table was found.
    """
    common_at_ms: int | None = None
    """The time of each table in `names_group` that `current_at_ms` omits."""
    matched_patterns: list[str] = field(default_factory=list)
    """The `exclude` and `hash` patterns that have ever matched a column."""
    position: Any = None
    """The position in the source's log before the first change that is not submitted."""
    slot: str = ""
    """The PostgreSQL replication slot that the trigger owns."""
    log: str = ""
    """Identifies one uninterrupted reading of the log."""

    def table_times(self, listed: str) -> dict[str, int]:
        """Return the time of every known table, given the record of `names_group`."""
        if self.common_at_ms is None:
            return self.current_at_ms
        return dict.fromkeys(orjson.loads(listed or "[]"), self.common_at_ms) | self.current_at_ms

    def without_idle_tables(self) -> SourceState:
        """Return the state with one time for most tables, all of which must be in `names_group`."""
        counts = Counter(self.current_at_ms.values())
        common = max(counts, key=counts.__getitem__, default=None)
        others = {name: at_ms for name, at_ms in self.current_at_ms.items() if at_ms != common}
        return replace(self, current_at_ms=others, common_at_ms=common)


def source_group(environment: str, process: str) -> str:
    """Return the id of the group that holds the `SourceState`."""
    return f"{environment}/{process}/replication"


def names_group(environment: str, process: str) -> str:
    """Return the id of the group that lists the known tables as a JSON array."""
    return f"{source_group(environment, process)}/tables"


def shared_name(process: str, table: str) -> str:
    """Return the name under which steps read a `TableState` with `read_shared_group`."""
    return f"replication/{process}/{quote(table, safe='')}"


def table_group(environment: str, process: str, table: str) -> str:
    """Return the id of the group that holds a `TableState` and the table's executions."""
    return shared_group(environment, shared_name(process, table))


def reload_group(environment: str, process: str, table: str) -> str:
    """Return the id of the group whose `round` counts an operator's requests for a reload."""
    return f"{source_group(environment, process)}/reload/{quote(table, safe='')}"


def approval_group(environment: str, process: str, table: str, column: str) -> str:
    """Return the id of the group whose `round` counts the approvals of a held column."""
    names = f"{quote(table, safe='')}/{quote(column, safe='')}"
    return f"{source_group(environment, process)}/approve/{names}"
