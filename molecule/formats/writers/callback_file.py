"""Present a function that receives bytes as a file, for libraries that write to one."""

from collections.abc import Callable
from io import RawIOBase
from typing import Any


class CallbackFile(RawIOBase):
    """A file that can only be appended to."""

    def __init__(self, output: Callable[[bytes], None]) -> None:
        self._output = output

    def writable(self) -> bool:
        """Return True."""
        return True

    def write(self, content: Any) -> int:
        """Pass the bytes on and return their length."""
        self._output(bytes(content))
        return len(content)
