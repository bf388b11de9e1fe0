"""Hold many documents compressed in memory, and look them up by id without access to batches."""

from bisect import bisect_right
from functools import lru_cache
from typing import Final

from molecule.data.lists.row_index import ABSENT, RowIndex
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.model.codec import payload
from molecule.model.document import Document

_CHUNK_ROWS: Final = 64
"""Small, because lookups after a `sort` come in any order."""
_DECODED_CHUNKS: Final = 8


class PackedDocuments:
    """Documents by id. A later document replaces an earlier one with the same id."""

    def __init__(self) -> None:
        self._index = RowIndex()
        self._starts: list[int] = []
        self._chunks: list[tuple[bytes, int]] = []
        self._decode = lru_cache(_DECODED_CHUNKS)(_decode)

    def add(self, rows: Rows) -> None:
        """Add the documents of a batch."""
        documents = rows.documents()
        for start in range(0, rows.count, _CHUNK_ROWS):
            content = payload.encode_documents(documents[start : start + _CHUNK_ROWS])
            self._chunks.append((Column.from_json(content, Kind.ANY).compressed, len(content)))
            self._starts.append(self._index.count + start)
        self._index.add(rows)

    def get(self, name: str) -> Document | None:
        """Return the document with this id, or None."""
        position = self._index.position(name)
        if position == ABSENT:
            return None
        chunk = bisect_right(self._starts, position) - 1
        return self._decode(*self._chunks[chunk])[position - self._starts[chunk]]


def _decode(compressed: bytes, size_bytes: int) -> tuple[Document, ...]:
    return payload.decode_documents(
        Column.from_compressed(compressed, size_bytes, Kind.ANY, "").json
    )
