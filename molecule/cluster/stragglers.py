"""Block the concurrency key of a straggler: a finished execution that may still be running.

An operator, a later submission or a timeout ends an execution immediately. Its owner learns of that
slightly later, and a request may stay in flight longer still. The next execution of the key starts
once the owner has sent its final acknowledgement or is lost, and no in-doubt effect can be in
flight.

A parked execution with `on_park: pass` is also a straggler while one of its requests may be in
flight.

Invariant: each straggler has either a node that will report back or a time at which it expires.
"""

from dataclasses import replace
from typing import Final

from molecule.cluster import parts, queues
from molecule.cluster.bounds import instant
from molecule.cluster.changes import Changes
from molecule.cluster.concurrency import Straggler
from molecule.cluster.execution import NO_NODE, Execution
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState, Node
from molecule.model import reasons
from molecule.model.execution import ExecutionState
from molecule.model.ids import ExecutionId
from molecule.wire.v1 import commands_pb2 as wire

RULES: Final = 2
"""First rules version in which stragglers block their key. Before, finishing released it."""
_ORDER_RULES: Final = 6
"""First rules version that releases the keys of a lost node in an order derived from their rows."""

GIVEN_UP_RULES: Final = 6
"""First rules version that treats a request abandoned by an operator as possibly in flight."""

_UNANSWERED_RULES: Final = 6
"""First rules version that treats an in-doubt request as in flight even after its owner ended the
attempt.
"""

_LEAVES_DOUBT: Final = (ExecutionState.IN_DOUBT, ExecutionState.WAITING)


def begin(
    state: ClusterState, execution: Execution, changes: Changes, *, in_doubt_until_ms: int
) -> None:
    """Register a finishing execution as a straggler if it holds a key and may still be running."""
    keyed = parts.whole(state, execution)
    if state.rules_version < RULES or not queues.wants_key(state, keyed):
        return
    had_last_word = execution.token_ended == execution.token
    is_held = execution.state is ExecutionState.ASSIGNED and not had_last_word
    key = queues.key_of(keyed)
    until_ms = max(in_doubt_until_ms, _given_up_until_ms(state, execution))
    if key is None or not (is_held or until_ms > state.time_ms):
        return
    late = Straggler(
        execution=execution.id,
        key=key,
        token=execution.token,
        node=execution.node if is_held else NO_NODE,
        until_ms=until_ms,
        ended_at_ms=state.time_ms,
    )
    changes.dirty.mark("stragglers", late.execution)
    put(state, late)


def _given_up_until_ms(state: ClusterState, execution: Execution) -> int:
    """Return when the last request that an operator abandoned must have ended; 0 if none.

    An operator may abandon an effect while its request is still in flight, for example after a node
    loss or when a proxy or broken connection left the result uncertain.
    """
    if state.rules_version < GIVEN_UP_RULES:
        return 0
    intents = execution.intents.values()
    deadlines = [one.deadline_at_ms for one in intents if one.resolution == "fail"]
    return instant(max(deadlines) + state.lease_hold_ms) if deadlines else 0


def let_pass(
    state: ClusterState, execution: Execution, changes: Changes, *, in_doubt_until_ms: int
) -> None:
    """Keep the key of a parked `on_park: pass` execution blocked while a request is in flight."""
    is_lost = execution.token_ended != execution.token
    key = queues.key_of(execution)
    if state.rules_version < RULES or key is None:
        return
    if in_doubt_until_ms > state.time_ms and (is_lost or state.rules_version >= _UNANSWERED_RULES):
        changes.dirty.mark("stragglers", execution.id)
        at_ms, until_ms = state.time_ms, in_doubt_until_ms
        put(state, Straggler(execution.id, key, execution.token, NO_NODE, until_ms, at_ms))


def come_back(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Remove the straggler record of an execution that is no longer parked."""
    late = state.stragglers.get(execution.id)
    if late is not None:
        _free(state, late, changes, reason="known")


def put(state: ClusterState, late: Straggler) -> None:
    """Insert or replace a straggler in the table and its indexes."""
    state.stragglers[late.execution] = late
    state.key_stragglers.setdefault(late.key, {})[late.execution] = None
    if not late.node:
        state.straggler_ends.add(late.until_ms, late.execution)


def put_off(state: ClusterState, late_ms: int, changes: Changes) -> None:
    """Extend the in-flight time of all stragglers by `delay_ms`."""
    for late in [late for late in state.stragglers.values() if late.until_ms]:
        changes.dirty.mark("stragglers", late.execution)
        state.straggler_ends.remove(late.until_ms, late.execution)
        put(state, replace(late, until_ms=instant(late.until_ms + late_ms)))


def hear(state: ClusterState, word: wire.EndAttempt, changes: Changes) -> bool:
    """Handle the final acknowledgement from the owner of an execution that others ended.

    Return True if the command only acknowledges the stop. Any other result that it reports is
    stale.
    """
    late = state.stragglers.get(ExecutionId(word.execution))
    if late is None or not late.node or late.token != word.token:
        return False
    is_handed_back = word.state == ExecutionState.PENDING
    # If the attempt was returned for another reason, a drain cancelled a request or its result is
    # uncertain.
    if word.state in _LEAVES_DOUBT or (is_handed_back and word.reason != reasons.STOPPED):
        _lose(state, late, changes, reason=reasons.STOPPED)
    else:
        _free(state, late, changes, reason=reasons.STOPPED)
    ended = state.ended.get(late.execution)
    if ended is not None and is_handed_back:
        # Record the token so that a repeated acknowledgement gets the same result.
        changes.dirty.mark("ended", ended.id)
        state.ended[ended.id] = ended._replace(token_ended=late.token)
    return is_handed_back


def lose_worker(
    state: ClusterState, node: Node, report: wire.ReportWorkerDeath, changes: Changes
) -> None:
    """Mark the stragglers that were running in a crashed worker as stopped."""
    for word in report.held:
        late = state.stragglers.get(ExecutionId(word.execution))
        if late is not None and (late.node, late.token) == (node.id, word.token):
            _lose(state, late, changes, reason="worker_died")


def lose_node(state: ClusterState, node: Node, changes: Changes) -> None:
    """Mark the stragglers that were running on a lost node as stopped."""
    found = [late for late in state.stragglers.values() if late.node == node.id]
    if state.rules_version >= _ORDER_RULES:
        # Sort explicitly: table order changes after a restart if a dedup record has expired.
        found.sort(key=lambda late: (late.ended_at_ms, late.token))
    for late in found:
        _lose(state, late, changes, reason=node.lost_reason)


def release_key(state: ClusterState, command: wire.ReleaseKey, changes: Changes) -> Outcome:
    """Release a straggler's key at the leader's request, after checking that its time is up."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    late = state.stragglers.get(ExecutionId(command.execution))
    if late is None or late.token != command.token:
        return Rejected("key_not_held")
    if late.node:
        return Rejected("still_held", {"node": late.node})
    if state.time_ms < late.until_ms:
        return Rejected("too_early", {"not_before_ms": late.until_ms})
    _free(state, late, changes, reason="doubt_over")
    return Applied()


def _lose(state: ClusterState, late: Straggler, changes: Changes, *, reason: str) -> None:
    """Record that the owner has stopped, so that only an in-doubt effect can be in flight."""
    if late.until_ms <= state.time_ms:
        _free(state, late, changes, reason=reason)
        return
    changes.dirty.mark("stragglers", late.execution)
    put(state, replace(late, node=NO_NODE))


def _free(state: ClusterState, late: Straggler, changes: Changes, *, reason: str) -> None:
    changes.dirty.mark("stragglers", late.execution)
    del state.stragglers[late.execution]
    others = state.key_stragglers[late.key]
    del others[late.execution]
    if not others:
        del state.key_stragglers[late.key]
    state.straggler_ends.remove(late.until_ms, late.execution)
    ended = state.ended.get(late.execution)
    if ended is not None:
        facts = {"reason": reason, "concurrency_key": late.key.key}
        changes.tell_ended(state, ended, "key_free", facts)
    queues.serve_key(state, late.key, changes)
