"""Encode and decode the snapshot rows of live and finished executions.

`state_encoder.py` and `state_decoder.py` list the tables, and the latter rebuilds the indexes.
"""

import sys
from typing import Final

from molecule.cluster.rules.write_order import writers
from molecule.cluster.snapshot import baseline_rows
from molecule.cluster.state import row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import (
    AwaitedSignal,
    CachedResult,
    Execution,
    Intent,
    Progress,
    Signal,
    WorkerCrash,
)
from molecule.cluster.state.records.queue_item import ItemKey
from molecule.model.effect import Effect
from molecule.model.naming.ids import (
    EffectKey,
    ExecutionId,
    GroupId,
    IdempotencyKey,
    Incarnation,
    NodeId,
    ProcessName,
    SignalId,
    Token,
    VersionId,
)
from molecule.model.runtime import destination_totals
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2, state_pb2
from molecule.wire.v1.write_log_pb2 import DataAge

_S: Final = ExecutionState


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a live execution; return None if it does not exist."""
    execution = state.executions.get(ExecutionId(key))
    if execution is None:
        return None
    return execution_row(execution).SerializeToString(deterministic=True)


def _intent_row(intent: Intent) -> state_pb2.IntentRow:
    return state_pb2.IntentRow(
        effect_key=intent.effect_key,
        step=intent.step,
        document=intent.document,
        effect=intent.effect.value,
        target=intent.target,
        request_digest=intent.request_digest,
        request_size_bytes=intent.request_size_bytes,
        verifiable=intent.verifiable,
        token=intent.token,
        recorded_at_ms=intent.recorded_at_ms,
        deadline_at_ms=intent.deadline_at_ms,
        resolution=intent.resolution,
        record=intent.record,
        result=intent.result,
    )


def _fill_progress(row: state_pb2.ProgressRow, progress: Progress) -> None:
    # A constructor would copy each nested message, and create a container for each empty list.
    row.sequence = progress.sequence
    row.steps = progress.steps
    row.dead_letters = progress.dead_letters
    row.documents_failed = progress.documents_failed
    row.caught_errors = progress.caught_errors
    row.tally = progress.tally
    row.resumed_at = progress.resumed_at
    row.reserves_keys = progress.reserves_keys
    if progress.repair_of or progress.skipped or progress.repeats_records:
        row.repair_of = progress.repair_of
        row.skipped.extend(progress.skipped)
        row.repeats_records = progress.repeats_records
    row.crashes = progress.crashes
    row.wait_number = progress.wait_number
    row.wait_until_ms = progress.wait_until_ms
    row.held_for = progress.held_for
    row.held_until_ms = progress.held_until_ms
    row.key_serial = progress.key_serial
    row.lost_with = progress.lost_with
    row.gate = progress.gate
    row.answered = progress.answered
    row.undo = progress.undo
    row.cancelled = progress.cancelled
    row.cancelled_token = progress.cancelled_token
    row.is_marked = progress.is_marked
    row.once_begun = progress.once_started
    row.assume = progress.assume
    row.is_unheard = progress.is_unheard
    row.parts_begun = progress.parts_started
    row.position.CopyFrom(row_codec.encode_summary(progress.position))
    for host, port, requests, sent_bytes in progress.sent_to:
        row.sent_to.add(host=host, port=port, requests=requests, sent_bytes=sent_bytes)
    if progress.last_death is not None:
        row.last_death.CopyFrom(_crash_row(progress.last_death))
    if progress.intents:
        row.intents.extend(_intent_row(intent) for intent in progress.intents.values())
    if progress.awaited:
        row.awaited.extend(
            commands_pb2.Awaited(name=entry.name, correlation=entry.correlation)
            for entry in progress.awaited
        )
    if progress.signals:
        row.signals.extend(_signal_row(signal) for signal in progress.signals.values())
    if progress.answers:
        row.answers.extend(
            state_pb2.AnswerRow(
                effect_key=key, answer=entry.answer, detail=entry.detail, confirmed=entry.confirmed
            )
            for key, entry in progress.answers.items()
        )
    if progress.claims:
        row.claims.extend(
            state_pb2.HeldClaimRow(claim=name, window_ms=window_ms)
            for name, window_ms in progress.claims.items()
        )
    if progress.items:
        row.items.extend(
            commands_pb2.QueueItem(queue=queue, serial=serial)
            for serial, queue in progress.items.items()
        )
    if progress.compared:
        row.compared.extend(baseline_rows.encode_comparisons(progress.compared))
    if progress.parts_open:
        row.parts_open.extend(progress.parts_open)


def _crash_row(death: WorkerCrash) -> state_pb2.DeathRow:
    return state_pb2.DeathRow(
        node=death.node,
        worker=death.worker,
        step=death.step,
        evidence=death.evidence,
        cause=death.cause,
        memory_bytes=death.memory_bytes,
        at_ms=death.at_ms,
        alone=death.alone,
    )


def _signal_row(signal: Signal) -> state_pb2.SignalRow:
    return state_pb2.SignalRow(
        id=signal.id,
        name=signal.awaited.name,
        correlation=signal.awaited.correlation,
        body_digest=signal.body_digest,
        payload=row_codec.encode_summary(signal.payload),
        arrived_at_ms=signal.arrived_at_ms,
        consumed=signal.consumed,
        choice=signal.choice,
        actor=signal.actor,
    )


def execution_row(execution: Execution) -> state_pb2.ExecutionRow:
    """Return the protobuf row of an execution."""
    row = state_pb2.ExecutionRow(
        id=execution.id,
        environment=execution.environment,
        process=execution.process,
        version=execution.version,
        idempotency_key=execution.idempotency_key,
        body_digest=execution.body_digest,
        concurrency_key=execution.concurrency_key,
        group=execution.group,
        origin=execution.origin,
        actor=execution.actor,
        token_owner=execution.token_owner,
        has_waiting_caller=execution.has_waiting_caller,
        record_label=execution.record_label,
        file=execution.file,
        carrier=execution.carrier,
        data_age=DataAge(**execution.data_age._asdict()) if execution.data_age else None,
        track=row_codec.encode_labels(execution.track) if execution.track else None,
        input=row_codec.encode_summary(execution.input),
        priority=execution.priority,
        accepted_at_ms=execution.accepted_at_ms,
        deadline_at_ms=execution.deadline_at_ms,
        expires_at_ms=execution.expires_at_ms,
        is_late=execution.is_late,
        trace=execution.trace,
        key_kept_ms=execution.key_kept_ms,
        is_rerunnable=execution.is_rerunnable,
        item_queue=execution.item_key.queue if execution.item_key else "",
        item_key=execution.item_key.key if execution.item_key else "",
        lasting_effects=execution.lasting_effects,
        begins_at=execution.begins_at,
        accepted_serial=execution.accepted_serial,
        state=execution.state.value,
        ready_serial=execution.ready_serial,
        node=execution.node,
        incarnation=execution.incarnation,
        token=execution.token,
        token_ended=execution.token_ended,
        attempts=execution.attempts,
        changed_at_ms=execution.changed_at_ms,
        started_at_ms=execution.started_at_ms,
        timeline_rows=execution.timeline_rows,
        reason=execution.reason,
        depth=execution.depth,
        callers=execution.callers or None,
    )
    if execution.progress is not None:
        _fill_progress(row.progress, execution.progress)
    return row


def encode_ended(state: ClusterState, key: str) -> bytes | None:
    """Encode the record of a finished execution; return None if it has expired."""
    ended = state.ended.get(ExecutionId(key))
    if ended is None:
        return None
    return row_codec.encode_ended(ended)


def _decode_intent(row: state_pb2.IntentRow) -> Intent:
    return Intent(
        effect_key=EffectKey(row.effect_key),
        step=row.step,
        document=row.document,
        effect=Effect(row.effect),
        target=row.target,
        request_digest=row.request_digest,
        request_size_bytes=row.request_size_bytes,
        verifiable=row.verifiable,
        token=Token(row.token),
        recorded_at_ms=row.recorded_at_ms,
        deadline_at_ms=row.deadline_at_ms,
        resolution=row.resolution,
        record=row.record,
        result=row.result,
    )


def _decode_progress(row: state_pb2.ProgressRow) -> Progress:
    return Progress(
        sequence=row.sequence,
        position=row_codec.decode_summary(row.position),
        intents={EffectKey(intent.effect_key): _decode_intent(intent) for intent in row.intents},
        steps=row.steps,
        dead_letters=row.dead_letters,
        documents_failed=row.documents_failed,
        caught_errors=row.caught_errors,
        tally=row.tally,
        resumed_at=row.resumed_at,
        reserves_keys=row.reserves_keys,
        repair_of=row.repair_of,
        skipped=tuple(row.skipped),
        repeats_records=row.repeats_records,
        crashes=row.crashes,
        wait_number=row.wait_number,
        wait_until_ms=row.wait_until_ms,
        held_for=NodeId(row.held_for),
        held_until_ms=row.held_until_ms,
        key_serial=row.key_serial,
        lost_with=row.lost_with,
        gate=row.gate,
        answered=row.answered,
        undo=row.undo,
        cancelled=row.cancelled,
        cancelled_token=Token(row.cancelled_token),
        is_marked=row.is_marked,
        once_started=row.once_begun,
        last_death=_decode_crash(row.last_death) if row.HasField("last_death") else None,
        awaited=tuple(AwaitedSignal(entry.name, entry.correlation) for entry in row.awaited),
        signals={SignalId(signal.id): _decode_signal(signal) for signal in row.signals},
        answers={
            EffectKey(entry.effect_key): CachedResult(entry.answer, entry.detail, entry.confirmed)
            for entry in row.answers
        },
        claims={entry.claim: entry.window_ms for entry in row.claims},
        items={entry.serial: entry.queue for entry in row.items},
        compared=baseline_rows.decode_comparisons(row.compared),
        assume=row.assume,
        is_unheard=row.is_unheard,
        parts_started=row.parts_begun,
        parts_open=tuple(row.parts_open),
        sent_to=destination_totals.merge(row.sent_to),
    )


def _decode_crash(row: state_pb2.DeathRow) -> WorkerCrash:
    return WorkerCrash(
        node=NodeId(row.node),
        worker=row.worker,
        step=row.step,
        evidence=row.evidence,
        cause=row.cause,
        memory_bytes=row.memory_bytes,
        at_ms=row.at_ms,
        alone=row.alone,
    )


def _decode_signal(row: state_pb2.SignalRow) -> Signal:
    return Signal(
        id=SignalId(row.id),
        awaited=AwaitedSignal(row.name, row.correlation),
        body_digest=row.body_digest,
        payload=row_codec.decode_summary(row.payload),
        arrived_at_ms=row.arrived_at_ms,
        consumed=row.consumed,
        choice=row.choice,
        actor=row.actor,
    )


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load a live execution from its row."""
    row = state_pb2.ExecutionRow.FromString(value)
    # Share equal values from the start. Memory that is freed after loading stays with the process.
    accepted_at_ms = row.accepted_at_ms
    state.executions[ExecutionId(key)] = Execution(
        id=ExecutionId(key),
        environment=sys.intern(row.environment),
        process=ProcessName(sys.intern(row.process)),
        version=VersionId(sys.intern(row.version)),
        idempotency_key=IdempotencyKey(row.idempotency_key),
        body_digest=row.body_digest,
        concurrency_key=sys.intern(row.concurrency_key),
        group=GroupId(sys.intern(row.group)),
        origin=row.origin,
        actor=sys.intern(row.actor),
        token_owner=sys.intern(row.token_owner),
        has_waiting_caller=row.has_waiting_caller,
        record_label=row.record_label,
        file=row.file,
        carrier=ExecutionId(row.carrier),
        data_age=writers.decode_age(row.data_age) if row.HasField("data_age") else None,
        track=tuple((sys.intern(pair.name), pair.value) for pair in row.track),
        input=row_codec.decode_summary(row.input),
        priority=row.priority,
        accepted_at_ms=accepted_at_ms,
        deadline_at_ms=row.deadline_at_ms,
        expires_at_ms=row.expires_at_ms,
        is_late=row.is_late,
        trace=row.trace,
        key_kept_ms=row.key_kept_ms,
        is_rerunnable=row.is_rerunnable,
        item_key=ItemKey(row.item_queue, row.item_key) if row.item_key else None,
        lasting_effects=row.lasting_effects,
        begins_at=sys.intern(row.begins_at),
        accepted_serial=row.accepted_serial,
        state=_S(row.state),
        ready_serial=row.ready_serial,
        node=NodeId(row.node),
        incarnation=Incarnation(row.incarnation),
        token=Token(row.token),
        token_ended=Token(row.token_ended),
        attempts=row.attempts,
        changed_at_ms=accepted_at_ms if row.changed_at_ms == accepted_at_ms else row.changed_at_ms,
        started_at_ms=row.started_at_ms,
        timeline_rows=row.timeline_rows,
        reason=row.reason,
        depth=row.depth,
        callers=tuple(ExecutionId(caller_id) for caller_id in row.callers),
        progress=_decode_progress(row.progress) if row.HasField("progress") else None,
    )


def restore_ended(state: ClusterState, key: str, value: bytes) -> None:
    """Load the record of a finished execution from its row."""
    state.ended[ExecutionId(key)] = row_codec.decode_ended(key, value)
