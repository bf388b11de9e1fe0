"""Write Parquet with Arrow. Import this module only when it is needed.

Invariant: no digit is lost, except in the conversions that a layout's column types ask for.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from functools import cache
from io import BytesIO
from typing import Any, Final

import orjson
import pyarrow as pa
import pyarrow.parquet as pq

from molecule.component.conversions import sql_columns
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.formats.layouts import ParquetLayout
from molecule.formats.parquet_database import ParquetDatabase, error_summary
from molecule.formats.writers.callback_file import CallbackFile
from molecule.formats.writers.parquet_arrays import arrow_type, exact_array, with_shorter_fractions
from molecule.formats.writers.parquet_schema import choose_columns, fields_of

_GROUP_ROWS_MAX: Final = 122_880
_GROUP_BYTES_MAX: Final = 32 * 1024 * 1024
_SAMPLE_ROWS: Final = 4_096


def write_parquet(
    batches: Callable[[], Iterable[Rows]], layout: ParquetLayout, write: Callable[[bytes], None]
) -> None:
    """Write a file with the layout's columns first. Raises `StepError` (data)."""
    try:
        _write(batches(), choose_columns(batches, layout), write)
    except orjson.JSONEncodeError as error:
        raise data_error(f"format parquet: {error}", field="format") from None
    finally:
        pa.default_memory_pool().release_unused()


def _write(
    batches: Iterable[Rows], columns: list[sql_columns.Column], write: Callable[[bytes], None]
) -> None:
    schema = pa.schema((column.name, arrow_type(column.kind)) for column in columns)
    pieces: list[bytes] = []

    def flush() -> None:
        # `write` is not called from inside Arrow, so that its exceptions arrive unchanged.
        write(b"".join(pieces))
        pieces.clear()

    groups = _row_groups(_tables(batches, columns, schema))
    group = next(groups, None)
    with pq.ParquetWriter(
        CallbackFile(pieces.append),
        schema,
        store_schema=False,
        store_decimal_as_integer=True,
        use_dictionary=_repetitive(group) if group else False,
    ) as writer:
        while group is not None:
            writer.write_table(group.combine_chunks())
            flush()
            group = next(groups, None)
    flush()


def _repetitive(table: Any) -> list[str]:
    """Return the columns whose first values repeat often enough to gain from a dictionary."""
    sample = table.slice(0, _SAMPLE_ROWS)
    return [
        name
        for name, cells in zip(sample.column_names, sample.columns, strict=True)
        if not isinstance(cells.type, pa.BaseExtensionType)
        and len(cells.unique()) < len(cells) * 3 // 4
    ]


def _row_groups(tables: Iterable[Any]) -> Iterator[Any]:
    pending, count, size_bytes = [], 0, 0
    for table in tables:
        pending.append(table)
        count, size_bytes = count + len(table), size_bytes + table.nbytes
        while count >= _GROUP_ROWS_MAX or (count and size_bytes >= _GROUP_BYTES_MAX):
            joined = pa.concat_tables(pending)
            yield joined.slice(0, _GROUP_ROWS_MAX)
            rest = joined.slice(min(count, _GROUP_ROWS_MAX))
            pending, count, size_bytes = [rest], len(rest), rest.nbytes
    if count:
        yield pa.concat_tables(pending)


def _tables(
    batches: Iterable[Rows], columns: list[sql_columns.Column], schema: Any
) -> Iterator[Any]:
    with ExitStack() as stack:
        database = cache(lambda: stack.enter_context(ParquetDatabase(BytesIO())))
        for rows in batches:
            fields = fields_of(rows)
            arrays = [
                _array(fields[column.name], column, type_, database)
                if column.name in fields
                else pa.nulls(len(rows), type_)
                for column, type_ in zip(columns, schema.types, strict=True)
            ]
            yield pa.table(arrays, schema=schema)


def _array(
    cells: Column, column: sql_columns.Column, type_: Any, database: Callable[[], ParquetDatabase]
) -> Any:
    """Convert a column. DuckDB reads the other spellings of a layout's type, such as `yes`."""
    cells = with_shorter_fractions(cells, type_)
    checks_text = type_ == pa.string() and column.kind != "VARCHAR"
    if not checks_text and (array := exact_array(cells, type_)) is not None:
        return array
    texts = Column(column.converted(cells.values))
    if (array := exact_array(texts, type_)) is not None:
        return array
    try:
        array = database().cast(texts.values, column.kind)
    except database().error as error:
        message = f"format parquet: column {column.name}: {error_summary(error)}"
        raise data_error(message, field="format", column=column.name) from None
    return (
        exact_array(Column(array.to_pylist()), type_) if type_ == pa.uuid() else array.cast(type_)
    )
