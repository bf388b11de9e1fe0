"""Convert the output of PostgreSQL's `COPY` in text format to columns.

`COPY` escapes nearly the same characters as JSON does, so most columns become a JSON array through
a few operations on whole strings, without a Python object for each value.

Invariant: the values equal those that `postgresql_results` produces from the binary format.
"""

import re
import struct
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from molecule.connectors.sql.bulk.result_sink import Page
from molecule.connectors.sql.dialects import repeated_columns
from molecule.connectors.sql.dialects.document_values import to_document_value
from molecule.connectors.sql.dialects.postgresql.results import document_value
from molecule.data.rows import json_nulls
from molecule.data.rows.columns import Column, Kind
from molecule.model.types.exact_number import shortest_single

_NULL: Final = rb"\N"
_ESCAPE: Final = re.compile(r"\\(.)")
_ESCAPED: Final = {"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}
_CONTROL_BYTES: Final = bytes(range(32))
_UNUSUAL_YEAR: Final = re.compile(rb'"\d{5}')
_TIMESTAMP: Final = re.compile(r"(\S+) ([\d:]+)(\.\d+)?( BC)?")
_SECONDS_LENGTH: Final = len("2000-01-01 00:00:00")
_MICROSECONDS_LENGTH: Final = len("2000-01-01 00:00:00.000000")
_SAFE_DIGITS_MAX: Final = 15
_SINGLE: Final = struct.Struct("f")


@dataclass(frozen=True, slots=True)
class CopiedColumn:
    """A column of the output. `type_name` is a key of `CONVERTERS`."""

    name: str
    type_name: str
    declared: str


def to_page(content: bytes, layout: Sequence[CopiedColumn]) -> Page:
    """Convert complete lines."""
    cells = content.replace(b'"', rb"\"").replace(b"\n", b"\t").split(b"\t")
    cells.pop()
    columns = []
    for index, each in enumerate(layout):
        column = CONVERTERS[each.type_name](cells[index :: len(layout)])
        column.declared = column.declared or each.declared
        columns.append((each.name, column))
    return repeated_columns.by_name(columns), len(cells) // len(layout)


def _each(convert: Callable[[str], Any], cells: list[bytes]) -> Column:
    return Column([None if cell == _NULL else convert(_unescaped(cell)) for cell in cells])


def _unescaped(cell: bytes) -> str:
    text = cell.decode()
    return _ESCAPE.sub(lambda at: _ESCAPED.get(at[1], at[1]), text) if "\\" in text else text


def _quoted(cells: list[bytes], suffix: bytes = b"") -> bytes:
    content = b"".join((b'["', (suffix + b'","').join(cells), suffix, b'"]'))
    return content.replace(b'"' + _NULL + suffix + b'"', b"null") if b"\\" in content else content


def _unquoted(cells: list[bytes]) -> bytes:
    return b"".join((b"[", b",".join(cells).replace(_NULL, b"null"), b"]"))


def _plain_texts(cells: list[bytes]) -> Column:
    return Column.from_json(_quoted(cells), Kind.TEXT)


def _texts(cells: list[bytes]) -> Column:
    content = _quoted(cells)
    has_vertical_tab = b"\\" in content and rb"\v" in content
    if has_vertical_tab or len(content.translate(None, _CONTROL_BYTES)) < len(content):
        return _each(str, cells)
    return Column.from_json(content, Kind.TEXT)


def _integers(cells: list[bytes]) -> Column:
    return Column.from_json(_unquoted(cells), Kind.INTEGER)


def _big_integers(cells: list[bytes]) -> Column:
    return _integers(cells) if max(map(len, cells)) <= _SAFE_DIGITS_MAX else _each(int, cells)


def _booleans(cells: list[bytes]) -> Column:
    content = _unquoted(cells).replace(b"f", b"false").replace(b"t", b"true")
    return Column.from_json(content, Kind.ANY)


def _timestamps(zone: str, cells: list[bytes]) -> Column:
    content = _quoted(cells, zone.encode())
    if b"B" in content or b"y" in content or _UNUSUAL_YEAR.search(content):  # BC or infinity
        return _each(partial(_timestamp, zone), cells)
    if b"." in content:
        padded = [
            cell.ljust(_MICROSECONDS_LENGTH, b"0") if len(cell) > _SECONDS_LENGTH else cell
            for cell in cells
        ]
        content = _quoted(padded, zone.encode())
    return Column.from_json(content.replace(b" ", b"T"), Kind.TEXT)


def _timestamp(zone: str, text: str) -> str:
    match = _TIMESTAMP.fullmatch(text)
    if match is None:
        return text
    day, time, fraction, era = match.groups("")
    return f"{day}T{time}{fraction and fraction.ljust(len('.000000'), '0')}{zone}{era}"


def _single(text: str) -> Any:
    return to_document_value(shortest_single(_SINGLE.unpack(_SINGLE.pack(float(text)))[0]))


def _json(declared: str, cells: list[bytes]) -> Column:
    parsed = _each(json_nulls.load_cell, cells).values
    return json_nulls.column_of(parsed, declared, list(map(document_value, parsed)))


CONVERTERS: Final[Mapping[str, Callable[[list[bytes]], Column]]] = {
    "int2": _integers,
    "int4": _integers,
    "int8": _big_integers,
    "bool": _booleans,
    "numeric": _plain_texts,
    "uuid": _plain_texts,
    "date": _plain_texts,
    "text": _texts,
    "varchar": _texts,
    "bpchar": _texts,
    "name": _texts,
    "anyenum": _texts,
    "timestamp": partial(_timestamps, ""),
    "timestamptz": partial(_timestamps, "+00:00"),
    "float4": partial(_each, _single),
    "float8": partial(_each, lambda text: to_document_value(float(text))),
    "json": partial(_json, "json"),
    "jsonb": partial(_json, "jsonb"),
}
"""The converter for each type. A `timestamptz` must be selected `AT TIME ZONE 'UTC'`."""
