"""Let a document fail alone if it lacks the response of an effect that has happened.

The document continues without the response, because later steps may not need it. If one does, it
would fail the whole list, and do so again in each run that gets the record. The redrive of its dead
letter returns to the effect, where `verify` fetches the response and nothing is sent.
"""

from collections.abc import Sequence as SequenceOf
from dataclasses import replace
from typing import Final

from molecule.data.lists.document_lists import lineage
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.flow.failures import error_catching
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Branches, Scope, Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass

CODE: Final = "result_unknown"
PROPERTY: Final = "$lacks_result"
"""On a dead letter: the step whose effect has happened for exactly this document."""
_REMEMBERED_MAX: Final = 1_000
CAUSED_BY_DOCUMENT: Final = (ErrorClass.DATA, ErrorClass.PERMANENT)


def remember(run: Run, node: StepNode, document: Document) -> None:
    """Record that a document continues without the response of this step."""
    if node.output.is_used and len(run.unknown_results) < _REMEMBERED_MAX:
        run.unknown_results[document.id] = node.path


def explained(
    run: Run, sequence: Sequence, node: StepNode, document: Document, failure: Failure
) -> Failure | None:
    """Return the failure with its likely cause if the document should fail alone."""
    step = next(filter(None, map(run.unknown_results.get, lineage(document.id))), None)
    if step is None or failure.error_class not in CAUSED_BY_DOCUMENT:
        return None
    if not may_fail_alone(run, sequence, node, failure):
        return None
    fix = "add the response to the dead letter's document and redrive it"
    if _effect_to_return_to(run, sequence, document):
        fix = "give that step's `verify` a `result` and redrive the dead letter"
    message = (
        f"{failure.message}; the effect of step {step} has happened, but its response was lost; "
        f"{fix}"
    )
    return replace(failure, code=CODE, message=message)


def marked(run: Run, sequence: Sequence, document: Document) -> Document:
    """Return the document of a dead letter, with the step at which its redrive can verify."""
    step = _effect_to_return_to(run, sequence, document)
    return document.with_properties({PROPERTY: step}) if step else document


def _effect_to_return_to(run: Run, sequence: Sequence, document: Document) -> str:
    step = run.unknown_results.get(document.id, "")
    return step if _unchanged_since(sequence.steps[: sequence.index], step) else ""


def _unchanged_since(earlier: SequenceOf[StepNode], path: str) -> StepNode | None:
    """Return the effect with this path, if the steps after it can run again on their own output."""
    for step in reversed(earlier):
        if step.path == path:
            return None if step.joins_rows or step.capabilities.writes_jointly else step
        keeps = step.output.mode is not OutputMode.REPLACE or step_roles.keeps_fields(step)
        is_local = step.effect is Effect.PURE and not (step.paths or step.spec.waits)
        if not (keeps and is_local) or step.spec.changes_state or step.spec.per == "list":
            return None
    return None


def on_redriven(run: Run, documents: SequenceOf[Document]) -> None:
    """Remember which inputs lack a response, so that a further dead letter says so too."""
    for document in documents[:_REMEMBERED_MAX]:
        if isinstance(step := document.properties.get(PROPERTY), str):
            run.unknown_results[document.id] = step


def step_to_verify(earlier: SequenceOf[StepNode], documents: SequenceOf[Document]) -> str:
    """Return the earlier step whose `verify` can supply the response that a redrive lacks."""
    paths = {str(one.properties.get(PROPERTY, "")) for one in documents}
    step = _unchanged_since(earlier, paths.pop()) if len(paths) == 1 else None
    if step is None or step.verify is None or step.verify.result is None:
        return ""
    if step.output.mode is OutputMode.INTO:
        places = (one.properties if step.output.is_property else one.fields for one in documents)
        if any((one or {}).get(step.output.into) is not None for one in places):
            return ""  # An operator has added the response.
    return step.path


def may_fail_alone(run: Run, sequence: Sequence, node: StepNode, failure: Failure) -> bool:
    """Return whether the failure would end the execution, and the list need not fail as a whole."""
    if run.undoable or node.spec.per == "list" or node.capabilities.writes_jointly:
        return False
    child, block = sequence, sequence.parent
    while isinstance(block, Scope):
        is_tolerated = isinstance(block, Branches) and error_catching.tolerates(block, child.name)
        if is_tolerated or error_catching.stops_failure(block, failure):
            return False
        if error_catching.catches_per_document(block):
            return False
        child, block = block.sequence, block.sequence.parent
    return block is None
