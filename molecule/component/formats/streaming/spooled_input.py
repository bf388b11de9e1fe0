"""Give DuckDB random access to an input that may be larger than memory."""

import contextlib
import datetime as dt
import io
import tempfile
import threading
from collections.abc import Iterable, Iterator
from typing import IO, Any, Final

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_MEMORY_BYTES_MAX: Final = 64 * 1024 * 1024


@contextlib.contextmanager
def spooled(chunks: Iterable[bytes]) -> Iterator[IO[bytes]]:
    """Provide the input as a file: in memory if it is small, and otherwise without a name."""
    with tempfile.SpooledTemporaryFile(_MEMORY_BYTES_MAX, prefix="molecule-") as file:
        for chunk in chunks:
            try:
                file.write(chunk)
                file.flush()
            except OSError as error:
                raise StepError(
                    f"cannot copy the input to a temporary file: {error.strerror}; free some "
                    "space, or set TMPDIR for the node to a writable folder on a larger disk",
                    error_class=ErrorClass.LIMIT,
                    error_code="spill",
                ) from None
        yield file


def file_system_of(file: IO[bytes]) -> Any:
    """Return an fsspec file system in which every `memory://` path is this file, read-only."""
    from fsspec.spec import AbstractBufferedFile, AbstractFileSystem

    size_bytes, lock = file.seek(0, io.SEEK_END), threading.Lock()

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
