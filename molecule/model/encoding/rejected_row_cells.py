"""The columns and cells of a CSV file of rejected rows, for its export and its corrections."""

import re
from collections.abc import Sequence
from itertools import zip_longest
from typing import Any, Final

from molecule.model.codec import lossless_json

COLUMNS: Final = ("record_number", "step", "error_code", "reason", "dead_letter")
CELLS_PROPERTY: Final = "cells"
"""On the dead letter of an unreadable row of a table: its cells by header."""
CORRECTED_PROPERTY: Final = "$corrected"
"""On the input that replaces a row which a trigger could not read, and has already counted."""
_SURPLUS: Final = re.compile(r"\(column \d+\)")


def under_headers(names: Sequence[str], cells: Sequence[Any]) -> dict[str, Any]:
    """Return a cell for each header, and each further cell that has text under its position."""
    pairs = enumerate(zip_longest(names, cells, fillvalue=""), start=1)
    return {name or f"(column {at})": cell for at, (name, cell) in pairs if name or cell != ""}


def is_surplus(name: str) -> bool:
    """Return whether `under_headers` has given this name to a cell that is under no header."""
    return _SURPLUS.fullmatch(name) is not None


def fields_of(value: Any) -> dict[str, Any]:
    """Return the fields of a row. A row that is not an object has the single field `value`."""
    return value if isinstance(value, dict) else {"value": value}


def column_of(field: str) -> str:
    """Return a field's column, which never collides with one of `COLUMNS` or another field's."""
    return f"row.{field}" if field in COLUMNS or field.startswith("row.") else field


def cell_of(value: Any) -> str:
    """Return a value as text, before formulas are escaped."""
    if value is None:
        return ""
    return value if isinstance(value, str) else lossless_json.dumps(value).decode()
