"""Fail a document before it deletes a record's items, if its sender may have omitted them."""

from collections.abc import Sequence as SequenceOf
from dataclasses import replace

from molecule.component.mappings.sent_lists import SentList
from molecule.definition.process.model import OnError
from molecule.engine.flow import selection, step_contexts, step_outcomes
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId


def holds_back_step(run: Run, sequence: Sequence, checks: SequenceOf[SentList]) -> bool:
    """Return True if the current step has failed, or starts later without some documents."""
    node, removed = sequence.steps[sequence.index], set[DocumentId]()
    if node.on_error is OnError.CONTINUE:
        node = replace(node, on_error=OnError.DEAD_LETTER)  # It cannot bypass the step.
    has_failed, names_of = False, step_contexts.NameResolver(run, sequence).names
    for document in run.lists.documents(sequence.documents):
        if (failure := _failure(checks, document, names_of)) is None:
            continue
        if selection.should_run(run, sequence, node, document) is not True:
            continue
        outputs = step_outcomes.apply_on_error(run, sequence, node, document, failure)
        if has_failed := outputs is None:
            break
        removed.add(document.id)
    if removed:
        sequence.documents = run.lists.select(sequence.documents, lambda one: one not in removed)
        sequence.left -= len(removed)
        if not has_failed:
            run.ready.append(sequence)
    return has_failed or bool(removed)


def _failure(
    checks: SequenceOf[SentList], document: Document, names_of: selection.NamesOf
) -> Failure | None:
    try:
        for check in checks:
            check.require(document, names_of)
    except StepError as error:
        return failures.from_error(error)
    return None
