"""Format the dead letters of an execution as one CSV or JSON Lines file."""

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from molecule.component.formats.delimited.layout import CsvLayout
from molecule.component.formats.delimited.writing import format_csv
from molecule.model.encoding import lossless_json

_COLUMNS: Final = ("record_number", "step", "error_code", "reason", "dead_letter")
_POSITION: Final = re.compile(r"(?:.*\.)?([0-9]{1,18})")
"""A document id that ends in the document's zero-based position among its siblings."""


def to_json_lines(dead_letters: Iterable[Mapping[str, Any]]) -> bytes:
    """Return one line per rejected row, with the row itself in the field `row`."""
    return b"".join(lossless_json.dumps(record) + b"\n" for record in _records(dead_letters))


def to_csv(dead_letters: Iterable[Mapping[str, Any]]) -> bytes:
    """Return one record per rejected row, with a column for each field that any row has."""
    rows = []
    for record in _records(dead_letters):
        value = record.pop("row")
        fields = value if isinstance(value, dict) else {"value": value}
        record |= {_column(name): field for name, field in fields.items()}
        rows.append({name: _cell(field) for name, field in record.items()})
    names = dict.fromkeys((*_COLUMNS, *(name for row in rows for name in row)))
    text = format_csv(list(names), rows, CsvLayout(escape_formulas="strict"))
    # The byte order mark makes Excel read UTF-8.
    return text.encode("utf-8-sig", errors="backslashreplace")


def _records(dead_letters: Iterable[Mapping[str, Any]]) -> list[dict[str, Any]]:
    return [
        {
            "record_number": _record_number(dead_letter["document"]),
            "step": dead_letter["step"],
            "error_code": dead_letter["error_code"],
            "reason": dead_letter["error"],
            "dead_letter": dead_letter["id"],
            "row": document.get("value"),
        }
        for dead_letter in sorted(dead_letters, key=_source_order)
        for document in dead_letter["documents"] or [{}]
    ]


def _source_order(dead_letter: Mapping[str, Any]) -> list[tuple[int, str]]:
    """Order ids by their numbers: a shorter number is smaller."""
    parts = f"{dead_letter['document']}..{dead_letter['id']}".split(".")
    return [(len(part), part) for part in parts]


def _record_number(document: str) -> int | None:
    match = _POSITION.fullmatch(document)
    return int(match[1]) + 1 if match else None


def _column(field: str) -> str:
    """Return a field's column, which never collides with one of `_COLUMNS` or another field's."""
    return f"row.{field}" if field in _COLUMNS or field.startswith("row.") else field


def _cell(value: Any) -> str:
    if value is None:
        return ""
    return value if isinstance(value, str) else lossless_json.dumps(value).decode()
