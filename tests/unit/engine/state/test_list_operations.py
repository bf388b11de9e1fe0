"""Lists in batches are searched and ordered like lists in memory."""

import random

import pytest

from molecule.data.lists.document_lists import DocumentList
from molecule.data.lists.list_operations import IN_MEMORY, Lists
from molecule.data.lists.row_index import ABSENT
from molecule.model.document import Document, Stored
from molecule.model.settings.batch_size import BatchSize
from molecule.worker.spilling.spill import Spill
from molecule.worker.steps.in_memory import InMemoryBatchStore, InMemoryDocuments

SHAPES = ["{}", "0.{}", "0.{}.0", "250.{}", "a.0{}", "0.{}.copy:x"]


def lists_of(rows):
    return Lists(InMemoryBatchStore(InMemoryDocuments(), Spill(), BatchSize(rows)))


@pytest.mark.parametrize("shape", SHAPES)
def test_the_index_finds_each_row_and_no_other(shape):
    lists, numbers = lists_of(7), [0, 5, 99, 100, 101, 1_000, 10**12, 199, 3]
    listed = lists.collect(Document(shape.format(n), n) for n in numbers)
    index = lists.index(listed)
    assert [index.origin(f"{shape.format(n)}.300") for n in numbers] == list(range(9))
    assert {index.position(shape.format(n)) for n in (1, 102, 200, 10**12 + 1)} == {ABSENT}
    assert listed.find(listed[0].id) is None  # A batch is not one of the documents.


@pytest.mark.parametrize("rows", [2, 7])
@pytest.mark.parametrize("shape", SHAPES)
def test_every_order_is_that_of_a_list_in_memory(shape, rows):
    lists, chance = lists_of(rows), random.Random(shape)
    inputs = [Document(shape.format(n), {"n": n}) for n in chance.sample(range(80, 130), 24)]
    first, second = inputs[::3], [one.child(n, n) for one in inputs[1::3] for n in range(3)]
    second += [*inputs[2::3], Document("total", 1)]
    chance.shuffle(second)
    packed = [lists.collect(one).items for one in (first, second)]
    for name in ("interleave", "merge_in_order", "reinsert"):
        expected = getattr(IN_MEMORY, name)(DocumentList(inputs), first, second)
        actual = getattr(lists, name)(lists.collect(inputs), *packed)
        assert list(lists.documents(actual)) == expected
    actual = lists.in_input_order(lists.collect(inputs), packed[1])
    assert list(lists.documents(actual)) == IN_MEMORY.in_input_order(DocumentList(inputs), second)


def test_stored_content_stays_visible_to_checkpoints():
    lists, file = lists_of(2), Document("2", Stored("a.csv", ()))
    documents = [Document("0", 0), Document("1", 1), file, Document("3", 3)]
    packed = lists.collect(documents)
    assert file in packed.items
    assert list(lists.documents(packed)) == documents


def test_a_checkpoint_after_each_document_stores_each_only_a_few_times():
    listed, stored = DocumentList(), {}
    for number in range(250):
        listed.append(Document(str(number), "x" * 10_000))
        stored |= {block.reference: len(block.documents) for block in listed.blocks()}
        assert [one for block in listed.blocks() for one in block.documents] == listed.items
    assert sum(stored.values()) < 4 * 250
