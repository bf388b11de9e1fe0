"""Keep track of bytes that pass through an expression, which turns them into base64 strings.

Without this, `values: {photo: photo}` would store the base64 text in a binary column. A string from
a JSON column is marked in the same way, so that `"123"` does not become a number.
"""

import base64
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.data.types.field_types import BINARY, Family, FieldTypes, is_binary, parse
from molecule.data.types.value_matching import may_hold_bytes

_BASE64: Final = re.compile(r"[A-Za-z0-9+/]{2,}+={1,2}|[A-Za-z0-9+/]{16,}+")


class EncodedBytes(str):
    """The base64 form of bytes in a document. A binary column stores the bytes instead."""

    __slots__ = ()


class JsonString(str):
    """A string that is the value of a JSON field, and so is not JSON text to be parsed."""

    __slots__ = ()


def mark_bytes(result: Any, source: Any) -> Any:
    """Return an expression's `result`, marking the strings that stand for bytes in `source`."""
    if not may_hold_bytes(source):
        return result
    encoded = {base64.b64encode(each).decode() for each in _find_bytes(source)}
    return _mark(result, encoded) if encoded else result


def marked_row(row: Mapping[str, Any], types: FieldTypes) -> Mapping[str, Any]:
    """Return a row in which the strings of binary and JSON fields are marked."""
    if not any(map(_needs_marks, types.values())):
        return row
    return {name: _marked(value, types.get(name, "")) for name, value in row.items()}


def marked_column(column: Column) -> Column:
    """Return a column in which the strings of a binary or JSON type are marked."""
    if not any(map(_needs_marks, set(column.mixed or (column.declared,)))):
        return column
    types = column.value_types()
    marked = Column(list(map(_marked, column.values, types)), declared=column.declared)
    marked.mixed = column.mixed
    return marked


def marked_types(rows: Any) -> FieldTypes:
    """Return the types of the marked fields of a row or list of rows, which a checkpoint keeps."""
    objects = (row for row in (rows if isinstance(rows, list) else [rows]) if isinstance(row, dict))
    cells = [cell for row in objects for cell in row.items()]
    plain = {name for name, value in cells if type(value) is str}
    marks: dict[type, str] = {EncodedBytes: BINARY, JsonString: Family.JSON.value}
    return {at: marks[type(one)] for at, one in cells if type(one) in marks and at not in plain}


def is_unmarked_base64(value: Any) -> bool:
    """Return whether a string without a binary type probably stands for bytes."""
    return type(value) is str and len(value) % 4 == 0 and bool(_BASE64.fullmatch(value))


def may_have_bytes(rows: Rows) -> bool:
    """Return whether `mark_bytes` may find bytes in any of the rows."""
    columns = [rows.whole] if rows.whole is not None else rows.fields().values()
    return any(one.kind is Kind.ANY and b'"$bytes"' in one.json for one in columns)


def _needs_marks(declared: str) -> bool:
    return parse(declared.rstrip("[]")).family in (Family.BINARY, Family.JSON)


def _marked(value: Any, declared: str) -> Any:
    if type(value) is list and is_binary(declared.rstrip("[]")):
        return [_marked(item, BINARY) for item in value]
    if type(value) is list and _needs_marks(declared):
        return [_marked(item, Family.JSON) for item in value]
    if type(value) is str and parse(declared).family is Family.JSON:
        return JsonString(value)
    return EncodedBytes(value) if type(value) is str and is_binary(declared) else value


def restore_bytes(value: Any) -> Any:
    """Return the bytes of a marked string, and any other value without its mark."""
    if isinstance(value, JsonString):
        return str(value)
    return base64.b64decode(value) if isinstance(value, EncodedBytes) else value


def _find_bytes(value: Any) -> Iterator[bytes]:
    if isinstance(value, bytes):
        yield value
    elif isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _find_bytes(item)


def _mark(value: Any, encoded: set[str]) -> Any:
    if isinstance(value, dict):
        return {name: _mark(item, encoded) for name, item in value.items()}
    if isinstance(value, list):
        return [_mark(item, encoded) for item in value]
    return EncodedBytes(value) if type(value) is str and value in encoded else value
