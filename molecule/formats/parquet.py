"""Read Parquet with DuckDB, which `sql.transform` also uses.

DuckDB works on a single file and has no other external access.

Invariant: no digit is lost, and highly compressed files are read in batches within a memory limit.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from io import BytesIO
from typing import Any, Final

from molecule.component.conversions.sql_cells import CellReader, UnsupportedValue, cell_readers
from molecule.data.rows import json_nulls
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.formats.compression.decompression import join_chunks
from molecule.formats.parquet_database import (
    PATH,
    ParquetDatabase,
    error_summary,
    missing_library_error,
    quoted,
)
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    RecordBlock,
    UnreadableInput,
)
from molecule.model.types.field_types import FieldTypes, nest

_SELECT_ALL: Final = f"SELECT * FROM read_parquet('{PATH}')"  # noqa: S608 - a constant
_WIDE_DECIMALS: Final = f"SELECT name FROM parquet_schema('{PATH}') WHERE precision > 38"  # noqa: S608 - a constant
"""Finds the decimals that DuckDB would round to floats. Arrow reads those."""
_NANOSECOND_TYPES: Final = {
    "TIMESTAMP_NS": "timestamp(9)",
    "TIMESTAMPTZ_NS": "timestamptz(9)",
    "TIME_NS": "time(9)",
}
"""The types whose nanoseconds DuckDB's Python API would drop, with their declared types."""
_FRACTION: Final = re.compile(r"(?<=\.)[0-9]+")
_MICROSECOND_DIGITS: Final = 6
_INTEGER_TYPES: Final = frozenset({"TINYINT", "SMALLINT", "INTEGER", "BIGINT"})
_PLAIN_TYPES: Final = _INTEGER_TYPES | {"VARCHAR"}
"""Types whose cells are document values, except for integers that a float cannot hold."""
_SHORT_TYPES: Final = _INTEGER_TYPES | {
    "BOOLEAN", "FLOAT", "DOUBLE", "DATE", "TIMESTAMP", "TIMESTAMP WITH TIME ZONE",
}  # fmt: skip
_SHORT_LENGTH_MAX: Final = 40
_BATCH_ROWS: Final = 1_000


def parquet_records(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Yield the rows in order. Raises `UnreadableInput` for corruption or unsupported types."""
    with (
        options.spool(chunks) if options.spool else BytesIO(join_chunks(chunks)) as file,
        ParquetDatabase(file) as memory,
    ):
        try:
            pages, read, declared = _select(memory)
            number = 0
            for rows in pages:
                if options.in_blocks and (block := _block(number, rows, read, declared, options)):
                    yield block
                    number += len(rows)
                    continue
                for row in rows:
                    yield _record(number, row, read, declared, options)
                    number += 1
        except (memory.error, UnsupportedValue) as error:
            raise UnreadableInput(f"cannot read the Parquet file: {error_summary(error)}") from None


def _select(
    memory: ParquetDatabase,
) -> tuple[Iterator[list[Any]], dict[str, CellReader], FieldTypes]:
    """Return the file's rows in pages, and the converter and declared type of each column."""
    has_wide_decimals = bool(memory.execute(_WIDE_DECIMALS).fetchall())
    cursor = memory.execute(_SELECT_ALL)
    declared = {str(name): _declared(kind) for name, kind, *_ in cursor.description}
    exact = [name for name, kind in declared.items() if kind in _NANOSECOND_TYPES.values()]
    if exact:
        texts = ", ".join(f"{name}::VARCHAR AS {name}" for name in map(quoted, exact))
        cursor = memory.execute(_SELECT_ALL.replace("*", f"* REPLACE ({texts})"))
    columns = [(str(column[0]), column[1]) for column in cursor.description]
    read = dict(zip(declared, cell_readers(columns, stored=True), strict=True))
    read.update(dict.fromkeys(exact, _instant))
    pages: Iterator[list[Any]] = iter(lambda: cursor.fetchmany(_BATCH_ROWS), [])
    if has_wide_decimals:
        try:
            from molecule.formats.parquet_decimals import WideDecimals
        except ImportError:
            raise missing_library_error() from None
        wide = WideDecimals(memory.file_system.open(PATH))
        declared |= {columns[index][0]: kind for index, kind in wide.declared.items()}
        pages = map(wide.restore, pages)
    return pages, read, declared


def _declared(kind: Any) -> str:
    item = kind.children[0][1] if kind.id == "list" else kind
    if item.id == "struct":
        return nest({name: _declared(field) for name, field in item.children})
    return _NANOSECOND_TYPES.get(str(kind), str(kind))


def _instant(cell: str | None) -> str | None:
    """Format a time or timestamp as ISO 8601, keeping its nanoseconds if it has any."""
    if cell is None:
        return None
    padded = _FRACTION.sub(lambda digits: digits[0].ljust(_MICROSECOND_DIGITS, "0"), cell)
    return padded.replace(" ", "T").replace("+00", "+00:00")


def _block(
    number: int,
    rows: Sequence[Sequence[Any]],
    read: Mapping[str, CellReader],
    declared: FieldTypes,
    options: ReadOptions,
) -> RecordBlock | None:
    """Return the rows by column, or None if one of them may be a bad record."""
    columns, size_bytes, longest = {}, 0, 0
    for (name, to), kind, cells in zip(
        read.items(), declared.values(), zip(*rows, strict=True), strict=True
    ):
        column = Column(list(cells), declared=kind)
        if kind not in _PLAIN_TYPES or column.kind is Kind.ANY:
            try:
                column = Column(list(map(to, cells)), declared=kind)
            except UnsupportedValue:
                return None
        if kind == "JSON":
            marked = list(map(_marked, cells, column.values))
            column = json_nulls.column_of(marked, kind, column.values)
        columns[name] = column
        lengths = list(map(len, map(str, cells))) if kind not in _SHORT_TYPES else None
        size_bytes += sum(lengths) if lengths else len(cells)
        longest += max(lengths) if lengths else _SHORT_LENGTH_MAX
    if longest > options.record_bytes_max:
        return None
    return RecordBlock(number, number + 1, Rows(len(rows), columns), size_bytes)


def _record(
    number: int,
    row: Sequence[Any],
    read: Mapping[str, CellReader],
    types: FieldTypes,
    options: ReadOptions,
) -> ReadResult:
    line = number + 1
    try:
        value = {name: to(cell) for (name, to), cell in zip(read.items(), row, strict=True)}
    except UnsupportedValue as error:
        return BadRecord(number, line, str(error), b"")
    size = sum(len(str(cell)) for cell in row)
    if size > options.record_bytes_max:
        return BadRecord(
            number, line, f"the row is longer than {options.size_limit('characters')}", b""
        )
    if "JSON" in types.values():
        cells = zip(value, map(_marked, row, value.values()), strict=True)
        types = json_nulls.row_types(cells, types)
    return Record(number, line, value, size, types=types)


def _marked(cell: Any, value: Any) -> Any:
    return json_nulls.JSON_NULL if value is None and cell is not None else value
