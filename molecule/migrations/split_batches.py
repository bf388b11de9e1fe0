"""Read a batch of a streaming `split` again as the release that stored its checkpoint read it.

A checkpoint refers to the documents of its batch by index, and today's readers may return other
documents for the same range. Release 0.2.0 detected no titles, totals, cover sheets or wrapped
lines. Releases up to 0.8.0 took rows and cells literally, and rejected each undecodable row alone.
"""

import csv
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, override

from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.record_numbering import plain_rows
from molecule.formats.delimited.row_splitting import Dialect, split_line
from molecule.formats.edi.layout import EdiLayout
from molecule.formats.edi.reading import EdiReader, OpenEnvelope, OpenMessage, edi_records
from molecule.formats.edi.scanner import RawSegment
from molecule.formats.excel import workbook
from molecule.formats.excel.archive_limits import check_archive
from molecule.formats.excel.layout import ExcelLayout
from molecule.formats.excel.reading import SheetReader, excel_records
from molecule.formats.excel.workbook import Row, Sheet
from molecule.formats.reading import read_lines
from molecule.formats.records import BadRecord, Readers, ReadOptions, ReadResult, Record, Rereader
from molecule.formats.text_input import NumberedLine

_KEY: Final = "legacy"
"""The key that tells such a batch from others. Release 0.2.0 did not write it."""
_LITERAL_KEY: Final = "literal"
"""Releases up to 0.8.0 did not write this key."""
_DIGIT_MASK: Final = re.compile(r'(?=[^;]*00)(?:[-0 ()/+]|"[^";]*"|\\[^;])*(?:;.*)?')
"""The only number formats that releases up to 0.8.0 applied to a text column."""


def readers_of(frame: Mapping[str, Any]) -> Readers | None:
    """Return the readers for the batch of a stored frame, or None for the standard ones."""
    if frame.get(_KEY, True):
        return _READERS_OF_0_2
    return _READERS_OF_0_8 if frame.get(_LITERAL_KEY, True) else None


def mark_numbers(cursor: Sequence[int]) -> Sequence[int]:
    """Return the fields of a stored cursor's `Mark`. Until 0.8.0, an unused one followed."""
    return cursor[1:4]


def readers_entry(readers: Readers | None) -> dict[str, bool]:
    """Return the entry with which a later checkpoint of the batch keeps its readers."""
    return {_KEY: readers is _READERS_OF_0_2, _LITERAL_KEY: readers is not None}


def _literal_lines(
    lines: Iterator[NumberedLine],
    options: ReadOptions,
    source: Rereader,
    resumed: Iterator[NumberedLine] | None = None,
) -> Iterator[ReadResult]:
    for record in read_lines(lines, replace(options, is_literal=True), source, resumed):
        try:
            record.content.decode(options.codec)
        except UnicodeDecodeError:
            yield BadRecord(
                record.number,
                record.line,
                f"invalid {options.charset}",
                record.content,
                part=record.part,
                is_continued=record.is_continued,
            )
        else:
            yield record


def _literal_excel(
    chunks: Iterable[bytes], options: ReadOptions, layout: ExcelLayout
) -> Iterator[ReadResult]:
    return excel_records(chunks, replace(options, is_literal=True), layout, _LiteralSheetReader)


class _LiteralSheetReader(SheetReader):
    """Ignores decimal places, and all but the simplest formats with leading zeros."""

    @override
    def _value(self, cell: Any, name: str) -> Any:
        if type(cell.value) in (int, float) and not _DIGIT_MASK.fullmatch(cell.number_format):
            cell = replace(cell, style=0)
        return super()._value(cell, name)


def _plain_lines(
    lines: Iterator[NumberedLine],
    options: ReadOptions,
    source: Rereader,
    resumed: Iterator[NumberedLine] | None = None,
) -> Iterator[ReadResult]:
    if options.format != "csv":
        return _literal_lines(lines, options, source, resumed)
    layout = options.layout if isinstance(options.layout, CsvLayout) else CsvLayout()
    return _csv_records(lines, options, layout, resumed)


def _csv_records(
    lines: Iterator[NumberedLine],
    options: ReadOptions,
    layout: CsvLayout,
    resumed: Iterator[NumberedLine] | None,
) -> Iterator[ReadResult]:
    """Yield each plain row as a record."""
    bytes_max = options.record_bytes_max
    dialect = Dialect(layout.delimiter or ",", layout.quote, options.codec)
    csv.field_size_limit(max(csv.field_size_limit(), bytes_max))

    def split(row: list[NumberedLine]) -> tuple[int, bytes, list[str]]:
        content = b"".join(text for _, text in row)
        try:
            fields, is_open = split_line(content.decode(dialect.codec), dialect)
        except csv.Error, UnicodeDecodeError:
            return row[0][0], content, []
        return row[0][0], content, [] if is_open or len(content) > bytes_max else fields

    def split_all(source: Iterator[NumberedLine]) -> Iterator[tuple[int, bytes, list[str]]]:
        for first in source:
            yield from map(split, plain_rows(first, source, layout, bytes_max))

    rows = split_all(lines)
    names = next(rows, (1, b"", []))[2] if layout.has_header else layout.columns
    if resumed is not None:
        rows = split_all(resumed)
    for number, (line, content, fields) in enumerate(row for row in rows if row[1].strip(b"\r\n")):
        if len(fields) == len(names):
            yield Record(number, line, dict(zip(names, fields, strict=True)), len(content))
        else:
            yield BadRecord(number, line, "the row is invalid", content)


def _edi_records(
    chunks: Iterable[bytes], options: ReadOptions, layout: EdiLayout
) -> Iterator[ReadResult]:
    return edi_records(chunks, options, replace(layout, wrapped=False), _EdiReader)


class _EdiReader(EdiReader):
    """Ignores the encoding that an interchange declares, and rejects irregular segments."""

    declared_codecs: Mapping[bytes, str] = {}

    @override
    def _handle_segment(
        self, interchange: OpenEnvelope, raw: RawSegment, tag: str
    ) -> Iterator[ReadResult]:
        return super()._handle_segment(interchange, _rejected(raw), "" if raw.is_irregular else tag)

    @override
    def _add_segment(self, message: OpenMessage, raw: RawSegment) -> None:
        super()._add_segment(message, _rejected(raw))


def _rejected(raw: RawSegment) -> RawSegment:
    return raw._replace(content=b"") if raw.is_irregular else raw


def _excel_records(
    chunks: Iterable[bytes], options: ReadOptions, layout: ExcelLayout
) -> Iterator[ReadResult]:
    options = replace(options, is_literal=True)
    return excel_records(chunks, options, replace(layout, skips_title=False), _SheetReader)


class _SheetReader(_LiteralSheetReader):
    """Reads the first sheet from column A, and takes whitespace for a value."""

    @override
    def _open(self, content: bytes) -> Sheet:
        merged, sheet = check_archive(content), workbook.open_sheet(content, self._layout)
        from molecule.formats.excel import sheet_cells

        class Cells(sheet_cells.SheetCells):
            """Takes a formula whose result is the empty string for one without a result."""

            @override
            def _other_cell(self, element: Any, style: int) -> sheet_cells.Cell:
                cell = super()._other_cell(element, style)
                is_unsaved = cell.value is None and element.find("{*}f") is not None
                return sheet_cells.Cell("formula", "f") if is_unsaved else cell

        rows = workbook.limited_rows(Cells(sheet))
        return Sheet(sheet.title, rows, 0, merged.get(sheet._worksheet_path, ()))  # noqa: SLF001

    @override
    def _is_empty(self, cells: Sequence[Any]) -> bool:
        return False

    @override
    def _margin(self, sample: Sequence[Row]) -> int:
        return 0

    @override
    def _record(
        self, number: int, line: int, cells: Sequence[Any], columns: Mapping[int, str]
    ) -> ReadResult:
        if any(cell.value is not None and at not in columns for at, cell in enumerate(cells)):
            return BadRecord(number, line, self._outside, self._row_text(cells))
        return super()._record(number, line, cells, columns)


_READERS_OF_0_2: Final = Readers(_plain_lines, _edi_records, _excel_records)
_READERS_OF_0_8: Final = Readers(_literal_lines, edi_records, _literal_excel)
