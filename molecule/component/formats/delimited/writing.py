"""Write CSV, and keep spreadsheets from evaluating its text as formulas."""

import csv
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.component.formats.delimited.layout import CsvLayout
from molecule.component.formats.delimited.typed_values import FieldTypes
from molecule.expression.expression import data_error

_CRLF: Final = "\r\n"
_FORMULAS: Final[Mapping[str, re.Pattern[str]]] = {
    "default": re.compile(r"[\t\r\n]*(?:=|[-+@][^(|!]*[(|!])"),
    "strict": re.compile(r"(?![-+][0-9]+(?:[.,][0-9]+)*\Z)(?:[\t\r\n]| *[-+=@])"),
}
"""The start of a field that needs escaping, for each value of `layout.escape_formulas`."""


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
    types, formula = FieldTypes(layout), _FORMULAS.get(layout.escape_formulas)

    def write_row(fields: Sequence[str]) -> None:
        if formula is not None:
            fields = [f"'{text}" if formula.match(text) else text for text in fields]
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


def _field(value: Any, name: str, types: FieldTypes, layout: CsvLayout) -> str:
    try:
        return types.format(value, layout.kinds.get(name))
    except ValueError as error:
        raise data_error(f"{name}: {error}", field=name) from None
