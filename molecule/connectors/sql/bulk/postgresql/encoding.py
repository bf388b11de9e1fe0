"""Encode converted columns for PostgreSQL, mostly with operations on their whole JSON text."""

from collections.abc import Collection, Iterable
from typing import Any, Final

from molecule.data.rows.columns import Column, Kind

_SEPARATOR: Final = "\x1f"
_NULL: Final = "\x1e"
_SPLIT: Final = f"string_to_array({{}}, chr({ord(_SEPARATOR)}), chr({ord(_NULL)}))"
_COPY_NULL: Final = rb"\N"


def parameter_rows(columns: Iterable[Column]) -> list[tuple[str | None, ...]]:
    """Return the string parameters of each row, given converted columns."""
    rows = zip(*[column.values for column in columns], strict=True)
    return [tuple([None if value is None else str(value) for value in row]) for row in rows]


def copy_lines(columns: Collection[Column]) -> bytes:
    """Return the rows in the text format of `COPY`."""
    if any(map(_is_flat_array, columns)):
        from molecule.connectors.sql.bulk.postgresql import _write_arrays

        return _write_arrays.copy_lines(
            one if _is_flat_array(one) else _copy_cells(one) for one in columns
        )
    return b"\n".join([*map(b"\t".join, zip(*map(_copy_cells, columns), strict=True)), b""])


def _is_flat_array(column: Column) -> bool:
    return column.is_arrow and column.kind is not Kind.ANY


def _copy_cells(column: Column) -> list[bytes]:
    if holds_plain_numbers(column):
        return column.json[1:-1].replace(b"null", _COPY_NULL).split(b",")
    if column.kind is Kind.TEXT and _has_only_plain_strings(column.json):
        return column.json[2:-2].split(b'","')
    return [_COPY_NULL if value is None else _escaped(str(value)) for value in column.values]


def _escaped(text: str) -> bytes:
    text = text.replace("\\", "\\\\")
    return text.replace("\t", "\\t").replace("\n", "\\n").replace("\r", "\\r").encode()


def holds_plain_numbers(column: Column) -> bool:
    """Return whether a column's JSON has only nulls and numbers without an exponent."""
    if column.kind is not Kind.ANY:
        return column.kind is Kind.INTEGER
    try:
        return not column.json[1:-1].translate(None, b"0123456789.-,nul")
    except TypeError:  # An integer has more than 64 bits.
        return False


def string_array(column: Column) -> tuple[str, str | list[Any]]:
    """Return the SQL for a column's array of strings, and the parameter for its `{}`.

    The driver encodes one long string ten times faster than an array.
    """
    if _is_flat_array(column):
        from molecule.connectors.sql.bulk.postgresql import _write_arrays

        if delimited := _write_arrays.delimited(column, _SEPARATOR, _NULL):
            return _SPLIT, delimited
    if holds_plain_numbers(column):
        return "string_to_array({}, ',', 'null')", column.json[1:-1].decode()
    if column.kind is Kind.TEXT and _has_only_plain_strings(column.json):
        return "string_to_array({}, '\",\"')", column.json[2:-2].decode()
    texts = column.values
    if column.kind is Kind.ANY:
        texts = [None if value is None else str(value) for value in texts]
    nulls = texts.count(None)
    joined = _SEPARATOR.join([_NULL if one is None else one for one in texts] if nulls else texts)
    if joined and joined.count(_SEPARATOR) == len(texts) - 1 and joined.count(_NULL) == nulls:
        return _SPLIT, joined
    return "{}::text[]", texts


def _has_only_plain_strings(array: bytes) -> bool:
    """Return whether a JSON array has no null and no escape, so that it need not be decoded."""
    is_quoted = array.startswith(b'["') and array.endswith(b'"]') and array != b'[""]'
    return is_quoted and b"\\" not in array and b'",null' not in array
