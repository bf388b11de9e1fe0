"""The file system in which DuckDB keeps the temporary data of one statement, encrypted.

DuckDB's own `temp_file_encryption` needs the `httpfs` extension, which would have to be downloaded.
"""

from typing import Any, Final

from fsspec import AbstractFileSystem

from molecule.support.scratch_files import EncryptedFile, FileHandle

FOLDER: Final = "spill://temporary"


class SpillFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """The one folder `FOLDER`, whose files are stored in the real folder `folder`."""

    protocol = "spill"
    cachable = False

    def __init__(self, folder: str) -> None:
        super().__init__()
        self._folder = folder
        self._files: dict[str, EncryptedFile] = {}

    def _open(self, path: str, mode: str = "rb", **_: Any) -> FileHandle:
        if path not in self._files:
            if mode == "rb":
                raise FileNotFoundError(path)
            self._files[path] = EncryptedFile(self._folder)
        return FileHandle(self._files[path])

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
