"""Read records incrementally, tracking marks from which reading can resume.

Line-based formats can resume between two lines, with the header prepended to the remaining input.
Other formats are reread from the start, and the caller skips the records it has already seen.

Invariant: resuming from any mark yields the same records with the same record and line numbers.
"""

import codecs
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from molecule.component.formats.reading import read
from molecule.component.formats.records import LINES, RECODED, Declared, Read

_OF_LINES: Final = frozenset({"csv", "json_lines", "fixed_width", LINES})

ChunksFrom = Callable[[int], Iterator[bytes]]
"""A function that returns the input in chunks, starting at a 0-based byte offset."""


@dataclass(frozen=True, slots=True)
class Mark:
    """A resume point: the bytes, lines and records before it, and the header's line count."""

    offset: int = 0
    lines: int = 0
    records: int = 0
    header: int = 0


class MarkedRecords:
    """Iterates over the records after a mark. `mark` is the latest resume point passed."""

    def __init__(self, chunks: ChunksFrom, declared: Declared, mark: Mark) -> None:
        self.mark = mark
        self._begun = mark
        self._chunks = chunks
        self._has_marks = (
            declared.format in _OF_LINES
            and declared.compression == "none"
            and declared.charset not in RECODED
        )
        self._next: Mark | None = None
        """A line boundary that becomes a mark once the next record is known to start after it."""
        self._records = self._read(declared)

    def __iter__(self) -> Iterator[Read]:
        begun, last_line, is_first = self._begun, 0, not self._begun.offset
        for found in self._records:
            line, number = found.line, found.number
            if begun.offset:
                line, number = line - begun.header + begun.lines, number + begun.records
            elif is_first:
                begun, is_first = replace(begun, header=line - 1), False
                self.mark = begun
            # A record that started before the boundary spans it, so the boundary is not a valid
            # mark.
            place, self._next = self._next, None
            if place is not None and line > place.lines >= last_line:
                self.mark = replace(place, records=number, header=begun.header)
            last_line = line
            yield replace(found, line=line, number=number) if begun.offset else found

    def _read(self, declared: Declared) -> Iterator[Read]:
        if self._begun.offset and not self._begun.header:
            beginning = b""
            for chunk in self._chunks(0):
                beginning += chunk
                if len(beginning) >= len(codecs.BOM_UTF8):
                    break
            is_utf8 = beginning.startswith(codecs.BOM_UTF8)
            charset = "utf-8" if is_utf8 else declared.charset
            declared = replace(declared, charset=charset, is_middle=True)
        yield from read(self._given(), declared)

    def _given(self) -> Iterator[bytes]:
        begun = self._begun
        if begun.offset and begun.header:
            yield self._header(begun.header)
        offset, lines = begun.offset, begun.lines
        for chunk in self._chunks(begun.offset):
            yield chunk
            # When the reader asks for another chunk, it has consumed every complete line of this
            # one.
            if self._has_marks and (end := chunk.rfind(b"\n") + 1):
                lines += chunk.count(b"\n")
                self._next = Mark(offset + end, lines)
            offset += len(chunk)

    def _header(self, lines: int) -> bytes:
        found = b""
        for chunk in self._chunks(0):
            found += chunk
            if found.count(b"\n") >= lines:
                break
        return b"\n".join([*found.split(b"\n")[:lines], b""])
