"""Replace batches by ordinary documents, for the few steps that need all of theirs at once."""

from itertools import groupby

from molecule.component.batches.contract import LongListStep
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import OutputMode, StepNode, WhenEmpty
from molecule.engine.control import streaming
from molecule.engine.flow import selection
from molecule.engine.operations import dispatch_results
from molecule.engine.state.frames import Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, is_batch


def needs_documents(sequence: Sequence, node: StepNode) -> bool:
    """Return whether the step cannot work through its input one batch at a time."""
    if node.spec.per == "list" and not node.spec.by_row:
        return not takes_whole_batches(node)
    return (
        pauses(node)
        or dispatch_results.awaits_executions(node)
        or streaming.should_stream(sequence)
    )


def is_called_with_batches(run: Run, node: StepNode) -> bool:
    """Return False for a step that sends requests for its batches, or that lets them bypass it."""
    if node.kind != "operation":
        return not pauses(node)
    is_supported = run.facts.has_key_sets or not node.capabilities.claims_keys
    return is_supported and takes_whole_batches(node)


def takes_whole_batches(node: StepNode) -> bool:
    """Return whether the step gets all batches of its list in one call."""
    step = node.component
    if node.capabilities.claims_keys:
        is_special = node.effect_key or node.undo or node.config.in_verify
        return not is_special and node.output.mode is not OutputMode.REPLACE
    if node.spec.by_row or not (isinstance(step, LongListStep) and step.takes_long_lists):
        return False
    if node.kind != "operation":
        return True
    # These settings treat an operation's whole list as one document.
    is_plain = node.when is None and node.output.mode is OutputMode.REPLACE
    is_plain = is_plain and node.when_empty in (None, WhenEmpty.RUN)
    return is_plain and not (node.undo or node.config.in_verify)


def pauses(node: StepNode) -> bool:
    """Return whether the documents of the step wait together."""
    return node.spec.waits and node.kind != "operation" and node.spec.per == "document"


def unpack(run: Run, sequence: Sequence, node: StepNode) -> bool:
    """Load the step's input, or fail the step and return False if it does not fit in memory.

    The rows that bypass a waiting step stay in their batches.
    """
    is_selective = pauses(node) and node.when is not None
    items, size_bytes = DocumentList(), 0
    for item in sequence.documents:
        if not is_batch(item):
            items.append(item)
            continue
        parts = (
            _selected(run, sequence, node, item) if is_selective else [*run.lists.documents([item])]
        )
        items.extend(parts)
        size_bytes += len(parts) * item.value.row_bytes
        count = len(items) if is_selective else sequence.count
        reason = (
            f"where {node.type} needs them all; filter them first, or use `foreach` with `size`"
        )
        if failure := run.memory_failure(node, count, reason, size_bytes):
            run.fail_step(sequence, failure)
            return False
    sequence.documents = items
    return True


def _selected(run: Run, sequence: Sequence, node: StepNode, batch: Document) -> list[Document]:
    def bypasses(document: Document) -> bool:
        return selection.should_run(run, sequence, node, document) is False

    parts: list[Document] = []
    start = 0
    for is_bypassing, group in groupby(run.lists.documents([batch]), bypasses):
        documents = list(group)
        stop = start + len(documents)
        parts += DocumentList([batch]).between(start, stop) if is_bypassing else documents
        start = stop
    return parts
