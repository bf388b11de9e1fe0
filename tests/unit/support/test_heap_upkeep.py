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
