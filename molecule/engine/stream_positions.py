"""Convert a streaming frame to and from its part of the position tree.

The current batch of records is not stored, but read again from its cursor.

Invariant: the same records are read again, even by a release with a different batch size.
"""

from collections.abc import Callable, Mapping
from dataclasses import astuple, dataclass
from typing import Any

from molecule.component.formats.marked import Mark
from molecule.component.parts import Cursor
from molecule.engine.documents import DocumentList
from molecule.engine.streamed import Streamed
from molecule.model.document import Document


@dataclass(frozen=True, slots=True)
class Unread:
    """A range of a document's records to read again, from `cursor` to record number `until`."""

    number: int
    step: str
    document: Document
    cursor: Cursor
    until: int


def encode(block: Streamed) -> dict[str, Any]:
    """Return the tree of a streaming frame, without its documents."""
    return {
        "streamed": block.node.path,
        "next": block.next,
        "cursor": _cursor(block.cursor),
        "began": _cursor(block.began) if block.began is not None else None,
        "last": block.is_last,
        "told": block.told,
    }


def restore(block: Streamed, tree: Mapping[str, Any]) -> None:
    """Load a tree into a newly created frame."""
    block.next, block.is_last, block.told = tree["next"], tree["last"], tree["told"]
    block.cursor = _cursor_of(tree["cursor"])
    block.began = _cursor_of(tree["began"]) if tree["began"] is not None else None


def unread(roots: list[Any], documents: Callable[[list[Any]], DocumentList]) -> list[Unread]:
    """Return the record ranges that must be read again to restore a position."""
    found = []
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
                began, until = _cursor_of(inner["began"]), _cursor_of(inner["cursor"]).next
                found.append(Unread(inner["scope"], inner["streamed"], document, began, until))
    return found


def _cursor(cursor: Cursor) -> list[int]:
    return [cursor.next, *astuple(cursor.mark)]


def _cursor_of(told: list[int]) -> Cursor:
    return Cursor(told[0], Mark(*told[1:]))
