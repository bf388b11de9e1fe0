"""Let a document fail alone if it lacks the response of an effect that has happened.

The document continues without the response, because later steps may not need it. If one does, it
would fail the whole list, and do so again in each run that gets the record.
"""

from dataclasses import replace
from typing import Final

from molecule.data.lists.document_lists import lineage
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.flow.failures import error_catching
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Branches, Scope, Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.effect import ErrorClass

CODE: Final = "result_unknown"
_REMEMBERED_MAX: Final = 1_000
_CAUSED_BY_DOCUMENT: Final = (ErrorClass.DATA, ErrorClass.PERMANENT)


def remember(run: Run, node: StepNode, document: Document) -> None:
    """Record that a document continues without the response of this step."""
    if node.output.mode is not OutputMode.KEEP and len(run.unknown_results) < _REMEMBERED_MAX:
        run.unknown_results[document.id] = node.path


def explained(
    run: Run, sequence: Sequence, node: StepNode, document: Document, failure: Failure
) -> Failure | None:
    """Return the failure with its likely cause if the document should fail alone."""
    step = next(filter(None, map(run.unknown_results.get, lineage(document.id))), None)
    if step is None or failure.error_class not in _CAUSED_BY_DOCUMENT:
        return None
    if not may_fail_alone(run, sequence, node, failure):
        return None
    message = (
        f"{failure.message}; the effect of step {step} has happened, but its response was lost; "
        "give that step's `verify` a `result`"
    )
    return replace(failure, code=CODE, message=message)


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
