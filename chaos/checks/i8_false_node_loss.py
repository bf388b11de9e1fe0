"""I8: the leader declares a node lost only if an injected fault explains it.

Only an expired lease counts as such a declaration; a reported process exit does not.

Invariant: cluster clocks are not trusted, because faults skew them. The time of a log entry is
bounded by the submissions before and after it in the log.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate
from math import inf
from typing import Final

from molecule.chaos.checks.result import Violation
from molecule.chaos.history.external_records import Lost
from molecule.chaos.history.queries import History, InjectedFault

_LEASE_EXPIRED: Final = "lease_expired"
_REVOKING_ROWS: Final = frozenset(("pending", "waiting", "in_doubt", "held", "ended"))
_AFTERMATH_US: Final = 6_000_000
"""How long after its end a fault can explain a loss: an election, plus twice the lease and
margin.
"""
_CONFINED: Final = frozenset(
    (
        *("kill", "stop", "kill_node_process", "kill_worker", "kill_gateway"),
        *("freeze", "long_freeze", "freeze_node_process", "freeze_worker"),
        *("isolate", "mute", "deaf", "leave_and_join"),
    )
)
"""Fault kinds that, on a single node, leave the others with a quorum and a reachable leader. Any
other node fault is assumed to explain the loss of any node.
"""


@dataclass(frozen=True, slots=True)
class NodeLoss:
    """The leader declared `node` lost at log entry `index`, as recorded in history `line`."""

    node: str
    index: int
    line: int

    def __str__(self) -> str:
        return f"{self.node} was declared lost at entry {self.index}, but no fault explains it"


def violations(history: History) -> Iterator[Violation]:
    """Yield false losses, unless the machine is so small that a node could starve."""
    if history.header.bounds.goals_times is not None:
        for loss in false_losses(history):
            yield Violation(
                "I8", "a healthy node was declared lost", str(loss), (loss.node,), (loss.line,)
            )


def declared_losses(history: History) -> list[NodeLoss]:
    """Return each declared loss once, in log order, from saved state and from timelines."""
    lines = {
        (row.index, row.node): timeline.line
        for timeline in history.timelines.values()
        for row in timeline.rows
        if row.kind in _REVOKING_ROWS and row.node and row.facts.get("reason") == _LEASE_EXPIRED
    }
    lines |= {
        (lost.index, lost.node): lost.line
        for lost in history.each(Lost)
        if lost.reason == _LEASE_EXPIRED
    }
    return [NodeLoss(node, index, line) for (index, node), line in sorted(lines.items())]


def false_losses(history: History) -> list[NodeLoss]:
    """Return the declared losses that no fault explains."""
    log = _LogTimes(history)
    return [
        loss
        for loss in declared_losses(history)
        if not _is_explained(loss.node, _faults_near(history, *log.written_us(loss.index)))
    ]


def _faults_near(history: History, first_us: float, last_us: float) -> list[InjectedFault]:
    """Return the node faults that were active in an interval or ended shortly before it."""
    return [
        fault
        for fault in history.faults
        if fault.began.nodes
        and fault.began.at_us <= last_us
        and first_us <= _end_us(fault) + _AFTERMATH_US
    ]


def _is_explained(node: str, near: list[InjectedFault]) -> bool:
    return any(
        node in fault.began.nodes
        or fault.began.fault_kind not in _CONFINED
        or len(fault.began.nodes) > 1
        # Two overlapping faults can cost the cluster its quorum.
        or any(
            fault.began.at_us <= other.began.at_us <= _end_us(fault) for other in near[position:]
        )
        for position, fault in enumerate(near, start=1)
    )


def _end_us(fault: InjectedFault) -> float:
    return inf if fault.ended is None else fault.ended.at_us


class _LogTimes:
    """Bounds the time at which each log entry was written, on the history's clock."""

    def __init__(self, history: History) -> None:
        sent: dict[str, int] = {}
        accepted: list[tuple[int, int, int]] = []
        for ask, operation in history.submissions:
            # The first request with a given key may be the one that created the execution.
            sent_us = sent.setdefault(ask.idempotency_key, operation.invoked.at_us)
            timeline = history.timelines.get(operation.answered.execution)
            if operation.is_ok and timeline is not None and timeline.rows:
                accepted.append((timeline.rows[0].index, sent_us, operation.answered.at_us))
        accepted.sort()
        self._indexes = [index for index, _, _ in accepted]
        self._last_sent = [0, *accumulate((sent_us for _, sent_us, _ in accepted), max)]
        acknowledged = [inf, *(acknowledged_us for _, _, acknowledged_us in reversed(accepted))]
        self._first_acknowledged = list(accumulate(acknowledged, min))[::-1]

    def written_us(self, index: int) -> tuple[float, float]:
        """Return the earliest and latest time at which an entry can have been written.

        It was written after all earlier entries were requested, and before any later entry was
        acknowledged.
        """
        return (
            self._last_sent[bisect_right(self._indexes, index)],
            self._first_acknowledged[bisect_left(self._indexes, index)],
        )
