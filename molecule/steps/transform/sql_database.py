"""Run one SQL statement on an in-memory DuckDB database in a separate process.

The database sees only the data sent to it: no files, network, extensions, real clock or worker
secrets. The kernel enforces the memory limit, because DuckDB does not enforce its own
everywhere.

Workers import this module to parse statements; `sql_subprocess.py` runs it as a program to run
them. It imports little, because every statement waits for its start-up.
"""

import os
import sys
import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from types import ModuleType
from typing import IO, TYPE_CHECKING, Any, Final

import orjson

from molecule.component.conversions.sql_cells import UnsupportedValue, cell_readers
from molecule.model.codec import lossless_json
from molecule.model.codec.payload import decode_value
from molecule.model.errors import InvalidConfig
from molecule.model.settings.optional_extras import install_hint
from molecule.model.types.field_types import Family, completed
from molecule.steps.transform.sql_calculated import (
    casts_to_float,
    may_format,
    ordered_names,
    with_float_results,
)
from molecule.steps.transform.sql_exact_sums import with_exact_sums
from molecule.steps.transform.sql_output_types import declared_type, quoted
from molecule.support import process_limits

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

_DATABASE_MEMORY: Final = "512MB"
_PROCESS_BYTES_MAX: Final = 1536 * 1024 * 1024
_LOCKED: Final = {
    "enable_external_access": "false",
    "allow_community_extensions": "false",
    "autoinstall_known_extensions": "false",
    "autoload_known_extensions": "false",
    "python_enable_replacements": "false",
    "python_scan_all_frames": "false",
    "temp_directory": "",
    "threads": "1",
    "memory_limit": _DATABASE_MEMORY,
}
_CLOCK: Final = {
    "TIMESTAMPTZ": ("now", "current_timestamp", "get_current_timestamp", "transaction_timestamp"),
    "TIMESTAMP": ("localtimestamp", "current_localtimestamp"),
    "DATE": ("current_date", "today"),
    "TIMESTAMP::TIME": ("localtime", "current_localtime", "current_time", "get_current_time"),
}
_FLOAT_DIGITS: Final = 15
_SEEDS: Final = 2**31
_FETCH_BATCH_ROWS: Final = 4_096
_INSERT_BATCH_CELLS: Final = 500_000
_LENGTH_BYTES: Final = 8


class _LimitExceeded(Exception):
    """The result exceeds a limit of this module or of the step."""


def check(statement: str) -> None:
    """Raise `InvalidConfig` unless `statement` is a single SELECT."""
    duckdb = _import_duckdb()
    try:
        statements = duckdb.extract_statements(statement)
    except duckdb.Error as error:
        raise InvalidConfig(f"statement: {_single_line(error)}") from None
    if len(statements) != 1 or statements[0].type != duckdb.StatementType.SELECT:
        raise InvalidConfig(
            "statement: must be a single SELECT; a PIVOT must list its values with IN"
        )


def ordered_columns(statement: str, names: Collection[str]) -> list[str]:
    """Return those columns whose order a valid statement uses directly. It is only parsed."""
    with _connect(_import_duckdb(), None) as connection:
        ordered = ordered_names(connection.execute, statement)
    return sorted(name for name in names if name.lower() in ordered)


def responses(
    request: Mapping[str, Any], more_cells: Iterable[Sequence[Sequence[Any]]]
) -> Iterator[bytes]:
    """Add `more_cells` to the request's first table, and yield the result in parts, as JSON.

    A part is `{rows, types}`, or `{error, limit}` if the statement fails. `error` is a message for
    the user, and `limit` is true if a limit was exceeded.

    `request` is `{statement, rows_max, now_ms, seed, tables}`, and may have `bytes_max` and
    `spill_folder`. Each table is `{name, columns, cells}`. For each column, `columns` holds `[name,
    type, input type]` and `cells` holds the list of values.

    `source_types` has the marked columns of the first table, and whether it has unbounded
    decimals and declared floats.
    `calculated` has the digits and places of the floats that are decimals. In a part,
    `types` are declared types, and `json_nulls` has the row and column of each JSON null.
    """
    size_bytes, bytes_max = 0, request.get("bytes_max")
    for content in map(lossless_json.dumps, _parts(request, more_cells)):
        size_bytes += len(content)
        if bytes_max is not None and size_bytes > bytes_max:
            message = f"the result is larger than {bytes_max} bytes"
            yield orjson.dumps({"error": message, "limit": True})
            return
        yield content


def _parts(
    request: Mapping[str, Any], more_cells: Iterable[Sequence[Sequence[Any]]]
) -> Iterator[dict[str, Any]]:
    duckdb = _import_duckdb()
    try:
        with _connect(duckdb, request.get("spill_folder")) as connection:
            _prepare(connection, request["now_ms"], request["seed"])
            for table in request["tables"]:
                _create_table(connection, table)
            types = _declared_types(connection, request)
            tables = list(request["tables"])
            if request.get("calculated"):
                tables[0], statement = _with_decimals(connection, request)
            else:
                statement = _statement(connection, request)
            for table in tables:
                _insert(connection, table, table["cells"])
            for cells in more_cells:
                _insert(connection, tables[0], cells)
            yield from _run_query(connection, statement, request["rows_max"], types)
    except MemoryError, duckdb.OutOfMemoryException:
        yield {"error": "the statement ran out of memory", "limit": True}
    except _LimitExceeded as error:
        yield {"error": str(error), "limit": True}
    except (UnsupportedValue, duckdb.Error) as error:
        yield {"error": _single_line(error), "limit": False}


def _connect(duckdb: ModuleType, spill_folder: str | None) -> "DuckDBPyConnection":
    connect: Callable[..., DuckDBPyConnection] = duckdb.connect
    if spill_folder is None:
        return connect(":memory:", config=_LOCKED)
    import shutil

    from molecule.steps.transform._sql_spill import FOLDER, SpillFileSystem

    # The temporary directory can only be set while external access is enabled.
    connection = connect(":memory:", config=_LOCKED | {"enable_external_access": "true"})
    connection.register_filesystem(SpillFileSystem(spill_folder))
    connection.execute(f"SET temp_directory = '{FOLDER}'")
    free_bytes = shutil.disk_usage(spill_folder).free
    connection.execute(f"SET max_temp_directory_size = '{free_bytes * 3 // 4}B'")
    connection.execute("SET enable_external_access = false")
    return connection


def _prepare(connection: "DuckDBPyConnection", now_ms: int, seed: int) -> None:
    """Freeze the clock and seed the random generator, so that a retry gives the same result."""
    connection.execute("SET TimeZone = 'UTC'")
    connection.execute("SET lock_configuration = true")
    for kind, functions in _CLOCK.items():
        for function in functions:
            instant = f"make_timestamptz({now_ms * 1000})::{kind}"
            connection.execute(f"CREATE MACRO {function}() AS {instant}")
    # `age` and `uuidv7` read the system clock directly, so they need their own macros.
    today = f"make_timestamptz({now_ms * 1000})::DATE::TIMESTAMP"
    ages = f"(a) AS system.main.age({today}, a::TIMESTAMP), (a, b) AS system.main.age(a, b)"
    connection.execute(f"CREATE MACRO age{ages}")
    digits = f"{now_ms:012x}"
    begin = f"{digits[:8]}-{digits[8:]}-7"
    connection.execute(f"CREATE MACRO uuidv7() AS ('{begin}' || substr(uuid()::TEXT, 16))::UUID")
    connection.execute("SELECT setseed(?)", [seed % _SEEDS / _SEEDS]).fetchall()


def _create_table(connection: "DuckDBPyConnection", table: Mapping[str, Any]) -> None:
    columns = ", ".join(f"{quoted(name)} {kind}" for name, kind, _ in table["columns"])
    connection.execute(f"CREATE OR REPLACE TABLE {quoted(table['name'])} ({columns})")


def _insert(
    connection: "DuckDBPyConnection", table: Mapping[str, Any], cells: Sequence[Sequence[Any]]
) -> None:
    # DuckDB parses JSON many times faster than it converts a Python list.
    as_json = [input_type != "BLOB" for _, _, input_type in table["columns"]]
    lists = ", ".join(
        f"unnest(from_json_strict(${position}, {_structure(input_type)})::{kind}[])"
        if as_json[position - 1]
        else f"unnest(${position}::{input_type}[]::{kind}[])"
        for position, (_, kind, input_type) in enumerate(table["columns"], 1)
    )
    size = max(1, _INSERT_BATCH_CELLS // len(cells))
    for start in range(0, len(cells[0]), size):
        parts = (column[start : start + size] for column in cells)
        parameters = [
            orjson.dumps(part, float).decode() if is_json else part
            for part, is_json in zip(parts, as_json, strict=True)
        ]
        statement = f"INSERT INTO {quoted(table['name'])} SELECT {lists}"
        connection.execute(statement, parameters)


def _structure(input_type: str) -> str:
    return quoted(orjson.dumps([input_type]).decode(), "'")


def _declared_types(connection: "DuckDBPyConnection", request: Mapping[str, Any]) -> dict[str, str]:
    """Bind the statement to the empty tables, and return the declared type of each result."""
    table, (marked, is_unbounded, has_floats) = request["tables"][0], request["source_types"]
    has_floats |= casts_to_float(connection.execute, request["statement"])

    def bound() -> list[str]:
        kinds = connection.sql(request["statement"]).types
        return [
            declared_type(one, has_unbounded_decimals=is_unbounded, has_floats=has_floats)
            for one in kinds
        ]

    names, types = connection.sql(request["statement"]).columns, bound()
    if marked:
        columns = [(name, marked.get(name, kind), "") for name, kind, _ in table["columns"]]
        _create_table(connection, {**table, "columns": columns})
        with suppress(_import_duckdb().Error):  # A few string operators refuse an enum.
            types = list(map(completed, types, bound()))
        _create_table(connection, table)
    return {name: declared for name, declared in zip(names, types, strict=True) if declared}


def _with_decimals(
    connection: "DuckDBPyConnection", request: Mapping[str, Any]
) -> tuple[Mapping[str, Any], str]:
    """Make the fractions of the empty first table decimals, if the statement allows it.

    Returns that table and the statement to run.
    """
    table, written = request["tables"][0], request["statement"]
    kinds = {
        name: f"DECIMAL(38,{scale})"
        for name, (digits, scale) in request["calculated"].items()
        if digits <= _FLOAT_DIGITS
    }
    others = [name for one in request["tables"] for name, *_ in one["columns"] if name not in kinds]
    if kinds and not may_format(connection.execute, written, others):
        columns = [(name, kinds.get(name, kind), given) for name, kind, given in table["columns"]]
        with suppress(_import_duckdb().Error):
            names, floats = connection.sql(written).columns, connection.sql(written).types
            _create_table(connection, exact := {**table, "columns": columns})
            inner = _statement(connection, request)
            types = zip(floats, connection.sql(inner).types, strict=True)
            if statement := with_float_results(connection.execute, inner, names, types):
                return exact, statement
        _create_table(connection, table)
    return table, _statement(connection, request)


def _statement(connection: "DuckDBPyConnection", request: Mapping[str, Any]) -> str:
    """Return the statement to run, whose columns have the names that the written one gives."""
    written: str = request["statement"]
    scales = {name: scale for name, (_, scale) in request.get("calculated", {}).items()}
    if not scales:
        return written
    with suppress(_import_duckdb().Error):
        exact = with_exact_sums(connection.execute, written, scales)
        names = connection.sql(written).columns
        if exact != written and len(set(map(str.lower, names))) == len(names):
            exact = f"FROM ({exact}) AS result({', '.join(map(quoted, names))})"
            if connection.sql(exact).types == connection.sql(written).types:
                return exact
    return written


def _run_query(
    connection: "DuckDBPyConnection",
    statement: str,
    rows_max: int | None,
    types: Mapping[str, str],
) -> Iterator[dict[str, Any]]:
    cursor = connection.execute(statement)
    columns = [(str(column[0]), column[1]) for column in cursor.description or []]
    names = [name for name, _ in columns]
    if duplicates := sorted({name for name in names if names.count(name) > 1}):
        raise UnsupportedValue(f"the result has more than one column named {duplicates[0]}")
    read = cell_readers(columns)
    json_columns = [one for one in enumerate(names) if types.get(one[1]) == Family.JSON]
    count = 0
    while part := cursor.fetchmany(_FETCH_BATCH_ROWS):
        values = [
            {name: to(cell) for name, to, cell in zip(names, read, row, strict=True)}
            for row in part
        ]
        count += len(values)
        if rows_max is not None and count > rows_max:
            raise _LimitExceeded(f"the result has more than {rows_max} rows (rows_max)")
        json_nulls = [
            (index, name)
            for at, name in json_columns
            for index, row in enumerate(part)
            if row[at] is not None and values[index][name] is None
        ]
        yield {"rows": values, "types": types, "json_nulls": json_nulls}


def _import_duckdb() -> ModuleType:
    try:
        import duckdb
    except ImportError:
        raise InvalidConfig(
            f"sql.transform needs DuckDB on every node: {install_hint('transform')}"
        ) from None
    return duckdb


def _single_line(error: Exception) -> str:
    return " ".join(str(error).split())


def write_frame(stream: IO[bytes], content: bytes) -> None:
    """Send one part of a streamed request or response. An empty one ends it."""
    stream.write(len(content).to_bytes(_LENGTH_BYTES))
    stream.write(content)
    stream.flush()


def read_frames(stream: IO[bytes]) -> Iterator[bytes]:
    """Yield the parts up to the empty one. Raises `EOFError` if the stream ends before it."""

    def read(length: int) -> bytes:
        if len(content := stream.read(length)) < length:
            raise EOFError
        return content

    while length := int.from_bytes(read(_LENGTH_BYTES)):
        yield read(length)


def main() -> None:
    """Read one request from standard input and write the response to standard output."""
    process_limits.restrict("AS", _PROCESS_BYTES_MAX)
    process_limits.restrict("CORE", 0)

    def exit_with_parent() -> None:
        os.read(sys.stdin.fileno(), 1)  # The parent sends nothing more, and keeps the pipe open.
        os._exit(1)

    def received() -> Iterator[Any]:
        yield from map(decode_value, read_frames(sys.stdin.buffer))
        threading.Thread(target=exit_with_parent, daemon=True).start()

    parts = received()
    for response in responses(next(parts), parts):
        write_frame(sys.stdout.buffer, response)
    write_frame(sys.stdout.buffer, b"")


if __name__ == "__main__":
    main()
