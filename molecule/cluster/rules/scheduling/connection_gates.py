"""Open and close connection gates, and admit the executions that wait at them.

A gate combines a circuit breaker, a rate limit and a concurrency limit.
`breaker_and_rate_commands.py` validates the commands, and the planner chooses which execution to
admit next. The admitted execution gets a pass: the leader's permission to make its call.

Concurrency slots expire by time, so a crash leaves them idle for the step timeout. With renewals, a
partitioned worker would have to abort its requests.

Invariant: executions wait in acceptance order, and while a gate is restricted no execution calls
without a pass. The automatic breaker exempts some calls; see `Connection.is_in_outage`.
"""

import bisect
from dataclasses import replace
from typing import Final

from molecule.cluster.rules.scheduling import rate_limiter, run_queues
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Alarm, Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.connection import Connection
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.cluster.state.wait_queue import WaitQueue
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState, WaitReason
from molecule.model.settings.connection_gate_policy import GatePolicy

PASS_MS: Final = 10_000
"""How long an execution that was admitted through a gate, but has not made its call, counts against
the gate's capacity.
"""
FAILURES_REPORTED_MAX: Final = 1_000
_OUTAGE_OPEN_MS_MIN: Final = 2_000
_OUTAGE_OPEN_MS_MAX: Final = 30_000

_RUNNABLE: Final = (ExecutionState.PENDING, ExecutionState.ASSIGNED)


def connection_of(state: ClusterState, execution: Execution) -> Connection | None:
    """Return the connection whose gate the execution is waiting at, if any.

    The connection is also returned if the execution was admitted and has not made its call yet.
    """
    name = execution.progress.gate if execution.progress is not None else ""
    return state.connections.get((execution.environment, name)) if name else None


def requires_pass(connection: Connection) -> bool:
    """Return whether each call on the connection needs the leader's permission.

    That is so while the circuit breaker is open or half open, or an operator has paused or tripped
    the connection.
    """
    return connection.open_until_ms > 0 or connection.is_blocked


def restriction_reason(connection: Connection) -> WaitReason:
    """Return why calls on the connection must wait: an operator's override or the breaker."""
    return WaitReason.CONNECTION_PAUSED if connection.is_blocked else WaitReason.BREAKER


def phase(connection: Connection, *, time_ms: int) -> str:
    """Return the gate's phase: `closed` (all calls), `open` (none) or `half_open` (probes)."""
    if not requires_pass(connection):
        return "closed"
    is_open = connection.is_blocked or time_ms < connection.open_until_ms
    return "open" if is_open else "half_open"


def breaker_state(connection: Connection, *, time_ms: int) -> str:
    """Return the circuit breaker's state, ignoring any pause; `none` if there is no breaker.

    A connection that an operator has tripped is `open` even if it has no breaker. The automatic
    breaker is shown only while it is open or executions wait for it.
    """
    if "trip" in connection.overrides:
        return "open"
    is_active = time_ms < connection.open_until_ms or connection.waiting or connection.passes
    if not (connection.policy.has_breaker or (connection.is_in_outage and is_active)):
        return "none"
    if not connection.open_until_ms:
        return "closed"
    return "open" if time_ms < connection.open_until_ms else "half_open"


def is_failing(connection: Connection, *, time_ms: int) -> bool:
    """Return whether the breaker is open, or executions wait for its first successful probe."""
    breaker = breaker_state(connection, time_ms=time_ms)
    is_probing = bool(connection.waiting or connection.passes) and not connection.successes
    return breaker == "open" or (
        breaker == "half_open" and is_probing and not connection.is_blocked
    )


def has_earlier_waiter(
    state: ClusterState, connection: Connection, position: tuple[int, ExecutionId]
) -> bool:
    """Return whether an execution accepted before `position` is waiting at the gate.

    Executions of paused processes are ignored. They may wait for days and would force all others to
    queue behind them.
    """
    if not connection.waiting or connection.waiting[0] > position:
        return False
    return any(
        waiters[0] < position and not run_queues.is_paused(state, connection.environment, process)
        for process, waiters in connection.waiting_by_process.items()
    )


def outstanding_passes(connection: Connection, *, time_ms: int) -> int:
    """Return the number of executions that were admitted and are about to call."""
    return len(connection.passes) - bisect.bisect_right(connection.pass_times, time_ms - PASS_MS)


def in_flight(
    state: ClusterState, connection: Connection, *, time_ms: int, excluding: str = ""
) -> int:
    """Return how many requests currently count against the connection's concurrency limit.

    The request whose slot is named `excluding` is not counted.
    """
    since_ms = time_ms - state.lease_hold_ms
    return sum(until > since_ms for name, until in connection.places.items() if name != excluding)


def expire_slots(state: ClusterState, connection: Connection) -> None:
    """Free the concurrency slots of requests that can no longer be in flight.

    These are requests whose end was never reported.
    """
    since_ms = state.time_ms - state.lease_hold_ms
    connection.places = {
        name: until_ms for name, until_ms in connection.places.items() if until_ms > since_ms
    }


def extend_slots(state: ClusterState, delay_ms: int, changes: Changes, *, before_ms: int) -> None:
    """Postpone the expiry of every connection's occupied concurrency slots by `delay_ms`.

    Slots that had already expired at `before_ms` are freed instead.
    """
    since_ms = before_ms - state.lease_hold_ms
    for connection in state.connections.values():
        if connection.places:
            mark_dirty(changes, connection.key)
            connection.places = {
                name: clamp_instant(until_ms + delay_ms)
                for name, until_ms in connection.places.items()
                if until_ms > since_ms
            }


def admission_capacity(state: ClusterState, connection: Connection, *, time_ms: int) -> int:
    """Return how many more waiting executions may be admitted through the gate now.

    A half-open breaker admits one probe plus one per successful call, so the number doubles each
    time. A rate limit admits as many as can call within `rate_limiter.LOOKAHEAD_US`. A concurrency
    limit admits as many as there are free slots.
    """
    policy = connection.policy
    phase_now = phase(connection, time_ms=time_ms)
    if phase_now == "open":
        return 0
    outstanding = outstanding_passes(connection, time_ms=time_ms)
    capacity = len(connection.waiting)
    if phase_now == "half_open":
        capacity = 1 + connection.successes - outstanding
    if policy.has_rate:
        allowed = rate_limiter.available_permits(
            policy, next_us=connection.next_permit_us, now_us=time_ms * 1_000
        )
        capacity = min(capacity, allowed - outstanding)
    if policy.at_once:
        taken = in_flight(state, connection, time_ms=time_ms)
        capacity = min(capacity, policy.at_once - taken - outstanding)
    return max(capacity, 0)


def configure(
    state: ClusterState, environment: str, policies: tuple[GatePolicy, ...], changes: Changes
) -> None:
    """Apply new gate policies to an environment's connections, preserving their counters."""
    for policy in policies:
        name = (environment, policy.connection)
        connection = state.connections.get(name)
        if connection is not None and policy == (connection.written or connection.policy):
            continue
        mark_dirty(changes, name)
        if connection is None:
            state.connections[name] = Connection(environment, policy)
            continue
        if connection.written is not None:
            connection.written, rate = policy, connection.policy
            connection.policy = with_rate(policy, limit=rate.rate_limit, per_ms=rate.rate_per_ms)
        else:
            connection.policy = policy
        if not policy.has_breaker:
            close_breaker(state, connection, changes)


def with_rate(policy: GatePolicy, *, limit: int, per_ms: int) -> GatePolicy:
    """Return a copy of `policy` with a different rate limit."""
    return replace(policy, rate_limit=limit, rate_per_ms=per_ms, rate_burst=0)


def enqueue(state: ClusterState, execution: Execution, name: str) -> None:
    """Add a WAITING execution to the gate's queue, in acceptance order."""
    connection = state.connections.get((execution.environment, name))
    if connection is None or execution.progress is None:
        return
    execution.progress.gate = name
    position = (execution.accepted_serial, execution.id)
    connection.waiting.join(position)
    connection.waiting_by_process.setdefault(execution.process, WaitQueue()).join(position)


def dequeue(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Remove an execution from the gate's queue, whatever ended its wait."""
    connection = connection_of(state, execution)
    if connection is None:
        return
    mark_dirty(changes, connection.key)
    for waiters in (connection.waiting, connection.waiting_by_process[execution.process]):
        waiters.leave((execution.accepted_serial, execution.id))
    if not connection.waiting_by_process[execution.process]:
        del connection.waiting_by_process[execution.process]
    if execution.progress is not None and execution.id not in connection.passes:
        execution.progress.gate = ""
    connection.waited_ms += state.time_ms - execution.changed_at_ms
    close_if_recovered(state, connection, changes)


def grant_pass(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Give an execution that waits at a connection gate permission to make its call.

    Call this before changing the execution's state.
    """
    connection = connection_of(state, execution)
    if connection is not None:
        mark_dirty(changes, connection.key)
        connection.add_pass(execution.id, state.time_ms)


def revoke_pass(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Withdraw an execution's permission to call if it is no longer PENDING or ASSIGNED.

    The circuit breaker counts this as neither a successful nor a failed probe.
    """
    connection = connection_of(state, execution)
    if connection is None or execution.state in _RUNNABLE:
        return
    if execution.progress is not None:
        execution.progress.gate = ""
    if connection.remove_pass(execution.id):
        mark_dirty(changes, connection.key)
        close_if_recovered(state, connection, changes)


def use_pass(
    state: ClusterState, connection: Connection, execution_id: ExecutionId, changes: Changes
) -> bool:
    """Consume an execution's permission to call the connection; return False if it had none."""
    if not connection.remove_pass(execution_id):
        return False
    execution = state.executions[execution_id]
    if execution.progress is not None:
        changes.touch(execution)
        execution.progress.gate = ""
    return True


def revoke_all_passes(state: ClusterState, connection: Connection, changes: Changes) -> None:
    """Withdraw the permission of every admitted execution that has not made its call yet."""
    for execution_id in list(connection.passes):
        use_pass(state, connection, execution_id, changes)


def trip(state: ClusterState, connection: Connection, changes: Changes) -> None:
    """Open the circuit breaker, which blocks all calls for a time."""
    open_ms = _open_ms(connection)
    revoke_all_passes(state, connection, changes)
    connection.failures = ()
    connection.successes = 0
    connection.trips += 1
    connection.opened_at_ms = state.time_ms
    connection.opened_index = state.index
    connection.open_until_ms = state.time_ms + open_ms
    facts = {"environment": connection.environment, "connection": connection.policy.connection}
    changes.alarms.append(Alarm("breaker_opened", {**facts, "trips": connection.trips}))


def _open_ms(connection: Connection) -> int:
    """Return the next open period. The automatic breaker doubles it after each failed probe."""
    if connection.policy.has_breaker:
        return connection.policy.open_ms
    previous_ms = 0 if connection.successes else connection.open_until_ms - connection.opened_at_ms
    return min(max(2 * previous_ms, _OUTAGE_OPEN_MS_MIN), _OUTAGE_OPEN_MS_MAX)


def ramp_up(state: ClusterState, connection: Connection, changes: Changes) -> None:
    """Make the breaker half open if executions are waiting; otherwise close it."""
    close_breaker(state, connection, changes)
    if connection.waiting:
        connection.opened_at_ms = connection.open_until_ms = state.time_ms
        connection.opened_index = state.index
        changes.gate_opened = True


def close_if_recovered(state: ClusterState, connection: Connection, changes: Changes) -> None:
    """Close a half-open breaker once a probe has succeeded and no execution is waiting."""
    is_half_open = phase(connection, time_ms=state.time_ms) == "half_open"
    # Under steady traffic some probe is always in flight, so the automatic breaker ignores them.
    has_probes = connection.passes and not connection.is_in_outage
    if is_half_open and connection.successes and not connection.waiting and not has_probes:
        close_breaker(state, connection, changes)


def close_breaker(state: ClusterState, connection: Connection, changes: Changes) -> None:
    """Close the circuit breaker, which allows all calls unless an override blocks them."""
    connection.open_until_ms = 0
    connection.successes = 0
    connection.failures = ()
    revoke_all_passes(state, connection, changes)


def mark_dirty(changes: Changes, name: tuple[str, str]) -> None:
    """Mark the row of a connection as changed."""
    changes.dirty.mark("connections", "/".join(name))
