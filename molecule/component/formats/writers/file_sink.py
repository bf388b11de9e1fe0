"""Collect the files that a step writes: as bytes while they are small, and in parts beyond that."""

from collections.abc import Callable
from typing import Final

from molecule.model.document import DocumentRef, Stored

_IN_MEMORY_BYTES_MAX: Final = 40 * 1024 * 1024
"""The total for all files of a step. As base64, it still fits in a checkpoint."""
_SMALL_FILE_BYTES: Final = 16 * 1024
"""A smaller file is never stored by itself, because many of them share a batch."""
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

    @property
    def _is_stored(self) -> bool:
        if self._keep is None:
            return False
        return bool(self._parts) or len(self._pending) > max(self._free_bytes, _SMALL_FILE_BYTES)

    def _keep_part(self) -> None:
        if self._keep is not None:
            self._parts.append(self._keep(bytes(self._pending[:_PART_BYTES])))
            del self._pending[:_PART_BYTES]
