"""Serialize the progress through a streamed file for a checkpoint, and restore it.

The current batch of records is not stored, but read again from its cursor.

Invariant: the same records are read again, even by a release with a different batch size.
"""

from collections.abc import Callable, Mapping
from dataclasses import astuple, dataclass, replace
from typing import Any

from molecule.data.lists.document_lists import DocumentList
from molecule.engine.state.frames import Streamed
from molecule.formats.resumable_reading import Mark
from molecule.formats.streaming_split import Cursor
from molecule.migrations import split_batches
from molecule.model.document import Document


@dataclass(frozen=True, slots=True)
class RecordRange:
    """A range of a document's records to read again, from `cursor` to record number `until`."""

    number: int
    step: str
    document: Document
    cursor: Cursor
    until: int


def encode(block: Streamed) -> dict[str, Any]:
    """Encode a streaming frame, without its documents, as JSON data for a checkpoint."""
    return {
        "streamed": block.node.path,
        "next": block.next,
        "cursor": _encode_cursor(block.cursor),
        "began": _encode_cursor(block.batch_start) if block.batch_start is not None else None,
        "last": block.is_last,
        "told": block.emitted,
        "counts": [block.bypassed, block.produced],
        **split_batches.readers_entry(block.batch_start.readers if block.batch_start else None),
    }


def restore(block: Streamed, tree: Mapping[str, Any]) -> None:
    """Load the streaming progress from a checkpoint into a newly created frame."""
    block.next, block.is_last, block.emitted = tree["next"], tree["last"], tree["told"]
    block.bypassed, block.produced = tree["counts"]
    block.cursor = _decode_cursor(tree["cursor"])
    block.batch_start = _batch_start(tree) if tree["began"] is not None else None


def records_to_reread(
    roots: list[Any], documents: Callable[[list[Any]], DocumentList]
) -> list[RecordRange]:
    """Return the record ranges that must be read again to restore a position."""
    ranges = []
    waiting = list(roots)
    while waiting:
        item = waiting.pop()
        if isinstance(item, list):
            waiting.extend(item)
        elif isinstance(item, dict) and "inline" not in item:
            waiting.extend(item.values())
            inner = item.get("inner")
            if isinstance(inner, dict) and "streamed" in inner and inner["began"] is not None:
                document = documents(item["documents"])[inner["next"]]
                began, until = _batch_start(inner), _decode_cursor(inner["cursor"]).next
                ranges.append(
                    RecordRange(inner["scope"], inner["streamed"], document, began, until)
                )
    return ranges


def _batch_start(tree: Mapping[str, Any]) -> Cursor:
    return replace(_decode_cursor(tree["began"]), readers=split_batches.readers_of(tree))


def _encode_cursor(cursor: Cursor) -> list[int]:
    return [cursor.next, *astuple(cursor.mark)]


def _decode_cursor(numbers: list[int]) -> Cursor:
    return Cursor(numbers[0], Mark(*split_batches.mark_numbers(numbers)))
