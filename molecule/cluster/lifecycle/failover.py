"""Fail over an execution whose owner is gone, according to its failover policy and crash budget.

The command handler has already established that the owner is gone.

Invariant: no execution ends as FAILED here while one of its `once` effects is in doubt.
"""

from dataclasses import asdict, replace
from typing import Final

from molecule.cluster.lifecycle import failover_hold, transitions, unrecorded_requests
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import key_sets
from molecule.cluster.rules.scheduling import run_queues, shared_attempts
from molecule.cluster.rules.write_order import interrupted_writes
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, WorkerCrash, ensure_progress
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions.version_traits import MAY_REMOVE_OWN_ROWS

_S: Final = ExecutionState
FAILOVER_FAILED: Final = "failover"
"""Error code of an execution that fails because its version has `failover: fail`."""


def fail_over(
    state: ClusterState,
    execution: Execution,
    changes: Changes,
    *,
    reason: str,
    crash: WorkerCrash | None = None,
) -> None:
    """Take an execution from its lost owner and apply the version's failover policy.

    If an effect is in doubt, the execution first waits until no request of the old owner can be in
    flight. `crash` is set if the worker died during one of its steps. Later attempts then get a
    dedicated worker, and too many crashes of such a worker lead to quarantine.
    """
    for request in shared_attempts.requests_of(state, execution):
        fail_over(state, request, changes, reason=reason)
    changes.touch(execution)
    state.totals["moved"] += 1
    unrecorded_requests.mark_possibly_unrecorded(state, execution)
    interrupted_writes.on_owner_lost(state, execution)
    version = run_queues.version_of(state, execution)
    progress = ensure_progress(execution)
    if crash is not None and _record_crash(execution, crash, budget=version.crash_budget):
        state.totals["quarantined"] += 1
        facts = {"crashes": progress.crashes, **asdict(crash)}
        transitions.park(state, execution, _S.QUARANTINED, changes, reason=reason, facts=facts)
        return
    if version.failover == "fail":
        _fail_or_park(state, execution, changes, reason=reason)
        return
    may_lose_rows = (
        state.rules_version >= replay_table.REPAIRS and MAY_REMOVE_OWN_ROWS in version.traits
    )
    # After a `once` effect, a restart would repeat that effect and forget what is in doubt.
    if version.failover == "restart" and not (progress.once_started or may_lose_rows):
        transitions.drop_checkpoint(state, execution, changes)
        progress.caught_errors, progress.tally = 0, b""
        # The restart may read its rows in another order, and take them for their own duplicates.
        key_sets.release(state, execution.id, changes)
    if version.failover == "hold":
        failover_hold.pin(state, progress, execution, for_ms=version.hold_for_ms)
    in_doubt_until_ms = transitions.in_flight_until_ms(state, execution)
    if in_doubt_until_ms:
        transitions.wait(state, execution, changes, until_ms=in_doubt_until_ms, reason=reason)
    elif execution.held_for and not state.nodes[execution.node].is_up:
        facts = {"node": execution.node, "until_ms": progress.held_until_ms}
        transitions.park(state, execution, _S.HELD, changes, reason=reason, facts=facts)
    else:
        transitions.requeue(state, execution, changes, reason=reason)


def _record_crash(execution: Execution, death: WorkerCrash, *, budget: int) -> bool:
    """Record a crash and return whether the crash budget is exhausted.

    Only a crash of a dedicated worker counts, because no other execution can have caused it.
    """
    progress = ensure_progress(execution)
    progress.is_marked = True
    progress.last_death = death
    progress.crashes += death.alone
    return death.alone and progress.crashes >= budget > 0


def _fail_or_park(
    state: ClusterState, execution: Execution, changes: Changes, *, reason: str
) -> None:
    """Fail the execution, or park it so that an operator resolves its in-doubt effects first.

    No further attempt will run that could verify them.
    """
    step, effects = escalate_doubts(execution)
    if effects:
        state.totals["in_doubt"] += 1
        facts = {"effects": effects, "step": step}
        transitions.park(state, execution, _S.IN_DOUBT, changes, reason=reason, facts=facts)
    else:
        fail(state, execution, changes, reason=reason)


def fail(state: ClusterState, execution: Execution, changes: Changes, *, reason: str) -> None:
    """End the execution as FAILED because of its failover policy."""
    transitions.end(state, execution, _S.FAILED, changes, reason=reason, error_code=FAILOVER_FAILED)


def must_fail(state: ClusterState, execution: Execution) -> bool:
    """Return whether an in-doubt execution lost its owner and `failover: fail` forbids a retry.

    The owner counts as lost if it never reported the end of its attempt. An owner that parked the
    execution itself did report it.
    """
    is_lost = execution.token_ended != execution.token
    return is_lost and run_queues.version_of(state, execution).failover == "fail"


def escalate_doubts(execution: Execution) -> tuple[str, int]:
    """Leave all in-doubt effects for an operator to resolve, instead of a `verify` step.

    Return the step of the first such effect and the number of them.
    """
    intents = ensure_progress(execution).intents
    doubts = [intent for intent in intents.values() if intent.is_in_doubt]
    for intent in doubts:
        intents[intent.effect_key] = replace(intent, resolution="")
    return doubts[0].step if doubts else "", len(doubts)
