"""Split a byte stream into EDI segments, buffering one chunk and one segment at most."""

import re
from collections.abc import Iterable
from typing import Final, NamedTuple

from molecule.formats.edi.segments import Delimiters, binary_prefix
from molecule.formats.records import EXCERPT_BYTES

LINE_BREAKS: Final = b"\r\n"
_NOT_SPACE: Final = re.compile(rb"[^ \t\r\n\0\x1a]")
"""Finds the next segment. Some systems pad files with NUL or Ctrl-Z."""
_TAG_BYTES: Final = 4
"""The length of a tag and the delimiter after it."""
_PREFIX_BYTES: Final = 32
"""The bytes of a segment that suffice to recognize an interchange header or a binary segment."""


class RawSegment(NamedTuple):
    """The unparsed bytes of a segment, with its sequence number, line and column."""

    content: bytes
    number: int
    line: int
    column: int
    size_bytes: int
    is_long: bool = False
    """True if the segment exceeded the size limit, in which case `content` is truncated."""
    is_irregular: bool = False
    """True if the segment is indented, or a line break that was removed interrupts its tag."""


class SegmentScanner:
    """Returns one segment at a time. If `is_wrapped`, line breaks are ignored everywhere."""

    def __init__(self, chunks: Iterable[bytes], bytes_max: int, codec: str) -> None:
        self.codec = codec
        self.is_wrapped = False
        self._chunks = iter(chunks)
        self._buffer = bytearray()
        self._bytes_max = bytes_max
        self._terminator = b"\n"
        self._release = b""
        self._binary: re.Pattern[bytes] | None = None
        self._regular: re.Pattern[bytes] | None = None
        self._is_indented = False
        self._number = 0
        self._line = 1
        self._column = 1

    def set_delimiters(self, delimiters: Delimiters, *, has_binary: bool) -> None:
        """Use these delimiters for all following segments."""
        self._terminator = self.encode(delimiters.segment)
        self._release = self.encode(delimiters.release)
        self._binary = binary_prefix(self.encode(delimiters.element)) if has_binary else None
        stops, terminator = re.escape(self._terminator + self._release), re.escape(self._terminator)
        self._regular = re.compile(rb"(?!BIN|BDS)(?=[A-Z])([^%b\r\n]++)%b" % (stops, terminator))

    def encode(self, text: str) -> bytes:
        """Return the bytes that `text` was decoded from, even if they are invalid."""
        return text.encode(self.codec, "surrogateescape")

    def peek(self, length: int) -> bytes:
        """Skip whitespace and return the next `length` bytes, or fewer, without consuming them."""
        self._skip_space()
        self._fill(length)
        return bytes(self._buffer[:length])

    def peek_text(self, length: int, *, unwrap: bool) -> str:
        """Like `peek`, but return characters, without line breaks if `unwrap` is set."""
        content = self.peek(length * 4)
        content = content.translate(None, LINE_BREAKS) if unwrap else content
        return content.decode(self.codec, "surrogateescape")[:length]

    def drop_text(self, text: str) -> None:
        """Consume text that `peek_text` returned."""
        for byte in self.encode(text):
            self._drop(self._buffer.index(byte) + 1)

    def skip_to(self, start: re.Pattern[bytes]) -> RawSegment | None:
        """Skip to the next match after this position and return the start of the skipped bytes.

        Returns None if there is no match.
        """
        skipped = RawSegment(self.peek(EXCERPT_BYTES), self._number, self._line, self._column, 0)
        self._drop(1)
        while (match := start.search(self._buffer)) is None:
            self._drop(max(len(self._buffer) - _PREFIX_BYTES, 0))
            if not self._read_chunk():
                return None
        self._drop(match.start())
        return skipped

    def is_at(self, start: re.Pattern[bytes]) -> bool:
        """Return whether the next segment starts with a match of `start`."""
        self._skip_space()
        if len(self._buffer) < _PREFIX_BYTES:
            self._fill(_PREFIX_BYTES)
        return start.match(self._buffer) is not None

    def next(self) -> RawSegment | None:
        """Return the next segment, or None if the input ends before a terminator."""
        if regular := self._next_regular():
            return regular
        self._skip_space()
        line, column, size, searched = self._line, self._column, 0, self._binary_end()
        terminator, beginning = self._terminator, b""
        while (end := self._buffer.find(terminator, searched)) < 0 or self._is_escaped(end):
            searched = end + 1 if end >= 0 else max(len(self._buffer) - len(terminator) + 1, 0)
            if searched > self._bytes_max:
                beginning = beginning or bytes(self._buffer[: self._bytes_max])
                # Discard the excess, but keep a pending release character for the next byte.
                pending = self._release if self._is_escaped(searched) else b""
                self._drop(searched)
                self._buffer[:0] = pending
                self._column -= len(pending)
                size, searched = size + searched - len(pending), 0
            elif end < 0 and not self._read_chunk():
                if terminator not in LINE_BREAKS or not self._buffer:
                    return None
                self._buffer += terminator  # Editors remove the line break after the last line.
        size += end + len(terminator)
        content = beginning or bytes(self._buffer[: min(end, self._bytes_max)])
        is_irregular, self._is_indented = self._is_indented, False
        if self.is_wrapped:
            is_irregular |= any(byte in LINE_BREAKS for byte in content[:_TAG_BYTES])
            content = content.translate(None, LINE_BREAKS)
        elif terminator == b"\n":
            content = content.removesuffix(b"\r")
        self._drop(end + len(terminator))
        self._number += 1
        return RawSegment(
            content, self._number, line, column, size, size > self._bytes_max, is_irregular
        )

    def _next_regular(self) -> RawSegment | None:
        """Return the next segment if it is buffered, on one line, and not binary or escaped."""
        match = self._regular and self._regular.match(self._buffer)
        if not match or (size := match.end()) > self._bytes_max or self._is_indented:
            return None
        raw = RawSegment(bytes(match[1]), self._number + 1, self._line, self._column, size)
        self._number += 1
        self._drop(size)
        return raw

    def _binary_end(self) -> int:
        """Return the offset of the terminator of a binary segment, or 0 for any other segment.

        A byte count that does not lead to a terminator is ignored, so that it cannot swallow the
        following messages.
        """
        if self._binary is None:
            return 0
        self._fill(_PREFIX_BYTES)
        match = self._binary.match(self._buffer)
        if match is None or (end := match.end() + int(match["count"])) > self._bytes_max:
            return 0
        self._fill(end + len(self._terminator))
        return end if self._buffer.startswith(self._terminator, end) else 0

    def _is_escaped(self, end: int) -> bool:
        """Return whether an odd number of release characters precedes offset `end`."""
        if not self._release:
            return False
        is_escaped = False
        for at in range(end - 1, -1, -1):
            if self._buffer[at] == self._release[0]:
                is_escaped = not is_escaped
            elif not self.is_wrapped or self._buffer[at] not in LINE_BREAKS:
                break
        return is_escaped

    def _skip_space(self) -> None:
        while (match := _NOT_SPACE.search(self._buffer)) is None:
            self._is_indented |= bool(self._buffer.strip(LINE_BREAKS))
            self._drop(len(self._buffer))
            if not self._read_chunk():
                return
        if match.start():
            self._is_indented |= bool(self._buffer[: match.start()].strip(LINE_BREAKS))
            self._drop(match.start())

    def _drop(self, length: int) -> None:
        """Consume `length` bytes and update the line and column."""
        if lines := self._buffer.count(b"\n", 0, length):
            self._line += lines
            self._column = length - self._buffer.rfind(b"\n", 0, length)
        else:
            self._column += length
        del self._buffer[:length]

    def _fill(self, length: int) -> None:
        while len(self._buffer) < length and self._read_chunk():
            pass

    def _read_chunk(self) -> bool:
        chunk = next(self._chunks, None)
        self._buffer += chunk or b""
        return chunk is not None
