"""Work out the structure of a CSV file from its first lines: its dialect, columns and first row."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, pairwise
from typing import Final

from molecule.formats.delimited.detection import Candidate, detect
from molecule.formats.delimited.extra_rows import TextRow, check_header
from molecule.formats.delimited.further_tables import FurtherTables
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.row_splitting import Dialect, Row
from molecule.formats.delimited.shown_text import MARK, shown_text
from molecule.formats.records import ReadOptions, UnreadableInput
from molecule.formats.text_input import NumberedLine, peek

_SAMPLE_LINES: Final = 100
_SAMPLE_BYTES: Final = 256 * 1024
_NAMES_SHOWN: Final = 10
_NAME_LENGTH_MAX: Final = 60
_HEADER_FIX: Final = (
    "if the table starts further down, set layout.first_row; to name the columns yourself, set "
    "layout.columns, `header: false` and layout.first_row"
)


@dataclass(frozen=True, slots=True)
class Table:
    """The structure of a file. An empty name stands for a column that must have no values."""

    dialect: Dialect
    names: Sequence[str]
    sample: Sequence[TextRow]
    """The first rows below the header."""
    further: FurtherTables
    hint: str = ""
    """Advice for a row with the wrong number of fields."""

    @property
    def widths(self) -> range:
        """The valid numbers of fields. A row can omit the unnamed columns at the end."""
        named = max(at for at, name in enumerate(self.names, start=1) if name)
        return range(named, len(self.names) + 1)


def read_table(
    lines: Iterator[NumberedLine], options: ReadOptions, layout: CsvLayout
) -> tuple[Table, Iterator[NumberedLine]]:
    """Return the structure and the lines below the header. Raises `UnreadableInput`."""
    sample, rest, is_whole = peek(
        lines, lambda line: len(line[1]) + _SAMPLE_BYTES // _SAMPLE_LINES, _SAMPLE_BYTES
    )
    if not any(content.strip() for _, content in sample[1:]):
        # A header that fills the sample needs rows to compare with.
        more, rest, is_whole = peek(rest, lambda _: 1, 2)
        sample += more
    candidate = detect(sample, options, layout, is_whole=is_whole)
    report, dialect = options.report, candidate.dialect
    report.layout["delimiter"] = dialect.delimiter
    if dialect.trim:
        report.layout["trim"] = True
    names, data = list(layout.columns), [(row[0], _shown(row)) for row in candidate.data]
    if layout.has_header:
        if not candidate.rows:
            next(rest, None)  # Raises the error that ended the input, if there was one.
            where = f" from line {layout.first_row} on" if layout.first_row > 1 else ""
            raise UnreadableInput(f"the file has no CSV header, because it is empty{where}")
        header = candidate.rows[candidate.start]
        names = _header_names(header, candidate, options, layout)
        sample = _lines_after(header, sample)
        _report_title(candidate, options)
    further = FurtherTables(names, data, _separated(candidate), layout, options)
    further.check_preamble()
    if layout.has_header and not options.is_literal:
        check_header((candidate.rows[candidate.start][0], names), data, layout)
    if _has_trailing_delimiter(candidate.data, len(names)):
        names.append("")
    report.columns = tuple(filter(None, names))
    hint = ""
    if candidate.possible_start:
        line = candidate.rows[candidate.possible_start][0]
        hint = f"; if the header is on line {line}, set layout.first_row"
    elif len(candidate.data) > 1 and not candidate.fit:
        hint = "; check layout.delimiter and layout.first_row"
    return Table(dialect, names, data, further, hint), chain(sample, rest)


def _separated(candidate: Candidate) -> list[int]:
    """Return the indexes of the rows below the header that follow a blank line."""
    rows = candidate.rows[candidate.start :]
    if not rows or rows[-1][0] - rows[0][0] < len(rows):
        return []
    return [
        at
        for at, (above, row) in enumerate(pairwise(rows), start=not candidate.has_header)
        if row[0] > above[0] + 1 and row[0] > above[0] + len(above[1].splitlines())
    ]


def _shown(row: Row) -> list[str]:
    return list(map(shown_text, row[2])) if MARK in row[1] else row[2]


def _lines_after(row: Row, sample: list[NumberedLine]) -> list[NumberedLine]:
    at, size = row[0] - sample[0][0], len(row[1])
    while size > 0:
        size -= len(sample[at][1])
        at += 1
    return sample[at:]


def _header_names(
    header: Row, candidate: Candidate, options: ReadOptions, layout: CsvLayout
) -> list[str]:
    line, content, fields, error = header
    if len(content) > options.record_bytes_max:
        error = f"it is longer than {options.size_limit('bytes for one record')}"
    if error:
        raise UnreadableInput(f"cannot read the CSV header on line {line}: {error}")
    names = [name.strip() for name in fields]
    named = [name for name in names if name]
    are_distinct = len(set(named)) == len(named)
    if set(fields) == set(layout.columns) or not are_distinct:
        names = fields  # The spaces are declared, or they are all that tells two names apart.
    problem = _naming_problem(names, candidate.data)
    if problem:
        raise UnreadableInput(f"invalid CSV header on line {line}: {problem}; {_HEADER_FIX}")
    names = layout.declared_spelling(names, options.report.warn)
    _check_declared_columns([name for name in names if name], layout)
    return names


def _naming_problem(names: Sequence[str], rows: Sequence[Row]) -> str:
    if not any(names):
        return "no column has a name"
    for name, count in Counter(filter(None, names)).items():
        if count > 1:
            return f"{count} columns have the name {_quoted([name])}"
    for at, name in enumerate(names):
        if not name and 2 * sum(any(map(str.strip, row[2][at : at + 1])) for row in rows) > len(
            rows
        ):
            return f"column {at + 1} has values but no name"
    return ""


def _check_declared_columns(names: Sequence[str], layout: CsvLayout) -> None:
    present, declared = set(names), set(layout.columns)
    if declared and present != declared:
        missing = _quoted([name for name in layout.columns if name not in present])
        unknown = _quoted([name for name in names if name not in declared])
        raise UnreadableInput(
            "the CSV header does not match layout.columns; "
            f"missing: {missing or 'none'}; unknown: {unknown or 'none'}"
        )
    if absent := [name for name in layout.kinds if name not in present]:
        raise UnreadableInput(
            f"layout.kinds names columns that the CSV header lacks: {_quoted(absent)}; "
            f"the header has {_quoted(names)}"
        )


def _quoted(names: Sequence[str]) -> str:
    shown = ", ".join(repr(name[:_NAME_LENGTH_MAX]) for name in names[:_NAMES_SHOWN])
    more = len(names) - _NAMES_SHOWN
    return f"{shown} and {more} more" if more > 0 else shown


def _has_trailing_delimiter(rows: Sequence[Row], width: int) -> bool:
    """Return whether every row has one empty field more than there are columns.

    In a single row, the extra field could also come from an unquoted delimiter in a value.
    """
    return len(rows) > 1 and all(
        len(fields) == width + 1 and not fields[-1].strip() for _, _, fields, _ in rows
    )


def _report_title(candidate: Candidate, options: ReadOptions) -> None:
    if candidate.start:
        line = candidate.rows[candidate.start][0]
        options.report.layout["first_row"] = line
        options.report.warn(
            f"the lines above the header on line {line} were skipped as a title; set "
            "layout.first_row to confirm or correct this"
        )
