"""Documents that a checkpoint refers to stay available, however long an attempt runs."""

from collections.abc import Iterable

import pytest

from molecule.config import Limits
from molecule.data.lists.document_lists import BLOCK_BYTES_MAX, Block, DocumentList, reference_of
from molecule.engine.protocol.instructions import Checkpoint, Commit, Instruction
from molecule.model.codec.payload import decode_documents
from molecule.model.document import Document
from molecule.model.naming.ids import Digest
from tests.fakes.executions import Execution, a_process, documents

THERE_AND_BACK = """
steps:
  - {id: one, type: target.tell}
  - {id: other, type: map, to: {text: $uppercase(text)}}
  - {id: two, type: target.tell}
  - {id: back, type: map, to: {text: $lowercase(text)}}
  - {id: three, type: target.tell}
"""


def test_a_document_that_no_position_named_for_a_while_is_stored_again() -> None:
    """What nothing refers to is let go, so it counts only until the next checkpoint."""
    recorded: list[Checkpoint] = []

    def listen(point: str, instruction: Instruction) -> bool:
        if point == "after" and isinstance(instruction, Commit):
            recorded.append(instruction.checkpoint)
        return False

    given = documents({"text": "a" * 5_000})
    Execution(a_process(THERE_AND_BACK), given, crash=listen).run()
    there: set[Digest] = set()
    for checkpoint in recorded:
        named = {reference.digest for reference in checkpoint.refers_to}
        assert named <= there | {blob.digest for blob in checkpoint.blobs}
        there = named
    assert len(recorded) == 3


def test_a_list_of_large_documents_is_kept_in_pieces_that_a_store_takes() -> None:
    """Each of them is far below `document_bytes_max`; together they may be above it."""
    given = documents(*(bytes([number]) * 700_000 for number in range(24)))
    listed = DocumentList(given)
    blocks = listed.blocks()
    assert max(len(block.content) for block in blocks) <= BLOCK_BYTES_MAX
    assert Limits().document_bytes_max > BLOCK_BYTES_MAX
    assert documents_of(blocks) == list(given)
    listed.append(documents("one more")[0])
    assert listed.blocks()[0].reference == blocks[0].reference


def test_blocks_that_become_one_hold_their_own_documents(monkeypatch: pytest.MonkeyPatch) -> None:
    """Some of them were large, so there are more than as many documents would make."""
    monkeypatch.setattr("molecule.data.lists.document_lists.BLOCK_BYTES_MAX", 10_000)
    monkeypatch.setattr("molecule.data.lists.document_lists._MERGED_BYTES_MAX", 2_000_000)
    given = documents(*("x" * (900 if number < 26 else 1) for number in range(16 * 256)))
    blocks = DocumentList(given).blocks()
    for block in blocks:
        block.release_content()
    assert documents_of(blocks) == list(given)
    assert all(block.reference in (None, reference_of(block.content)) for block in blocks)


def documents_of(blocks: Iterable[Block]) -> list[Document]:
    return [document for block in blocks for document in decode_documents(block.content)]


def test_a_window_is_one_block() -> None:
    given = documents(*range(600))
    blocks = DocumentList(given, in_one_block=True).blocks()
    assert len(blocks) == 1
    assert documents_of(blocks) == list(given)
