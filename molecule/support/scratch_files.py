"""Temporary files with random access, for data that is larger than memory.

Invariant: the files have no name and are encrypted, and their keys exist only in this process.
"""

import contextlib
import io
import os
import tempfile
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import IO, Any, Final, cast

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.support import positional_io

_MEMORY_BYTES_MAX: Final = 64 * 1024 * 1024
_COPY_MEMORY_BYTES_MAX: Final = 16 * 1024 * 1024
_PAGE_BYTES: Final = 32 * 1024
_STORED_PAGE_BYTES: Final = _PAGE_BYTES + 16
_NONCE_BYTES: Final = 12


class EncryptedFile:
    """A file that can be read and overwritten at any offset."""

    def __init__(self, folder: str | None = None) -> None:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        self._file = tempfile.TemporaryFile(dir=folder, buffering=0)  # noqa: SIM115
        self._cipher = AESGCM(AESGCM.generate_key(256))
        self._nonces: dict[int, bytes] = {}
        self._writes = 0
        self.size = 0

    def read(self, offset: int, length: int) -> bytes:
        """Return up to `length` bytes."""
        stop = min(offset + length, self.size)
        first, skipped = divmod(offset, _PAGE_BYTES)
        content = b"".join(map(self._page, range(first, -(-stop // _PAGE_BYTES))))
        return content[skipped : skipped + max(stop - offset, 0)]

    def write(self, offset: int, content: bytes) -> None:
        """Write the bytes. Raises `OSError` if the disk is full."""
        done = 0
        while done < len(content):
            number, start = divmod(offset + done, _PAGE_BYTES)
            page = content[done : done + _PAGE_BYTES - start]
            done += len(page)
            if len(page) < _PAGE_BYTES:
                old = self._page(number)
                page = old[:start] + page + old[start + len(page) :]
            self._writes += 1
            nonce = self._nonces[number] = self._writes.to_bytes(_NONCE_BYTES)
            stored = self._cipher.encrypt(nonce, page, None)
            positional_io.write(self._file.fileno(), stored, number * _STORED_PAGE_BYTES)
        self.size = max(self.size, offset + len(content))

    def close(self) -> None:
        """Release the disk space."""
        self._file.close()

    def _page(self, number: int) -> bytes:
        if number not in self._nonces:
            return bytes(_PAGE_BYTES)
        stored = positional_io.read(
            self._file.fileno(), _STORED_PAGE_BYTES, number * _STORED_PAGE_BYTES
        )
        return self._cipher.decrypt(self._nonces[number], stored, None)


class ScratchCopy:
    """Bytes that can be appended and read again. Only their start is in memory."""

    def __init__(self) -> None:
        self._start = bytearray()
        self._rest: EncryptedFile | None = None
        self.size = 0

    def append(self, content: bytes) -> None:
        """Add the next bytes. Raises `StepError` if the disk is full."""
        if len(self._start) < _COPY_MEMORY_BYTES_MAX:
            self._start += content
        else:
            with _disk_errors():
                self._rest = self._rest or EncryptedFile()
                self._rest.write(self._rest.size, content)
        self.size += len(content)

    def read(self, offset: int, length: int) -> bytes:
        """Return up to `length` bytes, and at least one before the end."""
        if self._rest is None or offset < len(self._start):
            return bytes(self._start[offset : offset + length])
        return self._rest.read(offset - len(self._start), length)

    def close(self) -> None:
        """Release the memory and the disk space."""
        if self._rest is not None:
            self._rest.close()
        self._start, self._rest, self.size = bytearray(), None, 0


class FileHandle(io.RawIOBase):
    """An `EncryptedFile` as a file object with its own position."""

    def __init__(self, file: EncryptedFile) -> None:
        self._file, self._offset = file, 0

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        self._offset = offset + (0, self._offset, self._file.size)[whence]
        return self._offset

    def tell(self) -> int:
        return self._offset

    def read(self, length: int = -1, /) -> bytes:
        content = self._file.read(self._offset, self._file.size if length < 0 else length)
        self._offset += len(content)
        return content

    def write(self, buffer: Any, /) -> int:
        content = bytes(buffer)
        self._file.write(self._offset, content)
        self._offset += len(content)
        return len(content)

    def truncate(self, size: int | None = None, /) -> int:
        self._file.size = self._offset if size is None else size
        return self._file.size


@contextlib.contextmanager
def spooled(chunks: Iterable[bytes]) -> Iterator[IO[bytes]]:
    """Provide an input as a file, which is in memory if it is small."""
    remaining, head = iter(chunks), io.BytesIO()
    for chunk in remaining:
        head.write(chunk)
        if head.tell() > _MEMORY_BYTES_MAX:
            break
    else:
        yield head
        return
    with _disk_errors():
        file = EncryptedFile()
    with contextlib.closing(file):
        for chunk in chain([head.getvalue()], remaining):
            head.close()
            with _disk_errors():
                file.write(file.size, chunk)
        yield cast("IO[bytes]", FileHandle(file))


@contextlib.contextmanager
def _disk_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise StepError(
            f"cannot copy the input to a temporary file: {error.strerror or error}; free some "
            "space, or set TMPDIR for the node to a writable folder on a larger disk",
            error_class=ErrorClass.LIMIT,
            error_code="spill",
        ) from None
