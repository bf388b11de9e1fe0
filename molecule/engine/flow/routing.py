"""Turn a step's result for each document into a `StepOutcome`, by applying `output` and paths.

These functions change no frame, so a worker's thread uses them for the rows of a batch.
"""

from collections.abc import Iterable

from molecule.component.contract import Emit, EndExecution
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OnError, OutputMode, ProcessDefinition, StepNode
from molecule.engine.flow import block_results, step_outcomes
from molecule.engine.protocol.events import SELECTED, FailedRow, Outcome, StepOutcome
from molecule.engine.protocol.failures import Failure
from molecule.model.document import Document, count_documents


def route(
    step: StepNode,
    documents: Iterable[Document],
    results: Iterable[Outcome | None],
    *,
    keeps_childless: bool = False,
) -> StepOutcome:
    """Return where the documents go, in order. A result of None bypasses the step."""
    outcome = StepOutcome()
    selects = step.spec.returns or step.is_block
    replaces = step.output.mode is OutputMode.REPLACE and not selects
    for document, result in zip(documents, results, strict=True):
        if isinstance(result, tuple):
            outcome.produced += len(result)
            only = result[0] if replaces and len(result) == 1 else None
            if only is not None and only.document.id == document.id:
                if only.path is None or only.path not in step.paths:
                    outcome.onward.append(only.document)
                else:
                    outcome.routed.setdefault(only.path, []).append(only.document)
            elif selects:
                outcome.routed.setdefault(SELECTED, []).extend([one.document for one in result])
            else:
                is_split = any(one.document.id != document.id for one in result)
                if is_split or (keeps_childless and not result):
                    outcome.parents.append(document)
                _add_emitted(step, document, result, outcome)
        elif result is None:
            outcome.onward.append(document)
            outcome.bypassed += count_documents((document,))
        elif isinstance(result, Failure):
            _add_failed(step, document, result, outcome)
        elif isinstance(result, EndExecution):
            outcome.ends = True
        else:
            outcome.pauses = True
    return outcome


def enter_block(step: StepNode, document: Document) -> Outcome:
    """Return the result of a block, which has no method to call, for a selected document."""
    return block_results.check_input(step, document) or (Emit(None, document),)


def continuing(step: StepNode, failed: Iterable[FailedRow]) -> list[Document]:
    """Return the failed documents that stay in the list."""
    if step.on_error is not OnError.CONTINUE:
        return []
    return [step_outcomes.with_error(row.document, row.failure.at(step.path)) for row in failed]


def keeps_childless(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether a document for which the step outputs nothing still becomes a `$parent`.

    A replacement needs it to delete the old rows of a document that no longer has any.
    """
    if not (whole_lists := definition.progress.whole_lists):
        return False
    is_needed = any(map(step_roles.needs_all_rows, whole_lists))
    return is_needed and step.spec.per != "list" and step_roles.may_split(step)


def _add_emitted(
    step: StepNode, document: Document, emitted: tuple[Emit, ...], outcome: StepOutcome
) -> None:
    in_paths = [emit for emit in emitted if emit.path in step.paths]
    onward = [emit.document for emit in emitted if emit.path not in step.paths]
    if step.spec.per != "list" and (onward or not in_paths):
        applied = step_outcomes.with_documents(step, document, onward)
        if isinstance(applied, Failure):
            outcome.produced -= len(emitted)
            _add_failed(step, document, applied, outcome)
            return
        onward = applied
    outcome.onward += onward
    for emit in in_paths:
        outcome.routed.setdefault(emit.path or SELECTED, []).append(emit.document)


def _add_failed(step: StepNode, document: Document, failure: Failure, outcome: StepOutcome) -> None:
    outcome.failed.append(row := FailedRow(document, failure))
    outcome.onward += continuing(step, [row])
