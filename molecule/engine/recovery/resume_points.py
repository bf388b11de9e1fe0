"""Save the position of a failed execution, so that a new execution can resume at the failed step.

The position is taken when the attempt ends, so it includes the replies to requests that were in
flight when the step failed.

Invariant: a resume point holds every document that was still in progress, and no finished effect is
sent again from it. If the frames cannot guarantee that, the point holds only the reason.
"""

from collections.abc import Iterator
from typing import Any, Final

from molecule.component.clients.dispatch_client import ExecutionStarted
from molecule.component.contract import Reply
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import StepNode
from molecule.engine.flow import step_outcomes
from molecule.engine.flow.step_contexts import EMPTY
from molecule.engine.protocol.failures import APPLIED_CODES, Failure
from molecule.engine.recovery import version_checks
from molecule.engine.state.execution_variables import Phase
from molecule.engine.state.frames import (
    NO_KEY,
    Effects,
    Foreach,
    Joint,
    Paths,
    Paused,
    Running,
    Scope,
    Sequence,
    Streamed,
    walk,
)
from molecule.engine.state.run_state import Run
from molecule.formats.reported_rows import LocatedReply
from molecule.model.document import Document
from molecule.model.effect import PARTIAL_CODES, Effect
from molecule.model.runtime.versions.repair_profile import RAN_TO_END

_IN_PROGRESS: Final = "was in the middle of a request that cannot be continued"


def on_failure(run: Run, sequence: Sequence, failure: Failure) -> None:
    """Note the step whose failure is about to end the execution, before its frames are stopped."""
    if not run.facts.keeps_resume_point or run.is_closing:
        return
    node, inner = sequence.steps[sequence.index], sequence.inner
    run.failed_sequence = sequence
    if failure.step != node.path or (isinstance(inner, Scope) and not isinstance(inner, Streamed)):
        refuse(run, f"step {node.path} had already started to handle the error")
    elif isinstance(inner, Effects) and node.effect is Effect.ONCE and _was_answered(inner):
        is_partial = failure.code in PARTIAL_CODES
        outcome = " in part" if is_partial else ", but its response was not stored"
        refuse(run, f"the request of step {node.path} succeeded{outcome}")
    elif node.spec.returns:
        refuse(run, f"step {node.path} had already returned some documents")
    elif run.raised or any(part.dropped for part in walk(run.roots[0])):
        refuse(run, "another step had failed at the same time")


def refuse(run: Run, reason: str) -> None:
    """Rule out a resume of the failing execution. The first reason is kept."""
    run.resume_refusal = run.resume_refusal or reason


def late_outputs(
    run: Run, frame: Effects, reply: Reply | None, values: tuple[Any, ...] | None
) -> list[Document]:
    """Return the documents to keep for a request that succeeded after its sequence was stopped."""
    if run.failed_sequence is None or run.resume_refusal:
        return []
    is_plain = reply is None or not (
        reply.next_request is not None
        or reply.failed_records
        or (isinstance(reply, LocatedReply) and reply.rows.unread)
        or reply.ends
        or (isinstance(reply, ExecutionStarted) and reply.waits)
    )
    document = frame.sequence.documents[frame.next]
    outputs = step_outcomes.with_values(run, frame.sequence, document, values) if is_plain else None
    if isinstance(outputs, list):
        return outputs
    refuse(run, f"step {frame.node.path} {_IN_PROGRESS}")
    return []


def refusal(run: Run) -> str:
    """Return why the failed execution cannot be resumed, or an empty string if it can."""
    if run.undoable:
        return "its earlier steps were compensated (undo), so their effects would be missing"
    if run.failure is None:
        return RAN_TO_END
    if run.failed_sequence is None:
        stopped = "it was stopped as a whole, or moved to another worker while it was failing"
        return run.resume_refusal or stopped
    return run.resume_refusal or next(_obstacles(run), "")


def _obstacles(run: Run) -> Iterator[str]:
    if len(run.roots) > 1 or run.open:
        yield "some of its effects had been in doubt"
    if run.variables is not None and run.variables.phase is Phase.LOADING:
        yield "it failed before its first step"
    if run.quoted:
        yield "a response contained a credential, so its documents were not kept"
    for sequence in walk(run.roots[0]):
        match inner := sequence.inner:
            case Foreach(is_spread=True):
                yield f"step {inner.node.path} ran its iterations as child executions"
            case Paused():
                yield f"step {inner.node.path} was waiting, and a wait ends with its execution"
            case Effects() if inner.started or inner.verify is not None:
                yield f"step {inner.node.path} {_IN_PROGRESS}"
            case Effects(joint=Joint.WRITTEN | Joint.RESOLVED | Joint.ABANDONED):
                yield f"step {inner.node.path} had already sent all its documents"
            case _:
                pass
    is_saving = run.variables is not None and run.variables.phase is Phase.SAVING
    for top in run.steps if is_saving else run.steps[: run.roots[0].index + 1]:
        for step in top.all_steps():
            if version_checks.is_released_on_failure(step) and not _is_reserved(run, step):
                yield f"the failure reverted what step {step.path} ({step.type}) had recorded"
    for step in run.process.definition.all_steps():
        if step.capabilities.awaits_signal:
            yield f"the signals for step {step.path} are addressed to the failed execution"


def _is_reserved(run: Run, step: StepNode) -> bool:
    """Return whether the rows that a step has output are duplicates for other executions."""
    later = step_roles.after(run.steps, step.path)
    # The rows that a handled error has skipped are not among the saved documents.
    is_kept = run.held.reserves_keys and not run.held.reasons
    return is_kept and any(one.capabilities.claims_keys for one in (step, *later))


def affected_steps(run: Run) -> tuple[str, ...]:
    """Return the unfinished steps whose requests may have had an effect."""
    steps = [
        inner.node.path
        for root in run.roots
        for sequence in walk(root)
        if isinstance(inner := sequence.inner, Effects) and _may_have_had_effect(run, inner)
    ]
    failure = run.failure or run.first_failure
    if failure is not None and (run.failed_sequence is None or run.resume_refusal):
        steps.append(failure.step)  # The step's frame may be gone.
    return tuple(dict.fromkeys(filter(None, steps)))


def _may_have_had_effect(run: Run, frame: Effects) -> bool:
    has_written = frame.next or frame.pages or frame.removed
    is_unknown = frame.may_be_done or run.may_repeat or _was_answered(frame)
    return frame.node.effect is not Effect.PURE and bool(has_written or is_unknown)


def _was_answered(frame: Effects) -> bool:
    """Return whether the step failed over the response to a request that has had an effect."""
    code = frame.failed.code if frame.failed is not None and frame.request is not None else ""
    return code in APPLIED_CODES or code == EMPTY


def rewind(run: Run) -> int:
    """Reset the frames to just before the failure. Return the length of the version's outline."""
    run.failure, run.note_count = None, 0
    run.outage_limits.clear()
    run.blamed_records.clear()
    run.source_rows = {path: one.for_resume() for path, one in run.source_rows.items()}
    run.pinned_values = DocumentList()  # Corrected values apply to the resumed steps.
    current: list[str] = []
    for sequence in list(walk(run.roots[0])):
        sequence.dropped, sequence.read_at_ms = False, {}
        inner = sequence.inner
        # A streaming step includes the `foreach` after it.
        end = sequence.index + 1 + (len(inner.steps) if isinstance(inner, Streamed) else 0)
        current.extend(step.path for step in sequence.steps[:end][-1:])
        if isinstance(inner, Foreach) and inner.batch:
            # A step that a later version adds to the loop might not accept a batch.
            current.extend(step.path for step in inner.node.all_steps())
        if isinstance(inner, Running) and inner.in_batches and sequence is run.failed_sequence:
            sequence.inner = None  # Its output already has some rows of the batch that failed.
        elif isinstance(inner, Effects):
            inner.key, inner.request, inner.failed = NO_KEY, None, None
            inner.joint = Joint.UNSENT if inner.joint else None
            inner.tries = inner.retries = inner.due_ms = 0
            inner.outage = inner.unclear_sends = None
            inner.started_at_ms = inner.duration_us = 0
            if inner.node.effect is Effect.PURE:
                inner.pages = None  # The cursor of the next page may expire.
        elif isinstance(inner, Scope) and not isinstance(inner, Paths):
            inner.started_at_ms = 0
    return version_checks.outline_length(run.process.definition, current)
