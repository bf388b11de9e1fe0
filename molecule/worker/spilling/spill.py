"""Keep bytes in memory up to a budget, and beyond it in encrypted temporary files.

The files have no name, and their key exists only in this process, so nothing readable outlasts it.

Invariant: memory and disk space are released when the last reference to the bytes is gone.
"""

import tempfile
import threading
import time
import weakref
from typing import Final

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.support import kernel_calls, positional_io

_MEMORY_BYTES_MAX: Final = 48 * 1024 * 1024
_FILE_BYTES_MAX: Final = 64 * 1024 * 1024
_TRIM_EVERY_S: Final = 1.0
_NONCE_BYTES: Final = 12


class _File:
    """An append-only temporary file, which is closed when nothing refers to it."""

    def __init__(self) -> None:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        self._file = tempfile.TemporaryFile(prefix="molecule-")  # noqa: SIM115
        weakref.finalize(self, self._file.close)
        self._cipher = AESGCM(AESGCM.generate_key(256))
        self.size_bytes = 0

    def append(self, content: bytes) -> tuple[int, int]:
        offset = self.size_bytes
        encrypted = self._cipher.encrypt(offset.to_bytes(_NONCE_BYTES), content, None)
        self.size_bytes += len(encrypted)  # Even if the write fails, the nonce is used up.
        positional_io.write(self._file.fileno(), encrypted, offset)
        return offset, len(encrypted)

    def read(self, offset: int, length: int) -> bytes:
        encrypted = positional_io.read(self._file.fileno(), length, offset)
        return self._cipher.decrypt(offset.to_bytes(_NONCE_BYTES), encrypted, None)


class SpilledBytes:
    """A handle for bytes that a `Spill` keeps."""

    __slots__ = ("__weakref__", "_source", "is_uploaded")

    def __init__(self, source: bytes | tuple[_File, int, int]) -> None:
        self._source = source
        self.is_uploaded = False

    def read(self) -> bytes:
        """Return the bytes."""
        if isinstance(self._source, bytes):
            return self._source
        file, offset, length = self._source
        return file.read(offset, length)


class Spill:
    """The temporary data of all executions of a worker. It is safe to use from several threads."""

    def __init__(self, memory_bytes_max: int = _MEMORY_BYTES_MAX) -> None:
        self._free_bytes = memory_bytes_max
        self._trimmed_s = time.monotonic()
        # Reentrant, because the garbage collector may release bytes at any point.
        self._lock = threading.RLock()
        self._file: weakref.ref[_File] | None = None

    def put(self, content: bytes) -> SpilledBytes:
        """Keep the bytes. Raises `StepError` if they cannot be written."""
        if time.monotonic() - self._trimmed_s > _TRIM_EVERY_S:
            # Each thread that has worked on a list would otherwise keep its peak memory.
            self._trimmed_s = time.monotonic()
            kernel_calls.release_free_memory()
        with self._lock:
            if len(content) <= self._free_bytes:
                self._free_bytes -= len(content)
                kept = SpilledBytes(content)
                weakref.finalize(kept, self._release, len(content))
                return kept
            try:
                file = self._file() if self._file is not None else None
                if file is None or file.size_bytes >= _FILE_BYTES_MAX:
                    file = _File()
                    self._file = weakref.ref(file)
                return SpilledBytes((file, *file.append(content)))
            except OSError as error:
                raise StepError(
                    f"cannot write a long list to a temporary file: {error.strerror}; free some "
                    "space, or set TMPDIR for the node to a writable folder on a larger disk",
                    error_class=ErrorClass.LIMIT,
                    error_code="spill",
                ) from None

    def _release(self, size_bytes: int) -> None:
        with self._lock:
            self._free_bytes += size_bytes
