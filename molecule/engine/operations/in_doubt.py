"""Resolve effects with an unknown outcome: use a resolution, run `verify`, or leave in doubt.

This module decides and detaches documents; `effects.py` acts on the result.

Invariant: `verify` is run only by a later owner than the one that sent the request, because the
cluster reassigns the execution only when no late request can still be in flight.
"""

from dataclasses import replace
from enum import StrEnum
from typing import Final

from molecule.component.contract import Reply
from molecule.data.lists.document_lists import DocumentList, ancestor
from molecule.engine.flow import block_results, record_names, step_contexts
from molecule.engine.flow.completeness.incomplete_lists import mark_missing
from molecule.engine.flow.failures import compensation
from molecule.engine.flow.failures.in_doubt_branches import detach, is_needed_by_list_step
from molecule.engine.protocol.events import OpenIntent
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import (
    CATCH,
    FINALLY,
    Branches,
    Compensation,
    Effects,
    Foreach,
    Paths,
    Paused,
    Repeat,
    Scope,
    Sequence,
    Stage,
    Try,
    root_of,
)
from molecule.engine.state.run_state import Run
from molecule.expression.expression import NOTHING
from molecule.model.document import is_batch
from molecule.model.errors import StepError
from molecule.model.runtime.failures.error_details import RECORD_NAME, doubt_detail
from molecule.model.types.typed_values import tagged


class EffectOutcome(StrEnum):
    """The known outcome of an effect that was started."""

    HAPPENED = "happened"
    DID_NOT_HAPPEN = "did_not_happen"
    GIVEN_UP = "given_up"
    UNKNOWN = "unknown"


_RESOLUTIONS: Final = {
    "done": EffectOutcome.HAPPENED,
    "not_done": EffectOutcome.DID_NOT_HAPPEN,
    "fail": EffectOutcome.GIVEN_UP,
}


def recorded_outcome(intent: OpenIntent) -> EffectOutcome:
    """Return an effect's outcome as recorded in the cluster by a worker or an operator."""
    return _RESOLUTIONS.get(intent.resolution, EffectOutcome.UNKNOWN)


def start_verify(run: Run, frame: Effects) -> bool:
    """Start the `verify` steps for the current document; return False if the step has none."""
    verify = frame.node.verify
    if verify is None:
        return False
    frame.stage = Stage.VERIFYING
    document = frame.sequence.documents[frame.next]
    frame.verify = Sequence(verify.steps, DocumentList([document]), frame, "verify")
    run.ready.append(frame.verify)
    return True


def is_past_deadline(run: Run, frame: Effects, *, again_ms: int = 0) -> bool:
    """Return True if a `verify` step should fail instead of waiting, as the deadline has passed.

    `again_ms` is when it could send again, or 0 if unknown. After the deadline the cluster cuts
    waits short, so waiting would cause an endless series of attempts.
    """
    if not run.is_late or run.now_ms < again_ms <= run.now_ms + run.limits.wait_in_worker_ms_max:
        return False
    return _verified_by(frame) is not None


def count_failed_try(frame: Effects) -> None:
    """Count a failed try of the current request; in `verify`, add those of earlier owners."""
    frame.tries += 1
    if (verified := _verified_by(frame)) is not None:
        tries, step = verified.verify_tries, frame.node.path
        frame.tries = tries[step] = max(frame.tries, tries.get(step, 0) + 1)


def _verified_by(frame: Effects) -> Effects | None:
    """Return the operation whose `verify` steps contain this one, if any."""
    block = frame.sequence.parent
    while isinstance(block, Scope):
        block = block.sequence.parent
    return block if isinstance(block, Effects) else None


def evaluate_verify(run: Run, frame: Effects, child: Sequence) -> tuple[EffectOutcome, str]:
    """Evaluate the result of `verify`; return the outcome and, if it is unknown, the reason."""
    verify = frame.node.verify
    if verify is None or not child.documents:
        return EffectOutcome.UNKNOWN, "the verify steps produced no document"
    document = child.documents[0]
    names = step_contexts.names(run, frame.sequence, document)
    try:
        is_done = verify.done_if.is_true(document, names)
        is_not_done = verify.not_done_if is not None and verify.not_done_if.is_true(document, names)
    except StepError as error:
        return EffectOutcome.UNKNOWN, error.message
    if is_done == is_not_done:
        return EffectOutcome.UNKNOWN, "verify could not determine whether the effect happened"
    unverified_part = frame.node.capabilities.unverified_part
    # A refused record is known to be sent, so `verify` only fetches its result.
    request = frame.request if is_done and frame.refusal is None else None
    if unverified_part and request and (reason := unverified_part(request, document.value)):
        return EffectOutcome.UNKNOWN, reason
    return (EffectOutcome.HAPPENED if is_done else EffectOutcome.DID_NOT_HAPPEN), ""


def verified_result(run: Run, frame: Effects, child: Sequence) -> Reply | None:
    """Return the response that `verify.result` supplies for an effect that has happened."""
    verify = frame.node.verify
    if verify is None or verify.result is None:
        return None
    document = child.documents[0]
    names = step_contexts.names(run, frame.sequence, document)
    try:
        value, declared = verify.result.typed(document, names)
    except StepError as error:
        problem = error.message
    else:
        if value is not NOTHING:
            return Reply((tagged(value, declared),))
        problem = "the expression returned no value"
    run.warnings[frame.node.path] = f"warning: `verify.result` has failed: {problem}"
    return None


def leave_in_doubt(run: Run, frame: Effects, *, is_fresh: bool) -> bool:
    """Leave the current document in doubt; return True if it was moved to a detached branch.

    The document stays in place if no other document remains, if it is in a `try` that may be
    compensated, if it was split from a document that an enclosing block reuses, if a list step in
    an enclosing block needs it, if it is written in a batch, or if steps change variables.
    `is_fresh` means that this owner sent the request, so a later owner may run `verify`.
    """
    run.open.pop(frame.key, None)
    is_detached = may_detach(run, frame, frame.next)
    doubt = detach_current(run, frame) if is_detached else frame
    doubt.stage, doubt.is_fresh = Stage.IN_DOUBT, is_fresh
    run.doubts.append(doubt)
    return is_detached


def with_record_names(run: Run, failure: Failure) -> Failure:
    """Name the records in doubt, because the answer `fail` may need no further attempt."""
    documents = ((one.node, one.sequence.documents[one.next]) for one in run.doubts)
    names = {
        doubt_detail(node.path, one.id): name
        for node, one in documents
        if not is_batch(one) and (name := record_names.name_of(run, node, one))
    }
    details = {**names, RECORD_NAME: "; ".join(names.values())}
    return replace(failure, details=details if names else None)


def may_detach(run: Run, frame: Effects | Paused, place: int) -> bool:
    """Return whether other documents can and should go ahead of the one at this index."""
    is_kept = run.is_closing or not frame.sequence.dropped
    is_held = compensation.blocks_detaching(frame) or _is_split_from_reused_input(frame, place)
    if isinstance(frame, Effects):
        is_held = is_held or frame.batching is not None or frame.joint is not None
    is_held = is_held or (not frame.sequence.dropped and is_needed_by_list_step(frame.sequence))
    if run.variables is not None and run.variables.definition.is_changed:
        # A detached document would see the variables of later ones, and they would miss its own.
        is_held = is_held or not frame.sequence.dropped
    return not (is_held or (is_kept and _is_only_document(frame)))


def detach_current(run: Run, frame: Effects) -> Effects:
    """Copy the current document and its request to a detached branch, and return its frame."""
    copy = _detach_document(run, frame.sequence, frame.next)
    detached = Effects(
        copy,
        frame.node,
        stage=frame.stage,
        key=frame.key,
        request=frame.request,
        failed=frame.failed,
        started_at_ms=frame.started_at_ms,
        record=frame.record,
        record_waits=frame.record_waits,
        is_guarded=frame.is_guarded,
        unclear_sends=frame.unclear_sends,
    )
    copy.inner = detached
    return detached


def detach_question(run: Run, frame: Paused, place: int) -> None:
    """Move a document that waits for its approval to a detached branch."""
    copy = _detach_document(run, frame.sequence, place)
    pending = {0: frame.pending.pop(place)}
    copy.inner = Paused(copy, frame.node, pending, started_at_ms=frame.started_at_ms)
    frame.outputs[place] = DocumentList()
    run.deferred_roots.append(root_of(copy))


def _detach_document(run: Run, sequence: Sequence, place: int) -> Sequence:
    copy = detach(run, sequence, sequence.documents[place])
    mark_missing(sequence, comes_back=lambda block: isinstance(block, Branches))
    run.roots.append(root_of(copy))
    return copy


def _is_split_from_reused_input(frame: Effects | Paused, place: int) -> bool:
    """Return True if the document was split from an input that an enclosing block reuses.

    Such a document must not be detached. If two were, each branch would get a copy of that input
    and repeat its effects.
    """
    document = frame.sequence.documents[place]
    block = frame.sequence.parent
    while isinstance(block, Scope):
        if _reuses_inputs(block) and ancestor(block.inputs, document).id != document.id:
            return True
        block = block.sequence.parent
    return False


def _reuses_inputs(block: Scope) -> bool:
    """Return True if the block needs its original inputs again after running its steps.

    That applies to a `repeat`, and to a block with a catch, `finally` or `into`.
    """
    if isinstance(block, Try):
        has_more = any(name == FINALLY or name.startswith(CATCH) for name in block.node.paths)
        return has_more or bool(block_results.into_field(block.node))
    return isinstance(block, Repeat)


def _is_only_document(frame: Effects | Paused) -> bool:
    """Return True if no other document remains, so the current one need not be detached."""
    if frame.sequence.count > 1:
        return False
    block = frame.sequence.parent
    while block is not None:
        match block:
            case Paths():
                is_last = not block.waiting and not block.outputs
            case Foreach():
                is_last = block.next >= block.items and len(block.active) == 1
                is_last = is_last and not block.outputs and not block.early
            case Try():
                is_last = not block.outputs and not block.returned
            case Repeat():
                is_last = not block.outputs
            case Branches():
                # The other paths continue, and may end or fail together with the block.
                is_last = block.is_copy
            case Effects() | Compensation():
                return False
        if not is_last:
            return False
        block = block.sequence.parent
    return True
