"""Run one SQL statement on an in-memory DuckDB database in a separate process.

The database sees only the data sent to it: no files, network, extensions, real clock or worker
secrets. The kernel enforces the memory and CPU limits, because DuckDB does not enforce its own
everywhere.

Workers import this module for `check`; `sql_subprocess.py` runs it as a program for everything
else. It imports little, because every statement waits for its start-up.
"""

import resource
import sys
from collections.abc import Mapping, Sequence
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

import orjson

from molecule.component.sql_cells import UnsupportedValue, cell_readers
from molecule.model.encoding import lossless_json
from molecule.model.encoding.payload import decode_value
from molecule.model.errors import InvalidConfig
from molecule.model.settings.optional_extras import install_hint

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
_SEEDS: Final = 2**31
_FETCH_BATCH_ROWS: Final = 4_096
_INSERT_BATCH_CELLS: Final = 500_000
_RESULT_BYTES_MAX: Final = 256 * 1024 * 1024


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


def run_request(request: Mapping[str, Any]) -> dict[str, Any]:
    """Run a request and return `{rows}`, or `{error, limit}` if it fails.

    `error` is a message for the user, and `limit` is true if a limit was exceeded.

    `request` is `{statement, rows_max, now_ms, seed, tables}`, and each table is `{name, columns,
    cells}`. For each column, `columns` holds `[name, type, input type]` and `cells` holds the list
    of values.
    """
    duckdb = _import_duckdb()
    try:
        with duckdb.connect(":memory:", config=_LOCKED) as connection:
            _prepare(connection, request["now_ms"], request["seed"])
            for table in request["tables"]:
                _load_table(connection, table["name"], table["columns"], table["cells"])
            return {"rows": _run_query(connection, request["statement"], request["rows_max"])}
    except (MemoryError, duckdb.OutOfMemoryException):
        return {"error": "the statement ran out of memory", "limit": True}
    except _LimitExceeded as error:
        return {"error": str(error), "limit": True}
    except (UnsupportedValue, duckdb.Error) as error:
        return {"error": _single_line(error), "limit": False}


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


def _load_table(
    connection: "DuckDBPyConnection",
    name: str,
    columns: Sequence[tuple[str, str, str]],
    cells: Sequence[Sequence[Any]],
) -> None:
    table = _quote_identifier(name)
    definitions = ", ".join(f"{_quote_identifier(column)} {kind}" for column, kind, _ in columns)
    connection.execute(f"CREATE TABLE {table} ({definitions})")
    lists = ", ".join(
        f"unnest(${position}::{input_type}[]::{kind}[])"
        for position, (_, kind, input_type) in enumerate(columns, 1)
    )
    size = max(1, _INSERT_BATCH_CELLS // len(columns))
    for start in range(0, len(cells[0]), size):
        part = [column[start : start + size] for column in cells]
        connection.execute(f"INSERT INTO {table} SELECT {lists}", part)


def _run_query(
    connection: "DuckDBPyConnection", statement: str, rows_max: int
) -> list[dict[str, Any]]:
    cursor = connection.execute(statement)
    columns = [(str(column[0]), column[1]) for column in cursor.description or []]
    names = [name for name, _ in columns]
    if duplicates := sorted({name for name in names if names.count(name) > 1}):
        raise UnsupportedValue(f"the result has more than one column named {duplicates[0]}")
    read = cell_readers(columns)
    rows: list[dict[str, Any]] = []
    size_bytes = 0
    while part := cursor.fetchmany(_FETCH_BATCH_ROWS):
        values = [
            {name: to(cell) for name, to, cell in zip(names, read, row, strict=True)}
            for row in part
        ]
        rows += values
        size_bytes += len(orjson.dumps(values))
        if len(rows) > rows_max:
            raise _LimitExceeded(f"the result has more than {rows_max} rows (rows_max)")
        if size_bytes > _RESULT_BYTES_MAX:
            raise _LimitExceeded(f"the result is larger than {_RESULT_BYTES_MAX} bytes")
    return rows


def _import_duckdb() -> ModuleType:
    try:
        import duckdb
    except ImportError:
        raise InvalidConfig(
            f"sql.transform needs DuckDB on every node: {install_hint('transform')}"
        ) from None
    return duckdb


def _quote_identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def _single_line(error: Exception) -> str:
    return " ".join(str(error).split())


def main() -> None:
    """Read one request from standard input and write the response to standard output.

    The command-line argument is the CPU limit in seconds. The process enforces it on itself,
    because its parent may exit first.
    """
    seconds = int(sys.argv[1])
    resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds))
    resource.setrlimit(resource.RLIMIT_AS, (_PROCESS_BYTES_MAX, _PROCESS_BYTES_MAX))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    request = decode_value(sys.stdin.buffer.read())
    sys.stdout.buffer.write(lossless_json.dumps(run_request(request)))


if __name__ == "__main__":
    main()
