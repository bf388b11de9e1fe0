"""Convert a long page of PostgreSQL's `COPY` output to Arrow columns.

Invariant: the values equal those of `copy_text`, which converts the columns that need more work.
"""

import codecs
from collections.abc import Sequence
from typing import Final

from pyarrow import csv

from molecule.connectors.sql.bulk.postgresql.copy_text import CONVERTERS, CopiedColumn
from molecule.connectors.sql.bulk.result_sink import Page
from molecule.connectors.sql.dialects import repeated_columns
from molecule.data.rows.arrow_arrays import Array, characters, contiguous, joined, pa, pc, text
from molecule.data.rows.arrow_columns import ArrowColumn
from molecule.data.rows.columns import Column, Kind
from molecule.model.types.exact_number import SAFE_INTEGER_MAX

_NULL: Final = r"\N"
_BLOCK_BYTES: Final = 512 * 1024
_FORMAT: Final = csv.ParseOptions(delimiter="\t", quote_char=False, ignore_empty_lines=False)
_INTEGERS: Final = ("int2", "int4", "int8")
_TEXTS: Final = ("numeric", "uuid", "date", "text", "varchar", "bpchar", "name", "anyenum")
_ZONES: Final = {"timestamp": "", "timestamptz": "+00:00"}
_DATE_LENGTH: Final = len("2000-01-01")
_MICROSECONDS_LENGTH: Final = len("2000-01-01 00:00:00.000000")


def to_page(content: bytes, layout: Sequence[CopiedColumn]) -> Page:
    """Convert complete lines."""
    types = {
        str(index): pa.int64() if each.type_name in _INTEGERS else pa.string()
        for index, each in enumerate(layout)
    }
    # Arrow would remove a byte order mark from the first value, unless a header precedes it.
    has_header = content.startswith(codecs.BOM_UTF8)
    if has_header:
        content = "\t".join(types).encode() + b"\n" + content
    names = None if has_header else list(types)
    table = csv.read_csv(
        pa.BufferReader(content),
        csv.ReadOptions(column_names=names, use_threads=False, block_size=_block_bytes(content)),
        _FORMAT,
        csv.ConvertOptions(column_types=types, null_values=[_NULL], strings_can_be_null=True),
    )
    columns = []
    for each, cells in zip(layout, table.columns, strict=True):
        column = _column(contiguous(cells), each.type_name)
        column.declared = column.declared or each.declared
        columns.append((each.name, column))
    return repeated_columns.by_name(columns), len(table)


def _block_bytes(content: bytes) -> int:
    """Return a size that holds any line. Small blocks reuse memory instead of mapping more."""
    step = _BLOCK_BYTES // 2
    starts = range(0, len(content), step)
    has_long_line = any(content.find(b"\n", at, at + step) < 0 for at in starts)
    return len(content) + 1 if has_long_line else _BLOCK_BYTES


def _column(cells: Array, type_name: str) -> Column:
    if type_name in _INTEGERS:
        bounds = pc.min_max(cells).as_py().values()
        is_safe = all(abs(bound or 0) <= SAFE_INTEGER_MAX for bound in bounds)
        return ArrowColumn(cells, Kind.INTEGER) if is_safe else Column(cells.to_pylist())
    if type_name in _TEXTS and b"\\" not in characters(cells):
        return ArrowColumn(cells, Kind.TEXT)
    if type_name in _ZONES and (instants := _timestamps(cells, _ZONES[type_name])) is not None:
        return ArrowColumn(instants, Kind.TEXT)
    content = joined(cells.fill_null(text(_NULL)), "\t")
    return CONVERTERS[type_name](content.replace(b'"', rb"\"").split(b"\t"))


def _timestamps(cells: Array, zone: str) -> Array | None:
    """Return ISO 8601 strings, or None if a value is infinite, BC or after the year 9999."""
    instants = pc.binary_replace_slice(cells, _DATE_LENGTH, _DATE_LENGTH + 1, "T")
    content = characters(instants)
    if b" " in content or b"y" in content:
        return None
    if b"." in content:
        padded = pc.ascii_rpad(instants, _MICROSECONDS_LENGTH, "0")
        instants = pc.if_else(pc.match_substring(instants, "."), padded, instants)
    return pc.binary_join_element_wise(instants, text(zone), text("")) if zone else instants
