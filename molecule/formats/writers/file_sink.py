"""Collect the files that a step writes: as bytes while they are small, and in parts beyond that."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Final

from molecule.model.document import Document, DocumentRef, Stored

_IN_MEMORY_BYTES_MAX: Final = 40 * 1024 * 1024
"""The total for all files of a step. As base64, it still fits in a checkpoint."""
_SMALL_FILE_BYTES: Final = 16 * 1024
"""A smaller file is never stored by itself, because many of them share a batch."""
_HELD_FILES_MAX: Final = 1_000
_PART_BYTES: Final = 8 * 1024 * 1024


class FileSink:
    """Receives one file after another. `keep` stores a part in the cluster, if there is one."""

    def __init__(self, keep: Callable[[bytes], DocumentRef] | None) -> None:
        self._keep = keep
        self._free_bytes = _IN_MEMORY_BYTES_MAX
        self._pending = bytearray()
        self._parts: list[DocumentRef] = []

    def write(self, content: bytes) -> None:
        """Append to the current file."""
        self._pending += content
        while self._is_stored and len(self._pending) >= _PART_BYTES:
            self._keep_part()

    def finish(self, name: str) -> bytes | Stored:
        """End the current file and return it as a document's value."""
        if not self._is_stored:
            content, self._pending = bytes(self._pending), bytearray()
            self._free_bytes -= len(content)
            return content
        if self._pending:
            self._keep_part()
        parts, self._parts = self._parts, []
        return Stored(name, parts)

    def stored_alike(self, files: Iterator[Document], name: str) -> Iterator[Document]:
        """Yield the documents of this sink's files. If one is stored, store earlier ones too.

        Checkpoints copy a file that is in memory several times.
        """
        held: list[Document] = []
        for file in files:
            held.append(file)
            if isinstance(file.value, Stored):
                self._free_bytes = 0
                held = [*(self._again(one, name) for one in held[:-1]), file]
            if self._free_bytes <= 0 or len(held) >= _HELD_FILES_MAX:
                break
        yield from held
        yield from files

    def _again(self, file: Document, name: str) -> Document:
        self.write(file.value)
        return replace(file, value=self.finish(name))

    @property
    def _is_stored(self) -> bool:
        if self._keep is None:
            return False
        return bool(self._parts) or len(self._pending) > max(self._free_bytes, _SMALL_FILE_BYTES)

    def _keep_part(self) -> None:
        if self._keep is not None:
            self._parts.append(self._keep(bytes(self._pending[:_PART_BYTES])))
            del self._pending[:_PART_BYTES]
