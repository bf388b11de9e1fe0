"""Read records incrementally, tracking the positions (marks) where reading can resume.

Line-based formats can resume between two lines, with the header prepended to the remaining input.
Other formats are reread from the start, and the caller skips the records it has already seen.

Invariant: resuming from any mark yields the same records with the same record and line numbers.
"""

import codecs
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from molecule.component.formats.reading import read
from molecule.component.formats.records import LINES, TRANSCODED_CHARSETS, ReadOptions, ReadResult

_LINE_BASED_FORMATS: Final = frozenset({"csv", "json_lines", "fixed_width", LINES})

ChunksFrom = Callable[[int], Iterator[bytes]]
"""A function that returns the input in chunks, starting at a 0-based byte offset."""


@dataclass(frozen=True, slots=True)
class Mark:
    """A position in the input from which reading can resume.

    `offset`, `lines` and `records` count the bytes, lines and records before it. `header` is the
    number of header lines.
    """

    offset: int = 0
    lines: int = 0
    records: int = 0
    header: int = 0


class ResumableRecords:
    """Iterates over the records after a resume point.

    The attribute `mark` holds the latest resume point that the iteration has passed.
    """

    def __init__(self, chunks: ChunksFrom, options: ReadOptions, mark: Mark) -> None:
        self.mark = mark
        self._start = mark
        self._chunks = chunks
        self._has_marks = (
            options.format in _LINE_BASED_FORMATS
            and options.compression == "none"
            and options.charset not in TRANSCODED_CHARSETS
        )
        self._candidate: Mark | None = None
        """A line boundary that becomes a resume point once no record is known to span it."""
        self._records = self._read(options)

    def __iter__(self) -> Iterator[ReadResult]:
        start, last_line, is_first = self._start, 0, not self._start.offset
        for record in self._records:
            line, number = record.line, record.number
            if start.offset:
                line, number = line - start.header + start.lines, number + start.records
            elif is_first:
                start, is_first = replace(start, header=line - 1), False
                self.mark = start
            # A record that started before the boundary spans it, so the boundary is not a valid
            # mark.
            candidate, self._candidate = self._candidate, None
            if candidate is not None and line > candidate.lines >= last_line:
                self.mark = replace(candidate, records=number, header=start.header)
            last_line = line
            yield replace(record, line=line, number=number) if start.offset else record

    def _read(self, options: ReadOptions) -> Iterator[ReadResult]:
        if self._start.offset and not self._start.header:
            beginning = b""
            for chunk in self._chunks(0):
                beginning += chunk
                if len(beginning) >= len(codecs.BOM_UTF8):
                    break
            is_utf8 = beginning.startswith(codecs.BOM_UTF8)
            charset = "utf-8" if is_utf8 else options.charset
            options = replace(options, charset=charset, is_middle=True)
        yield from read(self._input_chunks(), options)

    def _input_chunks(self) -> Iterator[bytes]:
        start = self._start
        if start.offset and start.header:
            yield self._header(start.header)
        offset, lines = start.offset, start.lines
        for chunk in self._chunks(start.offset):
            yield chunk
            # When the reader asks for another chunk, it has consumed every complete line of this
            # one.
            if self._has_marks and (end := chunk.rfind(b"\n") + 1):
                lines += chunk.count(b"\n")
                self._candidate = Mark(offset + end, lines)
            offset += len(chunk)

    def _header(self, lines: int) -> bytes:
        content = b""
        for chunk in self._chunks(0):
            content += chunk
            if content.count(b"\n") >= lines:
                break
        return b"\n".join([*content.split(b"\n")[:lines], b""])
