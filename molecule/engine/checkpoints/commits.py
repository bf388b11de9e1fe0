"""Build the commands that an execution sends: checkpoints with intents, and the final report.

One commit is in flight at a time, and the next one batches everything that has accumulated since.

Invariant: when an effect's outcome is reported to the cluster, it is in the same commit as the
first checkpoint that reflects it. A checkpoint also holds the request of each intent in its commit.
"""

from collections.abc import Iterator
from collections.abc import Sequence as SequenceOf
from typing import Final

from molecule.component.contract import Request
from molecule.data.lists.document_lists import DocumentList, block_of
from molecule.definition.analysis.step_roles import has_sort
from molecule.definition.process.model import MaxFailed, StepNode
from molecule.engine.checkpoints import effect_codec, environment_values, positions
from molecule.engine.flow import record_marks, step_accounting
from molecule.engine.flow.completeness import undelivered_rows
from molecule.engine.flow.failures import compensation, request_faults
from molecule.engine.operations import (
    child_executions,
    effects,
    in_doubt,
    outages,
    record_keys,
    request_deadlines,
    signal_checks,
    waits,
)
from molecule.engine.operations.batching import intent_groups
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    Checkpoint,
    Commit,
    Finish,
    PlannedIntent,
    ResumePoint,
)
from molecule.engine.recovery import partial_deliveries, resume_points, version_checks
from molecule.engine.state.execution_variables import Phase
from molecule.engine.state.frames import Effects, Paused, Sequence
from molecule.engine.state.run_state import Run, UnsentUpdates
from molecule.model.document import Document, count_documents
from molecule.model.effect import ErrorClass
from molecule.model.errors import invariant
from molecule.model.naming.ids import Digest
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.settings.limits import FEW_DEAD_LETTERS

_RESUMABLE_STATES: Final = frozenset(
    {ExecutionState.IN_DOUBT, ExecutionState.WAITING, ExecutionState.COMPENSATION_FAILED}
)
"""The states in which an attempt can end and from which a later attempt resumes."""


class Committer:
    """Emits the `Commit` and `Finish` instructions of one execution, driven by the interpreter."""

    def __init__(self) -> None:
        self._number = 0
        self._stored: set[Digest] = set()
        self._ungrouped_bytes = 0
        """The size of the last intent group's checkpoint, without the group's later requests."""
        self._next_check_ms = 0
        """The time of the next signal check, as the latest commit has set it."""
        self.is_finished = False

    def flush(self, run: Run) -> None:
        """Emit a `Commit` or `Finish` instruction if one is due."""
        if self._number or self.is_finished:
            return
        if not run.is_busy:
            self.is_finished = True
            run.instructions.append(self._finish(run))
        elif run.wants_commit or signal_checks.is_due(run):
            self._commit(run)

    def on_committed(self, run: Run, number: int) -> None:
        """Send the requests that waited for this commit.

        A request whose enclosing block has meanwhile failed or ended is reported as not sent
        instead.
        """
        invariant(
            number == self._number,
            "received an acknowledgement for an unknown commit",
            number=number,
        )
        self._number = 0
        if 0 < run.signal_check_ms == self._next_check_ms:
            # Otherwise slow commits would follow each other, and leave no time for any reply.
            run.signal_check_ms = run.now_ms + run.limits.wait_in_worker_ms_max
        intent_groups.on_committed(run)
        run.progress.committed = max(run.progress.committed, run.progress.checkpointed)
        run.ready.extend(run.after_commit)
        run.after_commit.clear()
        waiting, run.waiting = run.waiting, []
        for frame in waiting:
            if frame.needs_intent:
                is_ready = frame.committing == number
            else:
                is_ready = frame.needs <= run.progress.committed
            if not is_ready:
                run.waiting.append(frame)
            elif frame.sequence.dropped:
                run.confirm(frame.key, "failed_definitely")
            else:
                effects.perform(run, frame)
        run.wants_commit = run.wants_commit or bool(run.waiting)

    def _commit(self, run: Run) -> None:
        intent_groups.end(run)
        self._number = run.next_number()
        run.progress.checkpointed = run.progress.results
        run.wants_commit, run.progress.spent_us = False, 0
        intending = [frame for frame in run.waiting if frame.needs_intent]
        intents = tuple(one for frame in intending for one in self._intents(run, frame))
        checkpoint = self._checkpoint(run)
        if run.intent_group is not None:
            grouped = (len(block.content) for _, block in run.intent_group.frame.intended.values())
            self._ungrouped_bytes = len(checkpoint.position) - sum(grouped)
        updates, run.unsent = run.unsent, UnsentUpdates()
        run.instructions.append(
            Commit(
                self._number,
                checkpoint,
                tuple(updates.confirmations),
                intents,
                tuple(updates.notes),
                tuple(updates.dead_letters),
                updates.answer,
                tuple(updates.outputs.values()),
                signal_checks.for_commit(run),
                tuple(run.quoted.items()),
                run.ledger.journal.take() if run.ledger.journal else (),
                tuple(updates.saved_calls),
            )
        )
        self._next_check_ms = run.signal_check_ms

    def _intents(self, run: Run, frame: Effects) -> Iterator[PlannedIntent]:
        """Yield the intent of the current request, and those of the requests in its group."""
        frame.committing = self._number
        request = frame.request
        invariant(request is not None, "an intent has no request", step=frame.node.path)
        node, document = frame.node, frame.sequence.documents[frame.next].id
        block = effect_codec.request_block(frame)
        planned = [(frame.key, document, request, block, frame.record)]
        # A checkpoint that does not fit in the log entry costs a second round of disk writes.
        inline_bytes = run.limits.payload_inline_bytes_max
        room_bytes = max(inline_bytes * 31 // 32 - self._ungrouped_bytes, inline_bytes // 2)
        is_small = len(block.content) < room_bytes
        for key, document, later, record in intent_groups.start(run, frame) if is_small else ():
            content = effect_codec.encode_request(later)
            room_bytes -= len(content)
            if room_bytes < 0:
                break
            block = block_of(content)
            frame.intended[key] = later, block
            planned.append((key, document, later, block, record))
        leaves_within_ms = request_deadlines.leaves_within_ms(run, frame)
        for key, document, request, block, record in planned:
            yield PlannedIntent(
                key,
                node.path,
                document,
                node.effect,
                leaves_within_ms,
                request_deadlines.under_way_ms(run, frame, request, leaves_within_ms),
                target_of(node, request),
                block.reference,
                node.verify is not None,
                record_keys.for_intent(node, record, request) if record and request else None,
            )

    def _checkpoint(self, run: Run) -> Checkpoint:
        run.sequence += 1
        compensation.collect_from_dropped(run)
        encoded = positions.encode(run, self._stored)
        # Track only the referenced blobs, because the cluster may delete one that no position
        # refers to before it is needed again.
        self._stored = {reference.digest for reference in encoded.refers_to}
        consumed, run.unsent.consumed = tuple(run.unsent.consumed), []
        undo = compensation.checkpoint_status(run)
        return Checkpoint(
            run.sequence,
            encoded.content,
            encoded.blobs,
            encoded.refers_to,
            consumed,
            undo,
            run.caught_errors,
            tally=_tally(run, is_running=run.facts.marks_running and not self.is_finished),
            partial_delivery=partial_deliveries.report(run, is_running=not self.is_finished),
        )

    def _finish(self, run: Run) -> Finish:
        intent_groups.end(run)
        state, failure, wait_ms = attempt_outcome(run)
        first = _first_paused(run) if run.paused else None
        is_resumable = state in _RESUMABLE_STATES
        if wait_ms or state in (ExecutionState.COMPENSATION_FAILED, ExecutionState.IN_DOUBT):
            first = None
        if state is ExecutionState.IN_DOUBT and failure is not None:
            failure = in_doubt.with_record_names(run, failure)
        failed_now = run.documents_failed - run.reported_failed
        run.reported_failed = run.documents_failed
        environment_values.release_if_unneeded(run)
        checkpoint = self._checkpoint(run) if is_resumable else None
        is_held = bool(run.held) and saves_progress(run, state) and not run.facts.part_of
        if is_held:
            undelivered_rows.record_in_timeline(run)
        if state is ExecutionState.FAILED and not is_held:
            partial_deliveries.on_failed(run)
        if state is ExecutionState.FAILED and failure is not None:
            request_faults.respond(run, failure)
        is_kept = state is ExecutionState.FAILED and run.facts.keeps_resume_point
        updates, run.unsent = run.unsent, UnsentUpdates()
        return Finish(
            state,
            result(run, state, failure),
            checkpoint,
            tuple(updates.confirmations),
            tuple(updates.notes),
            tuple(updates.dead_letters),
            failed_now,
            failure,
            _reason(run, state, failure, first),
            wait_ms,
            first.node.path if first is not None else _reported_step(run, failure),
            outages.wake_at_ms(run, waits.due_ms(run, first)) if first is not None else 0,
            waits.awaited_signals(run.paused) if run.paused else (),
            waits.gate_of(run.paused),
            updates.answer,
            tuple(updates.outputs.values()),
            run.caught_errors,
            tuple(run.quoted.items()),
            rows=None if is_resumable or run.load is None else run.load.totals,
            journal=run.ledger.journal.take() if run.ledger.journal else (),
            tally=_tally(run, is_running=False),
            partial_delivery=partial_deliveries.report(run, is_running=False),
            resume_point=self._resume_point(run, failure) if is_kept and failure else None,
            held=run.held if is_held else None,
        )

    def _resume_point(self, run: Run, failure: Failure) -> ResumePoint:
        """Return the resume point of a failed execution. This changes its frames."""
        affected = resume_points.affected_steps(run)
        if refusal := resume_points.refusal(run):
            return ResumePoint(failure.step, affected, refusal)
        length = resume_points.rewind(run)
        step_accounting.start_again(run)
        try:
            checkpoint = self._checkpoint(run)
        except TypeError, RecursionError:
            return ResumePoint(failure.step, affected, "its documents cannot be written as JSON")
        outline = version_checks.outline(run.process.definition, length)
        return ResumePoint(failure.step, affected, "", checkpoint, length, outline)


def target_of(node: StepNode, request: Request | None) -> str:
    """Describe where a request was sent, for an operator who must check whether it arrived."""
    target = request.target if request is not None else ""
    connection = node.narrowed_to(request).connection
    return f"{connection}: {target}" if connection else target


def attempt_outcome(run: Run) -> tuple[ExecutionState, Failure | None, int]:
    """Return the state in which the attempt ends, its failure, and how long to wait.

    In-doubt effects take precedence over final states, so that no result hides an unknown outcome.
    Waits take precedence over in-doubt effects, because an in-doubt effect stops only its own
    document.
    """
    # Intents of earlier owners that no step reached, because the step is gone or its key has
    # changed.
    unmet = [intent for intent in run.open.values() if intent.resolution in ("", "ask")]
    if run.stuck and not run.doubts and not unmet:
        return ExecutionState.COMPENSATION_FAILED, run.stuck[0].stuck, 0
    # A record may wait for an effect that is in doubt here, which only a parked execution resolves.
    if run.paused and not ((run.doubts or unmet) and run.waits_only_for_records):
        return ExecutionState.WAITING, None, 0
    waits = [
        request_deadlines.verify_delay_ms(run, frame)
        for frame in run.doubts
        if frame.is_fresh and frame.node.verify is not None
    ]
    if waits:
        return ExecutionState.WAITING, None, max(waits)
    if run.doubts or unmet:
        failed = next((frame.failed for frame in run.doubts if frame.failed), None)
        return ExecutionState.IN_DOUBT, failed, 0
    if run.failure is not None:
        ended = ExecutionState.CANCELLED if run.is_cancelled else ExecutionState.FAILED
        return ended, run.failure, 0
    allowed = _allowed_failures(run) if run.documents_failed else 0
    if run.documents_failed > allowed and not run.facts.part_of:
        return ExecutionState.FAILED, _too_many_failed(run, allowed), 0
    if failure := _too_many_rejected(run):
        return ExecutionState.FAILED, failure, 0
    is_over = run.has_ended or all(root.dropped or root.inner is None for root in run.roots)
    invariant(is_over, "the execution would complete while documents are still in progress")
    return ExecutionState.COMPLETED, None, 0


def saves_progress(run: Run, state: ExecutionState) -> bool:
    """Return whether an attempt that ends in this state moves its cursors and bookmarks.

    One bad record would otherwise hold them for ever. Its dead letter keeps it instead.
    """
    has_only_bad_records = run.held.has_bad_records and run.failure is None and not run.undoable
    return state is ExecutionState.COMPLETED or (
        state is ExecutionState.FAILED and has_only_bad_records
    )


def _reason(
    run: Run, state: ExecutionState, failure: Failure | None, paused: Effects | Paused | None
) -> str:
    """Return why the attempt ends in this state."""
    if state is ExecutionState.IN_DOUBT:
        return f"{_format_effect_count(len(run.doubts) + len(run.open))} in doubt"
    if state is not ExecutionState.WAITING:
        return failure.code if failure else ""
    if paused is not None:
        return waits.reason_of(paused).value
    return f"{_format_effect_count(len(run.doubts) + len(run.open))} to be verified"


def _tally(run: Run, *, is_running: bool) -> bytes:
    if run.facts.part_of:
        return b""
    return run.ledger.tally(run.facts.counted_writes, is_running=is_running)


def _too_many_failed(run: Run, allowed: int) -> Failure:
    """Return the `max_failed` failure, with the first failed document's error as its cause."""
    count, cause = run.documents_failed, run.first_failure
    documents = "1 document" if count == 1 else f"{count} documents"
    message = f"{documents} failed"
    if run.process.definition.options.max_failed != MaxFailed():
        message += f", but max_failed allows only {allowed}"
    elif cause is not None and count == 1:
        return Failure(ErrorClass.DATA, "max_failed", f"{message} {cause.describe()}", cause.step)
    if cause is None:  # A restored checkpoint may have only the count.
        return Failure(ErrorClass.DATA, "max_failed", message)
    message += f"; {'it' if count == 1 else 'the first'} failed {cause.describe()}"
    return Failure(ErrorClass.DATA, "max_failed", message, cause.step)


def _too_many_rejected(run: Run) -> Failure | None:
    """Return a failure if the dead letters that `max_failed` ignores are too large a share."""
    count = run.dead_letter_count - run.documents_failed
    if count <= FEW_DEAD_LETTERS or run.facts.part_of:
        return None
    total = max(run.failure_share.longest, count_documents(run.inputs), count)
    percent = run.limits.dead_letters_percent_max
    if count * 100 <= total * percent:
        return None
    message = (
        f"{count} of {total} documents became dead letters, which is more than {percent}% "
        "(dead_letters_percent_max); each dead letter has its own error"
    )
    return Failure(ErrorClass.LIMIT, "dead_letters", message)


def _first_paused(run: Run) -> Effects | Paused | None:
    """Return the paused frame that is due first; frames without a due time come last."""
    dues = {frame: waits.due_ms(run, frame) for frame in run.paused}
    timed = [frame for frame, due_ms in dues.items() if due_ms]
    return min(timed, key=dues.__getitem__, default=next(iter(dues), None))


def _allowed_failures(run: Run) -> int:
    definition = run.process.definition
    bound = definition.options.max_failed
    if bound.percent is None:
        return bound.count
    total = run.failure_share.total(
        definition.steps, inputs=count_documents(run.inputs), failed=run.documents_failed
    )
    return bound.allowed(total)


def merge_result(run: Run) -> None:
    """Prepare the result of a completed execution, if that means merging lists with batches."""
    is_merged = run.merged_result is not None or (len(run.roots) < 2 and not run.returned)
    if is_merged or attempt_outcome(run)[0] is not ExecutionState.COMPLETED:
        return

    def merge() -> None:
        run.merged_result = result(run, ExecutionState.COMPLETED, None)

    run.with_batches(run.steps[-1], merge)


def result(run: Run, state: ExecutionState, failure: Failure | None) -> tuple[Document, ...]:
    """Return the documents with which an attempt ends in this state."""
    ended = [root for root in run.roots if _is_at_end(root) and not run.has_ended]
    if run.facts.part_of and state in (ExecutionState.COMPLETED, ExecutionState.FAILED):
        return child_executions.pack_result(
            run, () if failure else _merge_roots(run, ended, ()), failure
        )
    if state is not ExecutionState.COMPLETED:
        return ()
    if run.variables is not None and run.variables.phase is Phase.SAVING:
        return tuple(run.returned)
    if run.merged_result is not None:
        return run.merged_result
    documents = _merge_roots(run, ended, run.returned.items)
    if run.process.definition.progress.marking:
        documents = list(map(record_marks.removed, documents))
    return tuple(document.summarized() for document in documents)


def _merge_roots(
    run: Run, ended: list[Sequence], returned: SequenceOf[Document]
) -> SequenceOf[Document]:
    if len(ended) == 1 and not returned:
        # Each step has kept its promised order; only detached documents would need reinserting.
        return ended[0].documents.items
    first = ended[0].documents if ended else ()
    if not ended and not returned:
        return ()
    inputs = DocumentList(run.inputs)
    ordered: SequenceOf[Document]
    if run.sorted_order and not returned:
        inputs, ordered = run.sorted_order, list(first)
    elif has_sort(run.steps):
        ordered = run.lists.merge_in_order(inputs, returned, list(first))
    else:
        ordered = run.lists.in_input_order(inputs, [*returned, *first])
    detached = (document for root in ended[1:] for document in root.documents)
    return run.lists.reinsert(inputs, ordered, detached)


def _is_at_end(root: Sequence) -> bool:
    return root.inner is None and not root.dropped


def _reported_step(run: Run, failure: Failure | None) -> str:
    if failure is not None:
        return failure.step
    return run.doubts[0].node.path if run.doubts else ""


def _format_effect_count(count: int) -> str:
    return f"{count} effect" if count == 1 else f"{count} effects"
