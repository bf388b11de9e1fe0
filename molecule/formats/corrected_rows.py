"""Read an unreadable row again after an operator has corrected its cells or its text.

Invariant: a corrected row gets the values and types that its reader gives to the other rows.
"""

import csv
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.table_layout import TableLayout
from molecule.formats.delimited.typed_values import FieldTypes, declared_type
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, Record, UnreadableInput
from molecule.formats.typed.reading import RecordConformer
from molecule.model.encoding.rejected_row_cells import is_surplus

_DELIMITERS: Final = ",;\t|"
_TABLES: Final = ("csv", "excel")
_LINES: Final = ("json_lines", "fixed_width")


def reread(value: Any, cells: Mapping[str, Any] | None, options: ReadOptions) -> Record | None:
    """Return the corrected row as a record, or None if the value needs no reading.

    `cells` are those of the dead letter. Raises `ValueError` with a message for the operator.
    """
    if isinstance(value, str) and options.format in _LINES:
        return _from_line(value, options)
    if isinstance(value, str) and options.format in _TABLES:
        value = _split(value, [name for name in cells or () if not is_surplus(name)], options)
    return _from_cells(value, options) if cells and isinstance(value, dict) else None


def _from_line(line: str, options: ReadOptions) -> Record:
    options = replace(options, charset="utf-8", compression="none", is_text=True)
    try:
        results = list(read([line.encode()], options))
    except UnreadableInput as error:
        raise ValueError(str(error)) from None
    if len(results) != 1:
        raise ValueError(f"the text holds {len(results)} records; enter one as a JSON object")
    return _valid(results[0])


def _split(line: str, names: list[str], options: ReadOptions) -> dict[str, str]:
    layout = options.layout if isinstance(options.layout, CsvLayout) else CsvLayout()
    quoting = csv.QUOTE_MINIMAL if layout.quote else csv.QUOTE_NONE
    readings = set()
    for mark in layout.delimiter or _DELIMITERS:
        dialect: dict[str, Any] = {"quotechar": layout.quote or None, "quoting": quoting}
        with suppress(csv.Error):
            readings |= set(map(tuple, csv.reader([line], delimiter=mark, strict=True, **dialect)))
    fitting = [texts for texts in readings if len(texts) == len(names)]
    if len(fitting) != 1 or not names:
        raise ValueError("the text does not have one cell for each column; enter a JSON object")
    return dict(zip(names, fitting[0], strict=True))


def _from_cells(cells: Mapping[str, Any], options: ReadOptions) -> Record:
    if surplus := [name for name, cell in cells.items() if is_surplus(name) and cell]:
        raise ValueError(
            f"the cell {surplus[0]} is under no header; move its text to the right column, and "
            "empty it"
        )
    value, types = {name: cell for name, cell in cells.items() if not is_surplus(name)}, {}
    layout = options.layout if isinstance(options.layout, TableLayout) else TableLayout()
    for name, cell in value.items():
        kind = layout.kinds.get(name)
        if isinstance(cell, str):
            value[name] = _parse(name, cell.strip() if layout.trim else cell, layout)
        if kind and (declared := declared_type(kind, value[name])):
            types[name] = declared
    record = Record(0, 1, value, types=types)
    if options.schema is None:
        return record
    conformer = RecordConformer(options.schema, options)
    result = conformer.record(record)
    if isinstance(result, BadRecord):
        plain = RecordConformer(options.schema, replace(options, format="json"))
        result = other if isinstance(other := plain.record(record), Record) else result
    return _valid(result)


def _parse(name: str, text: str, layout: TableLayout) -> Any:
    """Parse a cell in the file's notation, or else in that of JSON and ISO 8601."""
    kind = layout.kinds.get(name)
    try:
        return FieldTypes(layout).parse(text, kind)
    except ValueError as error:
        with suppress(ValueError):
            return FieldTypes(TableLayout()).parse(text, kind)
        raise ValueError(f"column {name!r}: {error}") from None


def _valid(result: Record | BadRecord) -> Record:
    if isinstance(result, BadRecord):
        raise ValueError(result.reason)  # noqa: TRY004 - the operator's text is wrong
    return result
