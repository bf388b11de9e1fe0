"""Leave a called process or the execution early, through `return` or `stop`.

Invariant: a returned document is no longer in any list that is still being processed. A returned
copy has an id of its own, so it shares no effect key with its original.
"""

from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Final, TypeGuard

from molecule.data.lists.document_lists import COPY, DocumentList, is_copy
from molecule.definition.process.subprocess_calls import PROCESS
from molecule.engine.flow import step_contexts
from molecule.engine.flow.completeness import undelivered_rows
from molecule.engine.flow.completeness.incomplete_lists import mark_missing
from molecule.engine.flow.failures import body_retries
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Block, Scope, Sequence, Try, children
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.naming.ids import DocumentId

STOPPED: Final = "process.stopped"
"""The code that marks a stopped call while its requests are awaited. No step can raise it."""


def return_documents(run: Run, sequence: Sequence, documents: Iterable[Document]) -> None:
    """Return documents from the called process that contains `sequence`, or from the execution."""
    _add(run, sequence, list(documents))
    mark_missing(sequence, comes_back=_is_called_process, is_wanted=True)


def on_return_step(run: Run, sequence: Sequence, documents: list[Document]) -> list[Document]:
    """Apply the sequence's `return` step, and return the documents that continue."""
    node = sequence.steps[sequence.index]
    if node.capabilities.copies:
        suffix = f"{COPY}{node.path.replace('/', ':')}{step_contexts.key_suffix(run, sequence)}"
        copies = (derived(item, suffix) for item in run.lists.documents(documents))
        _add(run, sequence, run.lists.collect(copies).items)
        return documents
    # A copy from a subprocess is an ordinary document in its caller.
    if any(map(is_copy, run.lists.ids(documents))):
        each = run.lists.documents(documents)
        leaving = (derived(item, "0") if is_copy(item.id) else item for item in each)
        documents = run.lists.collect(leaving).items
    return_documents(run, sequence, documents)
    return []


def derived(document: Document, suffix: str) -> Document:
    """Return the same document under a descendant's id."""
    return replace(document, id=DocumentId(f"{document.id}.{suffix}"))


def returned_documents(run: Run, sequence: Sequence) -> DocumentList:
    """Return the documents returned so far by the enclosing called process or the execution."""
    call = _enclosing_call(sequence)
    return run.returned if call is None else call.returned


def returned_inputs(run: Run, block: Scope) -> Callable[[DocumentId], bool]:
    """Return a test of whether an input of the block, or a piece of it, has been returned."""
    return run.lists.has_output(block.inputs, returned_documents(run, block.sequence))


def stop(run: Run, sequence: Sequence) -> None:
    """End the execution, or only the called process if the current step asks for that."""
    node, call = sequence.steps[sequence.index], _enclosing_call(sequence)
    if call is None or not node.capabilities.ends_process:
        undelivered_rows.on_stop(run, sequence, None)
        run.close(None)
        return
    undelivered_rows.on_stop(run, sequence, call)
    call.failing = Failure(ErrorClass.RAISED, STOPPED, "", node.path)
    run.drop(children(call))
    run.drain(call)


def _add(run: Run, sequence: Sequence, documents: list[Document]) -> None:
    returned_documents(run, sequence).extend(documents)
    body_retries.rule_out(sequence, documents, inside=_enclosing_call(sequence))


def _enclosing_call(sequence: Sequence) -> Try | None:
    block = sequence.parent
    while block is not None:
        if _is_called_process(block):
            return block
        block = block.sequence.parent
    return None


def _is_called_process(block: Block) -> TypeGuard[Try]:
    return isinstance(block, Try) and block.stage == PROCESS
