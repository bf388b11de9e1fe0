"""The file system in which DuckDB keeps the temporary data of one statement, encrypted.

DuckDB's own `temp_file_encryption` needs the `httpfs` extension, which would have to be downloaded.

Invariant: the files have no name, and their keys exist only in this process.
"""

import io
import os
import tempfile
from typing import Any, Final

from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from fsspec import AbstractFileSystem

FOLDER: Final = "spill://temporary"
_PAGE_BYTES: Final = 32 * 1024
_STORED_PAGE_BYTES: Final = _PAGE_BYTES + 16
_NONCE_BYTES: Final = 12


class EncryptedFile:
    """A file that can be read and overwritten at any offset."""

    def __init__(self, folder: str) -> None:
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
            if os.pwrite(self._file.fileno(), stored, number * _STORED_PAGE_BYTES) < len(stored):
                raise OSError("no space left for temporary files")
        self.size = max(self.size, offset + len(content))

    def close(self) -> None:
        """Release the disk space."""
        self._file.close()

    def _page(self, number: int) -> bytes:
        if number not in self._nonces:
            return bytes(_PAGE_BYTES)
        stored = os.pread(self._file.fileno(), _STORED_PAGE_BYTES, number * _STORED_PAGE_BYTES)
        return self._cipher.decrypt(self._nonces[number], stored, None)


class _Handle(io.RawIOBase):
    def __init__(self, file: EncryptedFile) -> None:
        self._file, self._offset = file, 0

    def seek(self, offset: int, _whence: int = os.SEEK_SET, /) -> int:
        self._offset = offset
        return offset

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


class SpillFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """The one folder `FOLDER`, whose files are stored in the real folder `folder`."""

    protocol = "spill"
    cachable = False

    def __init__(self, folder: str) -> None:
        super().__init__()
        self._folder = folder
        self._files: dict[str, EncryptedFile] = {}

    def _open(self, path: str, mode: str = "rb", **_: Any) -> _Handle:
        if path not in self._files:
            if mode == "rb":
                raise FileNotFoundError(path)
            self._files[path] = EncryptedFile(self._folder)
        return _Handle(self._files[path])

    def info(self, path: str, **_: Any) -> dict[str, Any]:
        """Describe a file or the folder."""
        path = self._strip_protocol(path)
        if path == self._strip_protocol(FOLDER):
            return {"name": path, "size": 0, "type": "directory"}
        if path not in self._files:
            raise FileNotFoundError(path)
        return {"name": path, "size": self._files[path].size, "type": "file"}

    def ls(self, _path: str, detail: bool = True, **_: Any) -> list[Any]:  # noqa: FBT001, FBT002
        """List the files."""
        return [self.info(path) if detail else path for path in self._files]

    def rm(self, path: str, *_: Any, **__: Any) -> None:
        """Delete a file, if it exists."""
        if file := self._files.pop(self._strip_protocol(path), None):
            file.close()
