"""Decide when the demo injects a fault and into which node. This module does no I/O.

Faults are scheduled by the percentage of work finished, so that they hit mid-run on both fast and
slow machines.

Invariant: no fault is injected while an earlier victim is still down, or while too few executions
are in flight to prove anything.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

IN_FLIGHT_MIN: Final = 50
FREEZE_S: Final = 5.0
CATCH_UP_WITHIN_S: Final = 900.0
"""On a busy machine, a node may not receive a whole snapshot until the work has finished."""


class FaultKind(StrEnum):
    """A fault that is applied to every process of a node."""

    LEADER_KILL = "leader_kill"
    NODE_KILL = "node_kill"
    FREEZE = "freeze"
    DISK_LOSS = "disk_loss"
    """The node's data is deleted too, so a new node must replace it."""


@dataclass(frozen=True, slots=True)
class PlannedFault:
    """A kind of fault, and the percentage of finished work at which it becomes due."""

    kind: FaultKind
    percent: int


PLAN: Final = (
    PlannedFault(FaultKind.LEADER_KILL, 20),
    PlannedFault(FaultKind.NODE_KILL, 40),
    PlannedFault(FaultKind.FREEZE, 60),
    PlannedFault(FaultKind.DISK_LOSS, 75),
)


@dataclass(frozen=True, slots=True)
class NodeView:
    """A node's observed state. `is_ready` means up, registered and passing its readiness probe."""

    id: str
    is_ready: bool
    in_flight: int


@dataclass(frozen=True, slots=True)
class ClusterView:
    """The state of the cluster as observed in one poll."""

    leader: str
    nodes: tuple[NodeView, ...]
    accepted: int
    ended: int

    def node(self, node_id: str) -> NodeView | None:
        """Return the node with this ID, if any."""
        return next((node for node in self.nodes if node.id == node_id), None)


@dataclass(frozen=True, slots=True)
class Failover:
    """The number of a victim's executions that failed over, and how long that took."""

    count: int
    ms_to_running: int


@dataclass(frozen=True, slots=True)
class FaultRecord:
    """The measurements of one fault, as they appear in the report."""

    kind: FaultKind
    node: str
    in_flight: int
    moved: int
    ms_to_next_accept: int
    ms_to_running: int
    replaced_by: str = ""
    ms_to_replaced: int = 0
    """Time from the disk loss until the replacement node became a voter."""


@dataclass(frozen=True, slots=True)
class DueFault:
    """A fault to inject now, and its victim."""

    kind: FaultKind
    victim: NodeView


def next_due_fault(
    plan: Sequence[PlannedFault], done: int, view: ClusterView, *, work: int
) -> DueFault | None:
    """Return the next fault if it is due, given that `done` faults were already injected."""
    if done >= len(plan) or view.ended * 100 < plan[done].percent * work:
        return None
    if not all(node.is_ready for node in view.nodes):
        return None
    victim = _victim(plan[done].kind, view)
    if victim is None or victim.in_flight < IN_FLIGHT_MIN:
        return None
    return DueFault(plan[done].kind, victim)


def _victim(kind: FaultKind, view: ClusterView) -> NodeView | None:
    if kind is FaultKind.LEADER_KILL:
        return view.node(view.leader)
    followers = [node for node in view.nodes if node.id != view.leader]
    return max(followers, key=lambda node: node.in_flight, default=None)


@dataclass(frozen=True, slots=True)
class Placement:
    """An execution's state, its node, and the number of times it was assigned."""

    state: str
    node: str
    attempts: int


def has_left(before: Placement, now: Placement) -> bool:
    """Return whether an execution has left the faulted node since the observation `before`."""
    return now.node != before.node or now.attempts != before.attempts or now.state != "ASSIGNED"


def was_moved(before: Placement, now: Placement) -> bool:
    """Return whether an execution was or will be reassigned, rather than finished by the victim."""
    is_terminal = now.state in {"COMPLETED", "FAILED", "CANCELLED"}
    return now.attempts > before.attempts or not is_terminal


def runs_again(before: Placement, now: Placement) -> bool:
    """Return whether an execution has left the victim and is not waiting to be assigned."""
    return has_left(before, now) and now.state != "PENDING"
