"""Run operations: prepare each request, commit what it needs, send it and handle the reply.

When a request may be sent depends on its effect:

* `pure`: after the results of earlier effects are committed.
* `idempotent`: after every external result it may depend on is committed, so that a repeat sends
  the same bytes. Up to `effects_per_checkpoint_max` requests are sent between two checkpoints.
* `once`: after its own intent is committed, together with all of the above. In a list, one
  commit may hold several intents; see `batching/intent_groups.py`.

Invariant: a `once` request is sent again only if it is known not to have happened.
"""

from collections.abc import Collection
from dataclasses import replace
from functools import partial
from typing import Any

from molecule.component.clients.dispatch_client import ExecutionStarted
from molecule.component.clients.queue_clients import ComparedList, TakenItems
from molecule.component.contract import FailedRecord, Reply, Request
from molecule.component.http.paging import page_key
from molecule.data.lists.document_lists import DocumentList
from molecule.data.record_journal.journal import Kind
from molecule.definition.process.model import OnError, OutputMode
from molecule.engine.accounting import failures as failure_accounting
from molecule.engine.accounting import timeline
from molecule.engine.flow import (
    located_rows,
    record_marks,
    record_names,
    selection,
    step_contexts,
    step_outcomes,
    write_results,
)
from molecule.engine.flow.failures import (
    compensation,
    connection_errors,
    dead_letter_parents,
    error_catching,
    unknown_results,
)
from molecule.engine.operations import (
    dispatch_results,
    file_path_conflicts,
    in_doubt,
    key_lifetimes,
    operation_progress,
    outages,
    record_keys,
    refused_records,
    request_accounting,
    request_deadlines,
    resends,
    restored_writes,
    retries,
    shared_effect_keys,
    single_reads,
    source_checks,
    waits,
    write_facts,
)
from molecule.engine.operations.batching import (
    batch_lookups,
    batch_writes,
    intent_groups,
    joint_rows,
    joint_writes,
    loop_batches,
    rejected_rows,
    saved_results,
    table_writes,
)
from molecule.engine.operations.in_doubt import EffectOutcome
from molecule.engine.protocol.events import (
    OpenIntent,
    RequestDelayed,
    RequestFailed,
    RequestHeld,
    RequestPerformed,
    RequestsPrepared,
)
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest, PrepareRequests
from molecule.engine.protocol.rejected_records import JointReply
from molecule.engine.recovery import (
    ledger_keys,
    partial_deliveries,
    repeated_changes,
    resume_points,
)
from molecule.engine.state.frames import (
    NO_KEY,
    Batching,
    Compensation,
    Effects,
    Joint,
    Prepared,
    Sequence,
    Stage,
    tentative_loop,
)
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import progress, windows
from molecule.formats.reported_rows import LocatedReply
from molecule.model.document import Document, count_documents, is_batch
from molecule.model.effect import PARTIAL_CODES, Effect, ErrorClass
from molecule.model.records.record_keys import Ending, Refusal, Verdict
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.types.field_types import (
    NO_TYPES,
    FieldTypes,
)

_DETAIL_LENGTH_MAX = 1_000
_WARNING = "; warning: "


def proceed(run: Run, frame: Effects) -> None:
    """Continue with the next document, or complete the step if none is left."""
    while True:
        if frame.sequence.dropped or frame.next >= len(frame.sequence.documents.items):
            break
        if not frame.batch and frame.batching is not None:
            if error_catching.has_failed_input(frame.sequence, _current(frame)):
                failure_accounting.on_diverted(run, frame.sequence)
                frame.next += 1
                continue
            if _start_batch(run, frame, frame.batching):
                return
        if not frame.batch:
            if is_batch(_current(frame)) or _has_loose_outputs(run, frame):
                run.with_batches(frame.node, partial(_next_window, run, frame))
                return
            if run.only_verifies == frame.node.path:
                frame.refusal = Refusal(Verdict.SENT, run.facts.origin)
                in_doubt.start_verify(run, frame)
                return
            _prepare(run, frame)
            if frame.stage is Stage.PREPARING:
                return
        item = frame.batch[0]
        if error_catching.has_failed_input(frame.sequence, item.document):
            failure_accounting.on_diverted(run, frame.sequence)
            operation_progress.finish_document(frame, [])
        elif item.request is None:
            request_accounting.count(run, frame, "bypassed")
            operation_progress.finish_document(frame, [item.document])
        elif isinstance(item.request, Failure):
            if not _fail_document(run, frame, item.document, item.request):
                return
        elif item.values is not None or frame.joint not in (None, Joint.UNSENT):
            if not _apply_known_outcome(run, frame, item):
                return
        else:
            _start_request(run, frame, item.document, item.request)
            return
    if not frame.sequence.dropped:
        operation_progress.complete(run, frame)


def _apply_known_outcome(run: Run, frame: Effects, item: Prepared) -> bool:
    """Finish a document that an earlier request covered; return False if the whole step fails."""
    operation_progress.count_result(run, frame)
    if isinstance(frame.joint, Failure):
        return _fail_document(run, frame, item.document, frame.joint)
    if frame.joint is Joint.ABANDONED:
        _dead_letter_abandoned(run, frame)
        return True
    if frame.joint is Joint.WRITTEN:
        item.values = frame.node.component.values_for(item.request)
    request_accounting.on_reply(run, frame, Reply())
    return _apply_values(run, frame, item.values, item.types)


def _current(frame: Effects) -> Document:
    return frame.sequence.documents.items[frame.next]


def _start_batch(run: Run, frame: Effects, state: Batching) -> bool:
    """Start a request for several documents; return False if the next document goes alone."""
    request = batch_writes.next_request(run, frame, state)
    if request is None:
        return False
    frame.needs, frame.request = batch_writes.needs(run, state), request
    frame.key = step_contexts.generated_key(run, frame.sequence, frame.node, _current(frame).id)
    repeated_changes.on_batch_started(run, frame, batch_writes.current(frame))
    send(run, frame)
    return True


def _has_loose_outputs(run: Run, frame: Effects) -> bool:
    is_loose = windows.is_loose(run, frame.sequence, frame.outputs)
    return is_loose and not dispatch_results.awaits_executions(frame.node)


def _next_window(run: Run, frame: Effects) -> None:
    """Pack the output so far, load the next documents if they are in a batch, and continue."""
    # A window of large documents is full long before it is long.
    if windows.is_loose(run, frame.sequence, frame.outputs, 0 if frame.batching else 1):
        frame.outputs, frame.unchanged = windows.packed(run, frame.outputs), 0
    if is_batch(_current(frame)):
        windows.load_requests(run, frame)
    # Continuing here would nest one call for each window whose documents all bypass the step.
    run.resumable.append(frame)


def resume(run: Run, frame: Effects) -> None:
    """Resume a restored operation with its in-flight effect, or with the next document."""
    restored_writes.guard(run, frame)
    if run.facts.may_have_sent_since(frame.known_after_restore_ms):
        frame.is_known_not_done = False
    waits.recheck_gate(frame)
    frame.started_at_ms = frame.started_at_ms or run.now_ms
    # An attempt that was handed back has saved its last group without the intents.
    frame.intended = {key: later for key, later in frame.intended.items() if key in run.open}
    if frame.request is not None:
        record_keys.restore(run, frame)
    intent = run.open.get(frame.key) if frame.key else None
    if intent is not None:
        _resolve(run, frame, intent)
    elif frame.request is None or frame.sequence.dropped:
        frame.stage = Stage.IDLE
        proceed(run, frame)
    else:
        send(run, frame)


def on_prepared(run: Run, frame: Effects, event: RequestsPrepared) -> None:
    """Fill the prepared requests into the batch, skipping documents that bypass the step."""
    requests = iter(event.requests)
    frame.duration_us += event.duration_us
    for item in frame.batch:
        if isinstance(item.request, Request):
            item.request = next(requests)
    file_path_conflicts.claim_batch(run, frame)
    frame.stage = Stage.IDLE
    proceed(run, frame)


def send(run: Run, frame: Effects) -> None:
    """Send the current request as soon as everything it depends on is committed."""
    if run.facts.assume == "verify" or (
        run.facts.primary_lost_at_ms and restored_writes.may_have_lost_key(run, frame)
    ):
        restored_writes.delay_verification(run, frame)
    if frame.due_ms > run.now_ms:
        waits.hold(run, frame, until_ms=frame.due_ms, reason=frame.held_by)
        return
    frame.due_ms = 0
    if (
        run.source_rows
        and batch_writes.checks_each_row(run, frame)
        and source_checks.is_late(run, frame)
    ):
        # Each row must be compared with its source before it is sent.
        has_several, frame.batching = bool(batch_writes.current(frame)), None
        if has_several:
            frame.stage, frame.key, frame.request = Stage.IDLE, NO_KEY, None
            run.resumable.append(frame)
            return
    if run.source_rows and (obstacle := source_checks.holds_back_request(run, frame)):
        intent_groups.end(run, has_failed=True)
        if isinstance(obstacle, Failure):
            source_checks.set_aside(run, frame.sequence, _current(frame), obstacle)
            operation_progress.count_result(run, frame)
            operation_progress.finish_document(frame, [])
            run.resumable.append(frame)
        return
    if run.process.definition.progress.receivers:
        ledger_keys.announce(run, frame)
    is_committed = frame.needs <= run.progress.committed
    if is_committed and (not frame.needs_intent or intent_groups.take(run, frame)):
        perform(run, frame)
        return
    frame.stage = Stage.WANTS_COMMIT
    frame.committing = 0
    run.waiting.append(frame)
    # A commit that is already in flight may cover everything this request waits for.
    is_covered = not frame.needs_intent and frame.needs <= run.progress.checkpointed
    run.wants_commit = run.wants_commit or not is_covered


def perform(run: Run, frame: Effects) -> None:
    """Send the current request now."""
    request = frame.request
    if request is None:
        return
    if run.refusals and frame.needs_intent and (refusal := run.refusals.get(frame.key)):
        _on_refused(run, frame, refusal)
        return
    if frame.needs_intent and not frame.is_known_not_done:
        if frame.may_be_done and frame.node.polls_outcome:
            _mark_in_doubt(run, frame, is_fresh=True)
            return
        if restored_writes.may_have_happened(run, frame):
            _resolve_after_restore(run, frame)
            return
    may_repeat = _may_repeat(run, frame)
    if (may_repeat or frame.node.effect_key is not None) and key_lifetimes.has_passed(run, frame):
        _on_key_expired(run, frame)
        return
    frame.stage = Stage.PERFORMING
    key_scope = batch_writes.single_key_scope(run, frame, may_repeat=may_repeat)
    if run.held.repeats and (inherited := ledger_keys.inherited(run, frame)):
        (key_scope, frame.key), may_repeat = inherited, True
    write = batch_writes.describe(run, frame) if frame.batching is not None else None
    keys = table_writes.upcoming_keys(run, frame) if table_writes.writes_ahead(frame) else None
    count = None if keys is None else len(keys)
    upcoming = operation_progress.upcoming(run, frame, count) if len(frame.batch) > 1 else []
    frame.waits_for_target = outages.may_wait(run, frame)
    run.call(
        frame,
        PerformRequest(
            run.next_number(),
            frame.node,
            request,
            page_key(frame.key, frame.pages.count) if frame.pages else frame.key,
            request_deadlines.timeout_ms(run, frame),
            frame.tries,
            may_repeat and frame.node.effect is Effect.IDEMPOTENT,
            write,
            key_scope,
            operation_progress.unbatched_values(run, frame),
            tuple(later for _, later in upcoming) if upcoming else (),
            checks_each_row=write is not None and batch_writes.checks_each_row(run, frame),
            saves_results=write is not None and batch_writes.saves_results(run, frame.node),
            is_known_not_done=frame.is_known_not_done,
            joint=joint_writes.describe(run, frame, request),
            upcoming_keys=keys or (),
            waits_for_target=frame.waits_for_target,
            outage=frame.outage,
            wait_limits=outages.wait_limits(run, frame),
            later=outages.later_requests(run, frame) if frame.outage else (),
            facts=write_facts.describe(run, frame),
            block=write_facts.block_input(run, frame) if frame.node.members else None,
            following=operation_progress.following_reads(run, frame),
            table_questions=loop_batches.table_questions(run, frame),
        ),
    )


def _on_key_expired(run: Run, frame: Effects) -> None:
    """Commit an intent for a request that is no longer safe to repeat, and leave it in doubt."""
    if frame.needs_intent:
        frame.failed = key_lifetimes.doubt(frame.node)
        # An earlier try may still be in flight, so only a later owner may run `verify`.
        _mark_in_doubt(run, frame, is_fresh=True)
    else:
        # An execution that is in doubt shows no error, so the timeline gives the reason.
        timeline.record_failure(run, frame, key_lifetimes.doubt(frame.node))
        key_lifetimes.guard(frame)
        send(run, frame)


def _on_refused(run: Run, frame: Effects, refusal: Refusal) -> None:
    """Continue without sending the current request, which its record's key rules out."""
    if refused_records.was_given_up(frame, refusal):
        intent_groups.end(run, has_failed=True)
        # This concerns only the unsent request. The key keeps its unknown outcome.
        run.confirm(frame.key, "failed_definitely")
        operation_progress.count_result(run, frame)
        _abandon(run, frame)
        return
    if refusal.verdict is Verdict.IN_DOUBT:
        intent_groups.end(run, has_failed=True)
        why = f"execution {refusal.execution} may have sent the request for this record"
        frame.failed = Failure(ErrorClass.TRANSIENT_UNKNOWN, "in_doubt", why, frame.node.path)
        _mark_in_doubt(run, frame, is_fresh=True)
        return
    # A delayed copy of the command may still be granted, and must not leave an effect in doubt.
    run.confirm(frame.key, "failed_definitely")
    if refusal.verdict is Verdict.HELD:
        intent_groups.end(run, has_failed=True)
        refused_records.wait(run, frame)
        return
    if refused_records.asks_for_result(frame, refusal):
        intent_groups.end(run, has_failed=True)
        frame.refusal = refusal
        in_doubt.start_verify(run, frame)
    else:
        _finish_refused(run, frame, refusal, None)


def _finish_refused(run: Run, frame: Effects, refusal: Refusal, verified: Reply | None) -> None:
    frame.refusal, frame.verify_tries = None, {}
    operation_progress.count_result(run, frame)
    if frame.sequence.dropped:
        frame.stage, frame.key, frame.request = Stage.IDLE, NO_KEY, None
        return
    outputs = refused_records.outputs(run, frame, refusal, verified)
    if not isinstance(outputs, Failure):
        operation_progress.finish_document(frame, outputs)
    else:
        is_alone = refused_records.fails_alone(run, frame, outputs)
        if not _fail_document(run, frame, _current(frame), outputs, is_alone=is_alone):
            return
    run.resumable.append(frame)


def _may_repeat(run: Run, frame: Effects) -> bool:
    """Return True if this request may have been sent before.

    Requests that a lost owner sent after its last checkpoint are unknown. That owner ran concurrent
    work in its own order, so every later request may be a repeat. The same holds for a retried
    execution and for one restored from a backup.
    """
    facts = run.facts
    is_new_try = facts.origin != (facts.part_of or facts.execution)
    return frame.may_be_done or run.may_repeat or is_new_try or bool(facts.assume)


def _resolve_after_restore(run: Run, frame: Effects) -> None:
    """Resolve a `once` effect that may have happened in the data-loss window of a restore.

    The effect is taken as done if the execution's `assume` setting is `done`. Otherwise `verify`
    decides, or the effect is in doubt if the step has no `verify`.
    """
    if run.facts.assume == "done":
        run.confirm(frame.key, "verified_done")
        _act_on(run, frame, EffectOutcome.HAPPENED, "")
    elif not in_doubt.start_verify(run, frame):
        _act_on(
            run,
            frame,
            EffectOutcome.UNKNOWN,
            "the effect may have happened before the cluster was restored",
        )


def on_performed(run: Run, frame: Effects, event: RequestPerformed) -> None:
    """Handle a successful reply from the target system."""
    operation_progress.time_reply(frame, event.duration_us)
    outages.end(run, frame)
    if run.source_rows:
        source_checks.on_performed(run, frame)
    _record_detail(frame, event.reply.detail)
    run.quoted.update(event.quoted)
    for loop, is_independent in event.table_answers:
        run.independent_tables[loop, frame.node.connection or ""] = is_independent
    for key in event.reply.cluster_effects:
        run.confirm(key, "sent")
        run.wants_commit = True
    operation_progress.count_result(run, frame)
    if frame.batching is not None and frame.batching.span:
        _on_batch_written(run, frame, frame.batching, event)
        return
    if isinstance(event.reply, JointReply):
        _finish_joint(run, frame, event.reply)
        return
    joint_writes.share(run, frame, Joint.WRITTEN)
    request_accounting.on_reply(run, frame, event.reply)
    if answered := event.reply.upcoming:
        for at, (item, _) in enumerate(operation_progress.upcoming(run, frame, len(answered))):
            item.values = answered[at]
            item.types = event.reply.upcoming_types.get(at, event.reply.types)
            if operation_progress.is_reply_retained(frame):
                run.confirm(table_writes.effect_key(run, frame, item), "sent")
    if event.has_earlier:
        operation_progress.drop_unbatched_values(frame)
    if frame.batching is not None and run.load is not None and frame.node.effect is not Effect.PURE:
        run.load.written += 1
    if event.reply.failed_records and not frame.sequence.dropped:
        document = record_keys.on_items_refused(run, frame, event.reply)
        step_outcomes.dead_letter_records(run, frame.sequence, document, event.reply.failed_records)
    if event.reply.next_request is not None and not frame.sequence.dropped:
        if frame.pages is None:
            record_keys.report(run, frame, Ending.STARTED)
        if frame.needs_intent and frame.node.polls_outcome:
            run.confirm(frame.key, "sent")
        operation_progress.add_page(run, frame, event.reply.values, event.reply.next_request)
        if event.reply.commit_first:
            frame.needs = run.progress.results
        if event.reply.next_delay_ms:
            frame.due_ms, frame.held_by = run.now_ms + event.reply.next_delay_ms, WaitReason.RETRY
        send(run, frame)
        return
    values = operation_progress.with_earlier_pages(frame, event.reply.values)
    progress.count_read(run, frame, values)
    if frame.needs_intent or operation_progress.is_reply_retained(frame):
        run.confirm(frame.key, "sent")
    if frame.record is not None:
        record_keys.on_done(run, frame, event.reply, values)
    compensation.register_effect(run, frame, values, event.reply.types)
    if isinstance(event.reply, TakenItems) and event.reply.is_older:
        # The cluster stores this, so later owners start with the same assumption.
        run.facts = replace(run.facts, assume=run.facts.assume or "verify", has_new_keys=True)
    elif isinstance(event.reply, ComparedList):
        repeated_changes.on_compared(run, frame.node, event.reply.repeats)
        frame.question = event.reply.question
    if frame.sequence.dropped:
        outputs = resume_points.late_outputs(run, frame, event.reply, values)
        _finish_answered(run, frame, outputs)
        if event.reply.upcoming and table_writes.writes_ahead(frame):
            operation_progress.finish_written_ahead(frame)
        return
    if event.reply.ends:
        request_accounting.on_output(run, frame, ())
        step_outcomes.mark_lost(
            frame.sequence, frame.sequence.documents[frame.next], is_wanted=True
        )
        operation_progress.finish_document(frame, [])
        proceed(run, frame)
        return
    if isinstance(event.reply, ExecutionStarted) and event.reply.waits:
        frame.started[frame.sequence.documents[frame.next].id] = event.reply.execution
        operation_progress.finish_document(frame, [])
        proceed(run, frame)
        return
    if isinstance(event.reply, LocatedReply) and event.reply.rows.lines:
        _finish_located(run, frame, event.reply)
    elif isinstance(event.reply, ComparedList) and record_marks.is_wanted(run, frame.node):
        _finish_changes(run, frame, event.reply)
    elif event.reply.trigger_facts:
        outputs = step_outcomes.with_trigger_facts(
            run, frame.sequence, _current(frame), event.reply
        )
        _finish_with_outputs(run, frame, outputs)
    elif _apply_values(run, frame, values, event.reply.types, event.reply.failed_records):
        proceed(run, frame)


def _record_detail(frame: Effects, detail: str) -> None:
    """Choose the step's text for the timeline, in which a warning outlasts later replies."""
    if frame.detail and frame.batching is not None and frame.batching.span:
        # Only one batch of a load reports that it created the table or added a column.
        if detail not in frame.detail:
            frame.detail = f"{detail}; {frame.detail}"[:_DETAIL_LENGTH_MAX]
    elif (
        _WARNING in f"; {detail}"
        or not frame.detail
        or (frame.batching is None and _WARNING not in f"; {frame.detail}")
    ):
        frame.detail = detail


def _finish_joint(run: Run, frame: Effects, reply: JointReply) -> None:
    if run.load is not None and not run.has_store:
        run.with_batches(frame.node, partial(_finish_joint, run, frame, reply))
        return
    if frame.needs_intent:
        run.confirm(frame.key, "sent")
    compensation.register_effect(run, frame, ())
    joint_rows.finish(run, frame, reply)
    proceed(run, frame)


def _finish_located(run: Run, frame: Effects, reply: LocatedReply) -> None:
    if run.load is not None and not run.has_store:
        run.with_batches(frame.node, partial(_finish_located, run, frame, reply))
        return
    # Located rows have properties of their own, which they copy from their parent.
    parent = _current(frame)
    (parent,) = located_rows.after_unread(parent, [parent], reply.failed_records)
    outputs = step_outcomes.with_located_rows(run, frame.sequence, parent, reply)
    _finish_with_outputs(run, frame, outputs)


def _finish_changes(run: Run, frame: Effects, reply: ComparedList) -> None:
    if run.load is not None and not run.has_store:
        run.with_batches(frame.node, partial(_finish_changes, run, frame, reply))
        return
    document = _current(frame)
    changes = step_outcomes.with_values(run, frame.sequence, document, reply.values, reply.types)
    if isinstance(changes, Failure) or not reply.values:
        _finish_with_values(run, frame, reply.values, reply.types)
        return
    marked = map(record_marks.with_change, run.lists.documents(changes))
    is_long = any(map(is_batch, changes))
    outputs = run.lists.writer().extend(marked).finish() if is_long else marked
    _finish_with_outputs(run, frame, list(outputs))


def _finish_with_outputs(run: Run, frame: Effects, outputs: list[Document]) -> None:
    request_accounting.on_output(run, frame, outputs)
    _finish_answered(run, frame, outputs)
    proceed(run, frame)


def _finish_answered(run: Run, frame: Effects, outputs: list[Document]) -> None:
    operation_progress.finish_document(frame, outputs)
    if run.reads_once(frame.node):
        single_reads.on_result(run, frame, len(outputs))


def _on_batch_written(run: Run, frame: Effects, state: Batching, event: RequestPerformed) -> None:
    if frame.node.effect is Effect.ONCE:
        run.confirm(frame.key, "sent")
    request_accounting.on_batch_written(
        run, frame, batch_writes.current(frame), state.refused, event.reply
    )
    batch_writes.on_written(run, frame, state, event)
    _finish_batch(run, frame, state, event.reply)


def _on_batch_failed(run: Run, frame: Effects, state: Batching, failure: Failure) -> None:
    """Send the request again without its refused rows, or else divide its documents."""
    if tentative_loop(frame.sequence):
        run.fail_step(frame.sequence, failure)
        return
    if failure.refused and is_batch(_current(frame)) and not run.has_store:
        run.with_batches(frame.node, partial(_on_batch_failed, run, frame, state, failure))
        return
    frame.delays, frame.is_known_not_done = 0, False
    refused = {**state.refused, **(failure.refused or {})}
    if len(refused) > len(state.refused):
        failure = replace(failure, row=rejected_rows.first_to_send_alone(run, frame, refused))
        if failure.row is None:
            state.refused = refused
            send(run, frame)
            return
    batch_writes.on_failed(frame, state, failure)
    if state.is_refused and batch_writes.checks_each_row(run, frame):
        frame.batching = None  # A document in doubt then does not hold back the others.
    frame.stage, frame.key, frame.request = Stage.IDLE, NO_KEY, None
    proceed(run, frame)


def _finish_batch(run: Run, frame: Effects, state: Batching, reply: Reply | None) -> None:
    """Finish the documents of the current request; None means the reply is unknown."""
    has_output = frame.node.output.is_used and (reply is None or reply.upcoming)
    outputs = list(batch_writes.current(frame))
    written = count_documents(outputs) - len(state.refused)
    if frame.sequence.dropped and run.failed_sequence is None:
        outputs = []
    elif state.refused or has_output:
        if is_batch(outputs[0]) and not run.has_store:
            run.with_batches(frame.node, partial(_finish_batch, run, frame, state, reply))
            return
        rows = rejected_rows.load(run, frame)
        unjoined: list[Document] = []
        if has_output and reply is not None:
            rows = batch_lookups.with_results(run, frame, rows, reply, unjoined)
        elif has_output:
            rows = batch_lookups.with_lost_results(run, frame, rows, state.refused)
        settled = rejected_rows.settle(run, frame, state, rows)
        if settled is None:
            timeline.record(run, frame)
            frame.stage = Stage.IDLE
            return
        gone = {one.id for one in unjoined}
        outputs = (
            run.lists.select(DocumentList(settled), lambda x: x not in gone).items
            if gone
            else settled
        )
    operation_progress.finish_document(frame, outputs)
    if run.load is not None:
        run.load.written += 0 if frame.node.effect is Effect.PURE else written
        inputs, started_at_ms = frame.sequence.documents, frame.started_at_ms
        progress.record_step(run, frame.node, inputs, frame.next, started_at_ms, done=frame.removed)
    proceed(run, frame)


def _finish_with_values(
    run: Run, frame: Effects, values: tuple[object, ...] | None, types: FieldTypes = NO_TYPES
) -> None:
    """Finish the current document with the reply's values; None means the reply is unknown."""
    if _apply_values(run, frame, values, types):
        proceed(run, frame)


def _apply_values(
    run: Run,
    frame: Effects,
    values: tuple[Any, ...] | None,
    types: FieldTypes,
    failed: Collection[FailedRecord] = (),
) -> bool:
    """Apply `output` to the current document; return False if the whole step fails."""
    document = frame.sequence.documents.items[frame.next]
    if frame.node.capabilities.claims_keys and record_marks.is_wanted(run, frame.node):
        claim = frame.request if values and not values[0]["duplicate"] else None
        document = record_marks.with_claim(document, claim.body["key"] if claim else None)
    if write_results.KEPT_PROPERTY in document.properties:
        document = document.with_properties({}, without=(write_results.KEPT_PROPERTY,))
    outputs = step_outcomes.with_values(run, frame.sequence, document, values, types)
    if isinstance(outputs, Failure) and isinstance(frame.sequence.parent, Compensation):
        outputs = [document]  # the compensation succeeded even if its reply is unusable
    if isinstance(outputs, Failure):
        request_accounting.count(run, frame, "late")
        if values and frame.node.output.mode is OutputMode.KEEP:
            # `on_error` is meant for a write that has failed, and this one has not.
            is_alone = run.process.definition.options.durability != "volatile"
            document, outputs = write_results.keeping(frame.node, document, outputs, values, types)
            return _fail_document(run, frame, document, outputs, is_alone=is_alone)
        return _fail_document(run, frame, document, outputs)
    if failed and frame.pages is None and frame.node.output.mode is OutputMode.REPLACE:
        outputs = located_rows.after_unread(document, outputs, failed)
    request_accounting.on_output(run, frame, outputs)
    _finish_answered(run, frame, outputs)
    return True


def on_request_failed(run: Run, frame: Effects, event: RequestFailed) -> None:
    """Handle a failed request: retry it, fail the document, or mark the effect as in doubt."""
    intent_groups.end(run, has_failed=True)
    frame.duration_us += event.duration_us
    failure = retries.reclassify_unsent(event.failure, sent=event.sent).at(frame.node.path)
    if failure.code == "effect_expired" and ledger_keys.inherited(run, frame):
        # Failing would not help, because every later run would inherit the same key.
        _fail_document(
            run,
            frame,
            _current(frame),
            repeated_changes.failure(repeated_changes.MAY_REPEAT, frame.node.path),
        )
        proceed(run, frame)
        return
    failure = connection_errors.with_final_blame(run, frame.node, failure)
    failure = resends.with_conflict_as_unknown(run, frame, failure)
    earlier, frame.failed = frame.failed, failure
    is_once = frame.needs_intent
    uses_try = not (event.is_rerouted or event.is_outage)
    if frame.pages is not None and frame.node.polls_outcome and uses_try:
        if failure.code in frame.node.component.refusal_codes:
            record_keys.report(run, frame, Ending.REFUSED)
            frame.pages = None  # A resume sends the request again.
        elif (
            retries.delay_ms(frame.node, event.failure, tries=frame.tries + 1, limits=run.limits)
            is None
        ):
            _reopen_intent(run, frame, event.failure)
            return
    if is_once and not retries.is_certainly_not_done(failure, sent=event.sent):
        resends.on_failed(run, frame)
        _mark_in_doubt(run, frame, is_fresh=True)
        return
    if is_once and failure.code in PARTIAL_CODES:
        _on_partly_done(run, frame, failure)
        return
    if is_once:
        run.confirm(frame.key, "failed_definitely")
    frame.may_be_done |= failure.error_class is ErrorClass.TRANSIENT_UNKNOWN
    state = frame.batching if batch_writes.current(frame) else None
    # The documents may be divided differently from now on.
    run.may_repeat |= state is not None and frame.may_be_done
    run.may_repeat |= frame.may_be_done and frame.node.path in run.announced_keys
    outages.on_failed(run, frame, event)
    delay_ms = None
    if event.is_rerouted:
        delay_ms = 0
    elif event.is_outage:
        outages.start(run, frame)
        frame.tries = max(frame.tries, 1)  # `molecule why` shows the error of a failed try.
        requested_ms = min(failure.after_ms, run.limits.retry_after_ms_max)
        delay_ms = max(requested_ms, 0 if event.opened_breaker else outages.delay_ms(frame))
    elif not event.is_final and (state is None or batch_writes.should_retry(failure)):
        in_doubt.count_failed_try(frame)
        delay_ms = retries.delay_ms(frame.node, failure, tries=frame.tries, limits=run.limits)
    if state is not None and delay_ms is None:
        frame.failed = earlier
        _on_batch_failed(run, frame, state, failure)
        return
    if delay_ms is None or in_doubt.is_past_deadline(run, frame, again_ms=run.now_ms + delay_ms):
        _give_up(run, frame, resends.with_earlier_doubt(run, frame, failure, sent=event.sent))
        return
    frame.retries += 1
    is_answered = failure.error_class is not ErrorClass.TRANSIENT_UNKNOWN or frame.sequence.dropped
    needs_fresh_reply = not is_once and is_answered and operation_progress.is_reply_retained(frame)
    if needs_fresh_reply:
        # The cluster returns the same reply until a checkpoint confirms it, so confirm it to get a
        # fresh one. If no reply arrived, the cluster must keep it, because the request may have
        # been applied.
        run.confirm(frame.key, "failed_definitely")
        operation_progress.count_result(run, frame)
        frame.needs = run.progress.results
    if frame.sequence.dropped:
        return
    frame.stage = Stage.BACKING_OFF
    # Commit now, so that a crash during the backoff does not leave the effect in doubt.
    run.wants_commit = run.wants_commit or is_once or needs_fresh_reply
    # `molecule why` reads the error from the checkpoint. Only a repeated failure is worth one.
    run.wants_commit = run.wants_commit or frame.tries > 1
    frame = _let_messages_pass(run, frame)
    if event.opened_breaker and not delay_ms:
        frame.held_at = event.opened_breaker
        waits.hold_at_gate(run, frame, reason=WaitReason.BREAKER)
    else:
        waits.hold(run, frame, until_ms=run.now_ms + delay_ms, reason=WaitReason.RETRY)


def _let_messages_pass(run: Run, frame: Effects) -> Effects:
    """Detach a message that must wait from those that have no order, and return its frame."""
    is_unordered = run.process.definition.batching.sharing == "unordered"
    if not is_unordered or frame.node.config.in_verify or frame.pages or run.load is not None:
        return frame
    if not in_doubt.may_detach(run, frame, frame.next):
        return frame
    waiter = in_doubt.detach_current(run, frame)
    waiter.tries, waiter.retries, waiter.outage = frame.tries, frame.retries, frame.outage
    waiter.may_be_done, waiter.waits_for_target = frame.may_be_done, frame.waits_for_target
    # The next owner must know that the others have passed it.
    operation_progress.count_result(run, frame)
    operation_progress.finish_document(frame, [])
    run.resumable.append(frame)
    return waiter


def _give_up(run: Run, frame: Effects, failure: Failure) -> None:
    """Fail the current document, whose request gets no more tries."""
    operation_progress.count_result(run, frame)
    if not frame.needs_intent and operation_progress.is_reply_retained(frame):
        run.confirm(frame.key, "failed_definitely")
    outages.on_given_up(run, frame, failure)
    joint_writes.share(run, frame, failure)
    if not frame.sequence.dropped and _fail_document(run, frame, _current(frame), failure):
        proceed(run, frame)


def _reopen_intent(run: Run, frame: Effects, failure: Failure) -> None:
    """Record the intent of an effect whose polls found no outcome, to leave it in doubt unsent."""
    frame.stage, frame.key, frame.request, frame.pages = Stage.IDLE, NO_KEY, None, None
    frame.failed = failure.at(frame.node.path)
    frame.may_be_done, frame.is_known_not_done = True, False
    proceed(run, frame)


def on_request_held(run: Run, frame: Effects, event: RequestHeld) -> None:
    """Make the request wait at a closed gate or for the standby, without using up a try."""
    if frame.needs_intent:
        # The intent is already committed. Report that nothing was sent, so that the effect cannot
        # become in doubt.
        run.confirm(frame.key, "failed_definitely")
        run.wants_commit = True
    if frame.sequence.dropped:
        return
    if in_doubt.is_past_deadline(run, frame):
        message = f"verify cannot send its request now: {event.reason.value}"
        failure = Failure(ErrorClass.TRANSIENT_DEFINITE, event.reason.value, message)
        run.fail_step(frame.sequence, failure.at(frame.node.path))
        return
    frame.stage = Stage.BACKING_OFF
    if event.reason is WaitReason.STANDBY:
        # This is long enough to end the attempt. The leader extends it until the standby is back.
        until_ms = run.now_ms + 2 * run.limits.wait_in_worker_ms_max
        waits.hold(run, frame, until_ms=until_ms, reason=event.reason)
        return
    frame.held_at = event.gate
    outages.on_held(run, frame, event.reason)
    waits.hold_at_gate(run, frame, reason=event.reason)


def on_request_delayed(run: Run, frame: Effects, event: RequestDelayed) -> None:
    """Issue an unsent request again, with a new intent if it needs one, without using up a try."""
    if event.needs_checkpoint:
        operation_progress.count_result(run, frame)
        frame.needs = run.progress.results
    if frame.needs_intent:
        frame.delays += 1
        run.confirm(frame.key, "failed_definitely")
    if frame.sequence.dropped:
        # Commit immediately, so that the effect cannot become in doubt.
        run.wants_commit = True
    else:
        send(run, frame)


def on_verified(run: Run, frame: Effects, child: Sequence) -> None:
    """Act on the result of the `verify` steps."""
    if source_checks.is_new_read(run, frame):
        _on_read_again(run, frame, child.documents)
        return
    verdict, why = in_doubt.evaluate_verify(run, frame, child)
    frame.verify = None
    has_happened = verdict is EffectOutcome.HAPPENED
    reply = in_doubt.verified_result(run, frame, child) if has_happened else None
    if frame.refusal is not None:
        _finish_refused(run, frame, frame.refusal, reply)
        return
    # A result found by `verify` must be confirmed to the cluster, unlike a resolution that came
    # from the cluster.
    if has_happened:
        run.confirm(frame.key, "verified_done")
        if reply is not None:
            record_keys.on_verified(run, frame, reply)
    elif verdict is EffectOutcome.DID_NOT_HAPPEN:
        run.confirm(frame.key, "verified_not_done")
        if (failure := resends.final_failure(run, frame)) is not None:
            frame.verify_tries = {}
            if frame.batching is not None and batch_writes.current(frame):
                _on_batch_failed(run, frame, frame.batching, failure)
            else:
                _give_up(run, frame, failure)
            return
    _act_on(run, frame, verdict, why, reply)


def on_verify_failed(run: Run, frame: Effects, failure: Failure) -> None:
    """Leave the effect in doubt because its `verify` steps failed."""
    frame.verify = None
    if source_checks.is_new_read(run, frame):
        _on_read_again(run, frame, failure)
    elif frame.refusal is not None:
        _finish_refused(run, frame, frame.refusal, None)
    else:
        _act_on(run, frame, EffectOutcome.UNKNOWN, failure.message)


def _on_read_again(run: Run, frame: Effects, result: DocumentList | Failure) -> None:
    """Continue the steps and requests that have waited for a new read of their rows."""
    if run.load is not None and not run.has_store:
        run.with_batches(frame.node, partial(_on_read_again, run, frame, result))
        return
    for waiter in source_checks.on_read(run, frame, result):
        if isinstance(waiter, Sequence):
            run.ready.append(waiter)
            continue
        waiter.verify = None
        if not waiter.sequence.dropped:
            send(run, waiter)


def _resolve(run: Run, frame: Effects, intent: OpenIntent) -> None:
    """Continue an effect that an earlier owner started, according to its resolution."""
    verdict = in_doubt.recorded_outcome(intent)
    if verdict is EffectOutcome.UNKNOWN and in_doubt.start_verify(run, frame):
        return
    run.open.pop(frame.key, None)
    reply = record_keys.decode_result(run, intent.result) if intent.result else None
    why = "an earlier attempt started the effect and its outcome is unknown"
    _act_on(run, frame, verdict, why, reply)


def _act_on(
    run: Run, frame: Effects, verdict: EffectOutcome, why: str, reply: Reply | None = None
) -> None:
    """Continue after a doubt. `reply` takes the place of the lost response."""
    frame.verify_tries = {}
    match verdict:
        case EffectOutcome.HAPPENED:
            joint_writes.share(run, frame, Joint.RESOLVED)
            operation_progress.count_result(run, frame)
            values, types = (None, NO_TYPES) if reply is None else (reply.values, reply.types)
            compensation.register_effect(run, frame, values, types)
            if frame.batching is not None and frame.batching.span:
                items, refused = batch_writes.current(frame), frame.batching.refused
                request_accounting.on_batch_written(run, frame, items, refused, Reply())
                saved = saved_results.reply_of(frame.batching.saved)
                _finish_batch(run, frame, frame.batching, saved)
                return
            request_accounting.on_reply(run, frame, Reply())
            if frame.sequence.dropped:
                outputs = resume_points.late_outputs(run, frame, None, values)
                operation_progress.finish_document(frame, outputs)
            else:
                if reply is None:
                    unknown_results.remember(run, frame.node, _current(frame))
                _finish_with_values(run, frame, values, types)
        case EffectOutcome.DID_NOT_HAPPEN:
            frame.is_known_not_done = True
            frame.known_after_restore_ms = run.facts.restored_at_ms
            if not frame.sequence.dropped:
                send(run, frame)
        case EffectOutcome.GIVEN_UP:
            _abandon(run, frame)
        case EffectOutcome.UNKNOWN:
            frame.unclear_sends = None
            frame.failed = Failure(ErrorClass.TRANSIENT_UNKNOWN, "in_doubt", why, frame.node.path)
            _mark_in_doubt(run, frame, is_fresh=False)


def _abandon(run: Run, frame: Effects) -> None:
    """Dead-letter the documents whose effect an operator abandoned, regardless of `on_error`."""
    if is_batch(_current(frame)) and not run.has_store:
        run.with_batches(frame.node, partial(_abandon, run, frame))
        return
    joint_writes.share(run, frame, Joint.ABANDONED)
    _dead_letter_abandoned(run, frame)
    proceed(run, frame)


def _dead_letter_abandoned(run: Run, frame: Effects) -> None:
    run.held.keeps_letters |= bool(run.process.definition.progress.baselines)
    message = "abandoned while the effect was in doubt"
    failure = Failure(ErrorClass.TRANSIENT_UNKNOWN, "given_up", message, frame.node.path)
    items = list(batch_writes.current(frame)) or [_current(frame)]
    repeated_changes.on_sent(run, frame, items, is_certain=False)
    for document in run.lists.documents(items):
        failure_accounting.on_error(run, frame.sequence, document, Kind.REJECTED, failure.code)
        letter = dead_letter_parents.attach(run, frame.sequence, document)
        named = record_names.named(run, frame.node, document, failure)
        run.dead_letter(letter, named, stood_at=frame.node.path, counts=True)
        step_outcomes.mark_lost(frame.sequence, document)
    operation_progress.finish_document(frame, [])


def _mark_in_doubt(run: Run, frame: Effects, *, is_fresh: bool) -> None:
    """Mark the current document's effect as in doubt, and let the other documents continue."""
    if run.load is not None and frame.sequence.parent is not None and not run.has_store:
        run.with_batches(frame.node, partial(_mark_in_doubt, run, frame, is_fresh=is_fresh))
        return
    # A later owner may know the outcome and keep this document among the others, so no further
    # request may be sent until this state is committed.
    operation_progress.count_result(run, frame)
    if not in_doubt.leave_in_doubt(run, frame, is_fresh=is_fresh):
        return
    operation_progress.finish_document(frame, [])
    if len(run.doubts) >= run.limits.intents_open_per_execution_max:
        message = f"{len(run.doubts)} effects in doubt (intents_open_per_execution_max)"
        run.close(Failure(ErrorClass.LIMIT, "in_doubt", message, frame.node.path))
    else:
        proceed(run, frame)


def _prepare(run: Run, frame: Effects) -> None:
    sequence, node = frame.sequence, frame.node
    goes_alone = frame.batching is not None or (node.joins_rows and frame.joint is Joint.UNSENT)
    limit = 1 if goes_alone or run.reads_once(node) else run.limits.effects_per_checkpoint_max
    documents = sequence.documents.items[frame.next : frame.next + limit]
    chosen = []
    for document in documents:
        if is_batch(document):
            break
        wanted = selection.should_run(run, sequence, node, document)
        if run.held.repeats and wanted is True:
            wanted = repeated_changes.should_send(run, frame, document)
        request = wanted if isinstance(wanted, Failure) else _UNPREPARED if wanted else None
        frame.batch.append(item := Prepared(document, request))
        if run.facts.begins_at and (result := write_results.kept(node, document)):
            item.values, item.types = result
        if request is _UNPREPARED:
            chosen.append(document)
    if frame.batching is None:
        frame.needs = run.progress.effects if node.effect is Effect.PURE else run.progress.results
    else:
        frame.needs = batch_writes.needs(run, frame.batching)
    if chosen:
        frame.stage = Stage.PREPARING
        contexts_of = step_contexts.for_documents(run, sequence, node, chosen)
        run.call(frame, PrepareRequests(run.next_number(), node, tuple(chosen), contexts_of))


_UNPREPARED = Request("", None)


def _start_request(run: Run, frame: Effects, document: Document, request: Request) -> None:
    key = step_contexts.effect_key(run, frame.sequence, frame.node, document)
    allowed = run.limits.awaited_per_execution_max
    if len(frame.started) >= allowed:
        message = f"more than {allowed} executions to wait for (awaited_per_execution_max)"
        key = Failure(ErrorClass.LIMIT, "awaited", message, frame.node.path)
    record = frame.batch[0].record or record_keys.key_of(run, frame, document)
    if isinstance(record, Failure):
        key, record = record, None
    if isinstance(key, Failure):
        if _fail_document(run, frame, document, key):
            run.resumable.append(frame)  # Continuing here would nest a call for each such document.
        return
    if shared_effect_keys.must_wait(run, frame, key):
        return
    if record is None:
        partial_deliveries.on_unkeyed_request(run, frame.node)
    elif frame.node.spec.inside:
        # The cluster checks the key when it applies the request, which has no intent.
        record = record_keys.for_cluster_request(record, request)
        request, record = replace(request, body={**request.body, "record": record}), None
    frame.key, frame.record = key, record
    if run.process.definition.batching.sharing != "none":
        resends.prevent_older_repeat(run, frame, request)
    frame.request = frame.pages.next_request if frame.pages else request
    intent = run.open.get(key)
    if intent is not None:
        if key in frame.intended:
            frame.request = frame.intended.pop(key)[0]
        _resolve(run, frame, intent)
    else:
        send(run, frame)


def _on_partly_done(run: Run, frame: Effects, failure: Failure) -> None:
    """Fail a `once` request that has had a part of its effect, so that nothing sends it again."""
    run.confirm(frame.key, "sent")
    record_keys.report(run, frame, Ending.PARTIAL)
    timeline.record_failure(run, frame, failure)
    operation_progress.count_result(run, frame)
    joint_writes.share(run, frame, failure)
    if not frame.sequence.dropped and _fail_document(run, frame, _current(frame), failure):
        proceed(run, frame)


def _fail_document(
    run: Run, frame: Effects, document: Document, failure: Failure, *, is_alone: bool = False
) -> bool:
    """Apply `on_error` to a failed document; return False if the whole step fails."""
    intent_groups.end(run, has_failed=True)
    frame.failed = failure.at(frame.node.path)
    if frame.pages is not None:
        record_keys.report(run, frame, Ending.PARTIAL)
    node = frame.node
    if failure.code in (repeated_changes.MAY_REPEAT, repeated_changes.REVERTED):
        onward = repeated_changes.set_aside(run, frame, document, failure)
        operation_progress.finish_document(frame, onward)
        return True
    if frame.joint is failure and joint_rows.fails_step(frame):
        node = replace(node, on_error=OnError.FAIL)
    elif is_alone:
        node = replace(node, on_error=OnError.FAIL_DOCUMENT)
    outputs = step_outcomes.apply_on_error(run, frame.sequence, node, document, failure)
    if outputs is None:
        intent_groups.withdraw_unsent(run, frame)
        timeline.record(run, frame)
        frame.stage = Stage.IDLE
        return False
    operation_progress.finish_document(frame, outputs)
    if run.reads_once(node):
        single_reads.on_failed(run, frame, failure)
    return True
