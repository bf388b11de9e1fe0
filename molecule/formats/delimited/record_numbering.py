"""Number CSV records by fixed rules, whatever the reader detects, skips or recovers.

Record numbers are stored in checkpoints, watcher positions, idempotency keys and effect keys, so
they must be the same in every release. They count the *plain rows* after the first one: non-empty
lines, joined wherever a quote opens a field that a later line closes.
"""

from collections import deque
from collections.abc import Iterator
from functools import partial

from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.records import (
    UnreadableInput,
)
from molecule.formats.text_input import NumberedLine


def _ends_open(quote: bytes, delimiter: bytes, line: bytes) -> bool:
    """Return whether a line that contains a quote ends inside a quoted field."""
    last = line.rfind(quote)
    if last and not line.endswith((quote, delimiter), 0, last):
        return False  # The last quote either closes a field or is ordinary text.
    at = 0
    while True:
        if line.startswith(quote, at):
            while line.startswith(quote, at):  # A doubled quote closes and reopens the field.
                at = line.find(quote, at + len(quote))
                if at < 0:
                    return True
                at += len(quote)
        at = line.find(delimiter, at)
        if at < 0:
            return False
        at += len(delimiter)


def plain_rows(
    first: NumberedLine, lines: Iterator[NumberedLine], layout: CsvLayout, bytes_max: int
) -> Iterator[list[NumberedLine]]:
    """Yield the plain row or empty line that starts at `first`, and those read ahead to end it."""
    quote = layout.quote.encode()
    ends_open = partial(_ends_open, quote, (layout.delimiter or ",").encode())
    ahead = deque([first])  # Only the last line can close a quote, which keeps the time linear.
    ahead_bytes, is_closed = len(first[1]), False
    error: UnreadableInput | None = None
    while ahead:
        line = ahead.popleft()
        content = line[1]
        ahead_bytes -= len(content)
        is_closed = is_closed and bool(ahead)
        if quote and quote in content and ends_open(content):
            try:
                while not is_closed and len(content) + ahead_bytes <= bytes_max:
                    if (more := next(lines, None)) is None:
                        break
                    ahead.append(more)
                    ahead_bytes += len(more[1])
                    is_closed = quote in more[1] and not ends_open(quote + more[1][: bytes_max + 1])
            except UnreadableInput as damage:
                error = damage
            if is_closed and len(content) + ahead_bytes - len(ahead[-1][1]) <= bytes_max:
                yield [line, *ahead]
                ahead.clear()
                continue
        yield [line]
    if error is not None:
        raise error


class RowNumbers:
    """Maps line numbers to record numbers, for the lines that have passed through `track`."""

    def __init__(self, layout: CsvLayout, bytes_max: int) -> None:
        self._layout = layout
        self._bytes_max = bytes_max
        self._spans: deque[tuple[int, int, int]] = deque()
        """The first line, last line and number of the plain rows from which counting continues."""
        self._span = (0, 0, 0)
        self._shift = 0

    def track(self, lines: Iterator[NumberedLine], *, has_header: bool) -> Iterator[NumberedLine]:
        """Pass the lines through, counting their plain rows."""
        quote, delimiter = self._layout.quote.encode(), (self._layout.delimiter or ",").encode()
        number, is_after_gap = -has_header, True
        for first in lines:
            content = first[1]
            is_open = quote and content.find(quote) >= 0 and _ends_open(quote, delimiter, content)
            if not (is_open or is_after_gap) and content[0] not in b"\r\n":
                number += 1
                yield first
                continue
            for row in plain_rows(first, lines, self._layout, self._bytes_max):
                line, content = row[0]
                is_after_gap = not content.strip(b"\r\n")
                if not is_after_gap:
                    self._spans.append((line, row[-1][0], number))
                    number += 1
                yield from row

    def locate(self, line: int) -> tuple[int, int]:
        """Return the number of the line's plain row, and the line's 0-based position in it."""
        while self._spans and self._spans[0][0] <= line:
            self._span = self._spans.popleft()
        first, last, number = self._span
        if line > last:
            return number + self._shift + line - last, 0
        if number < 0:
            self._shift = 1  # A stray quote in the header has joined it with records.
        return number + self._shift, line - first
