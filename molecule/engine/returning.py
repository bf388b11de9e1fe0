"""Implement `return`, by which documents leave the called process or the execution.

Invariant: a returned document is no longer in any list that is still being processed.
"""

from collections.abc import Iterable
from typing import TypeGuard

from molecule.definition.calls import PROCESS
from molecule.engine.documents import DocumentList
from molecule.engine.frames import Block, Sequence, Try
from molecule.engine.missing import miss_one
from molecule.engine.run import Run
from molecule.model.document import Document


def hand_back(run: Run, sequence: Sequence, documents: Iterable[Document]) -> None:
    """Return documents from the called process that contains `sequence`, or from the execution."""
    returned(run, sequence).extend(documents)
    miss_one(sequence, comes_back=_is_called, is_wanted=True)


def returned(run: Run, sequence: Sequence) -> DocumentList:
    """Return the documents returned so far by the enclosing called process or the execution."""
    block = sequence.parent
    while block is not None:
        if _is_called(block):
            return block.returned
        block = block.sequence.parent
    return run.returned


def _is_called(block: Block) -> TypeGuard[Try]:
    return isinstance(block, Try) and block.stage == PROCESS
