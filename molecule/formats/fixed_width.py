"""Read and write fixed-width files, with one record per line.

Widths count characters by default. When reading, a line that does not match the layout is a bad
record, reported with its column. When writing, a value that does not fit is a data error; values
are never truncated.
"""

import codecs
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby, repeat
from operator import itemgetter
from typing import Any, Final

from molecule.data.rows.columns import Column as BatchColumn
from molecule.data.rows.columns import Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.formats import decimal_strings
from molecule.formats.column_kinds import (
    cell_kind,
    converted,
    recorded_type,
)
from molecule.formats.delimited.file_notation import FileNotation, typed_columns
from molecule.formats.delimited.table_layout import TableLayout
from molecule.formats.delimited.typed_values import FieldTypes
from molecule.formats.layouts import Column, FixedLayout
from molecule.formats.records import (
    VARIABLE_WIDTH_CHARSETS,
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    RecordBlock,
    Rereader,
    UnreadableInput,
)
from molecule.formats.text_input import NumberedLine
from molecule.model.types.field_types import CALCULATED

_BLOCK_LINES_MIN: Final = 32
_OTHER_SETTINGS: Final = re.compile(r" and layout\.(?:thousands|nulls)$")
"""The parts of a hint that name settings of CSV files only."""
_PAGE_LINES: Final = 512
_PAGE_BYTES: Final = 256 * 1024


class _InvalidLine(ValueError):
    """A line does not match the layout. `column` is the 1-based position, or 0 if unknown."""

    def __init__(self, reason: str, column: int = 0) -> None:
        super().__init__(reason)
        self.column = column


def _byte_charset(layout: FixedLayout, charset: str) -> str:
    """Return the charset in whose bytes widths count, or "" if characters can be counted."""
    if layout.counts_bytes and charset in ("utf-16", "utf-32"):
        raise UnreadableInput(f"layout.widths: `bytes` cannot be used with {charset}; remove it")
    return charset if layout.counts_bytes and charset in VARIABLE_WIDTH_CHARSETS else ""


def _spread(text: str, byte_charset: str) -> str:
    """Return a string with one character for each unit of width."""
    return text.encode(byte_charset, "surrogateescape").decode("latin-1") if byte_charset else text


def unterminated_lines(
    chunks: Iterable[bytes], options: ReadOptions, layout: FixedLayout
) -> Iterator[NumberedLine]:
    """Cut an input without line ends into records. Raises `UnreadableInput`."""
    widths = {code: sum(one.width for one in columns) for code, columns in layout.records.items()}
    byte_charset = _byte_charset(layout, options.charset)

    def encoded(record: str) -> bytes:
        if byte_charset:
            record = record.encode("latin-1").decode(byte_charset, "surrogateescape")
        return record.encode(options.codec, "surrogateescape")

    text, number = "", 1
    for piece in codecs.iterdecode(chunks, options.codec, "surrogateescape"):
        text += _spread(piece, byte_charset)
        at, end = 0, len(text.rstrip("\r\n\x1a"))
        while at + layout.code_width <= end:
            code = text[at : at + layout.code_width]
            if code not in widths:
                raise UnreadableInput(
                    f"record {number}: the record code {code!r} is not defined in layout.records, "
                    "so the start of the next record is unknown"
                )
            if at + widths[code] > end:
                break
            record = text[at : (at := at + widths[code])]
            if "\n" in record or "\r" in record:
                raise UnreadableInput(f"record {number} has a line end; remove `line_end: none`")
            yield number, encoded(record)
            number += 1
        text = text[at : end + 1]  # One line end is enough to fail any record that follows.
    if text := text.rstrip("\r\n\x1a"):
        yield number, encoded(text)


class _Cells:
    """Converts the fields of one file. Its methods raise `ValueError`."""

    def __init__(self, options: ReadOptions, layout: FixedLayout, source: Rereader) -> None:
        self._types = FieldTypes(layout.dates)
        columns = [column for each in layout.records.values() for column in each]
        notation = replace(
            layout.dates,
            kinds={one.name: "number" for one in columns if one.is_number} | {**layout.dates.kinds},
            decimal=layout.decimal or ".",
            has_decimal=bool(layout.decimal),
        )
        # A number with an implied point has no mark.
        names = dict.fromkeys(column.name for column in columns if not column.decimals)
        self._notation = FileNotation(
            typed_columns(names, notation, options)[0],
            (),
            notation,
            options,
            lambda: source.records(_as_text(layout)),
            point=".",
        )
        # Another record type may have a column of the same name and another type.
        self._translated = {
            one
            for one in columns
            if one.name in self._notation.kinds
            and not one.decimals
            and cell_kind(notation.kinds.get(one.name, "text"))
            == ("number" if one.is_number else cell_kind(one.declared or "text"))
        }
        self._names = {column.name for column in self._translated}
        if not self._notation.is_open:
            source.release()

    def value(self, padded: str, column: Column) -> Any:
        """Return the value of one field."""
        text = _unpadded(padded, column)
        if column.name in self._names and column in self._translated:
            text = self._notation.plain(column.name, text)
        if column.is_number:
            text = _with_point(text, column)
        return self._types.parse(text, column.declared) if column.declared else text

    def column(self, padded: Iterable[str], column: Column) -> BatchColumn:
        """Return the values of a column."""
        cells = BatchColumn(list(map(_unpadded, padded, repeat(column))), Kind.TEXT)
        if column in self._translated:
            cells = self._notation.plain_column(column.name, cells)
        if column.is_number:
            cells = BatchColumn(list(map(_with_point, cells.values, repeat(column))), Kind.TEXT)
        cells.declared = CALCULATED * (column.is_number and not column.declared)
        return self._types.parse_column(cells, column.declared) if column.declared else cells


def _as_text(layout: FixedLayout) -> FixedLayout:
    """Return the layout that reads the same lines without converting their text."""
    records = {
        code: tuple(
            replace(one, is_number=False, declared="", pad=" " if one.is_number else one.pad)
            for one in columns
        )
        for code, columns in layout.records.items()
    }
    return replace(layout, records=records, dates=TableLayout())


def fixed_width_records(
    lines: Iterator[NumberedLine], options: ReadOptions, layout: FixedLayout, source: Rereader
) -> Iterator[ReadResult]:
    """Yield each line as a mapping of column names to values, skipping empty lines."""
    number, types = 0, {code: _types(columns) for code, columns in layout.records.items()}
    byte_charset = _byte_charset(layout, options.charset)
    cells = _Cells(options, layout, source)
    for item in _in_blocks(lines, options, layout, cells) if options.in_blocks else lines:
        if isinstance(item, RecordBlock):
            yield item
            continue
        line, content = item
        if not content.strip(b"\r\n\x1a"):
            number += b"\x1a" in content  # Every line that is not empty has a number.
            continue
        try:
            if len(content) > options.record_bytes_max:
                raise _InvalidLine(f"the line is longer than {options.size_limit()}")
            text = content.decode(options.codec, "replace").removesuffix("\n").removesuffix("\r")
            code, value = _parse_line(text, layout, byte_charset, cells)
            yield Record(number, line, value, len(content), "", types[code], content)
        except _InvalidLine as error:
            yield BadRecord(number, line, str(error), content, error.column)
        number += 1


def _in_blocks(
    lines: Iterator[NumberedLine], options: ReadOptions, layout: FixedLayout, cells: _Cells
) -> Iterator[NumberedLine | RecordBlock]:
    """Yield the lines, and blocks in place of long runs of valid lines with one record code."""
    code_width = layout.code_width
    for page in _pages(lines):
        for _, group in groupby(page, lambda line: line[1][:code_width]):
            run = list(group)
            try:
                is_long = len(run) >= _BLOCK_LINES_MIN
                block = _block(run, options, layout, cells) if is_long else None
            except ValueError:
                block = None
            yield from [block] if block else run


def _pages(lines: Iterator[NumberedLine]) -> Iterator[list[NumberedLine]]:
    page, size_bytes = [], 0
    try:
        for line in lines:
            page.append(line)
            size_bytes += len(line[1])
            if size_bytes > _PAGE_BYTES or len(page) == _PAGE_LINES:
                yield page
                page, size_bytes = [], 0
    except UnreadableInput:
        yield page  # The lines before the damage come first.
        raise
    yield page


def _block(
    run: list[NumberedLine], options: ReadOptions, layout: FixedLayout, cells: _Cells
) -> RecordBlock | None:
    """Read lines by column. If any is irregular, return None or raise `ValueError`."""
    codec, sizes = options.codec, [len(content) for _, content in run]
    texts = [content.decode(codec).removesuffix("\n").removesuffix("\r") for _, content in run]
    code = texts[0][: layout.code_width]
    columns = layout.records.get(code, ())
    width = sum(column.width for column in columns)
    if (
        not columns
        or (_byte_charset(layout, options.charset) and not all(map(str.isascii, texts)))
        or max(sizes) > options.record_bytes_max
        or (min(map(len, texts)) < width and not layout.trimmed)
        or max(map(len, map(str.rstrip, texts, repeat(" ")))) > width
        or not all(map(str.strip, texts, repeat("\r\n\x1a")))
        or not all(map(str.startswith, texts, repeat(code)))
    ):
        return None
    texts, fields, at = [text.ljust(width) for text in texts], {}, 0
    for column in columns:
        padded = map(itemgetter(slice(at, at := at + column.width)), texts)
        fields[column.name] = cells.column(padded, column)
    line = run[0][0]
    return RecordBlock(line, line, Rows(len(run), fields), sum(sizes), source=run.__getitem__)


def _types(columns: Sequence[Column]) -> dict[str, str]:
    types = {one.name: one.declared or CALCULATED * one.is_number for one in columns}
    return {name: declared for name, declared in types.items() if recorded_type(declared)}


def _parse_line(
    text: str, layout: FixedLayout, byte_charset: str, cells: _Cells
) -> tuple[str, dict[str, Any]]:
    text, unit = _spread(text, byte_charset), "bytes" if byte_charset else "characters"
    if layout.trimmed:
        text = text.ljust(layout.code_width)
    code = text[: layout.code_width]
    columns = layout.records.get(code)
    if columns is None:
        raise _InvalidLine(f"the record code {code!r} is not defined in layout.records", 1)
    width = sum(column.width for column in columns)
    if len(text) < width:
        if not layout.trimmed:
            raise _InvalidLine(
                f"the line has {len(text)} {unit}, but the layout requires {width}",
                len(text) + 1,
            )
        text = text.ljust(width)
    if text[width:].strip(" "):
        raise _InvalidLine(
            f"unexpected data after the last column, which ends at position {width}", width + 1
        )
    fields, at = {}, 0
    for column in columns:
        try:
            cell = text[at : at + column.width]
            if byte_charset:
                cell = cell.encode("latin-1").decode(byte_charset)
            fields[column.name] = cells.value(cell, column)
        except UnicodeDecodeError:
            reason = "the column ends inside a character; check layout.widths"
            raise _InvalidLine(f"{column.name}: {reason}", at + 1) from None
        except ValueError as error:
            reason = _OTHER_SETTINGS.sub("", str(error))
            raise _InvalidLine(f"{column.name}: {reason}", at + 1) from None
        at += column.width
    return code, fields


def _unpadded(text: str, column: Column) -> str:
    if not column.is_number:
        return text.rstrip(column.pad) if column.align == "left" else text.lstrip(column.pad)
    number = text.strip(" ")
    has_final_sign = number and column.sign != "leading"
    return decimal_strings.with_leading_sign(number, column.sign) if has_final_sign else number


def _with_point(number: str, column: Column) -> str:
    try:
        return number and decimal_strings.insert_implied_point(number, column.decimals)
    except ValueError as error:
        raise ValueError(f"{error}{_sign_hint(number)}") from None


def _sign_hint(number: str) -> str:
    if number[:-1].replace(".", "").isdigit():
        for notation in ("trailing", "overpunch"):
            if decimal_strings.with_leading_sign(number, notation) != number:
                return f"; if the last character holds the sign, set `sign: {notation}`"
    return ""


def format_fixed_width(rows: list[Any], layout: FixedLayout, charset: str = "utf-8") -> str:
    """Format the rows as lines. Raises `StepError` (data) if a value does not fit."""
    try:
        byte_charset = _byte_charset(layout, charset)
    except UnreadableInput as error:
        raise data_error(str(error), field="charset") from None
    types = FieldTypes(layout.dates)
    text = "".join(_format_line(row, layout, byte_charset, types) + layout.line_end for row in rows)
    if layout.counts_bytes is None and charset in VARIABLE_WIDTH_CHARSETS and not text.isascii():
        for character in text:
            if len(character.encode(charset, "replace")) > 1:
                raise data_error(
                    f"{character!r} has several bytes in {charset}, which moves the columns for a "
                    "reader that counts bytes; set layout.widths to `bytes` or `characters`, or "
                    "use a single-byte `charset`",
                    field="layout",
                )
    return text


def _format_line(row: Any, layout: FixedLayout, byte_charset: str, types: FieldTypes) -> str:
    if not isinstance(row, dict):
        raise data_error(
            "format fixed_width requires each document to be an object", field="format"
        )
    columns = _columns(row, layout)
    unknown = row.keys() - {column.name for column in columns}
    if unknown:
        name = min(unknown)
        raise data_error(
            f"{name}: this field is not a column in the layout; remove the field or add the column",
            field=name,
        )
    line = "".join(
        _format_field(row.get(column.name), column, layout, byte_charset, types)
        for column in columns
    )
    # Keep one space, because an empty line is skipped when reading.
    return line.rstrip(" ") or " " if layout.trimmed else line


def _columns(row: Mapping[str, Any], layout: FixedLayout) -> tuple[Column, ...]:
    if not layout.code_width:
        return layout.records[""]
    name = next(iter(layout.records.values()))[0].name
    columns = layout.records.get(str(row.get(name)))
    if columns is None:
        codes = ", ".join(layout.records)
        raise data_error(
            f"{name}: must be one of the record codes in layout.records: {codes}", field=name
        )
    return columns


def _format_field(
    value: Any, column: Column, layout: FixedLayout, byte_charset: str, types: FieldTypes
) -> str:
    if value is None or value == "":
        return (" " if column.is_number else column.pad) * column.width
    try:
        if column.declared:
            value = (
                types.format(value, column.declared)
                if column.is_number or cell_kind(column.declared) in layout.dates.date_formats
                else converted(converted(value, column.declared), "text")
            )
        if column.is_number:
            text = decimal_strings.remove_implied_point(
                decimal_strings.shortest_decimal(value), column.decimals
            ).replace(".", layout.decimal or ".")
            if column.sign != "leading":
                text = decimal_strings.with_final_sign(text, column.sign)
        else:
            text = value if isinstance(value, str) else decimal_strings.shortest_decimal(value)
        if "\n" in text or "\r" in text:
            raise ValueError("a fixed-width value cannot contain a line break")
        length = len(text.encode(byte_charset, "replace") if byte_charset else text)
        if length > column.width:
            unit = "bytes" if byte_charset else "characters"
            raise ValueError(
                f"the value has {length} {unit}, but the column width is {column.width}"
            )
    except ValueError as error:
        raise data_error(f"{column.name}: {error}", field=column.name) from None
    if column.is_number and column.pad == "0":
        return text.zfill(column.width)  # `zfill` puts the zeros after a minus sign.
    padding = column.pad * (column.width - length)
    return text + padding if column.align == "left" else padding + text
