"""Read Parquet with DuckDB, which `sql.transform` also uses.

DuckDB works on a single file and has no other external access.

Invariant: no digit is lost, and highly compressed files are read in batches within a memory limit.
"""

import datetime as dt
from collections.abc import Iterable, Iterator, Mapping, Sequence
from io import BytesIO
from typing import IO, Any, Final, Self

from molecule.component.formats.decompression import join_chunks
from molecule.component.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    RecordBlock,
    UnreadableInput,
)
from molecule.component.formats.streaming.single_file_system import file_system_of
from molecule.component.sql_cells import CellReader, UnsupportedValue, cell_readers
from molecule.model.effect import ErrorClass
from molecule.model.encoding.columns import Column, Kind
from molecule.model.encoding.rows import Rows
from molecule.model.errors import StepError
from molecule.model.settings.optional_extras import install_hint

_PATH: Final = "memory://file.parquet"
_SETTINGS: Final[dict[str, Any]] = {
    "allow_community_extensions": "false",
    "autoinstall_known_extensions": "false",
    "autoload_known_extensions": "false",
    "python_enable_replacements": "false",
    "temp_directory": "",
    "threads": "1",
    "memory_limit": "512MB",
}
_LOCKDOWN_SQL: Final = """
SET TimeZone = 'UTC';
SET allowed_directories = ['memory://'];
SET enable_external_access = false;
SET lock_configuration = true;
"""
_SELECT_ALL: Final = f"SELECT * FROM read_parquet('{_PATH}')"  # noqa: S608 - a constant
_NANOSECOND_TYPE: Final = "TIMESTAMP_NS"
"""The timestamp type that pandas writes. DuckDB's Python API would drop its nanoseconds."""
_MICROSECOND_DIGITS: Final = 6
_INTEGER_TYPES: Final = frozenset({"TINYINT", "SMALLINT", "INTEGER", "BIGINT"})
_PLAIN_TYPES: Final = _INTEGER_TYPES | {"VARCHAR"}
"""Types whose cells are document values, except for integers that a float cannot hold."""
_SHORT_TYPES: Final = _INTEGER_TYPES | {
    "BOOLEAN", "FLOAT", "DOUBLE", "DATE", "TIMESTAMP", "TIMESTAMP WITH TIME ZONE",
}  # fmt: skip
_SHORT_LENGTH_MAX: Final = 40
_BATCH_ROWS: Final = 1_000
_MESSAGE_LENGTH_MAX: Final = 200


class _InMemoryDatabase:
    """A context manager for an in-memory DuckDB database that can read only `file`."""

    def __init__(self, file: IO[bytes]) -> None:
        try:
            import duckdb

            file_system = file_system_of(file)
        except ImportError:
            raise StepError(
                "format parquet requires the duckdb and fsspec libraries on this node; "
                f"{install_hint('parquet')}",
                error_class=ErrorClass.PERMANENT,
                error_code="missing_library",
            ) from None
        self.error = duckdb.Error
        self._database = duckdb.connect(":memory:", config=_SETTINGS)
        self._database.register_filesystem(file_system)
        self._database.execute(_LOCKDOWN_SQL)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._database.close()

    def execute(self, statement: str) -> Any:
        """Execute a statement and return its cursor."""
        return self._database.execute(statement)


def parquet_records(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Yield the rows in order. Raises `UnreadableInput` for corruption or unsupported types."""
    with (
        options.spool(chunks) if options.spool else BytesIO(join_chunks(chunks)) as file,
        _InMemoryDatabase(file) as memory,
    ):
        try:
            cursor = memory.execute(_SELECT_ALL)
            declared = [str(kind) for _, kind, *_ in cursor.description]
            exact = [
                str(name) for name, kind, *_ in cursor.description if str(kind) == _NANOSECOND_TYPE
            ]
            if exact:
                texts = ", ".join(
                    f"{identifier}::VARCHAR AS {identifier}" for identifier in map(_quoted, exact)
                )
                cursor = memory.execute(_SELECT_ALL.replace("*", f"* REPLACE ({texts})"))
            columns = [(str(column[0]), column[1]) for column in cursor.description]
            read = dict(zip((name for name, _ in columns), cell_readers(columns), strict=True))
            read.update(dict.fromkeys(exact, _instant))
            number = 0
            while rows := cursor.fetchmany(_BATCH_ROWS):
                if options.in_blocks and (block := _block(number, rows, read, declared, options)):
                    yield block
                    number += len(rows)
                    continue
                for row in rows:
                    yield _record(number, row, read, options.record_bytes_max)
                    number += 1
        except (memory.error, UnsupportedValue) as error:
            raise UnreadableInput(
                f"cannot read the Parquet file: {_error_summary(error)}"
            ) from None


def _instant(cell: str | None) -> str | None:
    """Format a timestamp as ISO 8601, keeping its nanoseconds if it has any."""
    if cell is None:
        return None
    _, _, part = cell.partition(".")
    is_longer = len(part) > _MICROSECOND_DIGITS
    return cell.replace(" ", "T") if is_longer else dt.datetime.fromisoformat(cell).isoformat()


def _block(
    number: int,
    rows: Sequence[Sequence[Any]],
    read: Mapping[str, CellReader],
    declared: Sequence[str],
    options: ReadOptions,
) -> RecordBlock | None:
    """Return the rows by column, or None if one of them may be a bad record."""
    columns, size_bytes, longest = {}, 0, 0
    for (name, to), kind, cells in zip(
        read.items(), declared, zip(*rows, strict=True), strict=True
    ):
        column = Column(list(cells), declared=kind)
        if kind not in _PLAIN_TYPES or column.kind is Kind.ANY:
            try:
                column = Column(list(map(to, cells)), declared=kind)
            except UnsupportedValue:
                return None
        columns[name] = column
        lengths = list(map(len, map(str, cells))) if kind not in _SHORT_TYPES else None
        size_bytes += sum(lengths) if lengths else len(cells)
        longest += max(lengths) if lengths else _SHORT_LENGTH_MAX
    if longest > options.record_bytes_max:
        return None
    return RecordBlock(number, number + 1, Rows(len(rows), columns), size_bytes)


def _record(
    number: int, row: Sequence[Any], read: Mapping[str, CellReader], bytes_max: int
) -> ReadResult:
    line = number + 1
    try:
        value = {name: to(cell) for (name, to), cell in zip(read.items(), row, strict=True)}
    except UnsupportedValue as error:
        return BadRecord(number, line, str(error), b"")
    size = sum(len(str(cell)) for cell in row)
    if size > bytes_max:
        return BadRecord(
            number, line, f"the row is longer than the limit of {bytes_max} characters", b""
        )
    return Record(number, line, value, size)


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def _error_summary(error: Exception) -> str:
    """Return the error on one line, without the SQL statement, which the user did not write."""
    return " ".join(str(error).partition("LINE 1:")[0].split())[:_MESSAGE_LENGTH_MAX]
