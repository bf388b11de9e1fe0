"""The columns and cells of a CSV file of rejected rows, for its export and its corrections."""

from typing import Any, Final

from molecule.model.codec import lossless_json

COLUMNS: Final = ("record_number", "step", "error_code", "reason", "dead_letter")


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
