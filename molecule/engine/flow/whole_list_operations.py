"""Combine the documents for an operation that takes the whole list as one input (`diff`).

Invariant: repeating the join, as a later owner does, leaves an already joined list unchanged. A
list with a failed or detached document is rejected, because that document would count as removed.
"""

from typing import Final

from molecule.data.lists import packed_lists
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import StepNode
from molecule.engine.flow import step_contexts
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Foreach, Sequence, Streamed
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.effect import ErrorClass

INCOMPLETE: Final = "incomplete"
"""The error code of an incomplete list."""


def join(sequence: Sequence, node: StepNode) -> Failure | None:
    """Replace the sequence's documents with one list document; fail if the list is incomplete.

    The `when_empty` placeholder becomes an empty list.
    """
    documents = sequence.documents
    first = documents[0]
    if len(documents) == 1 and first.id.endswith(packed_lists.packed_id("", node.path)):
        return None
    if failure := incomplete(sequence, node):
        return failure
    is_empty = first.id.endswith(step_contexts.empty_id_suffix(node))
    value = [] if is_empty else packed_lists.pack_documents(documents)
    name = packed_lists.packed_id(first.id, node.path)
    sequence.documents = DocumentList([Document(name, value, properties=first.properties)])
    return None


def partial_list(run: Run, node: StepNode) -> Failure | None:
    """Return a failure if the operation would replace rows with a part of their list."""
    message = run.process.definition.partial_writes.get(node.path)
    # A table's replacement and `diff` check their own lists.
    if run.held.missing.get(node.path) and not (node.joins_rows or node.spec.per == "list"):
        message = (
            "an earlier read failed, so the target would lose its rows; fix that read, or set "
            "`if_incomplete: replace` to write the remaining rows"
        )
    return Failure(ErrorClass.PERMANENT, INCOMPLETE, message, node.path) if message else None


def incomplete(sequence: Sequence, node: StepNode) -> Failure | None:
    """Return a failure if the step's list lacks documents."""
    if sequence.is_incomplete:
        message = "a document of the list failed or is in doubt, and would wrongly count as removed"
        return Failure(ErrorClass.DATA, INCOMPLETE, message, node.path)
    block = sequence.parent if node.capabilities.compares_baseline else None
    while block is not None:
        if isinstance(block, Streamed) or (isinstance(block, Foreach) and block.items > 1):
            message = (
                f"diff would see only one iteration of step {block.node.path}, and report the "
                "documents of the others as removed; move it out of the loop"
            )
            return Failure(ErrorClass.PERMANENT, INCOMPLETE, message, node.path)
        block = block.sequence.parent
    return None
