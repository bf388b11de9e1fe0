"""Explain from the current state why a pending or gated execution is not running.

Waiting is usually not a logged decision, but a consequence of the state at its current index.

Invariant: a cause that results from a decision cites the log index of that decision, and includes
nothing that changes while the decision is in effect.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice, takewhile
from typing import Any, Final

from molecule.cluster.rules.executions import child_executions
from molecule.cluster.rules.scheduling import (
    connection_gates,
    list_queues,
    quotas,
    rate_limiter,
    run_queues,
)
from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.access import HUB_WAIT_KIND
from molecule.cluster.state.records.concurrency_key import Straggler
from molecule.cluster.state.records.connection import Connection
from molecule.config import Timing
from molecule.model import instants
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime import scheduling_reasons
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.settings import node_software
from molecule.scheduler import fair_share, node_selection
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.slow_start import SlowStart

DecisionRef = tuple[int, int]
"""The log index and the time of a decision."""

_LISTED_MAX: Final = 10
_COUNTED_MAX: Final = 10_000
_TIMING: Final = Timing()
"""Default lease timing for node selection. Its values do not matter here, because no heartbeats are
tracked and so no node counts as unresponsive.
"""


@dataclass(frozen=True, slots=True)
class Cause:
    """One reason why an execution is not running.

    An `index` of 0 means that it follows from the current state, not from a single decision.
    """

    text: str
    index: int = 0
    at_ms: int = 0
    facts: Mapping[str, Any] = field(default_factory=dict)


def pending_causes(
    state: ClusterState,
    execution_id: str,
    *,
    blockers: Mapping[str, DecisionRef],
    slow_start: SlowStart | None = None,
) -> Iterator[Cause]:
    """Yield the reasons why a pending execution is not running.

    The possible reasons are a held concurrency key, a pause, no available node, and other
    executions ahead of it.
    """
    execution = state.executions.get(ExecutionId(execution_id))
    if execution is None:
        return
    if not execution.ready_serial:
        yield from _key_causes(state, execution, blockers)
    paused = _pause_cause(state, execution)
    if paused is not None:
        yield paused
    if paused is not None or not execution.ready_serial:
        return
    if quotas.is_at_running_quota(state, execution.environment):
        running = quotas.usage_of(state, execution.environment).running
        text = f"environment {execution.environment} is at its quota of running executions"
        yield Cause(f"{text}, with {running} running", facts={"reason": "quota"})
        return
    choice = node_selection.explain(
        state, execution, Liveness(), now_ms=0, timing=_TIMING, slow_start=slow_start
    )
    not_chosen = [{"node": rejected.node, "reason": rejected.reason} for rejected in choice]
    nodes = "; ".join(
        f"{rejected.node}: {scheduling_reasons.explain(rejected.reason)}" for rejected in choice
    )
    free = [name for name in state.nodes if name not in {rejected.node for rejected in choice}]
    before, ahead = _work_ahead(state, execution)
    if free:
        facts = {"reason": "others_first", **before, "not_chosen": not_chosen}
        text = f"{free[0]} can run it; it is queued for the leader's next scheduling pass"
    else:
        facts = {"reason": "no_node", **before, "not_chosen": not_chosen}
        text = f"no node can run it now: {nodes or 'no node has registered'}"
    yield Cause(text + ahead, facts=facts)
    lacking = {
        item.reason.partition(" ")[2] for item in choice if item.reason.startswith("software ")
    }
    for name in () if free else sorted(lacking):
        hint = node_software.install_hint(name)
        yield Cause(
            f"no available node has {node_software.describe(name)}: {hint}, then restart the node",
            facts={"reason": "software", "missing": name},
        )
    for rejected in choice:
        node = state.nodes.get(rejected.node)
        if node is not None and rejected.reason == "draining":
            yield drain_cause(node)


def drain_cause(node: Node) -> Cause:
    """Return the cause that describes the drain of `node`."""
    why = f" by {node.drain_actor}" if node.drain_actor else ""
    why += ", because it is shutting down" if node.drain_life else ""
    facts = {"reason": "draining", "node": node.id, "actor": node.drain_actor}
    text = f"{node.id} is being drained{why}"
    return Cause(text, node.drain_index, node.drain_at_ms, facts)


def child_causes(state: ClusterState, execution_id: str) -> Iterator[Cause]:
    """Yield the status of the first unfinished children that an execution is waiting for."""
    execution = state.executions.get(ExecutionId(execution_id))
    open_ = child_executions.unfinished(state, execution) if execution is not None else []
    if not open_:
        return
    statuses = [
        f"{child.id} is {child.state}" + (f" on {child.node}" if child.state == "ASSIGNED" else "")
        for child in open_[:_LISTED_MAX]
    ]
    more = f"; and {len(open_) - len(statuses)} more" if len(open_) > len(statuses) else ""
    facts = {"reason": "dispatched", "parts": len(open_)}
    yield Cause(f"its iterations run as child executions: {'; '.join(statuses)}{more}", facts=facts)


def gate_causes(state: ClusterState, execution_id: str) -> Iterator[Cause]:
    """Yield why an execution waits at a connection gate: breaker, limits and queue position."""
    execution = state.executions.get(ExecutionId(execution_id))
    if execution is None or execution.state is not ExecutionState.WAITING:
        return  # it was released after the caller read its status
    connection = connection_gates.connection_of(state, execution)
    if connection is None:
        return
    paused = _pause_cause(state, execution)
    if paused is not None:
        yield paused
    name = connection.policy.connection
    if connection.is_blocked:
        yield from _override_causes(connection)
    elif connection.open_until_ms == connection.opened_at_ms > 0:
        facts: dict[str, Any] = {"reason": "let_go", "connection": name}
        text = f"all calls to {name} were blocked; they are resuming with a single call, "
        text += "and each success allows one more"
        yield Cause(text, connection.opened_index, connection.opened_at_ms, facts)
    elif connection_gates.requires_pass(connection):
        open_ms = connection.open_until_ms - connection.opened_at_ms
        facts = {
            "reason": "breaker",
            "connection": name,
            "opened_at_ms": connection.opened_at_ms,
            "open_until_ms": connection.open_until_ms,
        }
        cause = (
            f"{name} keeps failing or refusing calls"
            if connection.is_in_outage
            else f"too many calls to {name} failed"
        )
        text = (
            f"{cause}, so its circuit breaker opened for "
            f"{open_ms} ms, until {instants.format_utc(connection.open_until_ms)}; calls then "
            "resume with a single probe, and each success allows one more"
        )
        yield Cause(text, connection.opened_index, connection.opened_at_ms, facts)
    yield _gate_queue_cause(state, execution, connection)


def _override_causes(connection: Connection) -> Iterator[Cause]:
    """Yield the operator overrides that block all calls on `connection`."""
    for kind in ("pause", "trip"):
        override = connection.overrides.get(kind)
        if override is not None:
            by = f" by {override.actor}" if override.actor else ""
            because = f": {override.reason}" if override.reason else ""
            command = "connection resume" if kind == "pause" else "connection reset"
            name = connection.policy.connection
            facts = {
                "reason": "connection_paused",
                "connection": name,
                "lever": kind,
                "actor": override.actor,
                "at_ms": override.at_ms,
            }
            text = (
                f"all calls to {name} are blocked{by}{because}; run `molecule {command}` to allow "
                "them again"
            )
            yield Cause(text, override.index, override.at_ms, facts)


def _gate_queue_cause(state: ClusterState, execution: Execution, connection: Connection) -> Cause:
    """Return the execution's queue position at the gate and the gate's current capacity."""
    position = connection.waiting.count_before((execution.accepted_serial, execution.id)) + 1
    phase = connection_gates.phase(connection, time_ms=state.time_ms)
    policy = connection.policy
    facts: dict[str, Any] = {
        "reason": "gate",
        "connection": policy.connection,
        "phase": phase,
        "place": position,
        "waiting": len(connection.waiting),
        "let_through": len(connection.passes),
    }
    text = (
        f"it is number {position} of {len(connection.waiting)} in the queue for {policy.connection}"
    )
    if policy.has_breaker or connection.is_in_outage:
        breaker = connection_gates.breaker_state(connection, time_ms=state.time_ms)
        text += f", whose circuit breaker is {breaker}"
    if policy.at_once:
        in_flight = connection_gates.in_flight(state, connection, time_ms=state.time_ms)
        facts |= {"at_once": policy.at_once, "under_way": in_flight}
        text += f"; {in_flight} of at most {policy.at_once} concurrent requests are in flight"
    if policy.has_rate:
        booked_ms = max(0, connection.next_permit_us - state.time_ms * 1_000) // 1_000
        turn_us = rate_limiter.estimated_turn_us(
            policy,
            next_us=connection.next_permit_us,
            now_us=max(state.time_ms, connection.open_until_ms) * 1_000,
            before=position - 1 + len(connection.passes),
        )
        facts |= {
            "limit": policy.rate_limit,
            "per_ms": policy.rate_per_ms,
            "booked_ms": booked_ms,
            "expected_at_ms": turn_us // 1_000,
        }
        text += (
            f"; the rate limit is {policy.rate_limit} per {policy.rate_per_ms} ms and is "
            f"reserved for the next {booked_ms} ms, so its turn is expected at about "
            f"{instants.format_utc(turn_us // 1_000)}"
        )
    return Cause(text, facts=facts)


def _pause_cause(state: ClusterState, execution: Execution) -> Cause | None:
    maintenance = state.controls.maintenance
    if maintenance is not None:
        override = maintenance.override
        because = f": {override.reason}" if override.reason else ""
        facts = {"reason": "maintenance", "actor": override.actor, "at_ms": override.at_ms}
        actor = override.actor or "an operator"
        text = f"the cluster was put into maintenance mode by {actor}{because}"
        return Cause(text, override.index, override.at_ms, facts)
    deployment = state.deployments.get((execution.environment, execution.process))
    if deployment is None:
        return None
    if deployment.held is not None and not deployment.held.trigger_only:
        message = (
            "the process is on hold because the cluster was restored; release it with "
            "`molecule cluster release`"
        )
        index, at_ms = state.generation.from_index, deployment.held.from_ms
        return Cause(message, index, at_ms, {"reason": "restored"})
    if deployment.pause is None:
        if (wait := state.access.get(HUB_WAIT_KIND, execution.environment)) is None:
            return None
        message = "the site has just started, and briefly waits for any pause from its hub"
        facts = {"reason": "paused", "actor": "", "at_ms": wait.changed_at_ms}
        return Cause(message, wait.version, wait.changed_at_ms, facts)
    pause = deployment.pause
    by = f" by {pause.actor}" if pause.actor else ""
    because = f": {pause.reason}" if pause.reason else ""
    facts = {"reason": "paused", "actor": pause.actor, "at_ms": pause.at_ms}
    return Cause(f"the process is paused{by}{because}", pause.index, pause.at_ms, facts)


def _work_ahead(state: ClusterState, execution: Execution) -> tuple[dict[str, int], str]:
    """Return counts and a description of the pending executions ahead of `execution`.

    They cover higher priorities, earlier executions of the same process, and that process's fair
    share of the slots.
    """
    mine = run_queues.lane_of(execution)
    tenant = quotas.tenant_of(state, mine.environment)
    lanes = [
        lane
        for lane in state.lanes
        if not run_queues.is_paused(state, lane.environment, lane.process)
        and quotas.tenant_of(state, lane.environment) == tenant
    ]
    higher = sum(len(state.lanes[lane]) for lane in lanes if lane.priority > mine.priority)
    lane = islice(state.lanes.get(mine, {}), _COUNTED_MAX)
    before = sum(1 for _ in takewhile(lambda other: other != execution.id, lane))
    if not mine.returned:
        resumed_lanes = (
            lane for lane in lanes if lane == mine._replace(returned=True, version=lane.version)
        )
        before += sum(len(state.lanes[lane]) for lane in resumed_lanes)
    slots = sum(node.slots for node in state.nodes.values() if node.is_schedulable)
    claims = fair_share.build_claims(
        state, (lane for lane in lanes if lane.priority == mine.priority), slots=slots
    )
    own = next(claim for claim in claims if claim.name == (mine.environment, mine.process))
    facts = {"before": before, "higher": higher, "held": own.held, "part": own.fair_share}
    text = f"; higher-priority executions ahead of it: {higher}" if higher else ""
    text += f"; executions of the same process ahead of it: {before}" if before else ""
    if len(claims) > 1 and own.held >= own.fair_share:
        text += f"; its process is using {own.held} slots, and its fair share is {own.fair_share}"
    return facts, text


def key_holders(state: ClusterState, execution_id: str) -> list[ExecutionId]:
    """Return the executions that hold the concurrency key that this execution needs.

    Some of them may have finished, and hold the key as stragglers or for dead letters.
    """
    execution = state.executions.get(ExecutionId(execution_id))
    key = run_queues.key_of(execution) if execution is not None else None
    if execution is None or key is None or execution.ready_serial:
        return []
    hold = state.key_holds.get(key)
    if hold is not None:
        return [hold.execution]
    heads = [name for name in run_queues.key_holders(state, key) if name != execution.id]
    if queue := state.key_queues.get(key):
        heads += sorted(list_queues.earlier_heads(state, state.executions[next(iter(queue))]))
    return [*state.key_stragglers.get(key, ()), *heads][:_LISTED_MAX]


def _straggler_details(state: ClusterState, straggler: Straggler) -> tuple[dict[str, Any], str]:
    """Explain why a finished or parked execution still holds a concurrency key."""
    status = "is parked" if straggler.execution in state.executions else "has finished"
    held = (
        f"its concurrency key {straggler.key.key} is still held by {straggler.execution}, "
        f"which {status}"
    )
    if straggler.node:
        facts: dict[str, Any] = {"reason": "key_held_by_straggler", "node": straggler.node}
        return facts, f"{held}, but node {straggler.node} has not confirmed that it stopped running"
    facts = {"reason": "key_held_by_straggler", "until_ms": straggler.until_ms}
    until = instants.format_utc(straggler.until_ms)
    return facts, f"{held}, but its last request may be in flight until {until}"


def _key_causes(
    state: ClusterState, execution: Execution, blockers: Mapping[str, DecisionRef]
) -> Iterator[Cause]:
    key = run_queues.key_of(execution)
    hold = state.key_holds.get(key) if key is not None else None
    for name in key_holders(state, execution.id):
        facts: dict[str, Any] = {"concurrency_key": execution.concurrency_key, "execution": name}
        index, at_ms = blockers.get(name, (0, 0))
        if hold is not None:
            facts |= {"reason": "key_held_for_dead_letters", "dead_letters": hold.dead_letters}
            text = (
                f"its concurrency key {execution.concurrency_key} is held until "
                f"{hold.dead_letters} dead letters of {name} are redriven or discarded"
            )
        elif name in state.stragglers:
            straggler_facts, text = _straggler_details(state, state.stragglers[name])
            facts |= straggler_facts
        else:
            holder = state.executions[name].state.value
            facts |= {"reason": "key_held", "state": holder}
            text = (
                f"its concurrency key {execution.concurrency_key} is held by {name}, which is "
                f"{holder}"
            )
        yield Cause(text, index, at_ms, facts)
