"""Convert Arrow arrays of strings to declared types, without an object for each value."""

from collections.abc import Collection, Mapping
from typing import Any, Final

import orjson

from molecule.data.rows.arrow_arrays import Array, characters, joined, pa, pc, text
from molecule.data.rows.arrow_columns import ArrowColumn, array_of
from molecule.data.rows.columns import Column, Kind
from molecule.formats.schemas.scalars import NUMERIC
from molecule.model.codec import payload
from molecule.model.types.exact_number import SAFE_INTEGER_MAX
from molecule.model.types.field_types import Family

_TIMESTAMP: Final = r"[1-9]\d{3}-\d\d-\d\dT(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d{1,6})?"
_TIMESTAMPS: Final = {
    Family.TIMESTAMP: (_TIMESTAMP, pa.timestamp("us")),
    Family.TIMESTAMP_WITH_ZONE: (
        rf"{_TIMESTAMP}(?:Z|[-+][01]\d:[0-5]\d)",
        pa.timestamp("us", "UTC"),
    ),
}
_ESCAPED: Final = bytes(range(32)) + b'"\\'
_FIRST_DAY: Final = -719_162
"""January 1 of the year 1, in days since 1970. Arrow also accepts the year 0."""


def empty_as_null(strings: Array) -> Array:
    if pc.min(pc.binary_length(strings)).as_py() != 0:
        return strings
    return pc.if_else(pc.equal(strings, text("")), text(None), strings)


def converted(strings: Array, family: Family, number: str) -> Column | None:
    """Return the column, or None unless all strings have the usual form of the type."""
    if family is Family.TEXT or strings.null_count == len(strings):
        return ArrowColumn(strings, Kind.TEXT)
    try:
        if family is Family.INTEGER:
            return _integers(strings)
        if number:
            content = _joined_if_matching(strings, number)
            kind = Kind.ANY if b"." in content else Kind.INTEGER
            return Column.from_json(b"[%b]" % content, kind) if content else None
        return _times(strings, family)
    except pa.ArrowInvalid:
        return None


def _integers(strings: Array) -> Column | None:
    content = characters(strings)
    if b"x" in content or b"X" in content:  # Arrow would read hexadecimal numbers.
        return None
    numbers = strings.cast(pa.int64())
    is_safe = max(map(abs, pc.min_max(numbers).as_py().values())) <= SAFE_INTEGER_MAX
    return ArrowColumn(numbers, Kind.INTEGER) if is_safe else None


def _times(strings: Array, family: Family) -> Column | None:
    if family is Family.DATE:
        is_valid = pc.min(strings.cast(pa.date32())).value >= _FIRST_DAY
    elif is_valid := family in _TIMESTAMPS:
        pattern, type_ = _TIMESTAMPS[family]
        strings.cast(type_)
        if b" " in characters(strings):
            strings = pc.binary_replace_slice(strings, len("2025-12-31"), len("2025-12-31T"), "T")
        is_valid = bool(_joined_if_matching(strings, pattern))
    return ArrowColumn(strings, Kind.TEXT) if is_valid else None


def _joined_if_matching(strings: Array, pattern: str) -> bytes:
    """Return the strings with commas between them, or nothing if one does not match."""
    if any(map(characters(strings).__contains__, (b",", b"n"))):
        return b""
    content = joined(strings.fill_null(text("null")) if strings.null_count else strings, ",")
    whole = f"^(?:{pattern}|null)(?:,(?:{pattern}|null))*$"
    matches = pc.match_substring_regex(pa.array([content], pa.binary()), whole)
    return content if matches.true_count else b""


def extremes(strings: Array, family: Family) -> list[str]:
    """Return the least and the greatest number, or the shortest and the longest string."""
    sizes = strings.cast(pa.float64()) if family in NUMERIC else pc.utf8_length(strings)
    ends = (end for end in pc.min_max(sizes).values() if end.is_valid)
    return [strings[pc.index(sizes, end).as_py()].as_py() for end in ends]


def distinct(strings: Array) -> tuple[list[str | None], Array]:
    """Return the distinct values, and the index of each cell's value among them."""
    encoded = strings.dictionary_encode(null_encoding="encode")
    return encoded.dictionary.to_pylist(), encoded.indices


def expanded(values: list[Any], indexes: Array) -> Column:
    """Reverse `distinct`, with converted values."""
    column = Column(values)
    if (array := array_of(column)) is not None:
        return ArrowColumn(array.take(indexes), column.kind)
    texts = pa.array([payload.encode_value(one, in_order=True) for one in values], pa.string())
    return Column.from_json(b"[%b]" % joined(texts.take(indexes), ","), Kind.ANY)


def objects_json(columns: Mapping[str, Column], sparse: Collection[str]) -> bytes:
    """Return a JSON array of the rows without the nulls of `sparse`, or b"" for other cells."""
    parts, nothing = [], text("")
    for name, column in columns.items():
        cells, quote = _json_cells(column)
        if cells is None or name.startswith("$"):  # `payload` escapes such names.
            return b""
        key = f",{orjson.dumps(name).decode()}:"
        member = [text(key + quote), cells, text(quote)]
        if cells.null_count:
            null = nothing if name in sparse else text(f"{key}null")
            member = [pc.binary_join_element_wise(*member, nothing).fill_null(null)]
        parts += member
    return b"[{%b}]" % joined(
        pc.ascii_ltrim(pc.binary_join_element_wise(*parts, nothing), ","), "},{"
    )


def _json_cells(column: Column) -> tuple[Array | None, str]:
    """Return the JSON of strings, numbers or booleans, and the quote that each still needs."""
    if column.kind is not Kind.ANY and (array := array_of(column)) is not None:
        if column.kind is Kind.INTEGER:
            return array.cast(pa.string()), ""
        content = characters(array)
        if len(content.translate(None, _ESCAPED)) == len(content):
            return array, '"'
        escaped = [None if one is None else orjson.dumps(one) for one in column.values]
        return pa.array(escaped, pa.string()), ""
    content = column.json[1:-1]
    if any(mark in content for mark in b'"[{'):
        return None, ""
    cells = pc.split_pattern(pa.array([content], pa.string()), ",").flatten()
    return pc.if_else(pc.equal(cells, text("null")), text(None), cells), ""
