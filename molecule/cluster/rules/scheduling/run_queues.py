"""Maintain the queues of assignable executions (lanes) and of concurrency keys.

State transitions call this module when an execution enters or leaves a state.

Invariant: a pending execution is in exactly one lane, unless earlier executions or dead letters
block its concurrency key.
"""

from collections import OrderedDict
from itertools import islice, takewhile
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.scheduling import list_queues, quotas
from molecule.cluster.state.cluster_state import ClusterState, Lane, Share, Version
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import PASSED, Execution
from molecule.cluster.state.records.access import HUB_WAIT_KIND
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.model.runtime.execution_states import PARKED, ExecutionState
from molecule.model.runtime.versions import version_traits

TURN: Final = 1_000_000
"""The fair-share virtual time that one assignment costs a process of weight 1. Other processes pay
this divided by their weight.
"""
WHOLE_PROCESS: Final = "*"
"""The shared concurrency key of a process that orders its executions but defines no key."""
SHARE_MAX: Final = 100


def lane_of(execution: Execution) -> Lane:
    """Return the key of the FIFO queue (lane) in which the execution waits for a node."""
    return Lane(
        execution.priority,
        # A child execution continues work that has already started.
        execution.attempts > 0 or part_ids.parent_of(execution.id) is not None,
        execution.environment,
        execution.process,
        execution.version,
    )


def key_of(execution: Execution) -> KeyName | None:
    """Return the execution's scoped concurrency key, or None if it has none."""
    if not execution.concurrency_key:
        return None
    return KeyName(execution.environment, execution.process, execution.concurrency_key)


def version_of(state: ClusterState, execution: Execution) -> Version:
    """Return the execution's version; a version is never removed while it has executions."""
    return state.versions[execution.process, execution.version]


def key_limit(state: ClusterState, version: Version) -> int:
    """Return how many executions may hold one concurrency key at the same time."""
    if has_turn_trait(state, version, version_traits.TAKES_TURNS):
        return 1
    return max(version.concurrency_limit, 1)


def holds_key(state: ClusterState, execution: Execution) -> bool:
    """Return whether the execution holds its concurrency key or has none."""
    key = key_of(execution)
    return key is None or execution.id in key_holders(state, key)


def is_queued_for_key(state: ClusterState, execution: Execution) -> bool:
    """Return whether the execution belongs in the queue of its concurrency key.

    With `on_park: pass`, a parked execution does not. Nor does one that has given up its turn.
    """
    if not execution.concurrency_key:
        return False
    if execution.state not in PARKED:
        return execution.state is not ExecutionState.WAITING or execution.key_serial != PASSED
    is_passed = version_of(state, execution).on_park == "pass"
    return not (is_passed or passes_parked_run(state, execution))


def passes_parked_run(state: ClusterState, execution: Execution) -> bool:
    """Return whether the execution is a run whose writes all recognise their records."""
    traits = version_of(state, execution).traits
    return execution.concurrency_key == WHOLE_PROCESS and version_traits.PASSES_PARKED_RUN in traits


def has_turn_trait(state: ClusterState, version: Version, trait: str) -> bool:
    """Return whether a version has this trait, by which runs take turns."""
    return trait in version.traits and state.rules_version >= replay_table.RECORD_TURNS


def join_key(state: ClusterState, execution: Execution) -> None:
    """Add the execution to its concurrency key's queue, last or at its reserved position."""
    key = key_of(execution)
    if key is None:
        return
    queue = state.key_queues.setdefault(key, OrderedDict())
    last = next(reversed(queue), None)
    queue[execution.id] = None
    position = execution.key_serial
    if last is not None and state.executions[last].key_serial > position:
        # Move the few executions ahead of it, not the possibly hundreds of thousands after it.
        before = takewhile(lambda id_: state.executions[id_].key_serial <= position, queue)
        for first in (execution.id, *reversed(list(before))):
            queue.move_to_end(first, last=False)


def leave_key(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Remove the execution from its concurrency key's queue and let the next ones proceed."""
    key = key_of(execution)
    if key is None:
        return
    queue = state.key_queues[key]
    del queue[execution.id]
    if not queue:
        del state.key_queues[key]
    else:
        wake_key_holders(state, key, changes)
    for lists in list_queues.followers(key.key):
        if (name := KeyName(key.environment, key.process, lists)) in state.key_queues:
            wake_key_holders(state, name, changes)
    if key.key.startswith(list_queues.LISTS) and list_queues.holds_up_records(state, execution):
        for name in list_queues.records_behind(state, key):
            wake_key_holders(state, name, changes)


def wake_key_holders(state: ClusterState, key: KeyName, changes: Changes) -> None:
    """Make the pending executions that now hold the concurrency key assignable."""
    for successor_id in key_holders(state, key):
        successor = state.executions[successor_id]
        if successor.state is ExecutionState.PENDING and not successor.ready_serial:
            changes.touch(successor)
            make_ready(state, successor)


def key_holders(state: ClusterState, key: KeyName) -> list[ExecutionId]:
    """Return the executions that hold a concurrency key: the first ones in its queue.

    The concurrency limit is that of the first execution's version. While dead letters block the
    key, only executions at or before the blocked position qualify. These are redrives, which
    inherit the position of the failed execution. A straggler counts against the limit while it may
    still be running (`straggler_key_locks.py`).

    An execution that is already assignable stays so if a later version lowers the limit, because
    `limit` only restricts starts.
    """
    queue = state.key_queues.get(key)
    if not queue:
        return []
    first = next(iter(queue))
    if list_queues.must_wait(state, state.executions[first]):
        return []
    limit = key_limit(state, version_of(state, state.executions[first]))
    candidates = list(islice(queue, max(limit - len(state.key_stragglers.get(key, ())), 0)))
    hold = state.key_holds.get(key)
    if hold is None:
        return candidates
    return [id_ for id_ in candidates if state.executions[id_].key_serial <= hold.key_serial]


def make_ready(state: ClusterState, execution: Execution) -> None:
    """Make the execution assignable, placing it last in its queue of assignable executions."""
    state.serial_last += 1
    execution.ready_serial = state.serial_last
    put_in_lane(state, execution)


def put_in_lane(state: ClusterState, execution: Execution) -> None:
    """Append the execution to its lane, the FIFO queue in which it waits for a node."""
    state.lanes.setdefault(lane_of(execution), OrderedDict())[execution.id] = None


def share_of(state: ClusterState, execution: Execution) -> Share:
    """Return the fair-share counters of the execution's process, creating them if necessary."""
    name = (execution.environment, execution.process)
    return state.shares.get(name) or state.shares.setdefault(name, Share())


def count_open(state: ClusterState, execution: Execution, change: int) -> None:
    """Count an accepted (1) or finished (-1) execution for its process and its environment."""
    share_of(state, execution).open += change
    quotas.count_unfinished(state, execution, change)


def charge_share(state: ClusterState, execution: Execution) -> None:
    """Count a new assignment in the fair-share accounting of the execution's process.

    The process uses one more slot, and its virtual time advances.
    """
    share = share_of(state, execution)
    share.held += 1
    share.token_last = max(share.token_last, execution.token)
    usage = quotas.counters(state, execution.environment)
    usage.running += 1
    usage.token_last = execution.token
    # An idle process resumes at the current virtual time, so idling earns no credit.
    state.turn = max(share.virtual_time, state.turn)
    share.virtual_time = state.turn + TURN // weight_of(
        state, execution.environment, execution.process
    )


def weight_of(state: ClusterState, environment: str, process: ProcessName) -> int:
    """Return a process's fair-share weight relative to processes of the same priority."""
    deployment = state.deployments.get((environment, process))
    version = state.versions.get((process, deployment.version)) if deployment else None
    return version.share if version is not None else 1


def is_paused(state: ClusterState, environment: str, process: ProcessName) -> bool:
    """Return whether the process may not start executions now.

    The cause is an operator's pause, maintenance mode, a site's wait for its hub, or a restore
    after which no operator has released the process.
    """
    if state.controls.maintenance is not None:
        return True
    if HUB_WAIT_KIND in state.access.kinds and environment in state.access.kinds[HUB_WAIT_KIND]:
        return True
    deployment = state.deployments.get((environment, process))
    if deployment is None:
        return False
    is_held = deployment.held is not None and not deployment.held.trigger_only
    return is_held or deployment.pause is not None


def open_executions(state: ClusterState, name: tuple[str, ProcessName]) -> int:
    """Return the number of unfinished executions of a process in an environment."""
    share = state.shares.get(name)
    return share.open if share is not None else 0


def is_held_by_restore(state: ClusterState, execution: Execution) -> bool:
    """Return whether the execution predates a restore and still awaits an operator's release."""
    deployment = state.deployments.get((execution.environment, execution.process))
    held = deployment.held if deployment is not None else None
    if held is None or held.trigger_only:
        return False
    return execution.accepted_serial <= held.serial


def release_share(state: ClusterState, execution: Execution) -> None:
    """Decrement the slots held by the execution's process, for fair-share scheduling."""
    state.shares[execution.environment, execution.process].held -= 1
    state.usage[execution.environment].running -= 1


def leave_lane(state: ClusterState, execution: Execution) -> None:
    """Remove the execution from its queue of assignable executions, if it is in one."""
    if not execution.ready_serial:
        return
    lane = lane_of(execution)
    ids = state.lanes[lane]
    del ids[execution.id]
    if not ids:
        del state.lanes[lane]
    execution.ready_serial = 0
