"""Decide which inputs of a `try` with `retries` run its body again.

Invariant: an input that has reached a step that must not repeat is never retried. The input is
marked before that step starts, so the checkpoint that holds the step's intent also holds the mark.
"""

from collections.abc import Iterator
from typing import Final

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.analysis import rereads, step_roles
from molecule.definition.process.model import StepNode
from molecule.engine.flow import step_contexts
from molecule.engine.flow.failures import error_catching
from molecule.engine.flow.step_contexts import EMPTY
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import BODY, DELAY, Block, Paused, Sequence, Try
from molecule.engine.state.pending_document import Pending
from molecule.engine.state.run_state import Run
from molecule.engine.state.written_files import WrittenFile
from molecule.model.document import Document, is_batch
from molecule.model.effect import Effect, ErrorClass
from molecule.model.naming.ids import DocumentId

_ALL: Final = "all:"
"""Starts the id of a mark for all inputs but those that the mark's value lists."""


def rule_out(sequence: Sequence, documents: list[Document], inside: Block | None = None) -> None:
    """Prevent retries of these documents by the enclosing blocks, up to the block `inside`."""
    for block in _retrying_blocks(sequence, inside):
        _mark(block, documents)


def rule_out_subsets(sequence: Sequence, documents: list[Document]) -> None:
    """Prevent retries of these documents by the blocks that could retry only some of them."""
    for block in _retrying_blocks(sequence):
        if block.inputs.count > 1:
            _mark(block, documents)


def before_step(run: Run, sequence: Sequence, node: StepNode) -> None:
    """Prevent the retries that would be unsafe once this step has started."""
    for block in _retrying_blocks(sequence):
        # A retry would add the failed inputs to a list whose effect key is already used.
        is_partial = node.effect is Effect.IDEMPOTENT and block.caught and _combines(block)
        removals = rereads.repeated_removals(run.process.definition, node.path)
        may_lose_rows = any(step_roles.is_inside(path, block.node) for path in removals)
        if is_partial or may_lose_rows or node.is_unrepeatable:
            _mark(block, sequence.documents.items)


def check_combined_list(run: Run, sequence: Sequence, node: StepNode) -> Failure | None:
    """Fail a retry that would write a combined list without inputs that it had before.

    The list has the id of its first document, so it could get a new effect key.
    """
    is_keyed = node.effect is Effect.IDEMPOTENT and node.effect_key is None
    if not is_keyed or node.path in run.process.definition.rereads.renewed:
        return None
    block = sequence.parent
    while block is not None:
        if isinstance(block, Try) and block.node.retries_body and block.stage == BODY:
            earlier = step_roles.before(block.node.paths[BODY], node.path)
            if any(map(step_roles.combines, earlier)) and not _claim_list(run, block, node):
                message = (
                    f"an earlier try of step {block.node.path} sent this list with documents that "
                    "have now failed, so the target could store the others twice; retry the "
                    "execution, or give this step an `effect_key`"
                )
                return Failure(ErrorClass.TRANSIENT_UNKNOWN, "source_changed", message, node.path)
        block = block.sequence.parent
    return None


def _claim_list(run: Run, block: Try, node: StepNode) -> bool:
    """Remember how many inputs a list lacks; return False if another try had a different list."""
    iterations = step_contexts.iterations_at(run, block.sequence)
    name = f"{block.node.path}/{block.inputs[0].id}{iterations}"
    missing = len(block.lost.ids | {entry.id for entry in block.caught})
    sent = WrittenFile(node.path, name, str(missing), str(block.attempt))
    if run.written.conflict(sent) is not None:
        return False
    if not block.caught:  # Otherwise `before_step` rules out a retry of the list's documents.
        run.written.add(sent)
    return True


def on_dead_letter(sequence: Sequence, document: Document) -> None:
    """Prevent a retry from producing a document again that a redrive will also deliver."""
    for block in _retrying_blocks(sequence):
        # A dead letter that is exactly one input is left out of the retry anyway.
        if block.inputs.find(document.id) is None or _combines(block):
            _mark(block, [document])


def may_retry_all(block: Try) -> bool:
    """Return True if a body that failed as a whole runs again."""
    return _has_retries_left(block) and not block.unrepeatable


def failed_inputs(run: Run, block: Try) -> DocumentList:
    """Return the inputs that failed individually and run the body again."""
    if not block.caught or not _has_retries_left(block):
        return DocumentList()
    names = {entry.id for entry in block.caught} - {entry.id for entry in block.uncaught}
    names -= block.lost.ids
    for mark in block.unrepeatable:
        if mark.id.startswith(_ALL):
            names.intersection_update(mark.value)
        else:
            for name in run.lists.ids([mark]):
                source = block.inputs.find_ancestor(name)
                if source is None or (is_batch(mark) and f".{EMPTY}:" in name):
                    return DocumentList()  # The row may hold data of any input.
                names.discard(source.id)
    return run.lists.select(block.inputs, names.__contains__)


def schedule(run: Run, block: Try, documents: DocumentList) -> Paused:
    """Forget the failures of these inputs, and return the delay before their retry."""
    run.lists.searchable(documents)
    block.caught = DocumentList(item for item in block.caught if documents.find(item.id) is None)
    # One document waits on behalf of all.
    delay = Sequence((block.node,), DocumentList(documents.items[:1]), block, DELAY)
    due_ms = run.now_ms + block.node.component.delay_ms(block.attempt)
    delay.inner = paused = Paused(delay, block.node, {0: Pending(due_ms)}, started_at_ms=run.now_ms)
    block.stage, block.inner, block.retried = DELAY, delay, documents
    block.attempt += 1
    run.may_repeat = True  # Idempotent requests are sent again with their effect keys.
    if run.progress.results > run.progress.committed:
        run.wants_commit = True
    return paused


def _retrying_blocks(sequence: Sequence, inside: Block | None = None) -> Iterator[Try]:
    block = sequence.parent
    while block is not None and block is not inside:
        if isinstance(block, Try) and _has_retries_left(block):
            yield block
        block = block.sequence.parent


def _mark(block: Try, documents: list[Document]) -> None:
    for source in _marks(block, documents):
        if block.unrepeatable.find_item(source.id) is None:
            block.unrepeatable.append(source)


def _combines(block: Try) -> bool:
    return any(map(error_catching.combines_documents, block.node.paths[BODY]))


def _has_retries_left(block: Try) -> bool:
    return block.stage == BODY and 0 < block.attempt <= block.node.component.retries


def _marks(block: Try, documents: list[Document]) -> Iterator[Document]:
    """Yield marks for the inputs whose data may be in these documents.

    A batch that may descend from several inputs is its own mark.
    """
    is_mixed = _combines(block)
    for item in documents:
        source = None if f".{EMPTY}:" in item.id else block.inputs.find_ancestor(item.id)
        if is_batch(item) and (source is None or block.inputs.has_batches):
            is_mixed = is_mixed or f".{EMPTY}:" in item.id
            yield item
        elif source is not None:
            yield Document(source.id, None)
        else:
            is_mixed = True
    if not is_mixed:
        return
    if block.inputs.has_batches:
        name = DocumentId(f"{_ALL}{block.attempt}")
        if block.unrepeatable.find_item(name) is None:
            yield Document(name, [entry.id for entry in block.caught])
    elif block.unrepeatable.has_batches or len(block.unrepeatable) < len(block.inputs):
        yield from (Document(one.id, None) for one in block.inputs if not block.caught.find(one.id))
