"""Format balances as CSV for a spreadsheet."""

import csv
import io
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from molecule.model.records.balance_sheets import FIGURES, Account, flatten

_CONVERTED: Final = re.compile(
    r"[^a-z]|(true|false|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[\d\s/,.-]+)\Z",
    re.IGNORECASE,
)
"""Text that a spreadsheet could read as a formula, a number, a date or a boolean."""


def encode(balances: Iterable[Mapping[str, Any]], first_columns: Sequence[str]) -> bytes:
    """Return the CSV file. Its byte order mark makes Excel read UTF-8."""
    columns = (*first_columns, "environment", "process", *Account._fields, *FIGURES)
    text = io.StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_NONNUMERIC)
    writer.writerow(columns)
    writer.writerows([_cell(name, row.get(name)) for name in columns] for row in flatten(balances))
    return text.getvalue().encode("utf-8-sig")


def _cell(column: str, value: object) -> object:
    is_text = isinstance(value, str) and column != "day"
    return f"'{value}" if is_text and _CONVERTED.match(str(value)) else value
