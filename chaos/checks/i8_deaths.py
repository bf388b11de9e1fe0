"""I8: no node is called lost unless a fault was there that explains it.

A verdict of death is a lease that the leader let expire; a process that ended is no verdict. What
must stay true: no clock of the cluster is believed, for faults move it. When an entry was written
is known from the submissions that stand before and behind it in the log.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate
from math import inf
from typing import Final

from chaos.checks.violation import Violation
from chaos.history import Fault, History
from chaos.outside import Lost

_SILENCE: Final = "lease_expired"
_TAKEN: Final = frozenset(("pending", "waiting", "in_doubt", "held", "ended"))
_BEHIND_US: Final = 6_000_000
"""So long behind its end a fault explains a verdict: an election, then lease and margin, twice."""
_CONFINED: Final = frozenset(
    (
        *("kill", "stop", "kill_node_process", "kill_worker", "kill_gateway"),
        *("freeze", "long_freeze", "freeze_node_process", "freeze_worker"),
        *("isolate", "mute", "deaf", "leave_and_join"),
    )
)
"""At one node they leave all others a majority and a leader, whom they reach. Any other kind that
strikes nodes is taken to explain the loss of every node."""


@dataclass(frozen=True, slots=True)
class Death:
    """The leader called a node lost at an entry of the log; `line` tells of it."""

    node: str
    index: int
    line: int

    def __str__(self) -> str:
        return f"{self.node} was called lost at entry {self.index}, and no fault explains it"


def violations(history: History) -> Iterator[Violation]:
    """Only where the machine has room for all nodes: elsewhere one may starve for a lease."""
    if history.header.bounds.goals_times is not None:
        for death in false(history):
            yield Violation(
                "I8", "a false verdict of death", str(death), (death.node,), (death.line,)
            )


def verdicts(history: History) -> list[Death]:
    """Each once, in the order of the log: those that nodes remember, and those that took work."""
    found = {
        (row.index, row.node): timeline.line
        for timeline in history.timelines.values()
        for row in timeline.rows
        if row.kind in _TAKEN and row.node and row.facts.get("reason") == _SILENCE
    }
    found |= {
        (lost.index, lost.node): lost.line for lost in history.each(Lost) if lost.reason == _SILENCE
    }
    return [Death(node, index, line) for (index, node), line in sorted(found.items())]


def false(history: History) -> list[Death]:
    """The verdicts that no fault explains."""
    log = _Log(history)
    return [
        death
        for death in verdicts(history)
        if not _is_explained(death.node, _near(history, *log.written_us(death.index)))
    ]


def _near(history: History, first_us: float, last_us: float) -> list[Fault]:
    """Faults of nodes that were there between two instants, or just over."""
    return [
        fault
        for fault in history.faults
        if fault.began.nodes
        and fault.began.at_us <= last_us
        and first_us <= _end_us(fault) + _BEHIND_US
    ]


def _is_explained(node: str, near: list[Fault]) -> bool:
    return any(
        node in fault.began.nodes
        or fault.began.fault_kind not in _CONFINED
        or len(fault.began.nodes) > 1
        # Two at once may take the majority away.
        or any(fault.began.at_us <= other.began.at_us <= _end_us(fault) for other in near[place:])
        for place, fault in enumerate(near, start=1)
    )


def _end_us(fault: Fault) -> float:
    return inf if fault.ended is None else fault.ended.at_us


class _Log:
    """When entries were written, by the clock of the history."""

    def __init__(self, history: History) -> None:
        sent: dict[str, int] = {}
        accepted: list[tuple[int, int, int]] = []
        for ask, operation in history.submissions:
            # Of the requests with one key the first may have made the execution.
            sent_us = sent.setdefault(ask.idempotency_key, operation.invoked.at_us)
            timeline = history.timelines.get(operation.answered.execution)
            if operation.is_ok and timeline is not None and timeline.rows:
                accepted.append((timeline.rows[0].index, sent_us, operation.answered.at_us))
        accepted.sort()
        self._indexes = [index for index, _, _ in accepted]
        self._last_sent = [0, *accumulate((sent_us for _, sent_us, _ in accepted), max)]
        told = [inf, *(told_us for _, _, told_us in reversed(accepted))]
        self._first_told = list(accumulate(told, min))[::-1]

    def written_us(self, index: int) -> tuple[float, float]:
        """Not before what stands before it was sent, nor after what stands behind was answered."""
        return (
            self._last_sent[bisect_right(self._indexes, index)],
            self._first_told[bisect_left(self._indexes, index)],
        )
