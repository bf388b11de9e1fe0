"""Write CSV, and keep spreadsheets from evaluating its text as formulas."""

import csv
import re
from collections.abc import Sequence
from itertools import repeat
from typing import Any, Final

from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.expression.syntaxes.delimited import (
    FORMULAS,
    SEPARATORS,
    has_inner_start,
    without_formulas,
)
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.typed_values import FieldTypes

_CRLF: Final = "\r\n"
_ARROW_ROWS_MIN: Final = 128
"""Fewer rows do not repay the fixed cost of Arrow's calls."""
_MAY_START_FORMULA: Final = re.compile(r"\0[-+=@ \t\r\n]")
_FORMULA_STARTS: Final = frozenset(map(str.encode, "-+=@ \t\r\n"))
_BLANK_STARTS: Final = frozenset({b"", b" ", b"\t", b"\x1a"})


class _RowBuffer:
    """A minimal file object for `csv.writer` that replaces the CRLF at the end of each row."""

    def __init__(self, line_end: str) -> None:
        self.parts: list[str] = []
        self._line_end = line_end

    def write(self, text: str) -> None:
        self.parts.append(text.removesuffix(_CRLF) + self._line_end)


def format_csv(names: Sequence[str], rows: list[Any], layout: CsvLayout) -> str:
    """Format the rows' values in the order of `names`. Raises `StepError` (data)."""
    out = _RowBuffer(layout.line_end)
    minimal, quoting_all = (
        csv.writer(
            out,
            delimiter=layout.delimiter or ",",
            quotechar=layout.quote or None,
            quoting=quoting if layout.quote else csv.QUOTE_NONE,
            # The writer quotes fields that contain a character of the terminator, so this makes it
            # quote every CR and LF.
            lineterminator=_CRLF,
        )
        for quoting in (csv.QUOTE_MINIMAL, csv.QUOTE_ALL)
    )
    types, formula = FieldTypes(layout), FORMULAS.get(layout.escape_formulas)

    def write_row(fields: Sequence[str]) -> None:
        if formula is not None:
            fields = without_formulas(fields, formula, layout.delimiter or ",")
        # Without quotes, a row of blank fields would be skipped when reading.
        is_blank = not any(text.strip(" \t\x1a") for text in fields)
        (quoting_all if is_blank else minimal).writerow(fields)

    try:
        if layout.has_header:
            write_row(names)
        for row in rows:
            write_row([_field(row.get(name), name, types, layout) for name in names])
    except csv.Error:
        message = (
            "format csv: a field contains the delimiter or a line break, but quoting is "
            "disabled; set layout.quote to a quote character"
        )
        raise data_error(message, field="format") from None
    return "".join(out.parts)


def format_csv_rows(names: Sequence[str], rows: Rows, layout: CsvLayout) -> str:
    """Return what `format_csv` does for a layout without a header, by column if possible."""
    if rows.columns is None or layout.kinds or not layout.quote:
        return format_csv(names, rows.values(), layout)
    absent, types = Column([None] * len(rows)), FieldTypes(layout)
    columns = [rows.columns.get(name, absent) for name in names]
    suits_arrow = len(rows) >= _ARROW_ROWS_MIN and any(column.is_arrow for column in columns)
    if suits_arrow and (text := _with_arrow(columns, layout)):
        return text
    fields = [_texts(column, types) for column in columns]
    may_be_blank = not any(all(map(str.strip, texts, repeat(" \t\x1a"))) for texts in fields)
    if may_be_blank:
        return format_csv(names, rows.values(), layout)
    lines = zip(*(_escaped(texts, layout) for texts in fields), strict=True)
    return layout.line_end.join(map((layout.delimiter or ",").join, lines)) + layout.line_end


def _with_arrow(columns: Sequence[Column], layout: CsvLayout) -> str | None:
    """Format columns without an object for each plain field. Return None if a row may be blank."""
    from molecule.data.rows.arrow_arrays import characters, joined, pa, pc, text

    types, delimiter, arrays = FieldTypes(layout), layout.delimiter or ",", []
    marks = [mark.encode() for mark in f"{delimiter}{layout.quote}{_CRLF}"]
    inner_starts = [f"{one}{sign}".encode() for one in SEPARATORS for sign in "-+=@"]
    has_content = False
    for column in columns:
        if column.is_arrow and column.kind is not Kind.ANY:
            array = column.array.cast(pa.string()).fill_null(text(types.format(None, None)))
        else:
            try:
                array = pa.array(_texts(column, types), pa.string())
            except UnicodeEncodeError:
                return None
        starts = set(pc.unique(pc.binary_slice(array.cast(pa.binary()), 0, 1)).to_pylist())
        has_content = has_content or starts.isdisjoint(_BLANK_STARTS)
        content = characters(array)
        if (
            starts & _FORMULA_STARTS
            or any(map(content.__contains__, marks))
            or any(one[:1] in content and one in content for one in inner_starts)
        ):
            distinct = array.dictionary_encode()
            escaped = _escaped(distinct.dictionary.to_pylist(), layout)
            array = pa.array(escaped, pa.string()).take(distinct.indices)
        arrays.append(array)
    if not has_content:
        return None
    lines = pc.binary_join_element_wise(*arrays, text(delimiter))
    return joined(lines, layout.line_end).decode() + layout.line_end


def _texts(column: Column, types: FieldTypes) -> list[str]:
    if column.kind is Kind.ANY:
        return [types.format(value, None) for value in column.values]
    if column.kind is Kind.TEXT and all(column.values):
        return column.values
    null = types.format(None, None)
    return [null if value is None else str(value) for value in column.values]


def _escaped(texts: list[str], layout: CsvLayout) -> list[str]:
    joined, quote = "\0" + "\0".join(texts), layout.quote
    if (formula := FORMULAS.get(layout.escape_formulas)) and (
        _MAY_START_FORMULA.search(joined) or has_inner_start(joined, layout.delimiter or ",")
    ):
        texts = without_formulas(texts, formula, layout.delimiter or ",")
        joined = "".join(texts)
    marks = f"{layout.delimiter or ','}{quote}{_CRLF}"
    if not any(mark in joined for mark in marks):
        return texts
    has_mark = re.compile(f"[{re.escape(marks)}]").search
    return [
        f"{quote}{text.replace(quote, quote * 2)}{quote}" if has_mark(text) else text
        for text in texts
    ]


def _field(value: Any, name: str, types: FieldTypes, layout: CsvLayout) -> str:
    try:
        return types.format(value, layout.kinds.get(name))
    except ValueError as error:
        raise data_error(f"{name}: {error}", field=name) from None
