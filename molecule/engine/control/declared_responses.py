"""Fail an execution whose response is not as its listener declares.

Invariant: only the execution's error quotes the wrong value. The caller's 502 does not.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final

from molecule.component.http.http_response import Answer
from molecule.data.rows import long_results
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.events import StepRan
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import StepNote
from molecule.engine.recovery import resume_points
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, is_batch
from molecule.model.effect import ErrorClass

_CODE: Final = "invalid_response"


def check(run: Run, node: StepNode, outcome: Answer | Sequence[Any]) -> Failure | None:
    """Return a failure if the outcome would be the caller's response, but cannot be sent."""
    if run.unanswered is None:
        return None
    problem, reason = run.unanswered.respond(outcome)
    if not reason:
        return None
    run.response_problem = problem
    return Failure(ErrorClass.DATA, _CODE, reason, node.path)


def checked_step(run: Run, node: StepNode, event: StepRan) -> StepRan:
    """Return the event of a `respond` step, with a failure for a response that does not fit."""
    failure = check(run, node, event.answers[0])
    if failure is None:
        return event
    outcomes = list(event.outcomes)
    first = next((at for at, each in enumerate(outcomes) if isinstance(each, tuple)), 0)
    outcomes[first] = failure
    return replace(event, outcomes=tuple(outcomes), answers=())


def check_result(run: Run, result: Sequence[Document]) -> None:
    """Fail an execution that would complete with a result that does not fit."""
    node = run.steps[-1]
    allowed = run.limits.document_bytes_max
    failure: Failure | None
    if any(map(is_batch, result)) and long_results.least_size_bytes(result) > allowed:
        message = f"the response is larger than {allowed} bytes (document_bytes_max); use paging"
        failure = Failure(ErrorClass.LIMIT, _CODE, message, node.path)
    else:
        failure = check(run, node, [each.value for each in run.lists.documents(result)])
    if failure is not None:
        if len(result) == 1 and not is_batch(result[0]):
            run.note_failure(node, result[0], None)
        note = StepNote(node.path, node.type, run.now_ms, 0, 0, 0)
        run.unsent.notes.append(replace(note, error=failure.message, error_code=_CODE))
        resume_points.refuse(run, "all its steps have run, and only its response was invalid")
        run.has_ended = False
        run.close(failure)
        send_problem(run)
    run.unanswered = None


def send_problem(run: Run) -> None:
    """Queue the 502 if a response that did not fit has failed the execution."""
    if run.response_problem is not None and run.failure is not None and run.failure.code == _CODE:
        api = run.unanswered
        run.answer(run.response_problem)
        run.unanswered, run.response_problem = api, None  # A resumed execution is checked again.
