"""Build the messages that instruct a node to start or stop executions and triggers.

The log is the source of truth for assignments; a message only announces one quickly. Each heartbeat
is compared with the state, which repairs any lost message.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, Protocol

from molecule.cluster.lifecycle import unrecorded_requests
from molecule.cluster.rules import standby_protection, trigger_starts
from molecule.cluster.rules.data.document_refs import signal_slot
from molecule.cluster.rules.executions import child_executions, data_loss_window, lost_keys
from molecule.cluster.rules.scheduling import run_queues, shared_attempts
from molecule.cluster.rules.write_order import writers
from molecule.cluster.state.cluster_state import (
    ClusterState,
    Deployment,
    Node,
    TriggerAssignment,
)
from molecule.cluster.state.execution import Execution, Intent, Signal
from molecule.cluster.state.records.concurrency_key import Straggler
from molecule.model.naming import completion_signals
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime import workloads
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions.version_traits import SCHEDULED
from molecule.node.access.records import hold_records
from molecule.node.backup.ledger import ERASURE_KIND
from molecule.storage.row_types import PayloadRow
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_RESULT: Final = "result"

PayloadName = tuple[str, str]
"""The key of a stored payload: the execution ID and the kind of payload, such as `input`."""


class PayloadRows(Protocol):
    """The part of the state store that supplies payloads for these messages."""

    async def payloads(
        self, names: Sequence[PayloadName], *, upcoming: Iterable[PayloadName] = ()
    ) -> Mapping[PayloadName, PayloadRow]:
        """Return the rows of the named payloads, omitting those that do not exist.

        The store may read `upcoming` in advance, and iterates over it only before it first waits.
        """
        ...

    async def counted_writes(self, origin: str) -> Mapping[str, int] | None:
        """Return the writes by step that the finished executions with an origin have counted."""
        ...

    async def redriven_writes(self, latest: str) -> Mapping[str, int] | None:
        """Return the writes by step that the attempts at a dead letter have counted."""
        ...


async def counted_before(rows: PayloadRows, execution: Execution) -> Mapping[str, int] | None:
    """Return the writes that a repair may find done and must not count again, if they are known."""
    if execution.origin in ("", execution.id):
        return None
    if not execution.begins_at:
        return await rows.counted_writes(execution.origin)
    # Only after a failover can a redrive find a written row that no balance has.
    if execution.attempts > 1 and execution.progress and execution.progress.repair_of:
        return await rows.redriven_writes(execution.progress.repair_of)
    return None


def required_payloads(state: ClusterState, execution: Execution) -> list[PayloadName]:
    """Return the keys of the stored payloads that a worker needs to run `execution`."""
    slots = ["input"]
    if execution.sequence:
        slots.append("position")
    unconsumed = [item for item in execution.signals.values() if not item.consumed]
    slots += [signal_slot(item.id) for item in unconsumed]
    ended = [completion_signals.completed_execution(item.awaited.name) for item in unconsumed]
    names: list[PayloadName] = [(execution.id, slot) for slot in slots]
    names += [(one.id, "input") for one in shared_attempts.requests_of(state, execution)]
    return names + [(item, _RESULT) for item in ended if item]


def upcoming_inputs(state: ClusterState, execution: Execution) -> Iterator[PayloadName]:
    """Yield the keys of the inputs that wait for the concurrency key of `execution`, in order."""
    if (key := run_queues.key_of(execution)) is not None:
        for name in state.key_queues.get(key, ()):
            if state.executions[name].state is ExecutionState.PENDING:
                yield name, "input"


def run_message(
    state: ClusterState,
    rows: Mapping[PayloadName, PayloadRow],
    execution: Execution,
    counted_writes: Mapping[str, int] | None = None,
) -> w.RunExecution:
    """Return the message with which a worker starts or resumes `execution`.

    `rows` must contain the payloads listed by `required_payloads`.
    """
    environment = state.environments.get(execution.environment)
    version = run_queues.version_of(state, execution)
    deadline_ms = child_executions.deadline_ms(state, execution)
    is_awaited = _has_waiting_caller(state, execution)
    whole = child_executions.parent_or_self(state, execution)
    active = state.deployments.get((execution.environment, execution.process))
    is_replaced = active is not None and active.version != execution.version
    run = w.RunExecution(
        is_replaced=is_replaced,
        is_hold_released=is_replaced
        and hold_records.is_released(state, execution.environment, execution.process),
        execution=execution.id,
        token=execution.token,
        attempt=execution.attempts,
        process=execution.process,
        version=execution.version,
        environment=execution.environment,
        environment_digest=environment.digest if environment is not None else "",
        sequence=execution.sequence,
        open_intents=[_open_intent(intent) for intent in execution.intents.values()],
        submitted_at_ms=whole.accepted_at_ms,
        deadline_in_ms=max(1, deadline_ms - state.time_ms) if deadline_ms else 0,
        origin=execution.origin or execution.id,
        alone=execution.is_isolated or version.isolation == "process",
        cluster_time_ms=state.time_ms,
        careful=execution.is_isolated or execution.reason == "worker_died",
        begins_at=execution.begins_at,
        primary_lost_at_ms=data_loss_window.primary_lost_at_ms(state),
        restored_at_ms=state.generation.restored_at_ms,
        has_new_keys=data_loss_window.has_new_keys(state, execution),
        assume=execution.progress.assume if execution.progress is not None else "",
        cancelled=execution.is_cancelled,
        credentials_version=state.credentials_version,
        trace=execution.trace,
        erasure_serial=erasure_serial(state),
        may_repeat=unrecorded_requests.may_resend_requests(state, execution),
        batches=True,
        rules=state.rules_version,
        waits_for_targets=not is_awaited,
        protected=standby_protection.is_protected(state),
        counted_writes=counted_writes,
        has_counted_writes=counted_writes is not None,
    )
    run.may_share = shared_attempts.may_share(state, execution)
    for one in shared_attempts.requests_of(state, execution):
        row = rows.get((one.id, "input"))
        run.requests.add(execution=one.id, input=row and row.inline, trace=one.trace)
    if whole.progress:
        run.skipped.extend(whole.progress.skipped)
    run.keys_lost_at_ms, run.doubts_unknown_keys = data_loss_window.missing_keys(state, execution)
    if state.generation.number:
        lost_at_ms = run.keys_lost_at_ms
        run.reconciled_keys.extend(lost_keys.reconciled_names(state, whole.environment, lost_at_ms))
        if deployed := state.deployments.get((whole.environment, whole.process)):
            run.versions_lost_at_ms = deployed.versions_lost_at_ms
    run.writes_exclusively = writers.is_exclusive(state, execution)
    if age := whole.data_age:
        run.may_overwrite, run.set_aside_from = age.may_overwrite, age.set_aside_from
        run.input_ms = age.input_ms
    input_row = rows.get((execution.id, "input"))
    if input_row is not None:
        if input_row.inline is not None:
            run.input = input_row.inline
        else:
            run.input_ref.CopyFrom(stored_payload(input_row))
    run.workload = workloads.classify(
        version.traits,
        is_listener=version.listener is not None,
        is_awaited=is_awaited,
        has_large_input=bool(execution.input.digests),
    )
    if execution.sequence:
        position = rows.get((execution.id, "position"))
        if position is not None and position.inline is not None:
            run.position = position.inline
        elif position is not None:
            run.position_ref.CopyFrom(stored_payload(position))
    for signal in execution.signals.values():
        if not signal.consumed:
            arrived = _signal_message(rows[execution.id, signal_slot(signal.id)], signal)
            ended = completion_signals.completed_execution(signal.awaited.name)
            if ended is not None and (result := rows.get((ended, _RESULT))) is not None:
                arrived.result.CopyFrom(_payload(result))
            run.signals.append(arrived)
    return run


def _signal_message(row: PayloadRow, signal: Signal) -> w.SignalArrived:
    arrived = w.SignalArrived(
        id=signal.id,
        name=signal.awaited.name,
        correlation=signal.awaited.correlation,
        arrived_at_ms=signal.arrived_at_ms,
    )
    arrived.payload.CopyFrom(_payload(row))
    return arrived


def _payload(row: PayloadRow) -> c.Payload:
    return c.Payload(inline=row.inline) if row.inline is not None else stored_payload(row)


def stored_payload(row: PayloadRow) -> c.Payload:
    """Return a reference to a payload that is in the document store."""
    return c.Payload(stored=c.DocumentRef(digest=row.digest or "", size_bytes=row.size_bytes))


def _has_waiting_caller(state: ClusterState, execution: Execution) -> bool:
    """Return whether a client waits for this execution, or for one that waits for it."""
    to_visit, seen = [execution], {execution.id}
    while to_visit:
        current = child_executions.parent_or_self(state, to_visit.pop())
        if current.has_waiting_caller and not (current.progress and current.progress.answered):
            return True
        callers = {name for name in current.callers if name in state.executions} - seen
        seen |= callers
        to_visit += (state.executions[name] for name in callers)
    return False


def _open_intent(intent: Intent) -> w.OpenIntent:
    return w.OpenIntent(
        intent=c.Intent(
            effect_key=intent.effect_key,
            step=intent.step,
            document=intent.document,
            effect=intent.effect.value,
            target=intent.target,
            verifiable=intent.verifiable,
            request=c.DocumentRef(
                digest=intent.request_digest, size_bytes=intent.request_size_bytes
            ),
        ),
        resolution=intent.resolution,
        result=intent.result,
        token=intent.token,
    )


def missing_executions(
    node: Node, state: ClusterState, heartbeat: p.Heartbeat
) -> Iterator[Execution]:
    """Yield the executions that are assigned to the node but absent from its heartbeat."""
    held = {held.execution: held.token for held in heartbeat.held}
    for execution_id in node.held:
        execution = state.executions[execution_id]
        if held.get(execution_id) != execution.token:
            yield execution


def stop_messages(node: Node, state: ClusterState, heartbeat: p.Heartbeat) -> Iterator[p.ToAgent]:
    """Yield stop messages for the executions that the node should no longer run.

    These are the executions in the heartbeat that the node does not own or must release. A
    straggler (a finished execution whose worker may still be running) keeps its concurrency key
    until the node acknowledges the stop, so it gets a stop even if the heartbeat omits it.
    """
    stragglers = [straggler for straggler in state.stragglers.values() if straggler.node == node.id]
    yield from map(straggler_stop_message, stragglers)
    stopped = {(straggler.execution, straggler.token) for straggler in stragglers}
    for held in heartbeat.held:
        if (held.execution, held.token) in stopped:
            continue
        execution = state.executions.get(ExecutionId(held.execution))
        owned = (
            execution is not None and execution.token == held.token and held.execution in node.held
        )
        if (
            owned
            and execution is not None
            and (release := release_message(state, execution)) is not None
        ):
            yield release
        if not owned:
            yield p.ToAgent(
                stop=w.StopExecution(
                    execution=held.execution, token=held.token, reason="not_assigned"
                )
            )


def release_message(state: ClusterState, execution: Execution) -> p.ToAgent | None:
    """Return a request to release `execution` if it is cancelled or its process is frozen."""
    deployment = state.deployments.get((execution.environment, execution.process))
    mode = deployment.pause.mode if deployment is not None and deployment.pause is not None else ""
    if not mode and not execution.is_cancel_pending:
        return None
    stop = w.StopExecution(
        execution=execution.id,
        token=execution.token,
        reason="frozen" if mode else "cancelled",
        gives_back=True,
        at_once=mode == "stop",
    )
    return p.ToAgent(stop=stop)


def straggler_stop_message(straggler: Straggler) -> p.ToAgent:
    """Return a stop that the node must acknowledge before the concurrency key is released."""
    return p.ToAgent(
        stop=w.StopExecution(
            execution=straggler.execution, token=straggler.token, reason="has ended", key_waits=True
        )
    )


def trigger_activated_at_ms(state: ClusterState, deployment: Deployment) -> int:
    """Return when the active version, or an earlier one with the same schedule, became active.

    A version can be replaced before any node has started its schedule. Its successor must then
    fire the times that fell due in between.
    """
    since_ms = deployment.activated_at_ms
    traits = state.versions[deployment.process, deployment.version].traits
    schedule = next((trait for trait in traits if trait.startswith(SCHEDULED)), None)
    # After a rollback, the former versions do not directly precede the active one.
    if not (schedule and deployment.former and deployment.former[0].version == deployment.replaced):
        return since_ms
    for former in deployment.former:
        version = state.versions.get((deployment.process, former.version))
        if version is None or schedule not in version.traits:
            break
        since_ms = former.activated_at_ms
    return max(since_ms, deployment.trigger_since_ms)


def trigger_message(state: ClusterState, assigned: TriggerAssignment) -> w.RunTrigger:
    """Return the message with which a worker starts a trigger."""
    environment = state.environments.get(assigned.environment)
    deployment = state.deployments[assigned.environment, assigned.process]
    return w.RunTrigger(
        environment=assigned.environment,
        process=assigned.process,
        version=assigned.version,
        environment_digest=environment.digest if environment is not None else "",
        token=assigned.token,
        on_since_ms=deployment.trigger_since_ms,
        first_position=trigger_starts.position(state, (assigned.environment, assigned.process)),
        activated_at_ms=trigger_activated_at_ms(state, deployment),
        rules=state.rules_version,
        # A worker of the last release still reads these two fields.
        orders_writes=True,
        replicates_rows=True,
        credentials_version=state.credentials_version,
    )


def erasure_serial(state: ClusterState) -> int:
    """Return a number that changes with each erasure, or 0 if the cluster remembers none."""
    if not state.access.kinds.get(ERASURE_KIND):
        return 0
    # Each replica counts for itself, so the number also changes with the leader.
    return hash((state.epoch, state.access.serials.get(ERASURE_KIND, 0)))
