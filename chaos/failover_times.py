"""Measure how long the work of a fault's victims took to run on another node.

The timelines show which node owned an execution when the fault started, when the execution was
revoked, and when the next node received it.

Invariant: only revoked work counts, not work that a node released itself or received back.
"""

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

from molecule.chaos.history.queries import History, InjectedFault
from molecule.chaos.history.records import TimelineRow

_RELEASE_ROWS: Final = frozenset(("waiting", "in_doubt", "held", "cancel", "released", "resolved"))
"""Between two assignments, these rows mean that the owner released the execution or that another
party intervened.
"""


@dataclass(frozen=True, slots=True)
class FailoverTimes:
    """The number of executions that a fault moved, and their longest times; None if none."""

    executions: int
    since_fault_ms: int | None
    since_revoked_ms: int | None
    """The time since the cluster revoked the execution from the victim."""


@dataclass(frozen=True, slots=True)
class _Move:
    taken_from: str
    assigned_ms: int
    taken_ms: int
    began_elsewhere_ms: int


def measure_failovers(history: History) -> list[FailoverTimes]:
    """Return the failover times of each fault, in history order."""
    moves = sorted(
        (move for line in history.timelines.values() for move in _moves_in(line.rows)),
        key=lambda move: move.taken_ms,
    )
    return [_failover_of(fault, history.faults, moves) for fault in history.faults]


def _failover_of(
    fault: InjectedFault, faults: tuple[InjectedFault, ...], moves: list[_Move]
) -> FailoverTimes:
    """Summarize the moves between this fault and the next, which only it can have caused."""
    began_ms = fault.began.wall_ms
    later = [other.began.wall_ms for other in faults if other.began.wall_ms > began_ms]
    first = bisect_right(moves, began_ms, key=lambda move: move.taken_ms)
    last = bisect_right(moves, min(later, default=float("inf")), key=lambda move: move.taken_ms)
    caused = [
        move
        for move in moves[first:last]
        if move.taken_from in fault.began.nodes and move.assigned_ms <= began_ms
    ]
    return FailoverTimes(
        executions=len(caused),
        since_fault_ms=max((move.began_elsewhere_ms - began_ms for move in caused), default=None),
        since_revoked_ms=max(
            (move.began_elsewhere_ms - move.taken_ms for move in caused), default=None
        ),
    )


def _moves_in(rows: tuple[TimelineRow, ...]) -> Iterator[_Move]:
    positions = [place for place, row in enumerate(rows) if row.kind == "assigned"]
    for before, after in pairwise(positions):
        between = rows[before + 1 : after]
        taken = [row.at_ms for row in between if row.kind == "pending"]
        if not taken or _RELEASE_ROWS & {row.kind for row in between}:
            continue
        if rows[before].node != rows[after].node:
            yield _Move(rows[before].node, rows[before].at_ms, taken[-1], rows[after].at_ms)
