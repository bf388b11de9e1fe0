"""The side effects of one log entry: rows to write, executions to check and alarms to raise.

The state machine fills `Changes` for the surrounding I/O code and reads back only `carrier` and
`overloaded_triggers`. Records that are created several times per execution are named tuples,
because a frozen dataclass is several times slower to build. Rows that are updated in place are only
marked in `DirtyMarks`; they are encoded when the storage writer calls `StateMachine.take_dirty`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Outcome
from molecule.cluster.state.execution import NO_NODE, NO_TOKEN, EndedExecution, Execution
from molecule.cluster.state.records import retention_policy
from molecule.model.naming import execution_ids
from molecule.model.naming.ids import Digest, ExecutionId, NodeId, ProcessName, Token
from molecule.model.records.balance_sheets import Posting
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.journal_rows import HandoverRow, JournalEdit, JournalRow
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.wire.v1.commands_pb2 import EraseData, Payload

Row = tuple[str, str, bytes | None]
"""A snapshot row: table, key and encoded value. A value of None means the row was deleted."""

_ALWAYS_RECORDED_KINDS: Final = ("ended", "truncated")
"""Event kinds that are recorded even when an execution's timeline is full."""


class TimelineRow(NamedTuple):
    """One event in an execution's timeline, keyed by (execution, index, number)."""

    execution: ExecutionId
    index: int  # type: ignore[assignment]  # shadows `tuple.index`, which is never used
    number: int
    at_ms: int
    kind: str
    node: NodeId
    token: Token
    attempt: int
    facts: Mapping[str, Any]


class HistoryRow(NamedTuple):
    """The history record of a finished execution; `view` holds what `execution show` prints."""

    execution: ExecutionId
    index: int  # type: ignore[assignment]  # shadows `tuple.index`, which is never used
    environment: str
    process: str
    version: str
    group: str
    state: ExecutionState
    accepted_at_ms: int
    ended_at_ms: int
    view: Mapping[str, Any]
    tally: bytes = b""


class PayloadRow(NamedTuple):
    """A payload to store, or None to delete the stored one.

    `owner` and `slot` together are the row's key. `owner` is an execution id with slot `input`,
    `position` or `result`; `version/PROCESS/VERSION` with slot `package`; `environment/NAME` with
    slot `settings`; or `letter/ID` with slot `edit`.
    """

    owner: str
    slot: str
    payload: Payload | None


@dataclass(frozen=True, slots=True)
class DeadLetterRow:
    """A failed document stored for repair, keyed by (index, number).

    `execution` is empty for a trigger record that never became an execution; `group` then
    identifies its source.
    """

    index: int
    number: int
    at_ms: int
    environment: str
    process: str
    version: str
    execution: str
    group: str
    document: str
    step: str
    error_class: str
    error_code: str
    error: str
    payload: bytes
    stood_at: str = ""
    """The step whose input is the stored document; empty if unknown. The step that failed (`step`)
    may be nested inside it.
    """
    count: int = 1
    """The number of dead letters, if the row is a batch."""


class Transition(NamedTuple):
    """A state change of an execution; `source` is None for a newly accepted execution."""

    execution: ExecutionId
    source: ExecutionState | None
    target: ExecutionState
    facts: Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Alarm:
    """A problem that the state machine survived and that an operator must know about."""

    name: str
    facts: Mapping[str, Any]
    cause: Exception | None = field(default=None, compare=False, repr=False)
    """The bug behind the alarm, if any, for the node to log."""


class DirtyMarks:
    """The rows changed since the last flush, in the order of their first change.

    `count` grows each time a row is marked as changed. If it grew during a command that raised an
    exception, that command may be partially applied.
    """

    __slots__ = ("count", "marks", "tables")

    def __init__(self) -> None:
        self.marks: dict[tuple[str, str], None] = {}
        self.count = 0
        self.tables: dict[str, int] = {}
        """The value of `count` at each table's latest change. A flush does not reset it."""

    def mark(self, table: str, key: str) -> None:
        """Mark a row as changed."""
        self.count += 1
        self.marks[table, key] = None
        self.tables[table] = self.count


@dataclass(slots=True)
class Changes:
    """Everything that one log entry changed. Read-only once the entry has been applied."""

    index: int
    at_ms: int
    dirty: DirtyMarks
    command_id: str = field(default="", kw_only=True)
    """The latest ID among the entry's commands. Consecutive commands may share one."""
    is_command_repeated: bool = field(default=False, kw_only=True)
    rejected_command_id: str = field(default="", kw_only=True)
    carrier: Execution | None = field(default=None, kw_only=True)
    """The execution whose attempt the entry's further requests may join."""
    timeline: list[TimelineRow] = field(default_factory=list)
    history: list[HistoryRow] = field(default_factory=list)
    postings: list[Posting] = field(default_factory=list)
    payloads: list[PayloadRow] = field(default_factory=list)
    dead_letters: list[DeadLetterRow] = field(default_factory=list)
    purged_dead_letters: list[tuple[int, int]] = field(default_factory=list)
    """The (index, number) keys of purged dead letters, whose rows must be deleted."""
    erased_executions: list[ExecutionId] = field(default_factory=list)
    """Finished executions whose history, timeline and payloads must be deleted."""
    journal: list[JournalRow] = field(default_factory=list)
    journal_edits: list[JournalEdit] = field(default_factory=list)
    handovers: list[HandoverRow] = field(default_factory=list)
    rewrites: tuple[EraseData, ...] = ()
    """The commands whose rewritten rows must replace the stored ones."""
    audit_records: list[tuple[int, bytes]] = field(default_factory=list)
    """New records of the audit log, with their sequence numbers."""
    audit_expired: int = 0
    """The sequence number up to which audit records must be deleted, or 0."""
    transitions: list[Transition] = field(default_factory=list)
    documents: dict[Digest, int] = field(default_factory=dict)
    """The new reference count of each document whose count this entry changed."""
    uploads: tuple[str, ...] = ()
    """The uploads of triggers that have got the reference for which they were pinned."""
    touched: dict[ExecutionId, None] = field(default_factory=dict)
    """Executions that changed in any way, in order. Code that waits for an execution to change
    checks these.
    """
    answered: list[ExecutionId] = field(default_factory=list)
    """Executions whose HTTP response became available with this entry."""
    nodes: dict[NodeId, None] = field(default_factory=dict)
    """Nodes whose registration or assignments changed."""
    triggers: dict[tuple[str, str], None] = field(default_factory=dict)
    """Deployments whose trigger was assigned to a node or unassigned."""
    groups: dict[str, None] = field(default_factory=dict)
    overloaded_triggers: set[int] = field(default_factory=set)
    """Fencing tokens of triggers that had a submission rejected as `overloaded` in this entry."""
    deployments_changed: bool = False
    frozen: list[tuple[str, ProcessName]] = field(default_factory=list)
    """Processes that an operator has frozen or stopped. Owners must give back the running
    executions of these processes.
    """
    gate_opened: bool = False
    """True if an execution waiting at a connection gate may now proceed."""
    cutoffs_advanced: bool = False
    """True if a purge was committed, so this voter has rows to delete."""
    alarms: list[Alarm] = field(default_factory=list)
    breaches: list[tuple[tuple[str, str], str]] = field(default_factory=list)
    """Deadline breaches, as ((environment, process), kind of breach)."""
    differing: dict[ExecutionId, tuple[str, str]] = field(default_factory=dict)
    """The process of each execution whose request differs from the one sent for its record."""

    def touch(self, execution: Execution) -> None:
        """Mark the row of an execution as changed."""
        self.dirty.mark("executions", execution.id)
        self.touched[execution.id] = None

    def add_event(
        self,
        state: ClusterState,
        execution: Execution,
        kind: str,
        facts: Mapping[str, Any],
        *,
        always: bool = False,
    ) -> None:
        """Append an event to the timeline of a live execution.

        Once the timeline is full, only the final event and events with `always` are recorded.
        """
        limit = state.bounds.timeline_rows_per_execution_max
        if execution.timeline_rows >= limit and not (always or kind in _ALWAYS_RECORDED_KINDS):
            if execution.timeline_rows > limit:
                return
            kind, facts = "truncated", {"rows": limit}
        execution.timeline_rows += not always
        fields = (
            execution.id,
            self.index,
            len(self.timeline),
            self.at_ms,
            kind,
            execution.node,
            execution.token,
            execution.attempts,
            facts,
        )
        # This avoids the Python constructor for the most frequent row.
        self.timeline.append(tuple.__new__(TimelineRow, fields))

    def add_event_to_ended(
        self, state: ClusterState, ended: EndedExecution, kind: str, facts: Mapping[str, Any]
    ) -> None:
        """Append an event to the timeline of a finished execution.

        Nothing is appended to a purged timeline, because the event would never be deleted.
        """
        deployment = state.deployments.get((ended.environment, ProcessName(ended.process)))
        process_cutoff_ms = deployment.purged_before_ms if deployment is not None else 0
        cutoff_ms = max(_timeline_cutoff_ms(state, ended), process_cutoff_ms)
        if ended.is_erased or ended.ended_at_ms < cutoff_ms:
            return
        self._append_event(ended.id, kind, (NO_NODE, ended.token, 0), facts)

    def add_event_to_origin(
        self, state: ClusterState, execution: Execution, kind: str, facts: Mapping[str, Any]
    ) -> None:
        """Append an event to the timeline of the original execution that this one retries.

        Nothing is appended if cluster-wide retention may have purged that timeline. A purge by the
        process's `retain` option is ignored, because a further retry must find the event even if
        the original execution is gone.
        """
        # Known limit: timeline entries added after `retain` has purged the original execution are
        # never deleted.
        origin = ExecutionId(execution.origin)
        ended = state.ended.get(origin)
        cutoff_ms = _timeline_cutoff_ms(state, execution)
        if ended is not None and ended.ended_at_ms >= cutoff_ms:
            self._append_event(origin, kind, (NO_NODE, ended.token, 0), facts)
        elif ended is None and (execution_ids.created_at_ms(origin) or 0) > cutoff_ms:
            self._append_event(origin, kind, (NO_NODE, NO_TOKEN, 0), facts)

    def _append_event(
        self,
        execution: ExecutionId,
        kind: str,
        at: tuple[NodeId, Token, int],
        facts: Mapping[str, Any],
    ) -> None:
        number = len(self.timeline)
        row = TimelineRow(execution, self.index, number, self.at_ms, kind, *at, facts)
        self.timeline.append(row)


def _timeline_cutoff_ms(state: ClusterState, execution: Execution | EndedExecution) -> int:
    """Return the cutoff: timelines of executions that finished before it are purged."""
    own = retention_policy.own_cutoffs(state.access, execution.environment, execution.process)
    cutoffs = own or state.horizons
    return max(cutoffs[RetentionClass.TIMELINES], cutoffs[RetentionClass.HISTORY])


@dataclass(frozen=True, slots=True)
class DirtyRows:
    """The rows changed since the last flush, and the log position at which they are valid."""

    index: int
    term: int
    rolling_hash: bytes
    rows: list[Row]


@dataclass(slots=True)
class EntryResult:
    """The result of applying one entry: an outcome per command, in order, and all changes."""

    index: int
    outcomes: tuple[Outcome, ...]
    changes: Changes
