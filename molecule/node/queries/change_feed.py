"""Track the log index at which each kind of resource last changed, for the event stream.

Invariant: a topic's index is never lower than that of its last change. A client that resumes from
an index, on any node, therefore misses nothing, although it may be notified without need.
"""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from molecule.access import policy
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import EntryResult
from molecule.cluster.state.records.access import AccessRecords
from molecule.model.naming import part_ids
from molecule.model.operations.administration.cluster import LIST_TOPICS
from molecule.model.operations.declaration.base import SIGNED_IN
from molecule.model.runtime.execution_states import PARKED, ExecutionState
from molecule.node.access.request_guard import current_caller
from molecule.node.operation_handlers import View, handles_read


class _Topic(NamedTuple):
    permission: str
    tables: str
    """The snapshot tables that hold the topic's resources, separated by spaces."""


_TOPICS: Final = {
    "cluster": _Topic("cluster.read", "nodes admissions losses upgrades"),
    "executions": _Topic("execution.list", "executions ended"),
    "failures": _Topic("execution.list", "letters"),
    "approvals": _Topic("approval.list", ""),
    "bulk_actions": _Topic("bulk.list", "bulks bulk_items"),
    "processes": _Topic("process.list", "deployments versions environments key_holds"),
    "triggers": _Topic("trigger.list", "triggers groups deployments levers"),
    "queues": _Topic("queue.list", "items collections levers"),
    "tables": _Topic("table.list", "key_tables"),
    "connections": _Topic("connection.list", "connections environments credentials"),
    "alerts": _Topic("alert.list", "alerts silences notices"),
    "changes": _Topic("change.list", "happenings"),
    "audit": _Topic("audit.list", "audit_chain"),
    "access": _Topic(SIGNED_IN, ""),
    "sites": _Topic("site.list", ""),
}
_RECORD_TOPICS: Final = (
    ("site_events", "queues"),
    ("audit_", "audit"),
    (("site", "uplink", "link_", "hub_", "attachment", "rollout"), "sites"),
    ("", "access"),
)
"""The topic of each kind of record, by the first prefix that its name has."""
_NEEDS_ATTENTION: Final = PARKED | {ExecutionState.FAILED}


class ChangeFeed:
    """Observes applied entries. Most of the work is deferred until a gateway asks."""

    def __init__(self, *, state: Callable[[], ClusterState]) -> None:
        self._state = state
        self._indexes: dict[str, int] = {}
        self._marks: Mapping[str, int] = {}
        self._reported_marks: Mapping[str, int] = {}
        self._records: AccessRecords | None = None
        self._reported_serials: Mapping[str, int] = {}

    def observe(self, result: EntryResult) -> None:
        """Note the changes of an applied entry that no snapshot table identifies."""
        changes = result.changes
        self._marks = changes.dirty.tables
        if not self._indexes:
            return
        if changes.dead_letters:
            self._indexes["failures"] = result.index
        for name, source, target, _ in changes.transitions:
            # A retry supersedes a failure as soon as it is accepted. A part has an origin too.
            accepted = self._state().executions.get(name) if source is None else None
            if accepted is not None and accepted.origin and not part_ids.parent_of(name):
                self._indexes["failures"] = result.index
            if target in _NEEDS_ATTENTION or source in _NEEDS_ATTENTION:
                self._indexes["failures"] = result.index
            if target is ExecutionState.WAITING or source is ExecutionState.WAITING:
                self._indexes["approvals"] = result.index

    def view(self, *, index: int, leader: str) -> View:
        """Return each topic's index. The first call reports every topic as changed at `index`."""
        marks, reported = self._marks, self._reported_marks
        for name, topic in _TOPICS.items():
            tables = topic.tables.split()
            if name not in self._indexes or any(marks.get(t) != reported.get(t) for t in tables):
                self._indexes[name] = index
        self._reported_marks = dict(marks)
        self._indexes.update(dict.fromkeys(self._changed_record_topics(), index))
        return {"index": index, "leader": leader, "topics": dict(self._indexes)}

    def _changed_record_topics(self) -> set[str]:
        records = self._state().access
        is_replaced = records is not self._records  # A snapshot restarts the serials.
        reported = self._reported_serials
        self._records, self._reported_serials = records, dict(records.serials)
        if is_replaced:
            return {topic for _, topic in _RECORD_TOPICS}
        return {
            next(topic for prefix, topic in _RECORD_TOPICS if kind.startswith(prefix))
            for kind, serial in records.serials.items()
            if serial != reported.get(kind)
        }


class TopicQueries:
    """Tells a caller which topics it may follow."""

    @handles_read(LIST_TOPICS)
    async def _topics(self, _name: str, _query: Mapping[str, str]) -> View:
        return {"items": [name for name, topic in _TOPICS.items() if _may_follow(topic)]}


def _may_follow(topic: _Topic) -> bool:
    is_for_everyone = topic.permission == SIGNED_IN
    return is_for_everyone or policy.allows_somewhere(current_caller(), topic.permission)
