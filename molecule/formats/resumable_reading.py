"""Read records incrementally, tracking the positions (marks) where reading can resume.

Line-based formats can resume between two lines, after detecting their structure from the start of
the input again. Other formats are reread from the start, and the caller skips the records it has
already seen.

Invariant: resuming from any mark yields the same records with the same record and line numbers.
"""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from molecule.formats.layouts import FixedLayout
from molecule.formats.reading import read, read_rest
from molecule.formats.records import LINES, TRANSCODED_CHARSETS, ReadOptions, ReadResult

_LINE_BASED_FORMATS: Final = frozenset({"csv", "json_lines", "fixed_width", LINES})

ChunksFrom = Callable[[int], Iterator[bytes]]
"""A function that returns the input in chunks, starting at a 0-based byte offset."""


@dataclass(frozen=True, slots=True)
class Mark:
    """A position in the input from which reading can resume.

    `offset`, `lines` and `records` count the bytes, lines and records before it.
    """

    offset: int = 0
    lines: int = 0
    records: int = 0


class ResumableRecords:
    """Iterates over the records after a resume point.

    The attribute `mark` holds the latest resume point that the iteration has passed.
    """

    def __init__(self, chunks: ChunksFrom, options: ReadOptions, mark: Mark) -> None:
        self.mark = mark
        self._start = mark
        self._chunks = chunks
        self._options = options
        self._boundaries: deque[Mark] = deque()
        """Line boundaries that the reader has received. One that starts a record becomes a mark."""

    def __iter__(self) -> Iterator[ReadResult]:
        start, boundaries = self._start, self._boundaries
        if start.offset:
            records = read_rest(
                self._chunks, self._rest(), (start.offset, start.lines + 1), self._options
            )
        else:
            records = read(self._rest(), replace(self._options, reopen=lambda: self._chunks(0)))
        for record in records:
            number = record.number + start.records
            while boundaries and boundaries[0].lines < record.line:
                boundary = boundaries.popleft()
                if boundary.lines + 1 == record.line and not record.part and self._has_marks:
                    self.mark = replace(boundary, records=number)
            yield replace(record, number=number) if start.records else record

    @property
    def _has_marks(self) -> bool:
        """Whether the reader's lines are the input's bytes up to each LF."""
        options, report = self._options, self._options.report
        return (
            options.format in _LINE_BASED_FORMATS
            and options.compression == "none"
            and report.detected.get("charset", options.charset) not in TRANSCODED_CHARSETS
            and not report.has_cr_lines
            and not (isinstance(options.layout, FixedLayout) and not options.layout.line_end)
        )

    def _rest(self) -> Iterator[bytes]:
        offset, lines = self._start.offset, self._start.lines
        for chunk in self._chunks(offset):
            if self._has_marks and (end := chunk.rfind(b"\n") + 1):
                lines += chunk.count(b"\n")
                self._boundaries.append(Mark(offset + end, lines))
            offset += len(chunk)
            yield chunk
