"""Detect the delimiter and the first row of a table from the first lines of a file.

`csv.Sniffer` is not used, because it finds a delimiter in one-column files and cannot report doubt.
Here, the default reading (commas, with the header in the first row) wins unless another one fits
the sample better. If two fit the sample and the layout equally well, the file is refused.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from molecule.formats.column_kinds import cell_kind
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.row_splitting import (
    UNCLOSED_QUOTE,
    Dialect,
    Row,
    RowReader,
    is_blank,
)
from molecule.formats.records import ReadOptions, UnreadableInput
from molecule.formats.text_input import NumberedLine

_DELIMITERS: Final = ",;\t|"
_TITLE_ROWS_MAX: Final = 50
_FIT_MIN: Final = 0.8
"""The fraction of rows that must fit a later header for the sample to outweigh the first row."""
_TEXT_TABLE_MIN: Final = 3
"""The number of columns and of rows that show a table of only text below a title."""
_SEP_LINE: Final = re.compile(rb'"?sep=([^\w\r\n"\x80-\xff])"?[,;\t ]*[\r\n]*', re.IGNORECASE)
_NUMBER_OR_DATE: Final = re.compile(r"\s*[-+]?[$€£]?\d[\d\s.,:/'TZ+-]*[%€]?\s*")
COMMENT_PREFIXES: Final = (b"# ", b"```")
"""The starts of comment lines and Markdown code fences. `#1001` could be a value."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """One way to read the sample: its non-blank rows, of which the first `start` are a title."""

    dialect: Dialect
    rows: Sequence[Row]
    has_header: bool
    width: int
    start: int = 0
    possible_start: int = 0
    """A later row that could be the header, although the evidence is too weak to choose it."""
    is_outweighed: bool = False
    """Whether the first rows count as a title only because the other rows do not match them."""

    @property
    def data(self) -> Sequence[Row]:
        """The rows below the header."""
        return self.rows[self.start + self.has_header :]

    @property
    def fit(self) -> float:
        """The fraction of the rows below the header that have the table's width."""
        return _fit(self.data, self.width)


def detect(
    sample: Sequence[NumberedLine], options: ReadOptions, layout: CsvLayout, *, is_whole: bool
) -> Candidate:
    """Return the best reading of `sample`. Raises `UnreadableInput` if two are equally good."""
    declared = layout.delimiter
    match = _SEP_LINE.fullmatch(sample[0][1]) if sample and layout.has_header else None
    if match and match[1].decode() != layout.quote:
        declared, sample = match[1].decode(), sample[1:]
    default = declared or ","
    present = [
        delimiter
        for delimiter in _DELIMITERS
        if delimiter not in {default, layout.quote}
        and len(layout.columns) != 1
        and any(delimiter.encode() in content for _, content in sample)
    ]
    first, *others = (
        _candidate(
            sample,
            Dialect(delimiter, layout.quote, options.codec),
            layout,
            is_whole=is_whole,
        )
        for delimiter in (default, *present)
    )
    chosen = first if declared else _choose(first, others, layout, options)
    if chosen.width == 1:
        _warn_about_one_column(others, options)
    return chosen


def _candidate(
    sample: Sequence[NumberedLine], dialect: Dialect, layout: CsvLayout, *, is_whole: bool
) -> Candidate:
    def split(dialect: Dialect) -> Candidate:
        size = sum(len(content) for _, content in sample)
        rows: list[Row] = []
        for row in RowReader(iter(sample), dialect, (), size):
            if row[3] == UNCLOSED_QUOTE and not is_whole and len(rows) > 1:
                break  # The field may end after the sample, and its lines are not rows.
            if not is_blank(row, dialect):
                rows.append(row)
        if not layout.has_header or not rows:
            return Candidate(dialect, rows, layout.has_header, len(layout.columns))
        candidate = Candidate(dialect, rows, True, _width(rows[0]))
        if layout.first_row:
            return candidate
        by_shape = _skip_title(candidate, layout)
        by_weight = candidate if layout.columns else _skip_outweighed_rows(candidate)
        return by_weight if by_weight.start > by_shape.start else by_shape

    plain = split(replace(dialect, trim=bool(layout.trim)))
    if layout.trim is None and _has_space_after_delimiters(plain):
        return split(replace(dialect, trim=True))
    return plain


def _has_space_after_delimiters(candidate: Candidate) -> bool:
    """Return whether the header and the rows have a space or quote after every delimiter."""
    if not candidate.has_header or candidate.width <= 1 or not candidate.rows:
        return False
    dialect = candidate.dialect
    header, *rows = candidate.rows[candidate.start :]
    return all(name.startswith(" ") for name in header[2][1 : candidate.width]) and all(
        text[:1] in {"", " "} or (dialect.quote and dialect.quote.encode() in content)
        for _, content, fields, _ in rows
        for text in fields[1:]
    )


def _skip_title(candidate: Candidate, layout: CsvLayout) -> Candidate:
    """Move the header to a later row if the rows above it are clearly not part of the table."""
    rows = candidate.rows
    if layout.columns:
        at = layout.header_index([set(_filled(row)) for row in rows[:_TITLE_ROWS_MAX]])
        return candidate if at is None else replace(candidate, start=at, width=_width(rows[at]))
    title_cells = 0
    for start, row in enumerate(rows[:_TITLE_ROWS_MAX]):
        cells = len(_filled(row))
        if row[1].startswith(COMMENT_PREFIXES):
            continue
        below = rows[start + 1 :]
        if start and cells > max(title_cells, 1) and _is_header(row, below):
            if _is_title(candidate, start, title_cells):
                return replace(candidate, start=start, width=_width(row))
            return replace(candidate, possible_start=start)
        title_cells = max(title_cells, cells)
    return candidate


def _is_title(candidate: Candidate, start: int, title_cells: int) -> bool:
    """Return whether the rows above the header-like row `start` can only be a title."""
    rows = candidate.rows
    first, above, header, below = rows[0], rows[:start], rows[start], rows[start + 1 :]
    if _fit(above[1:], _width(first)) == 1 and has_typed_column(first, above[1:], rows_min=2):
        return False  # The file holds two tables.
    if len(_filled(first)) >= len(_filled(header)):
        return False  # The first row can be the header, even if it starts like a comment.
    # With commas as the delimiter, such a file can be a valid one with a single column.
    may_be_one_column = candidate.dialect.delimiter != "," and len(first[2]) == 1
    is_uniform = bool(below) and _fit(below, _width(header)) == 1
    if may_be_one_column and not is_uniform:
        return False
    is_set_apart = header[0] > above[-1][0] + max(1, above[-1][1].count(b"\n"))
    is_narrow = title_cells * 2 <= len(_filled(header))
    if has_typed_column(header, below):
        return is_set_apart or is_narrow
    # With only text below it, the row could be data, so the title must be unmistakable.
    if not title_cells:
        return is_uniform  # All rows above are comments.
    is_padded = len(first[2]) == len(header[2]) and is_narrow
    return is_padded or (is_set_apart and not may_be_one_column)


def _skip_outweighed_rows(candidate: Candidate) -> Candidate:
    """Move the header to a later row if the rest of the sample agrees with it and not the first.

    This finds a title that contains delimiters, which can make it as wide as the table or wider.
    """
    rows, delimiter = candidate.rows, candidate.dialect.delimiter
    for start, row in enumerate(rows[1:_TITLE_ROWS_MAX], start=1):
        below = rows[start + 1 :]
        if len(_filled(row)) > 1 and below and _is_header(row, below):
            if _is_prose(row, below) and _is_header(below[0], below[1:]):
                continue
            is_title = _is_outweighed(rows[:start], row, below, delimiter)
            if is_title and _fit(below, _width(row)) >= _FIT_MIN:
                return replace(candidate, start=start, width=_width(row), is_outweighed=True)
            break
        if candidate.width > 1 and _fit([row], candidate.width) and len(row[2]) > 1:
            break  # The first row has records of its own.
    return candidate


def _is_outweighed(above: Sequence[Row], header: Row, below: Sequence[Row], delimiter: str) -> bool:
    first, table = above[0], [header, *below]
    is_typed, is_prose = has_typed_column(header, below), _is_prose(first, table)
    is_set_apart = header[0] > above[-1][0] + max(1, above[-1][1].count(b"\n"))
    if _fit(table, _width(first)) > 1 - _FIT_MIN:
        # The first row would work as the header, so it must look like a sentence.
        has_number = any(map(is_number_or_date, first[2]))
        signs = (is_set_apart, has_number, is_typed and any(map(str.isdigit, "".join(first[2]))))
        is_comment = first[1].startswith(COMMENT_PREFIXES)
        return is_prose and (sum(signs) + (is_typed and is_comment)) >= (1 if is_typed else 2)
    is_one_cell = len(first[2]) == 1
    if is_one_cell and delimiter != "," and _fit(below, _width(header)) < 1:
        return False  # With commas as the delimiter, this can be a valid file with one column.
    if is_typed:
        return len(below) > 1
    is_large = min(len(below), len(_filled(header))) >= _TEXT_TABLE_MIN
    return is_large and (is_prose or (is_one_cell and len(first[2][0].split()) > 1))


def _is_prose(row: Row, table: Sequence[Row]) -> bool:
    """Return whether a space follows each delimiter in `row`, but not those in the table."""

    def is_spaced(fields: Sequence[str]) -> bool:
        return len(fields) > 1 and all(text.startswith(" ") for text in fields[1:])

    return is_spaced(row[2]) and not any(is_spaced(other[2]) for other in table)


def _is_header(row: Row, below: Sequence[Row]) -> bool:
    """Return whether a row has distinct names and the width of the rows below it."""
    names = _filled(row)
    return (
        len(set(names)) == len(names)
        and sum(map(is_number_or_date, names)) == 0
        and _fit(below, _width(row)) > 1 / 2
    )


def has_typed_column(header: Row, below: Sequence[Row], *, rows_min: int = 1) -> bool:
    """Return whether some column has text in `header`, but mostly numbers or dates below it."""
    for at, name in enumerate(header[2]):
        values = [row[2][at] for row in below if at < len(row[2]) and row[2][at].strip()]
        typed = sum(map(is_number_or_date, values))
        is_name = name.strip() and not is_number_or_date(name)
        if is_name and typed >= rows_min and typed * 3 >= len(values) * 2:
            return True
    return False


def is_number_or_date(text: str) -> bool:
    """Return whether a field looks like a number, date or time in any common notation."""
    return _NUMBER_OR_DATE.fullmatch(text[:40]) is not None


def _choose(
    comma: Candidate, others: Sequence[Candidate], layout: CsvLayout, options: ReadOptions
) -> Candidate:
    tables = _weigh_titles([item for item in (comma, *others) if _is_table(item)])
    if not tables:
        return comma
    best_fit = max(item.fit for item in tables)
    chosen, *rivals = (item for item in tables if item.fit == best_fit)
    if not chosen.data:
        return max((chosen, *rivals), key=lambda item: item.width)
    rivals = [item for item in rivals if item.data and best_fit > 1 / 2]
    if rivals and not options.is_literal:
        fitting = [item for item in (chosen, *rivals) if _fits_layout(item, layout)]
        chosen, *rivals = fitting or (chosen, *rivals)
        unquoted = [item for item in (chosen, *rivals) if not _cuts_quotes(item)]
        chosen, *rivals = unquoted or (chosen, *rivals)
    if rivals:
        rival = max(rivals, key=lambda item: item.width)
        message = (
            f"the delimiter is ambiguous: {chosen.dialect.delimiter!r} gives {chosen.width} "
            f"columns and {rival.dialect.delimiter!r} gives {rival.width}; set layout.delimiter"
        )
        is_wider = rival.width > comma.width and rival.start <= comma.start
        if not options.is_literal or chosen is not comma or is_wider:
            raise UnreadableInput(message)
        options.report.warn(f"{message} (the file was read with commas)")
    return chosen


def _fits_layout(candidate: Candidate, layout: CsvLayout) -> bool:
    """Return whether a reading has the declared columns, and no delimiter in a number or date."""
    header = candidate.rows[candidate.start][2] if candidate.has_header else layout.columns
    names = [name.strip().casefold() for name in header]
    if any(name.strip().casefold() not in names for name in (*layout.columns, *layout.kinds)):
        return False
    typed = [
        names.index(name.strip().casefold())
        for name, kind in layout.kinds.items()
        if cell_kind(kind) != "text"
    ]
    cells = "".join(text for row in candidate.data for at in typed for text in row[2][at : at + 1])
    return not any(map(cells.__contains__, _DELIMITERS.replace(",", "")))


def _cuts_quotes(candidate: Candidate) -> bool:
    """Return whether a reading has a field that ends with the only quote in it."""
    quote = candidate.dialect.quote
    return bool(quote) and any(
        text.endswith(quote) and text.count(quote) == 1 for row in candidate.rows for text in row[2]
    )


def _weigh_titles(tables: Sequence[Candidate]) -> list[Candidate]:
    """Decide between readings that skip a title and those that take it as their header.

    A title loses its claim on the delimiter if it would make the other reading's header invalid.
    """
    losers: list[Candidate] = []
    for titled in (item for item in tables if item.start and item.fit >= _FIT_MIN):
        line = titled.rows[titled.start][0]
        for plain in (item for item in tables if not item.start):
            others = [row for row in plain.data if row[0] != line]
            if _fit(others, plain.width) > 1 / 2 and _is_split_row(titled, plain):
                losers.append(titled)
            elif not _fit([row for row in plain.data if row[0] == line], plain.width):
                losers.append(plain)
            elif titled.is_outweighed and plain.fit > 1 / 2:
                losers.append(titled)
    return [item for item in tables if item not in losers] or list(tables)


def _is_split_row(titled: Candidate, plain: Candidate) -> bool:
    """Return whether the later header is a row of `plain` that was split at a decimal comma."""
    line = titled.rows[titled.start][0]
    fields = [text for row in plain.data if row[0] == line and len(row[2]) > 1 for text in row[2]]
    return any(titled.dialect.delimiter in text and is_number_or_date(text) for text in fields)


def _is_table(candidate: Candidate) -> bool:
    """Return whether the delimiter divides the header, and most rows unless it is the comma."""
    if candidate.width <= 1:
        return False
    rows = _without_comments(candidate.data)
    divided = sum(len(row[2]) > 1 for row in rows)
    is_comma = candidate.dialect.delimiter == ","
    return is_comma or not rows or divided * 2 > len(rows)


def _warn_about_one_column(others: Sequence[Candidate], options: ReadOptions) -> None:
    for other in others:
        delimiter = other.dialect.delimiter
        if start := other.start or other.possible_start:
            options.report.warn(
                f"the file was read as one column, but line {other.rows[start][0]} may be a "
                f"header with the delimiter {delimiter!r}; if so, set layout.first_row and "
                "layout.delimiter"
            )
        elif other.width > 1:
            options.report.warn(
                f"the file was read as one column, but its header contains {delimiter!r}; if that "
                "is the delimiter, set layout.delimiter"
            )


def _without_comments(rows: Sequence[Row]) -> list[Row]:
    return [row for row in rows if len(row[2]) > 1 or not row[1].startswith(COMMENT_PREFIXES)]


def _fit(rows: Sequence[Row], width: int) -> float:
    rows = _without_comments(rows)
    fitting = sum(len(row[2]) == width or _width(row) <= width < len(row[2]) for row in rows)
    return fitting / len(rows) if rows else 1.0


def _width(row: Row) -> int:
    """Return the number of fields up to the last one that is not blank."""
    fields = row[2]
    return next((at for at in range(len(fields), 0, -1) if fields[at - 1].strip()), 0)


def _filled(row: Row) -> list[str]:
    return [text for field in row[2] if (text := field.strip())]
