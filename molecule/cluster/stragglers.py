"""Executions that ended while somebody may still be at work for them: their key waits.

People, later submissions and time-outs end an execution at once; whoever runs it hears of it a
moment later, and what was sent may be under way for longer. The next of its concurrency key starts
when the holder has said its last word, or is gone, and no effect in doubt can be under way. What
stays true: each straggler has a node that will be heard of, or an instant at which it is over.

What is parked and lets others pass is one, too, for as long as a request of it may be under way.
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
"""Since these rules keys wait for stragglers; before, a key was free with the end."""
_ORDER_RULES: Final = 6
"""Since these keys of a lost node are free in the order that their rows tell."""

GIVEN_UP_RULES: Final = 6
"""Since these a request that a person gave up may be under way like one that is in doubt."""

_UNANSWERED_RULES: Final = 6
"""Since these a request in doubt may be under way also behind the last word of its holder."""

_LEAVES_DOUBT: Final = (ExecutionState.IN_DOUBT, ExecutionState.WAITING)


def begin(
    state: ClusterState, execution: Execution, changes: Changes, *, in_doubt_until_ms: int
) -> None:
    """It is about to end: remember who may go on for it, if its concurrency key is its own now."""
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
    """When the last request is over of which a person said that nobody shall ask; 0: there is none.

    That may be said at once, while the request still arrives: that of a lost node, or one that a
    proxy or a broken connection left without a certain answer.
    """
    if state.rules_version < GIVEN_UP_RULES:
        return 0
    intents = execution.intents.values()
    deadlines = [one.deadline_at_ms for one in intents if one.resolution == "fail"]
    return instant(max(deadlines) + state.lease_hold_ms) if deadlines else 0


def let_pass(
    state: ClusterState, execution: Execution, changes: Changes, *, in_doubt_until_ms: int
) -> None:
    """It was parked, and others may pass: as soon as no request in doubt can be under way."""
    is_lost = execution.token_ended != execution.token
    key = queues.key_of(execution)
    if state.rules_version < RULES or key is None:
        return
    if in_doubt_until_ms > state.time_ms and (is_lost or state.rules_version >= _UNANSWERED_RULES):
        changes.dirty.mark("stragglers", execution.id)
        at_ms, until_ms = state.time_ms, in_doubt_until_ms
        put(state, Straggler(execution.id, key, execution.token, NO_NODE, until_ms, at_ms))


def come_back(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """It is parked no more: what was in doubt is known, or over."""
    late = state.stragglers.get(execution.id)
    if late is not None:
        _free(state, late, changes, reason="known")


def put(state: ClusterState, late: Straggler) -> None:
    """Into the table and its indexes, in place of what was known of it."""
    state.stragglers[late.execution] = late
    state.key_stragglers.setdefault(late.key, {})[late.execution] = None
    if not late.node:
        state.straggler_ends.add(late.until_ms, late.execution)


def put_off(state: ClusterState, late_ms: int, changes: Changes) -> None:
    """Their effects in doubt are over that much later."""
    for late in [late for late in state.stragglers.values() if late.until_ms]:
        changes.dirty.mark("stragglers", late.execution)
        state.straggler_ends.remove(late.until_ms, late.execution)
        put(state, replace(late, until_ms=instant(late.until_ms + late_ms)))


def hear(state: ClusterState, word: wire.EndAttempt, changes: Changes) -> bool:
    """The last word of a holder whose execution was ended by others: it is at work no more.

    True when that was all it had to say; what else it tells comes too late.
    """
    late = state.stragglers.get(ExecutionId(word.execution))
    if late is None or not late.node or late.token != word.token:
        return False
    is_handed_back = word.state == ExecutionState.PENDING
    # Handed back for another reason, a request was cut off by a drain, or has no certain answer.
    if word.state in _LEAVES_DOUBT or (is_handed_back and word.reason != reasons.STOPPED):
        _lose(state, late, changes, reason=reasons.STOPPED)
    else:
        _free(state, late, changes, reason=reasons.STOPPED)
    ended = state.ended.get(late.execution)
    if ended is not None and is_handed_back:
        # Said again, it gets the same answer.
        changes.dirty.mark("ended", ended.id)
        state.ended[ended.id] = ended._replace(token_ended=late.token)
    return is_handed_back


def lose_worker(
    state: ClusterState, node: Node, report: wire.ReportWorkerDeath, changes: Changes
) -> None:
    """A worker died, and with it whatever it did for executions that had ended."""
    for word in report.held:
        late = state.stragglers.get(ExecutionId(word.execution))
        if late is not None and (late.node, late.token) == (node.id, word.token):
            _lose(state, late, changes, reason="worker_died")


def lose_node(state: ClusterState, node: Node, changes: Changes) -> None:
    """A node is lost, and with it whatever it did for executions that had ended."""
    found = [late for late in state.stragglers.values() if late.node == node.id]
    if state.rules_version >= _ORDER_RULES:
        # The table stands in another order after a restart when one of them is forgotten.
        found.sort(key=lambda late: (late.ended_at_ms, late.token))
    for late in found:
        _lose(state, late, changes, reason=node.lost_reason)


def release_key(state: ClusterState, command: wire.ReleaseKey, changes: Changes) -> Outcome:
    """The leader says that the last effect in doubt is over; whether it is, is judged here."""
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
    """Its holder is gone; only an effect in doubt may be under way still."""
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
