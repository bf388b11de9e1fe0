"""Split many regular CSV lines into Arrow arrays.

Arrow's parser is lenient, so a regular expression first proves that the quoting is regular.
"""

import codecs
from collections.abc import Collection
from functools import reduce
from typing import Final

from pyarrow import csv

from molecule.data.rows.arrow_arrays import Array, characters, contiguous, pa, pc, text
from molecule.data.rows.arrow_columns import ArrowColumn
from molecule.data.rows.columns import Column, Kind
from molecule.formats.delimited.row_splitting import Dialect

_ASCII_WHITESPACE: Final = b" \t\n\v\f\r\x1c\x1d\x1e\x1f"


def split(content: bytes, dialect: Dialect, width: int, *, count: int, held: int) -> list[Column]:
    """Return the fields of the first `count` lines, or none unless each line is one regular row.

    Raises `ValueError` for some irregular lines.
    """
    if dialect.codec != "utf-8":
        content = content.decode(dialect.codec).encode()
    if content.startswith(codecs.BOM_UTF8) or not _is_regular(content, dialect):
        return []
    names = list(map(str, range(width)))
    table = csv.read_csv(
        pa.py_buffer(content),
        csv.ReadOptions(column_names=names, use_threads=False, block_size=len(content) + 1),
        csv.ParseOptions(delimiter=dialect.delimiter, quote_char=dialect.quote or False),
        csv.ConvertOptions(column_types=dict.fromkeys(names, pa.string())),
    )
    arrays = list(map(contiguous, table.columns))
    if len(table) != count + held or _has_blank_row(arrays):
        return []
    return [ArrowColumn(array[:count], Kind.TEXT) for array in arrays]


def _is_regular(content: bytes, dialect: Dialect) -> bool:
    if not dialect.quote or dialect.quote.encode() not in content:
        return b"\r" not in content or content.count(b"\r") == content.count(b"\r\n")
    quote, mark = (rf"\x{ord(character):02x}" for character in (dialect.quote, dialect.delimiter))
    field = rf"(?:{quote}(?:[^{quote}\r\n]|{quote}{quote})*{quote}|[^{quote}{mark}\r\n]*)"
    pattern = rf"^{field}(?:(?:{mark}|\r?\n){field})*$"
    return bool(pc.match_substring_regex(pa.array([content], pa.binary()), pattern)[0].as_py())


def _has_blank_row(arrays: list[Array]) -> bool:
    blank = None
    for array in arrays:
        is_blank = pc.equal(pc.ascii_trim(array, " \t\x1a"), text(""))
        blank = is_blank if blank is None else pc.and_(blank, is_blank)
        if not blank.true_count:
            return False
    return True


def cleaned(column: Column, nulls: Collection[str], *, trim: bool) -> Column:
    """Return a column of `split` with its nulls, and with `trim` without surrounding whitespace."""
    trimmed = column.array
    content = characters(trimmed)
    if not content.isascii() or any(map(content.__contains__, _ASCII_WHITESPACE)):
        trimmed = pc.utf8_trim_whitespace(trimmed)
    array = trimmed if trim else column.array
    if nulls:
        is_null = reduce(pc.or_, (pc.equal(trimmed, text(null)) for null in nulls))
        if is_null.true_count:
            array = pc.if_else(is_null, text(None), array)
    return ArrowColumn(array, Kind.TEXT)


def shapes(column: Column, digits: bytes) -> list[str]:
    """Return the distinct strings of a column of `split`, after translating their digits."""
    array = column.array
    *others, content = array.buffers()
    buffers = [*others, pa.py_buffer(content.to_pybytes().translate(digits))]
    translated = pa.Array.from_buffers(array.type, len(array), buffers, offset=array.offset)
    distinct: list[str] = translated.unique().to_pylist()
    return distinct


def summary(column: Column) -> tuple[bytes, bool]:
    """Return the characters of a column, and whether it has an empty string."""
    return characters(column.array), pc.min(pc.binary_length(column.array)).as_py() == 0


def has_any(column: Column, wanted: Collection[str]) -> bool:
    """Return whether a column has one of these strings."""
    return bool(pc.is_in(column.array, pa.array(wanted, column.array.type)).true_count)


def sums(column: Column, *, only_point: bool = False) -> tuple[float, float] | None:
    """Return the sums with a point as a decimal and as a thousands mark, if all are numbers."""
    numbers = column.array.filter(pc.not_equal(column.array, text("")))
    try:
        total = _sum(numbers)
        has_points = not only_point and b"." in characters(numbers)
        return total, _sum(pc.replace_substring(numbers, ".", "")) if has_points else total
    except pa.ArrowInvalid:
        return None


def _sum(numbers: Array) -> float:
    return float(pc.sum(numbers.cast(pa.float64())).as_py() or 0)
