"""Read an object as a file through range requests, so that it need not fit on disk."""

import io
from typing import IO, Any, Final

_RANGE_BYTES: Final = 16 * 1024 * 1024


def open_object(store: Any, name: str) -> IO[bytes]:
    """Open an object for reading. Opening and reading block and raise `obstore` errors."""
    from obstore import open_reader

    return io.BufferedReader(_RangeReader(open_reader(store, name, buffer_size=_RANGE_BYTES)))


class _RangeReader(io.RawIOBase):
    """Adapts an `obstore` reader to Python's raw I/O interface."""

    def __init__(self, reader: Any) -> None:
        self._reader = reader

    def readable(self) -> bool:
        """Return True."""
        return True

    def readinto(self, buffer: Any) -> int:
        """Fill the buffer with the result of one read and return its length."""
        chunk = self._reader.read(len(buffer))
        buffer[: len(chunk)] = chunk
        return len(chunk)
