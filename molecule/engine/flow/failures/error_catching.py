"""Decide which block catches a failure, and whether for all documents or only the failed one.

Unless it has `each: false`, a `try` sends a failed document to its catch individually, after the
body has finished with the other documents.

Invariant: each input document is either output once or ends as its failure dictates. If a document
combined from several inputs fails, all of them fail, because the error cannot be attributed to one.
"""

from collections.abc import Callable, Iterator
from functools import partial
from itertools import chain
from operator import is_

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import OnError, StepNode
from molecule.engine.flow import located_rows
from molecule.engine.flow.completeness.incomplete_lists import mark_missing
from molecule.engine.flow.failures import compensation, in_doubt_branches
from molecule.engine.flow.step_contexts import EMPTY
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import (
    BODY,
    CATCH,
    FINALLY,
    Branches,
    Foreach,
    Scope,
    Sequence,
    Streamed,
    Try,
)
from molecule.engine.state.run_state import CatchObserver, Run
from molecule.model.document import Document
from molecule.model.effect import Blame
from molecule.model.naming.ids import DocumentId


def stops_failure(block: Scope, failure: Failure) -> bool:
    """Return True if a failure inside this block stops propagating at it."""
    if isinstance(block, Streamed):
        return False  # its step is `split`, and the failed step comes after that
    if block.node.on_error is not OnError.FAIL or compensation.may_compensate(block):
        return True
    if not isinstance(block, Try) or block.stage == FINALLY:
        return False
    return catch_for(block, failure) is not None or FINALLY in block.node.paths


def catch_for(block: Try, failure: Failure) -> str | None:
    """Return the name of the catch path for this failure, or None.

    A failure inside a catch is not caught by the same `try`.
    """
    if block.stage != BODY:
        return None
    path: str | None = block.node.component.catch_for(failure.error_class, failure.code)
    return path


def tolerates(block: Branches, name: str) -> bool:
    """Return True if enough paths can still succeed although path `name` failed."""
    if block.is_copy or name in block.failed:
        return False
    left = len(block.ended) + len(block.active) + len(block.waiting)
    lost = sum(failed in block.active for failed in block.failed) + 1
    return left - lost >= int(block.node.component.wanted)


def catches_per_document(block: Scope) -> bool:
    """Return True for a `try` without `each: false` that is not in its `finally` stage."""
    if not isinstance(block, Try) or block.stage == FINALLY:
        return False
    if block.stage.startswith(CATCH) and not block.caught:
        return False  # This catch has the whole list, so no input has a failure of its own.
    return block.node.capabilities.each


def spares_documents(block: Try, failure: Failure) -> bool:
    """Return True for a connection error that would make a dead letter of each input of a `try`."""
    sets_aside = block.node.on_error in (OnError.DEAD_LETTER, OnError.FAIL_DOCUMENT)
    return sets_aside and failure.blame is Blame.CONNECTION and catch_for(block, failure) is None


def catch_document(run: Run, sequence: Sequence, document: Document, failure: Failure) -> bool:
    """Divert one failed document to a catch; return False if the whole step must fail."""
    block = _per_document_catcher(sequence, document, failure)
    own = block.inputs.find_ancestor(document.id) if block is not None else None
    if block is None or own is None:
        return False
    _record_failure(run, block, own, failure)
    mark_missing(sequence, comes_back=partial(is_, block))
    block.fails_siblings |= own.id != document.id
    between = sequence.parent
    while isinstance(between, Scope) and between is not block:
        block.fails_siblings |= isinstance(between, Branches) and len(between.active) > 1
        start = between.inputs.find_ancestor(document.id)
        if start is not None:
            between.lost.add(start.id)  # so that none of its other paths outputs the document
        between = between.sequence.parent
    return True


def catch_unread(run: Run, block: Try) -> None:
    """Record the failures of the inputs that their reader has rejected, so they skip the body."""
    if located_rows.takes_unread(block.node):
        for document, failure in located_rows.unread(run, block.inputs):
            if not run.is_closing:
                _record_failure(run, block, document, failure.at(block.node.path))


def catches_alone(sequence: Sequence, name: DocumentId, failure: Failure) -> bool:
    """Return True if `catch_document` would divert this document, and no other with it."""
    block = _per_document_catcher(sequence, Document(name, None), failure)
    return block is not None and block.inputs.find(name) is not None


def catch_all(
    run: Run, block: Try, failure: Failure, is_returned: Callable[[DocumentId], bool]
) -> None:
    """Record a failure for every input that the current body or catch of a `try` handles.

    Returned inputs are spared. If there are no others, the failure belongs to a piece that was not
    returned, so they fail after all.
    """

    def is_handled(name: DocumentId) -> bool:
        entry = block.caught.find(name)
        if block.stage == BODY:
            return entry is None
        return entry is not None and _catch_of(block, entry) == block.stage

    inputs = block.retried if block.stage == BODY and block.retried else block.inputs
    handled = list(filter(is_handled, run.lists.ids(inputs)))
    has_others = any(name not in block.lost and not is_returned(name) for name in handled)
    for name in handled:
        if not run.is_closing and not (has_others and is_returned(name)):
            _record_failure(run, block, Document(name, None), failure)


def remove_failed(run: Run, sequence: Sequence) -> None:
    """Remove documents whose input has meanwhile failed elsewhere in an enclosing `try`."""
    for block in _enclosing_blocks(sequence):
        gone = _failed_inputs(block)
        if gone is None:
            continue
        kept = run.lists.select(sequence.documents, partial(_has_no_ancestor_in, gone))
        if kept.count < sequence.documents.count:
            sequence.documents = kept
            mark_missing(sequence, comes_back=partial(is_, block))


def _has_no_ancestor_in(listed: DocumentList, name: DocumentId) -> bool:
    return listed.find_ancestor(name) is None


def has_failed_siblings(sequence: Sequence) -> bool:
    """Return True if a batch of the current step may hold rows of an input that has failed."""
    return any(isinstance(one, Try) and one.fails_siblings for one in _enclosing_blocks(sequence))


def rejects_rows(sequence: Sequence, node: StepNode) -> bool:
    """Return True if a bad input of a list step need not fail the step's other inputs."""
    if node.on_error is not OnError.FAIL or node.spec.by_row:
        return True
    if node.has_default_on_error and node.capabilities.claims_keys:
        return True
    keeps = node.spec.keeps or node.capabilities.claims_keys
    return keeps and any(map(catches_per_document, _enclosing_blocks(sequence)))


def has_failed_input(sequence: Sequence, document: Document) -> bool:
    """Return True if an enclosing `try` has recorded a failure for the document or its ancestor."""
    if sequence.parent is None:
        return False
    failed_lists = (_failed_inputs(block) for block in _enclosing_blocks(sequence))
    return any(
        gone is not None and gone.find_ancestor(document.id) is not None for gone in failed_lists
    )


def next_catch(run: Run, block: Try, remaining: DocumentList) -> tuple[str, DocumentList] | None:
    """Return the name and documents of the next catch to run, or None if there is none.

    A catch runs for those documents in `remaining` whose failure it matches.
    """
    if not block.caught:
        return None
    names = [name for name in block.node.paths if name.startswith(CATCH)]
    later_names = names[names.index(block.stage) + 1 :] if block.stage in names else names

    def matches(catch: str, name: DocumentId) -> bool:
        entry = block.caught.find_ancestor(name)
        return entry is not None and _catch_of(block, entry) == catch

    for catch in later_names:
        if documents := run.lists.select(remaining, partial(matches, catch)):
            return catch, documents
    return None


def report_caught(
    run: Run, block: Try, documents: DocumentList, failure: Failure | None = None
) -> None:
    """Pass the errors that a catch takes to the observer. `failure` is that of the whole body."""
    if run.observer is None or block.node.config.in_verify:
        return
    if not isinstance(run.observer, CatchObserver):
        return
    if failure is not None:
        run.observer.error_caught(failure, None)
        return
    for document in run.lists.documents(documents):
        if entry := block.caught.find_ancestor(document.id):
            run.observer.error_caught(failures.from_dict(entry.value), document)


def _record_failure(run: Run, block: Try, document: Document, failure: Failure) -> None:
    """Record that an input of a `try` failed, and stop any detached branches of that input."""
    in_doubt_branches.rejoin(run, block, document)
    entry = Document(document.id, failure.to_dict())
    reason = f"where `each` keeps their errors; the last one was: {failure.message}"
    if exceeded := run.memory_failure(block.node, len(block.caught), reason):
        run.close(exceeded)
    if block.stage == BODY and block.caught.find(document.id) is None:
        block.caught.append(entry)
        if _catch_of(block, entry) is not None:
            return
    elif block.stage == BODY:
        return
    if block.uncaught.find(document.id) is None:
        block.uncaught.append(entry)


def _catch_of(block: Try, entry: Document) -> str | None:
    failure = failures.from_dict(entry.value)
    path: str | None = block.node.component.catch_for(failure.error_class, failure.code)
    return path


def _enclosing_blocks(sequence: Sequence) -> Iterator[Scope]:
    """Yield the enclosing blocks, innermost first, stopping at a `verify` or `undo`."""
    block = sequence.parent
    while isinstance(block, Scope):
        yield block
        block = block.sequence.parent


def _failed_inputs(block: Scope) -> DocumentList | None:
    """Return the inputs of a `try` that have failed in its current stage, or None."""
    if not isinstance(block, Try) or not block.caught or block.stage == FINALLY:
        return None
    return block.caught if block.stage == BODY else block.uncaught


def _per_document_catcher(sequence: Sequence, document: Document, failure: Failure) -> Try | None:
    """Return the `try` that handles this document individually; None if its whole step fails."""
    has_single_origin = f".{EMPTY}:" not in document.id
    step = sequence.steps[sequence.index]
    has_single_origin = has_single_origin and not (
        step.kind == "operation" and combines_documents(step)
    )
    child = sequence
    for block in _enclosing_blocks(sequence):
        has_single_origin = has_single_origin and not any(
            map(combines_documents, child.steps[: child.index])
        )
        if isinstance(block, Branches):
            if tolerates(block, child.name):
                return None
            has_single_origin = has_single_origin and not any(
                map(combines_documents, chain(*block.node.paths.values()))
            )
        if isinstance(block, Try) and catches_per_document(block):
            return (
                block
                if has_single_origin and _can_fail_individually(block, document, failure)
                else None
            )
        if stops_failure(block, failure):
            return None
        has_single_origin = has_single_origin or (isinstance(block, Foreach) and block.size == 1)
        child = block.sequence
    return None


def _can_fail_individually(block: Try, document: Document, failure: Failure) -> bool:
    """Return True if only this document needs to fail, rather than its whole step.

    That requires a catch or `on_error` that handles the failure, and other documents that can
    continue.
    """
    if spares_documents(block, failure):
        return False
    if stops_failure(block, failure) and block.stage == BODY:
        remaining = block.inputs.count - len(block.lost) - len(block.caught)
        # If another piece of the document's input has failed, a different input remains.
        if remaining < 1 or (remaining == 1 and block.caught.find_ancestor(document.id) is None):
            return False  # nothing more needs to start inside the body
    if catch_for(block, failure) is not None or block.node.on_error is not OnError.FAIL:
        return True
    return _per_document_catcher(block.sequence, document, failure) is not None


def combines_documents(step: StepNode) -> bool:
    """Return True if a step may combine several input documents into one."""
    if step.spec.per == "block:each" and step.component.size == 1:
        return False
    if step.spec.per == "list":
        return not step.spec.keeps
    return step.reads_once or any(map(combines_documents, chain(*step.paths.values())))
