"""Give DuckDB random access to one open file."""

import datetime as dt
from threading import Lock
from typing import IO, Any, Final

_FROM_END: Final = 2


def file_system_of(file: IO[bytes]) -> Any:
    """Return an fsspec file system in which every `memory://` path is this file, read-only."""
    from fsspec.spec import AbstractBufferedFile, AbstractFileSystem

    size_bytes, lock = file.seek(0, _FROM_END), Lock()

    class Handle(AbstractBufferedFile):  # type: ignore[misc]  # fsspec has no type stubs
        def _fetch_range(self, start: int, end: int) -> bytes:
            with lock:
                file.seek(start)
                return file.read(end - start)

    class OneFile(AbstractFileSystem):  # type: ignore[misc]  # fsspec has no type stubs
        protocol = "memory"
        cachable = False

        def info(self, path: str, **_: Any) -> dict[str, Any]:
            return {"name": path, "size": size_bytes, "type": "file"}

        def modified(self, path: str) -> dt.datetime:  # noqa: ARG002
            return dt.datetime.fromtimestamp(0, dt.UTC)

        def _open(self, path: str, *_: Any, **__: Any) -> Any:
            return Handle(self, path, cache_type="none", size=size_bytes)

    return OneFile()
