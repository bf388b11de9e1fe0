"""Track parts: child executions that run iterations of a distributed `foreach` on any node.

A part is accepted, assigned, failed over and finished like any other execution; `child_commands.py`
starts it.

Invariant: a part belongs to one unfinished parent and ends no later than that parent. It runs under
the parent's concurrency key and does not queue for it.
"""

from typing import Final

from molecule.cluster.bounds import instant
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Execution
from molecule.cluster.state import ClusterState
from molecule.model import dispatches, part_ids
from molecule.model.execution import PARKED

WINDOW_MS: Final = 60_000
"""Dedup window of a part. Parts are never resubmitted, so it serves only to answer stale
commands.
"""


def whole(state: ClusterState, execution: Execution) -> Execution:
    """Return the parent of a part, or the execution itself if it is not a part."""
    name = part_ids.whole_of(execution.id)
    return state.executions.get(name, execution) if name is not None else execution


def open_of(state: ClusterState, execution: Execution) -> list[Execution]:
    """Return the unfinished parts of an execution, in the order they were started."""
    numbers = execution.progress.parts_open if execution.progress is not None else ()
    return [state.executions[part_ids.part_of(execution.id, number)] for number in numbers]


def are_open(execution: Execution) -> bool:
    """Return whether the execution has an unfinished part."""
    return execution.progress is not None and bool(execution.progress.parts_open)


def is_end_of_one(signal: str) -> bool:
    """Return whether a signal with this name reports the completion of a part."""
    ended = dispatches.execution_of(signal)
    return ended is not None and part_ids.whole_of(ended) is not None


def deadline_ms(state: ClusterState, execution: Execution) -> int:
    """Return the current deadline, extended by the time a part has been parked; 0 if none."""
    parked = [one.changed_at_ms for one in open_of(state, execution) if one.state in PARKED]
    if not (execution.deadline_at_ms and parked):
        return execution.deadline_at_ms
    return instant(execution.deadline_at_ms + state.time_ms - min(parked))


def forget(state: ClusterState, ended: Execution, changes: Changes) -> None:
    """Remove a finished part from its parent; do nothing if the execution is not a part."""
    own = whole(state, ended)
    if own is ended or own.progress is None:
        return
    changes.touch(own)
    number = part_ids.number_of(ended.id)
    own.progress.parts_open = tuple(one for one in own.progress.parts_open if one != number)
