"""Long-lived garbage is freed without waiting for the interpreter's own full collection."""

import gc
import weakref

import pytest

from molecule.support import heap_upkeep


class Cycle:
    def __init__(self, size):
        self.parts = [self, *(object() for _ in range(size))]


@pytest.mark.parametrize(("size", "is_freed"), [(1, False), (30_000, True), (200_000, False)])
def test_a_collection_follows_growth_unless_the_heap_is_too_large(monkeypatch, size, is_freed):
    monkeypatch.setattr(heap_upkeep, "_BLOCKS_MAX", 100_000)
    gc.disable()
    try:
        upkeep = heap_upkeep.HeapUpkeep()
        garbage = weakref.ref(Cycle(size))
        upkeep.release_unused()
        assert (garbage() is None) == is_freed
    finally:
        gc.enable()


def test_a_leader_postpones_a_collection_that_would_cause_an_election(monkeypatch):
    monkeypatch.setattr(heap_upkeep, "_LEADER_BLOCKS_MAX", 20_000)
    gc.disable()
    try:
        upkeep = heap_upkeep.HeapUpkeep()
        garbage = weakref.ref(Cycle(60_000))
        for is_leader in (True, False):
            upkeep.leads_others = is_leader.__bool__
            upkeep.release_unused()
            assert (garbage() is not None) == is_leader
    finally:
        gc.enable()
