"""Encode Arrow columns for PostgreSQL, without a Python object for each value."""

from collections.abc import Iterable
from typing import Final

from molecule.data.rows.arrow_arrays import Array, characters, joined, pa, pc, text
from molecule.data.rows.columns import Column

_ESCAPES: Final = {"\\": r"\\", "\t": r"\t", "\n": r"\n", "\r": r"\r"}


def copy_lines(columns: Iterable[Column | list[bytes]]) -> bytes:
    """Return rows in the text format of `COPY`, given Arrow columns or their finished cells."""
    cells = (
        pa.array(one, pa.string()) if isinstance(one, list) else _escaped(one.array)
        for one in columns
    )
    lines = pc.binary_join_element_wise(
        *cells, text("\t"), null_handling="replace", null_replacement=r"\N"
    )
    return joined(lines, "\n") + b"\n"


def _escaped(array: Array) -> Array:
    array = array.cast(pa.string())
    content = characters(array)
    for character, escape in _ESCAPES.items():
        if character.encode() in content:
            array = pc.replace_substring(array, character, escape)
    return array


def delimited(column: Column, separator: str, null: str) -> str | None:
    """Join the values, or return None if any contains one of the two characters."""
    array = column.array.cast(pa.string())
    content = characters(array)
    if separator.encode() in content or null.encode() in content:
        return None
    return joined(array.fill_null(text(null)) if array.null_count else array, separator).decode()
