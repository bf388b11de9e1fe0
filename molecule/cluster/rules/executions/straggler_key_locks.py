"""Block the concurrency key of a straggler: a finished execution that may still be running.

An operator, a later submission or a timeout ends an execution immediately. Its owner learns of that
slightly later, and a request may stay in flight longer still. The next execution of the key starts
once the owner has sent its final acknowledgement or is lost, and no in-doubt effect can be in
flight.

A straggler also keeps its queue items and `dedup` claims; see `held_resources.py`.

A parked execution with `on_park: pass` is also a straggler while one of its requests may be in
flight.

Invariant: each straggler has either a node that will report back or a time at which it expires.
"""

from dataclasses import replace
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import child_executions, held_resources
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import NO_NODE, Execution
from molecule.cluster.state.records.concurrency_key import KeyName, Straggler
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime import scheduling_reasons
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_LEAVES_DOUBT: Final = (ExecutionState.IN_DOUBT, ExecutionState.WAITING)


def register(
    state: ClusterState, execution: Execution, changes: Changes, *, in_doubt_until_ms: int
) -> None:
    """Register a finishing execution as a straggler if it may still be running.

    An execution is registered only if it or its parent has a concurrency key or leftovers.
    """
    keyed = child_executions.parent_or_self(state, execution)
    is_needed = run_queues.is_queued_for_key(state, keyed) or held_resources.has_any(state, keyed)
    if not is_needed or execution.id in state.stragglers:
        return
    is_acknowledged = execution.token_ended == execution.token
    has_owner = execution.state is ExecutionState.ASSIGNED and not is_acknowledged
    key = KeyName(keyed.environment, keyed.process, keyed.concurrency_key)
    until_ms = max(in_doubt_until_ms, _abandoned_until_ms(state, execution))
    if not (has_owner or until_ms > state.time_ms):
        return
    straggler = Straggler(
        execution=execution.id,
        key=key,
        token=execution.token,
        node=execution.node if has_owner else NO_NODE,
        until_ms=until_ms,
        ended_at_ms=state.time_ms,
    )
    changes.dirty.mark("stragglers", straggler.execution)
    put(state, straggler)


def _abandoned_until_ms(state: ClusterState, execution: Execution) -> int:
    """Return when the last request that an operator abandoned must have ended; 0 if none.

    An operator may abandon an effect while its request is still in flight, for example after a node
    loss or when a proxy or broken connection left the result uncertain.
    """
    if state.rules_version < replay_table.ABANDONED_IN_FLIGHT:
        return 0
    intents = execution.intents.values()
    deadlines = [intent.deadline_at_ms for intent in intents if intent.resolution == "fail"]
    return clamp_instant(max(deadlines) + state.lease_hold_ms) if deadlines else 0


def register_parked(
    state: ClusterState, execution: Execution, changes: Changes, *, in_doubt_until_ms: int
) -> None:
    """Keep a parked execution's concurrency key blocked while its request may be in flight.

    This is needed with `on_park: pass`, where parking otherwise releases the key.
    """
    is_lost = execution.token_ended != execution.token
    key = run_queues.key_of(execution)
    if key is None:
        return
    if in_doubt_until_ms > state.time_ms and (
        is_lost or state.rules_version >= replay_table.UNANSWERED_IN_FLIGHT
    ):
        changes.dirty.mark("stragglers", execution.id)
        at_ms, until_ms = state.time_ms, in_doubt_until_ms
        put(state, Straggler(execution.id, key, execution.token, NO_NODE, until_ms, at_ms))


def unregister_parked(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Remove the straggler record of an execution that is no longer parked."""
    straggler = state.stragglers.get(execution.id)
    if straggler is not None:
        _release(state, straggler, changes, reason="known")


def put(state: ClusterState, straggler: Straggler) -> None:
    """Insert or replace a straggler in the table and its indexes."""
    state.stragglers[straggler.execution] = straggler
    state.key_stragglers.setdefault(straggler.key, {})[straggler.execution] = None
    if not straggler.node:
        state.straggler_ends.add(straggler.until_ms, straggler.execution)


def extend(state: ClusterState, delay_ms: int, changes: Changes) -> None:
    """Extend the in-flight time of all stragglers by `delay_ms`."""
    for straggler in [straggler for straggler in state.stragglers.values() if straggler.until_ms]:
        changes.dirty.mark("stragglers", straggler.execution)
        state.straggler_ends.remove(straggler.until_ms, straggler.execution)
        put(state, replace(straggler, until_ms=clamp_instant(straggler.until_ms + delay_ms)))


def handle_final_ack(state: ClusterState, command: wire.EndAttempt, changes: Changes) -> bool:
    """Handle a straggler's owner reporting that it has stopped running the execution.

    Return True if the command only acknowledges the stop. Any other result that it reports is
    stale, because the execution has already been ended.
    """
    straggler = state.stragglers.get(ExecutionId(command.execution))
    if straggler is None or not straggler.node or straggler.token != command.token:
        return False
    is_returned = command.state == ExecutionState.PENDING
    # If the attempt was returned for another reason, a drain cancelled a request or its result is
    # uncertain.
    if command.state in _LEAVES_DOUBT or (
        is_returned and command.reason != scheduling_reasons.STOPPED
    ):
        _clear_owner(state, straggler, changes, reason=scheduling_reasons.STOPPED)
    else:
        _release(state, straggler, changes, reason=scheduling_reasons.STOPPED)
    ended = state.ended.get(straggler.execution)
    if ended is not None and is_returned:
        # Record the token so that a repeated acknowledgement gets the same result.
        changes.dirty.mark("ended", ended.id)
        state.ended[ended.id] = ended._replace(token_ended=straggler.token)
    return is_returned


def handle_worker_death(
    state: ClusterState, node: Node, report: wire.ReportWorkerDeath, changes: Changes
) -> None:
    """Mark the stragglers that were running in a crashed worker as stopped."""
    for assignment in report.held:
        straggler = state.stragglers.get(ExecutionId(assignment.execution))
        if straggler is not None and (straggler.node, straggler.token) == (
            node.id,
            assignment.token,
        ):
            _clear_owner(state, straggler, changes, reason="worker_died")


def handle_node_loss(state: ClusterState, node: Node, changes: Changes) -> None:
    """Mark the stragglers that were running on a lost node as stopped."""
    on_node = [straggler for straggler in state.stragglers.values() if straggler.node == node.id]
    if state.rules_version >= replay_table.STRAGGLER_ORDER:
        # Sort explicitly: table order changes after a restart if a dedup record has expired.
        on_node.sort(key=lambda straggler: (straggler.ended_at_ms, straggler.token))
    for straggler in on_node:
        _clear_owner(state, straggler, changes, reason=node.lost_reason)


def release_key(state: ClusterState, command: wire.ReleaseKey, changes: Changes) -> Outcome:
    """Release a straggler's concurrency key once none of its requests can be in flight.

    The leader proposes this command, which is rejected if it comes too early.
    """
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    straggler = state.stragglers.get(ExecutionId(command.execution))
    if straggler is None or straggler.token != command.token:
        return Rejected("key_not_held")
    if straggler.node:
        return Rejected("still_held", {"node": straggler.node})
    if state.time_ms < straggler.until_ms:
        return Rejected("too_early", {"not_before_ms": straggler.until_ms})
    _release(state, straggler, changes, reason="doubt_over")
    return Applied()


def _clear_owner(
    state: ClusterState, straggler: Straggler, changes: Changes, *, reason: str
) -> None:
    """Record that the owner has stopped, so that only an in-doubt effect can be in flight."""
    if straggler.until_ms <= state.time_ms:
        _release(state, straggler, changes, reason=reason)
        return
    changes.dirty.mark("stragglers", straggler.execution)
    put(state, replace(straggler, node=NO_NODE))


def _release(state: ClusterState, straggler: Straggler, changes: Changes, *, reason: str) -> None:
    changes.dirty.mark("stragglers", straggler.execution)
    del state.stragglers[straggler.execution]
    others = state.key_stragglers[straggler.key]
    del others[straggler.execution]
    if not others:
        del state.key_stragglers[straggler.key]
    state.straggler_ends.remove(straggler.until_ms, straggler.execution)
    held_resources.on_straggler_gone(state, straggler.execution, straggler.key, changes)
    if not straggler.key.key:
        return
    ended = state.ended.get(straggler.execution)
    if ended is not None:
        facts = {"reason": reason, "concurrency_key": straggler.key.key}
        changes.add_event_to_ended(state, ended, "key_free", facts)
    run_queues.wake_key_holders(state, straggler.key, changes)
