"""Give a part of a long list to work that needs ordinary documents, and pack its output again.

Requests and `foreach` iterations take one such window at a time, so neither memory nor checkpoints
grow with the list. The functions that change a list must run inside `Run.with_batches`.
"""

from itertools import chain
from typing import Final

from molecule.data.lists.document_lists import DocumentList
from molecule.engine.state.frames import (
    Branches,
    Effects,
    Foreach,
    Repeat,
    Scope,
    Sequence,
    Streamed,
    walk,
)
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import progress
from molecule.model.document import Document, count_documents, is_batch

_ROWS_MAX: Final = 4_000
_BYTES_MAX: Final = 4 * 1024 * 1024


def is_loose(run: Run, sequence: Sequence, listed: DocumentList, allowed: int = 0) -> bool:
    """Return True if more than `allowed` items, or else a window, should be packed into batches."""
    facts = run.facts
    if len(listed.items) - listed.packed <= (allowed or min(run.limits.batch_rows, _ROWS_MAX)):
        return False
    # A child execution passes its output to its parent as ordinary documents.
    if not facts.batches or facts.part_of:
        return False
    block = sequence.parent
    while isinstance(block, Scope):
        block = block.sequence.parent
    return block is None and not isinstance(sequence.parent, Streamed)


def packed(run: Run, listed: DocumentList) -> DocumentList:
    """Return the list with its ordinary documents and small batches in larger batches."""
    progress.of(run)
    kept = max(listed.packed - 1, 0)
    batches = run.lists.writer().extend(listed.items[kept:]).finish(as_batches=True)
    result = DocumentList([*listed.items[:kept], *batches])
    result.packed = len(result)
    return result


def load_requests(run: Run, frame: Effects) -> None:
    """Replace the start of an operation's remaining input by ordinary documents."""
    current, items = frame.sequence.documents[frame.next], frame.sequence.documents.items
    remaining = DocumentList(items[frame.next :])
    # Requests that are prepared together share a window, because they are checked together.
    size = _window_rows(max(run.limits.batch_rows, run.limits.effects_per_checkpoint_max), current)
    if frame.batching is not None:
        size = min(size, current.value.count)
    elif frame.node.joins_rows and not (frame.next or frame.removed):
        size = 1  # Its request takes the others as batches.
    loaded = run.lists.documents(remaining.between(0, size))
    rest = remaining.between(size, remaining.count)
    # Every request's checkpoint lists the blocks, and a window alone is small enough for one.
    replace_remaining(frame, DocumentList([*loaded, *rest], in_one_block=all(map(is_batch, rest))))
    inputs, started_at_ms = frame.sequence.documents, frame.started_at_ms
    progress.record_step(run, frame.node, inputs, 0, started_at_ms, done=frame.removed)


def replace_current(frame: Effects, parts: list[Document]) -> None:
    """Replace the current batch by its parts, and remove the finished documents from the input."""
    rest = frame.sequence.documents.items[frame.next + 1 :]
    replace_remaining(frame, DocumentList([*parts, *rest]))


def replace_remaining(frame: Effects, remaining: DocumentList) -> None:
    """Make these documents the whole input of an operation, without those that it has finished."""
    frame.removed += count_documents(frame.sequence.documents.items[: frame.next])
    frame.sequence.documents = remaining
    frame.next = frame.unchanged = 0


def load_iterations(run: Run, block: Foreach) -> None:
    """Load the documents of the running iterations of a `foreach`, and of the next ones."""
    size, inputs = block.size, block.inputs

    def read(number: int, count: int) -> list[Document]:
        return list(run.lists.documents(inputs.between(number * size, (number + count) * size)))

    block.loaded = {one: block.loaded.get(one) or read(one, 1) for one in block.active}
    for first in inputs.between(block.next * size, block.next * size + 1):
        rows = read(block.next, max(_window_rows(run.limits.batch_rows, first) // size, 1))
        for number, start in enumerate(range(0, len(rows), size), block.next):
            block.loaded[number] = rows[start : start + size]
    inputs.window = DocumentList(chain.from_iterable(block.loaded.values()))


def open_restored(run: Run) -> None:
    """Make the batches of blocks and of `$parent` searchable. Checkpoints hold no indexes."""
    registries = [run.parents]
    for frame in [sequence.inner for root in run.roots for sequence in walk(root)]:
        if isinstance(frame, Foreach) and frame.inputs.has_batches and not frame.batch:
            load_iterations(run, frame)
        elif isinstance(frame, Scope):
            run.lists.searchable(frame.inputs)
        if isinstance(frame, Repeat | Streamed):
            registries.append(frame.parents)
        elif isinstance(frame, Branches):
            registries += frame.parents.values()
    for registry in registries:
        registry.open(run.lists.store)


def _window_rows(wanted: int, item: Document) -> int:
    row_bytes: int = item.value.row_bytes if is_batch(item) else 1
    return max(min(wanted, _ROWS_MAX, _BYTES_MAX // max(row_bytes, 1)), 1)
