"""Read and write at an offset from several threads, also on Windows, which has no `pread`."""

import os
import sys
import threading
from typing import Final

_POSITION_LOCK: Final = threading.Lock()


def read(descriptor: int, length: int, offset: int) -> bytes:
    """Return up to `length` bytes, like `os.pread`."""
    if sys.platform == "win32":
        with _POSITION_LOCK:
            os.lseek(descriptor, offset, os.SEEK_SET)
            content = os.read(descriptor, length)
    else:
        content = os.pread(descriptor, length, offset)
    return content


def write(descriptor: int, content: bytes, offset: int) -> None:
    """Write all bytes. Raises `OSError` if the disk is full."""
    rest = memoryview(content)
    while rest:
        if sys.platform == "win32":
            with _POSITION_LOCK:
                os.lseek(descriptor, offset, os.SEEK_SET)
                written = os.write(descriptor, rest)
        else:
            written = os.pwrite(descriptor, rest, offset)
        if not written:
            raise OSError("no space left for temporary files")
        rest, offset = rest[written:], offset + written
