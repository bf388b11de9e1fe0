"""Recognize the header of another table below a blank line.

Its rows would pass as records of the first table. If that "table" is only a preamble, all records
would get the wrong names. Only the author knows which table is meant, so the file is refused.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import pairwise
from typing import Final

from molecule.formats.delimited.detection import COMMENT_PREFIXES, is_number_or_date
from molecule.formats.delimited.extra_rows import TextRow, another_table
from molecule.formats.delimited.row_forms import folded_name, is_rule, is_word
from molecule.formats.delimited.row_splitting import Dialect, Row, is_blank
from molecule.formats.delimited.table_layout import TableLayout
from molecule.formats.records import ReadOptions, UnreadableInput

STARTS_TABLE: Final = "starts a table"
"""The verdict for the first row of another table."""
_TITLE_ROWS_MAX: Final = 3


class FurtherTables:
    """Judges the rows that follow a blank line. An empty name stands for an unused column."""

    def __init__(
        self,
        names: Sequence[str],
        sample: Sequence[TextRow],
        separated: Sequence[int],
        layout: TableLayout,
        options: ReadOptions,
    ) -> None:
        """Use the first rows, and the indexes of those among them that follow a blank line."""
        self._names = [folded_name(name) for name in names if name]
        self._widths = range(len(self._names), len(names) + 2)
        self._sample, self._separated, self._layout = sample, separated, layout
        is_double_spaced = len(separated) > max(1, len(sample) * 2 // 3)
        self._is_active = not (options.is_literal or layout.footer_rows == 0 or is_double_spaced)
        self.follows_blank = False
        """Whether `marked` must see the next row."""

    def check_preamble(self) -> None:
        """Raise `UnreadableInput` if one of the first rows has names above numbers or dates.

        This precedes all records, because the rows of a preamble are none.
        """
        layout = self._layout
        rows = self._sample[: max(0, len(self._sample) - (layout.footer_rows or 0))]
        is_header_known = layout.is_header_stated or layout.columns or layout.kinds
        for start, end in pairwise((*self._separated, len(rows)) if self._is_active else ()):
            if start < len(rows) and (start or not is_header_known):
                line, fields = rows[start]
                if self._has_names(fields, self._typed_columns(rows[start + 1 : end])):
                    raise another_table(line)

    def _is_title(self, fields: Sequence[str], titles: Sequence[object]) -> bool:
        """Return whether a row can continue the `titles` between a blank line and a header."""
        return len(titles) < _TITLE_ROWS_MAX and len(_filled(fields)) == 1 < len(self._names)

    def _is_header(self, fields: Sequence[str], *, has_title: bool) -> bool:
        """Return whether a row below a blank line has names, and one is unlike a record's value."""
        if not self._is_active:
            return False
        if _filled(fields) == self._names:
            return has_title  # Without a title, the file consists of several exports of one table.
        return self._has_names(fields, self._typed_above, counts_shared=True)

    def marked(self, rows: Iterable[Row], dialect: Dialect) -> Iterator[Row]:
        """Yield the rows of a CSV file, with `STARTS_TABLE` as the error of those that do.

        Titles are held back, so that no reader can resume between a blank line and a header.
        """
        titles: list[Row] = []
        blank_starts = frozenset(b" \t\r\n\x1a" + dialect.delimiter.encode())
        try:
            for row in rows:
                if row[1][0] in blank_starts and is_blank(row, dialect):
                    self.follows_blank = True
                    if not titles:
                        yield row
                elif not self.follows_blank or (not titles and _is_comment(row)):
                    yield row
                elif self._is_title(row[2], titles):
                    titles.append(row)
                else:
                    held, titles, self.follows_blank = [*titles, row], [], False
                    if self._is_header(row[2], has_title=len(held) > 1):
                        held[0] = (*held[0][:3], STARTS_TABLE)
                    yield from held
        except UnreadableInput:
            yield from titles
            raise
        yield from titles

    def noted[T](
        self, rows: Iterable[tuple[T, TextRow]], starts: set[int]
    ) -> Iterator[tuple[T, TextRow]]:
        """Yield the non-blank rows of a sheet, and add the lines of later headers to `starts`."""
        titles: list[int] = []
        above = 0
        for row in rows:
            line, fields = row[1]
            if titles or 0 < above < line - 1:
                if self._is_title(fields, titles):
                    titles.append(line)
                else:
                    if self._is_header(fields, has_title=bool(titles)):
                        starts.add(line)
                    titles = []
            above = line
            yield row

    @cached_property
    def _typed_above(self) -> list[int]:
        end = next(filter(None, self._separated), None)
        return self._typed_columns(self._sample[:end])

    def _typed_columns(self, rows: Sequence[TextRow]) -> list[int]:
        rows = [row for row in rows if not is_rule(row[1])]
        cells = (
            [text for _, row in rows for text in row[at : at + 1] if text.strip()]
            for at in range(self._widths.stop)
        )
        return [
            at for at, texts in enumerate(cells) if texts and all(map(is_number_or_date, texts))
        ]

    def _has_names(
        self, fields: Sequence[str], typed: Iterable[int], *, counts_shared: bool = False
    ) -> bool:
        """Return whether a row has only distinct names, and a word in a `typed` column.

        With `counts_shared`, a name that the header has too is as good as such a word.
        """
        names = _filled(fields)
        # A row of another width is invalid anyway, and so are the rows of its table.
        if len(fields) not in self._widths or sorted(names) == sorted(self._names):
            return False
        if not 1 < len(names) == len(set(names)) or any(map(is_number_or_date, names)):
            return False
        return (counts_shared and not set(names).isdisjoint(self._names)) or any(
            text.strip() not in self._layout.nulls and is_word(text)
            for at in typed
            for text in fields[at : at + 1]
        )


def _is_comment(row: Row) -> bool:
    return len(row[2]) == 1 and row[1].startswith(COMMENT_PREFIXES)


def _filled(fields: Sequence[str]) -> list[str]:
    return [folded_name(text) for text in fields if text.strip()]
