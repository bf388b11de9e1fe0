"""Build the messages that instruct a node to start or stop executions and triggers.

The log is the source of truth for assignments; a message only announces one quickly. Each heartbeat
is compared with the state, which repairs any lost message.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, Protocol

from molecule.cluster import parts, queues, unheard
from molecule.cluster.concurrency import Straggler
from molecule.cluster.documents import signal_slot
from molecule.cluster.execution import Execution, Intent, Signal
from molecule.cluster.state import ClusterState, Node, TriggerAssignment
from molecule.model import dispatches
from molecule.model.ids import ExecutionId, ProcessName
from molecule.storage.rows import PayloadRow
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_RESULT: Final = "result"

PayloadName = tuple[str, str]
"""The key of a payload: the execution ID and the slot name."""


class PayloadRows(Protocol):
    """The part of the state store that supplies payloads for these messages."""

    async def payloads(self, names: Sequence[PayloadName]) -> Mapping[PayloadName, PayloadRow]:
        """Return the rows of the given slots, omitting slots that are empty."""
        ...


def needed(execution: Execution) -> list[PayloadName]:
    """Return the payload slots that `run_message` needs for `execution`."""
    slots = ["input"]
    if execution.sequence:
        slots.append("position")
    kept = [one for one in execution.signals.values() if not one.consumed]
    slots += [signal_slot(one.id) for one in kept]
    ended = [dispatches.execution_of(one.awaited.name) for one in kept]
    names: list[PayloadName] = [(execution.id, slot) for slot in slots]
    return names + [(one, _RESULT) for one in ended if one]


def run_message(
    state: ClusterState, found: Mapping[PayloadName, PayloadRow], execution: Execution
) -> w.RunExecution:
    """Return the message with which a worker starts or resumes `execution`.

    `rows` must contain the payloads listed by `required_payloads`.
    """
    environment = state.environments.get(execution.environment)
    version = queues.version_of(state, execution)
    deadline_ms = parts.deadline_ms(state, execution)
    run = w.RunExecution(
        execution=execution.id,
        token=execution.token,
        attempt=execution.attempts,
        process=execution.process,
        version=execution.version,
        environment=execution.environment,
        environment_digest=environment.digest if environment is not None else "",
        sequence=execution.sequence,
        open_intents=[_open_intent(intent) for intent in execution.intents.values()],
        submitted_at_ms=parts.whole(state, execution).accepted_at_ms,
        deadline_in_ms=max(1, deadline_ms - state.time_ms) if deadline_ms else 0,
        origin=execution.origin or execution.id,
        alone=execution.is_alone or version.isolation == "process",
        cluster_time_ms=state.time_ms,
        careful=execution.is_alone or execution.reason == "worker_died",
        begins_at=execution.begins_at,
        assume=execution.progress.assume if execution.progress is not None else "",
        cancelled=execution.is_cancelled,
        credentials_version=state.credentials_version,
        trace=execution.trace,
        may_repeat=unheard.may_repeat(state, execution),
    )
    given = found.get((execution.id, "input"))
    if given is not None:
        if given.inline is not None:
            run.input = given.inline
        else:
            run.input_ref.CopyFrom(stored_payload(given))
    if execution.sequence:
        position = found.get((execution.id, "position"))
        if position is not None and position.inline is not None:
            run.position = position.inline
        elif position is not None:
            run.position_ref.CopyFrom(stored_payload(position))
    for signal in execution.signals.values():
        if not signal.consumed:
            arrived = _signal(found[execution.id, signal_slot(signal.id)], signal)
            ended = dispatches.execution_of(signal.awaited.name)
            if ended is not None and (result := found.get((ended, _RESULT))) is not None:
                arrived.result.CopyFrom(_payload(result))
            run.signals.append(arrived)
    return run


def _signal(kept: PayloadRow, signal: Signal) -> w.SignalArrived:
    arrived = w.SignalArrived(
        id=signal.id,
        name=signal.awaited.name,
        correlation=signal.awaited.correlation,
        arrived_at_ms=signal.arrived_at_ms,
    )
    arrived.payload.CopyFrom(_payload(kept))
    return arrived


def _payload(row: PayloadRow) -> c.Payload:
    return c.Payload(inline=row.inline) if row.inline is not None else stored_payload(row)


def stored_payload(row: PayloadRow) -> c.Payload:
    """Return a reference to a payload that is in the document store."""
    return c.Payload(stored=c.DocumentRef(digest=row.digest or "", size_bytes=row.size_bytes))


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
        token=intent.token,
    )


def missing(node: Node, state: ClusterState, beat: p.Heartbeat) -> Iterator[Execution]:
    """Yield the executions that are assigned to the node but absent from its heartbeat."""
    held = {held.execution: held.token for held in beat.held}
    for execution_id in node.held:
        execution = state.executions[execution_id]
        if held.get(execution_id) != execution.token:
            yield execution


def surplus(node: Node, state: ClusterState, beat: p.Heartbeat) -> Iterator[p.ToAgent]:
    """Yield stop messages for the executions that the node should no longer run.

    These are the executions in the heartbeat that the node does not own or must release. A
    straggler (a finished execution whose worker may still be running) keeps its concurrency key
    until the node acknowledges the stop, so it gets a stop even if the heartbeat omits it.
    """
    late = [one for one in state.stragglers.values() if one.node == node.id]
    yield from map(last_word, late)
    asked = {(one.execution, one.token) for one in late}
    for held in beat.held:
        if (held.execution, held.token) in asked:
            continue
        execution = state.executions.get(ExecutionId(held.execution))
        owned = (
            execution is not None and execution.token == held.token and held.execution in node.held
        )
        if owned and execution is not None and (asks := giving_back(state, execution)) is not None:
            yield asks
        if not owned:
            yield p.ToAgent(
                stop=w.StopExecution(
                    execution=held.execution, token=held.token, reason="not_assigned"
                )
            )


def giving_back(state: ClusterState, execution: Execution) -> p.ToAgent | None:
    """Return a request to release `execution` if it is cancelled or its process is frozen."""
    deployment = state.deployments.get((execution.environment, execution.process))
    mode = deployment.pause.mode if deployment is not None and deployment.pause is not None else ""
    if not mode and not execution.is_to_be_given_back:
        return None
    stop = w.StopExecution(
        execution=execution.id,
        token=execution.token,
        reason="frozen" if mode else "cancelled",
        gives_back=True,
        at_once=mode == "stop",
    )
    return p.ToAgent(stop=stop)


def last_word(late: Straggler) -> p.ToAgent:
    """Return a stop that the node must acknowledge before the concurrency key is released."""
    return p.ToAgent(
        stop=w.StopExecution(
            execution=late.execution, token=late.token, reason="has ended", key_waits=True
        )
    )


def _trigger_message(state: ClusterState, assigned: TriggerAssignment) -> w.RunTrigger:
    environment = state.environments.get(assigned.environment)
    deployment = state.deployments[assigned.environment, assigned.process]
    return w.RunTrigger(
        environment=assigned.environment,
        process=assigned.process,
        version=assigned.version,
        environment_digest=environment.digest if environment is not None else "",
        token=assigned.token,
        on_since_ms=deployment.trigger_since_ms,
        activated_at_ms=deployment.activated_at_ms,
        credentials_version=state.credentials_version,
    )


def triggers(node: Node, state: ClusterState, beat: p.Heartbeat) -> Iterator[p.ToAgent]:
    """Yield the starts and stops that align the node's triggers with its assignments."""
    held = {(one.environment, one.process): one.token for one in beat.triggers}
    for name, assigned in state.triggers.items():
        mine = assigned.node == node.id and assigned.incarnation == node.incarnation
        if mine and held.get(name) != assigned.token:
            yield p.ToAgent(run_trigger=_trigger_message(state, assigned))
    for one in beat.triggers:
        current = state.triggers.get((one.environment, ProcessName(one.process)))
        if current is None or current.token != one.token or current.node != node.id:
            yield p.ToAgent(
                stop_trigger=w.StopTrigger(
                    environment=one.environment, process=one.process, token=one.token
                )
            )
