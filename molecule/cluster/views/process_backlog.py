"""Count the executions that a process has yet to work through, for its trigger's backpressure.

Invariant: an execution that waits for a signal, an approval, a timer or an operator is not counted,
nor is one that is queued behind it, because its wait may only end after more input has arrived.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final, NamedTuple

from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.model.naming.ids import ExecutionId
from molecule.model.naming.queue_names import BATCH_KEY
from molecule.model.runtime.execution_states import ExecutionState, WaitReason

_RETRY_WITHIN_MS: Final = 10 * 60_000
"""A retry that is due later than this counts as a timer."""
_TIMERS_READ_MAX: Final = 10_000


class Backlog(NamedTuple):
    """The executions that run, and those that wait for a slot, a busy key or their target."""

    running: int
    queued: int


def backlog_of(state: ClusterState, name: DeploymentName, *, queued_max: int) -> Backlog:
    """Return a process's backlog. Counting stops once `queued_max` is reached."""
    share = state.shares.get(name)
    if share is None or run_queues.is_paused(state, *name):
        return Backlog(0, 0)
    count = 0
    keys: set[KeyName] = set()
    for execution_id in _advancing(state, name):
        execution = state.executions[execution_id]
        if (execution.environment, execution.process) != name:
            continue
        key = run_queues.key_of(execution)
        if key is None or key in state.key_holds:
            count += 1
        elif key not in keys:
            keys.add(key)
            holders = [state.executions[id_] for id_ in run_queues.key_holders(state, key)]
            count += len(state.key_queues[key]) - sum(
                holder.state not in (ExecutionState.PENDING, ExecutionState.ASSIGNED)
                for holder in holders
                if holder is not execution and holder.reason != WaitReason.RETRY
            )
        if count >= min(share.open, share.held + queued_max):
            break
    return Backlog(share.held, max(0, count - share.held))


def predecessor(state: ClusterState, name: DeploymentName, *, is_batched: bool) -> str:
    """Return an unfinished execution that the trigger would overtake after a change of `per`.

    Batches and single messages have different concurrency keys, so no key orders the two.
    """
    share, active = state.shares.get(name), state.deployments[name].version
    if share is None or not share.open:
        return ""
    others = [KeyName(*name, BATCH_KEY)]
    if is_batched:
        others = [key for key in state.key_queues if key[:2] == name and key.key != BATCH_KEY]
    queued = (id_ for key in others for id_ in state.key_queues.get(key, ()))
    return next((id_ for id_ in queued if state.executions[id_].version != active), "")


def _advancing(state: ClusterState, name: DeploymentName) -> Iterator[ExecutionId]:
    """Yield the executions that need only a slot or their target, also of some other processes."""
    for node in state.nodes.values():
        yield from node.held
    for lane, ids in state.lanes.items():
        if (lane.environment, lane.process) == name:
            yield from ids
    for connection in state.connections.values():
        is_stopped = "pause" in connection.overrides or "trip" in connection.overrides
        if connection.environment == name[0] and not is_stopped:
            yield from (id_ for _, id_ in connection.waiting_by_process.get(name[1], ()))
    for id_ in islice(state.waits.due(state.time_ms + _RETRY_WITHIN_MS), _TIMERS_READ_MAX):
        if state.executions[id_].reason == WaitReason.RETRY:
            yield id_
