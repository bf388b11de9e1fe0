"""The in-memory DuckDB database that reads one Parquet file, and converts values for one.

Invariant: the database reaches only its own fsspec file system, and writes nothing to disk.
"""

import datetime as dt
import re
from threading import Lock
from typing import IO, Any, Final, Self

import orjson

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.optional_extras import install_hint

PATH: Final = "memory://file.parquet"
_FROM_END: Final = 2
_MESSAGE_LENGTH_MAX: Final = 200
_OWN_SQL: Final = re.compile(r"when casting from source column|LINE 1:")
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
SET allowed_directories = ['{protocol}://'];
SET enable_external_access = false;
SET lock_configuration = true;
"""


class ParquetDatabase:
    """A context manager for the database. It reads `file` under the name `PATH`."""

    def __init__(self, file: IO[bytes]) -> None:
        try:
            import duckdb

            self.file_system = file_system = _file_system_of(file)
        except ImportError:
            raise missing_library_error() from None
        self.error = duckdb.Error
        self._database = duckdb.connect(":memory:", config=_SETTINGS)
        self._database.register_filesystem(file_system)
        self._database.execute(_LOCKDOWN_SQL.format(protocol=file_system.protocol))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._database.close()

    def execute(self, statement: str) -> Any:
        """Execute a statement and return its cursor."""
        return self._database.execute(statement)

    def cast(self, texts: list[str | None], sql_type: str) -> Any:
        """Convert strings to a validated SQL type, and return them as an Arrow array."""
        statement = f"SELECT unnest(from_json_strict(?, '[\"VARCHAR\"]'))::{sql_type}"
        relation = self._database.sql(statement, params=[orjson.dumps(texts).decode()])
        return relation.to_arrow_table().column(0)


def _file_system_of(file: IO[bytes]) -> Any:
    """Return an fsspec file system in which every `memory://` path is this file, read-only."""
    from fsspec.spec import AbstractBufferedFile, AbstractFileSystem

    size_bytes, lock = file.seek(0, _FROM_END), Lock()

    class Handle(AbstractBufferedFile):  # type: ignore[misc]  # fsspec has no type stubs
        def _fetch_range(self, start: int, end: int) -> bytes:
            with lock:
                file.seek(start)
                return file.read(end - start)

    class OneFile(AbstractFileSystem):  # type: ignore[misc]  # fsspec has no type stubs
        protocol = "memory"
        cachable = False

        def info(self, path: str, **_: Any) -> dict[str, Any]:
            return {"name": path, "size": size_bytes, "type": "file"}

        def modified(self, path: str) -> dt.datetime:  # noqa: ARG002
            return dt.datetime.fromtimestamp(0, dt.UTC)

        def _open(self, path: str, *_: Any, **__: Any) -> Any:
            return Handle(self, path, cache_type="none", size=size_bytes)

    return OneFile()


def missing_library_error() -> StepError:
    """Return the error for a node without the `parquet` extra."""
    return StepError(
        "format parquet requires the duckdb, fsspec and pyarrow libraries on this node; "
        f"{install_hint('parquet')}",
        error_class=ErrorClass.PERMANENT,
        error_code="missing_library",
    )


def error_summary(error: Exception) -> str:
    """Return the error on one line, without the SQL statement, which the user did not write."""
    return " ".join(_OWN_SQL.split(str(error))[0].split())[:_MESSAGE_LENGTH_MAX]


def quoted(name: str) -> str:
    """Return a column name as an SQL identifier."""
    return '"' + name.replace('"', '""') + '"'
