"""Read an object as a file through range requests, so that it need not fit on disk."""

import io
from typing import IO, Any, Final

_RANGE_BYTES: Final = 16 * 1024 * 1024


def opened(store: Any, name: str) -> IO[bytes]:
    """Open an object for reading. Opening and reading block and raise `obstore` errors."""
    from obstore import open_reader

    return io.BufferedReader(_Ranges(open_reader(store, name, buffer_size=_RANGE_BYTES)))


class _Ranges(io.RawIOBase):
    """Adapts an `obstore` reader to Python's raw I/O interface."""

    def __init__(self, reader: Any) -> None:
        self._reader = reader

    def readable(self) -> bool:
        """Return True."""
        return True

    def readinto(self, into: Any) -> int:
        """Fill the buffer with the result of one read and return its length."""
        found = self._reader.read(len(into))
        into[: len(found)] = found
        return len(found)
