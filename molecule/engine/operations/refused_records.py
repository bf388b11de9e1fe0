"""Handle a document whose request the cluster has refused because of its record's key."""

from functools import partial
from typing import Final

from molecule.component.contract import Reply
from molecule.definition.analysis import discarded_results, inherited_keys
from molecule.definition.process.model import OnError, StepNode
from molecule.engine.flow import record_names, step_outcomes, write_results
from molecule.engine.flow.failures import unknown_results
from molecule.engine.operations import (
    in_doubt,
    operation_progress,
    record_keys,
    request_accounting,
    waits,
)
from molecule.engine.protocol.failures import Failure
from molecule.engine.recovery import repeated_changes
from molecule.engine.state.frames import Effects, Stage, root_of, walk
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.records.record_keys import (
    ALREADY_SENT,
    DIFFERS,
    DIFFERS_IN_TIMELINE,
    NOT_KEPT,
    WAIT_MS_MAX,
    Refusal,
    Verdict,
)
from molecule.model.runtime.execution_states import WaitReason

RESULT_NOT_KEPT: Final = "first_result_not_kept"
REQUEST_DIFFERS: Final = "request_differs"
STORE_FULL: Final = "stored_keys_max"
_DELAYS_MS: Final = (25, 100, *(WAIT_MS_MAX >> halvings for halvings in range(10, -1, -1)))
_EARLY_MS: Final = 1_000
_WAITS_IN_PLACE: Final = 4
"""A request in flight normally ends within this many delays, and the list then keeps its order."""
_DETACHED_MAX: Final = 100


def asks_for_result(frame: Effects, refusal: Refusal) -> bool:
    """Return whether `verify` should supply the response that the record's key lacks."""
    node = frame.node
    if node.verify is None or node.verify.result is None or _is_conflict(node, refusal):
        return False
    if refusal.verdict not in (Verdict.SENT, Verdict.DIFFERS):
        return False
    return refusal.result in ("", NOT_KEPT.decode()) and node.output.is_used


def was_given_up(frame: Effects, refusal: Refusal) -> bool:
    """Return whether the doubt that this document has waited for was ended without an outcome.

    Without `verify`, it could only ask the operator the same question again.
    """
    has_waited = frame.record_waits > 0 and not frame.sequence.dropped
    return refusal.verdict is Verdict.IN_DOUBT and has_waited and frame.node.verify is None


def fails_alone(run: Run, frame: Effects, failure: Failure) -> bool:
    """Return whether a failure of `outputs` would recur in each run, and spares the list."""
    if frame.node.on_error is not OnError.FAIL:
        return False
    is_lasting = failure.code in (RESULT_NOT_KEPT, REQUEST_DIFFERS)
    return is_lasting and unknown_results.may_fail_alone(run, frame.sequence, frame.node, failure)


def outputs(
    run: Run, frame: Effects, refusal: Refusal, verified: Reply | None
) -> list[Document] | Failure:
    """Return what continues in place of the current document, whose request is not sent."""
    node, document = frame.node, frame.sequence.documents[frame.next]
    if refusal.verdict is Verdict.FULL:
        message = (
            "the request was not sent, because the cluster has no room for its record's key; raise "
            "stored_keys_max, and then repair the execution"
        )
        return Failure(ErrorClass.LIMIT, STORE_FULL, message, node.path)
    if refusal.verdict in (Verdict.SENT, Verdict.DIFFERS):
        return _possible_reversal(run, frame, refusal) or _with_first_result(
            run, frame, document, refusal, verified
        )
    plan = run.process.definition.progress.inherited[node.path]
    needs_result = plan.needs_result or _needs_columns(run, node, document)
    if refusal.verdict is Verdict.UNCHANGED and not (needs_result and plan.is_conditional):
        request_accounting.on_not_sent(run, frame, "")
        if not needs_result:
            return [document]
        # The later writes need this step's result, so they have not seen the change either.
        step_outcomes.mark_lost(frame.sequence, document, is_wanted=True)
        return []
    is_reverted = refusal.verdict is Verdict.REVERTED and not needs_result
    code = repeated_changes.REVERTED if is_reverted else repeated_changes.MAY_REPEAT
    return repeated_changes.failure(code, node.path)


def _needs_columns(run: Run, node: StepNode, document: Document) -> bool:
    readers = discarded_results.readers_of(run.process.definition, node)
    return write_results.may_be_needed(node, readers, document)


def _possible_reversal(run: Run, frame: Effects, refusal: Refusal) -> Failure | None:
    """Return a failure if the first request may have been taken back without freeing its key."""
    path = frame.node.path
    plan = run.process.definition.progress.inherited.get(path)
    if plan is None or not plan.reversed_by or refusal.execution == run.facts.execution:
        return None
    message = (
        f"execution {refusal.execution} has sent this record, and step {plan.reversed_by} may have "
        "taken that back; check the target, then use `molecule repair` with --repeat if it has, or "
        f"else with --skip {path}"
    )
    return Failure(ErrorClass.TRANSIENT_UNKNOWN, repeated_changes.MAY_REPEAT, message, path)


def _if_differs(node: StepNode) -> str:
    return node.once_per.if_differs if node.once_per is not None else "alert"


def _is_conflict(node: StepNode, refusal: Refusal) -> bool:
    return refusal.verdict is Verdict.DIFFERS and _if_differs(node) == "fail"


def _with_first_result(
    run: Run, frame: Effects, document: Document, refusal: Refusal, reply: Reply | None
) -> list[Document] | Failure:
    node, is_lost = frame.node, refusal.result == NOT_KEPT.decode()
    reason = f"was not sent, because execution {refusal.execution} {DIFFERS_IN_TIMELINE}"
    if _is_conflict(node, refusal):
        return Failure(ErrorClass.DATA, REQUEST_DIFFERS, f"the request {reason}", node.path)
    if (
        is_lost
        and reply is None
        and (
            inherited_keys.needs_result(run.process.definition.steps, node)
            or _needs_columns(run, node, document)
        )
    ):
        message = (
            f"execution {refusal.execution} has already sent the request for this record, and its "
            "response, which a later write needs, was erased or not stored; check the later "
            "targets, and then dismiss this failure"
        )
        return Failure(ErrorClass.DATA, RESULT_NOT_KEPT, message, node.path)
    differs = refusal.verdict is Verdict.DIFFERS and _if_differs(node) != "ignore"
    if differs:
        record = record_names.name_of(run, node, document)
        subject = f"the record with {record}" if record else "a record"
        run.warnings[node.path] = f"warning: {subject} {reason}"
    elif node.path not in run.warnings:
        run.warnings[node.path] = (
            f"records that were already sent were left out, such as by {refusal.execution}"
        )
    request_accounting.on_not_sent(run, frame, DIFFERS if differs else ALREADY_SENT)
    if refusal.result and not is_lost:
        reply = record_keys.decode_result(run, refusal.result)
    if reply is None:
        unknown_results.remember(run, node, document)
        onward = step_outcomes.with_values(run, frame.sequence, document, None)
    else:
        onward = step_outcomes.with_values(run, frame.sequence, document, reply.values, reply.types)
    if isinstance(onward, Failure):
        request_accounting.count(run, frame, "late")
    return onward


def on_restored(run: Run) -> None:
    """Return to short delays if the cluster has ended the wait early, after an answer."""
    frames = (part.inner for root in run.roots for part in walk(root))
    held = [one for one in frames if isinstance(one, Effects) and one.held_by is WaitReason.RECORD]
    waiting = [one for one in held if one.due_ms]
    if all(one.due_ms > run.now_ms + _EARLY_MS for one in waiting):
        for frame in waiting:
            frame.record_waits = min(frame.record_waits, _WAITS_IN_PLACE)


def wait(run: Run, frame: Effects) -> None:
    """Ask for the key again later. If it stays held, let the other documents go ahead."""
    if run.load is not None and frame.sequence.parent is not None and not run.has_store:
        run.with_batches(frame.node, partial(wait, run, frame))
        return
    frame.stage, frame.held_by = Stage.BACKING_OFF, WaitReason.RECORD
    is_long = frame.record_waits >= _WAITS_IN_PLACE and len(run.roots) <= _DETACHED_MAX
    if is_long and in_doubt.may_detach(run, frame, frame.next):
        operation_progress.count_result(run, frame)
        run.deferred_roots.append(root_of(in_doubt.detach_current(run, frame).sequence))
        operation_progress.finish_document(frame, [])
        run.resumable.append(frame)
        return
    # All waiting documents ask at the same instants. If they took turns, the attempt would never
    # end, and would keep its worker slot.
    delay_ms = _DELAYS_MS[min(frame.record_waits, len(_DELAYS_MS) - 1)]
    if frame.record_waits >= len(_DELAYS_MS):
        delay_ms = max(delay_ms, 2 * run.limits.wait_in_worker_ms_max)
    frame.record_waits += 1
    until_ms = (run.now_ms // delay_ms + 1) * delay_ms
    waits.hold(run, frame, until_ms=until_ms, reason=WaitReason.RECORD)
