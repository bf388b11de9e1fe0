"""Interpret one execution: `handle(event)` returns the instructions that follow from an event.

The interpreter walks the process as a tree of frames (`state/frames.py`) and decides what must be
committed before each request (`operations/effects.py`, `checkpoints/commits.py`). The shell only
carries out the instructions.

Invariant: no event makes the interpreter repeat a step whose checkpoint is committed, or send a
`once` request whose intent is not committed.
"""

from collections import deque
from functools import partial
from typing import assert_never

from molecule.component.child_execution import PART
from molecule.component.clients.dispatch_client import ExecutionStarted as Began
from molecule.config import Limits
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.checkpoints import commits, environment_values, positions
from molecule.engine.checkpoints.commits import Committer
from molecule.engine.control import (
    blocks,
    corrected_records,
    declared_responses,
    failure_propagation,
    persistent_variables,
    sequences,
    start_at_step,
    step_runner,
    streaming,
)
from molecule.engine.flow import empty_lists, step_accounting, variable_access
from molecule.engine.flow.completeness import delivered_claims, set_aside_rows
from molecule.engine.flow.failures import (
    compensation,
    dead_letter_parents,
    redriven_rows,
    redriven_variables,
    unknown_results,
)
from molecule.engine.operations import (
    child_executions,
    effects,
    refused_records,
    shared_effect_keys,
    signal_checks,
    source_checks,
    synced_records,
    waits,
)
from molecule.engine.operations.batching import saved_results
from molecule.engine.protocol.events import (
    BatchesRan,
    Committed,
    Event,
    PartsRead,
    RecordsSynced,
    RequestDelayed,
    RequestFailed,
    RequestHeld,
    RequestPerformed,
    RequestsPrepared,
    ResultsKnown,
    RowsRead,
    Started,
    StepRan,
    TimerFired,
)
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import InspectInput, Instruction, StartTimer
from molecule.engine.recovery import row_identity
from molecule.engine.state.execution_variables import ExecutionVariables, Phase
from molecule.engine.state.frames import (
    Branches,
    Compensation,
    Effects,
    Foreach,
    Paths,
    Paused,
    Repeat,
    Running,
    Sequence,
    Streamed,
    Try,
    walk,
)
from molecule.engine.state.message_writes import MessageWrites
from molecule.engine.state.run_state import ExecutionFacts, Run, StepObserver
from molecule.engine.windowing import progress, windows
from molecule.engine.windowing.continuations import Suspension
from molecule.model.effect import ErrorClass
from molecule.model.errors import invariant
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.execution_states import ExecutionState

_DEADLINE_PASSED_MS = 1
"""The `deadline_in_ms` value which means that the deadline has passed, so nothing starts."""
_NO_INPUT = DocumentId("0")
"""The ancestor of `when_empty` placeholder documents if the execution has no input."""

_NotSent = RequestHeld | RequestDelayed
_CallResult = (
    StepRan
    | BatchesRan
    | PartsRead
    | RequestsPrepared
    | RequestPerformed
    | RequestFailed
    | _NotSent
)


class Interpreter:
    """Interprets one attempt of one execution, one event at a time.

    It is mutable, and returns no more instructions after `Finish`.
    """

    def __init__(
        self,
        process: RunnableProcess,
        facts: ExecutionFacts,
        limits: Limits,
        observer: StepObserver | None = None,
        inspect: InspectInput | None = None,
    ) -> None:
        self._run = Run(process, facts, limits, step_accounting.on_completed)
        self._run.observer, self._run.inspect = observer, inspect
        self._committer = Committer()
        self._suspension: Suspension | None = None

    @property
    def is_finished(self) -> bool:
        """Whether `Finish` has been returned."""
        return self._committer.is_finished

    @property
    def is_suspended(self) -> bool:
        """Whether another thread may be changing the execution's state."""
        return self._suspension is not None

    @property
    def message_writes(self) -> MessageWrites:
        """The record that the worker fills during a request, and that checkpoints preserve."""
        return self._run.message_writes

    def delivered_rows(self, *, is_completed: bool = False) -> list[delivered_claims.DeliveredRows]:
        """Return the rows that keep their `dedup` claims if the execution ends now."""
        return delivered_claims.find(self._run, is_completed=is_completed)

    def handle(self, event: Event) -> list[Instruction]:
        """Apply an event and return the instructions that follow from it."""
        run, suspension = self._run, self._suspension
        if self._committer.is_finished:
            return []
        if suspension is None:
            run.now_ms = event.at_ms
            self._apply(event)
        elif not suspension.ends_with(run, event):
            return []
        self._settle()
        if suspension is not None and run.ledger.journal and run.is_busy and not run.continuations:
            self._committer.flush(run)  # Each further event may suspend the interpreter again.
        while suspension is not None and suspension.events and not run.continuations:
            self._apply(suspension.events.popleft())
            self._settle()
        if run.continuations:
            self._suspension = suspension or Suspension()
            self._suspension.start(run)
        else:
            self._suspension = None
            self._committer.flush(run)
        instructions, run.instructions = run.instructions, []
        return instructions

    def _apply(self, event: Event) -> None:
        run = self._run
        if isinstance(event, _CallResult):
            self._on_call_result(event)
            return
        match event:
            case Started():
                self._start(event)
            case RowsRead():
                progress.on_rows_read(run, event)
            case ResultsKnown():
                saved_results.on_known(run, event)
            case RecordsSynced():
                synced_records.on_synced(run, event)
            case Committed():
                self._on_committed(event)
            case TimerFired():
                self._on_timer(event)
            case _:
                assert_never(event)

    def _settle(self) -> None:
        """Make all progress that needs no further event."""
        run = self._run
        self._advance()
        while run.deferred_roots and not run.is_busy and _may_resume_detached(run):
            self._resume_detached()
        if run.load is not None and not run.is_busy:
            commits.merge_result(run)
        if run.variables is not None and not run.is_busy:
            self._change_phase(run.variables)
        if run.unanswered is not None and not run.is_busy:
            _check_response(run)
        while run.undoable and not run.is_busy:
            state, failure, _ = commits.attempt_outcome(run)
            if state not in (ExecutionState.FAILED, ExecutionState.CANCELLED) or failure is None:
                break
            if not compensation.start_for_execution(run, failure):
                break
            self._advance()
        if run.ledger.needs_batches:
            run.with_batches(run.steps[0], run.ledger.settle)
        elif run.ledger.pending:
            run.ledger.settle()

    def pause(self) -> list[Instruction]:
        """Return a commit that saves all progress, so that the attempt can end early.

        The caller may omit its intents, because none of their requests was sent. The result is
        empty while another commit or a `ContinueWithBatches` is in flight. The next owner repeats
        any instruction that has not finished.
        """
        run = self._run
        if self.is_finished or self._suspension is not None:
            return []
        run.wants_commit = True
        self._committer.flush(run)
        instructions, run.instructions = run.instructions, []
        return instructions

    def _start(self, event: Started) -> None:
        run = self._run
        run.signals_known_ms, run.may_repeat = event.at_ms, event.may_repeat
        run.taken_over_at_ms = event.at_ms if event.may_repeat else 0
        is_part = run.facts.part_of is not None
        unpack = child_executions.unpack_input if is_part else dead_letter_parents.restore
        run.inputs = unpack(run, event.documents)
        if run.facts.begins_at and not is_part:
            run.only_verifies = start_at_step.step_to_verify(run, event.documents)
            if not run.only_verifies:
                unknown_results.on_redriven(run, event.documents)
        run.sequence = event.sequence
        for signal in event.signals:
            run.signals.setdefault(signal.awaited, deque()).append(signal)
        run.open = {intent.effect_key: intent for intent in event.open_intents}
        if event.deadline_in_ms:
            run.deadline_timer = run.next_number()
            run.instructions.append(StartTimer(run.deadline_timer, event.deadline_in_ms))
        if event.position:
            positions.restore(run, event.position, event.blobs, event.parts)
            refused_records.on_restored(run)
        else:
            _check_ids(run)
            row_identity.renew_keys(run)
            redriven_rows.restore(run, event.documents)
            if not persistent_variables.start_loading(run):
                _place_inputs(run)
        environment_values.start(run)
        run.deferred_roots = run.roots[1:]
        if event.is_cancelled:
            run.is_cancelled = True
            run.close(Failure(ErrorClass.PERMANENT, "cancelled", "the execution was cancelled"))
        if event.deadline_in_ms == _DEADLINE_PASSED_MS:
            _time_out(run)
        _resume_main(run)

    def _change_phase(self, variables: ExecutionVariables) -> None:
        """Start the process once its variables are loaded, or save them once it has ended."""
        run, completed = self._run, ExecutionState.COMPLETED
        if run.unanswered is not None and variables.phase is Phase.RUNNING:
            _check_response(run)  # A failed execution saves no variables.
            if run.is_busy:
                return
        if variables.phase is Phase.LOADING and not run.paused and not run.is_closing:
            persistent_variables.finish_loading(run, variables)
            _place_inputs(run)
        elif persistent_variables.must_save(run, variables) and commits.saves_progress(
            run, commits.attempt_outcome(run)[0]
        ):
            persistent_variables.start_saving(run, variables, commits.result(run, completed, None))
        else:
            return
        _resume_main(run)
        self._advance()

    def _resume_detached(self) -> None:
        # A scope that is still running could fail and take a detached document with it, so detached
        # branches wait until nothing else is running.
        run = self._run
        detached_roots, run.deferred_roots = run.deferred_roots, []
        for root in detached_roots:
            for sequence in list(walk(root)):
                _resume(run, sequence)
        self._advance()

    def _on_committed(self, event: Committed) -> None:
        run = self._run
        run.refusals = event.refusals
        self._committer.on_committed(run, event.number)
        if event.no_new_signal is None:
            return
        for frame in signal_checks.on_no_new_signal(run, event.no_new_signal):
            if run.paused.pop(frame, None) is not None:
                waits.resume(run, frame)

    def _on_call_result(self, event: _CallResult) -> None:
        run = self._run
        frame = run.calls.pop(event.call, None)
        invariant(frame is not None, "received a result for an unknown call", call=event.call)
        if not isinstance(event, _NotSent):
            run.add_work_time(event.duration_us)
        match event, frame:
            case StepRan() | BatchesRan(), Running():
                if isinstance(event, StepRan) or frame.in_batches:
                    step_runner.on_ran(run, frame, event)
                else:
                    row_identity.on_matched(run, frame, event)
            case PartsRead(), Streamed():
                streaming.on_batch_read(run, frame, event)
            case RequestsPrepared(), Effects():
                effects.on_prepared(run, frame, event)
            case RequestPerformed(reply=Began() as reply), Effects() if frame.node.spec is PART:
                child_executions.on_child_started(run, frame, reply)
            case RequestPerformed(), Effects():
                effects.on_performed(run, frame, event)
            case RequestFailed(), Effects():
                effects.on_request_failed(run, frame, event)
            case RequestHeld(), Effects():
                effects.on_request_held(run, frame, event)
            case RequestDelayed(), Effects():
                effects.on_request_delayed(run, frame, event)
            case _:
                invariant(False, "the result type does not match its call", call=event.call)

    def _on_timer(self, event: TimerFired) -> None:
        run = self._run
        if event.timer == run.deadline_timer:
            _time_out(run)
            return
        frame = run.timers.pop(event.timer, None)
        if frame is None:
            return
        # The worker's timer is authoritative for this attempt, even if the event's time is earlier.
        run.now_ms = max(run.now_ms, run.paused.pop(frame))
        match frame:
            case Effects():
                effects.send(run, frame)
            case Paused():
                waits.resume(run, frame)

    def _advance(self) -> None:
        self._run_ready()
        if self._run.continuations or not self._run.waiting_for_key:
            return
        for frame in shared_effect_keys.release_queued(self._run):
            effects.proceed(self._run, frame)
            self._run_ready()

    def _run_ready(self) -> None:
        run = self._run
        while not run.continuations and (
            run.ready
            or run.raised
            or run.resumable
            or (run.drains and failure_propagation.resume_drained(run))
            or (run.variables is not None and variable_access.wake_writer(run, run.variables))
        ):
            while run.raised:
                sequence, failure = run.raised.popleft()
                failure_propagation.unwind(run, sequence, failure)
            if run.resumable:
                effects.proceed(run, run.resumable.pop(0))
            elif run.ready and not run.continuations:
                sequences.advance(run, run.ready.popleft())


def _may_resume_detached(run: Run) -> bool:
    # Only a branch that has resumed lists its approval, so it cannot wait for the others.
    steps = run.process.definition.all_steps()
    return run.waits_only_for_records or any(one.capabilities.asks_once_per for one in steps)


def _check_response(run: Run) -> None:
    """Check the result of an execution that would complete, or respond for one that failed."""
    state = commits.attempt_outcome(run)[0]

    def check() -> None:
        declared_responses.check_result(run, commits.result(run, state, None))

    if state is not ExecutionState.COMPLETED:
        declared_responses.send_problem(run)
    elif run.load is None:
        check()
    else:
        run.with_batches(run.steps[-1], check)


def _place_inputs(run: Run) -> None:
    """Create the main sequence, with the input at the execution's start step."""
    first = None if run.inputs else _NO_INPUT
    documents = corrected_records.conformed(run)
    inputs, error = DocumentList(documents), run.parent_context.error
    run.roots = [Sequence(run.steps, inputs, error=error, first=first)]
    empty_lists.remove_marker(run.roots[0])
    step_accounting.on_start(run, run.roots[0].documents)
    set_aside_rows.on_start(run)
    source_checks.keep_watched_rows(run, documents)
    if inputs.has_batches:
        progress.of(run).read = inputs.count
    if run.facts.begins_at:
        start_at_step.start(run, documents)
        if run.variables is not None:
            redriven_variables.restore(run, run.variables)


def _resume_main(run: Run) -> None:
    """Resume every frame of the main sequence."""
    if run.load is not None:
        if not run.has_store:
            run.with_batches(run.steps[0], partial(_resume_main, run))
            return
        windows.open_restored(run)
    for sequence in list(walk(run.roots[0])) if run.roots else ():
        _resume(run, sequence)


def _resume(run: Run, sequence: Sequence) -> None:
    match sequence.inner:
        case Effects():
            effects.resume(run, sequence.inner)
        case Paused():
            if sequence.inner.is_part or not (run.is_closing or sequence.dropped):
                waits.resume(run, sequence.inner)
        case Streamed():
            if sequence.inner.inner is None and not run.is_closing and not sequence.dropped:
                streaming.read_next(run, sequence.inner)
        case Running():
            if step_runner.may_continue(run, sequence):
                run.with_batches(
                    sequence.inner.node, partial(step_runner.resume, run, sequence.inner)
                )
        case Compensation():
            pass  # its only child is resumed separately
        case Paths() | Foreach() | Try() | Repeat() | Branches():
            if not run.is_closing and not sequence.dropped:
                blocks.resume(run, sequence.inner)
        case _:
            run.ready.append(sequence)


def _time_out(run: Run) -> None:
    """Start nothing new, but still determine the outcome of effects that were already sent."""
    run.is_late = True
    message = "the execution took longer than its time-out"
    run.close(Failure(ErrorClass.LIMIT, "timeout", message))


def _check_ids(run: Run) -> None:
    # Documents with the same id would share effect keys, so two effects would count as one.
    if len({document.id for document in run.inputs}) != len(run.inputs):
        message = "two input documents have the same id"
        run.close(Failure(ErrorClass.DATA, "duplicate_document", message))
