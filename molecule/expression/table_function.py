"""The function `$table`, which reads a cell of one of a repository's lookup tables."""

from collections.abc import Collection, Mapping
from typing import Any, Final, Protocol

from molecule.expression.custom_function import Function, function_error, reject_argument
from molecule.expression.evaluator.values import is_empty, untagged

_KEY_LENGTH_SHOWN: Final = 80


class _Table(Protocol):
    @property
    def columns(self) -> tuple[str, ...]: ...

    @property
    def rows(self) -> Mapping[str, Mapping[str, str]]: ...


class TableFunction:
    """Implements `$table(name, key, column, fallback?)` for one process.

    Invariant: a call reads only tables in `used`, so a version contains every table that it needs.
    """

    def __init__(self, tables: Mapping[str, _Table], names: Collection[str]) -> None:
        """`names` also has the invalid tables, whose errors are reported elsewhere."""
        self._tables, self._names = tables, names
        self.used: set[str] = set()

    @property
    def function(self) -> Function:
        """The function to register. Storing it would keep the tables in a reference cycle."""
        return Function(
            "table", 3, 4, self._read, check=self._check, signature="<xxxx?>", copies=True
        )

    def _check(self, literals: tuple[str | None, ...]) -> str:
        name, column = literals[0], literals[2]
        if name is None:
            return 'the first argument must be a name in quotes, as in $table("countries", ...)'
        if name not in self._names:
            return f"unknown table {name}; create tables/{name}.csv"
        self.used.add(name)
        if column is None or name not in self._tables:
            return ""
        return self._column_error(name, column)

    def _column_error(self, name: str, column: str) -> str:
        columns = self._tables[name].columns
        if column in columns:
            return ""
        return f"table {name} has no column {column!r}; its columns are {', '.join(columns)}"

    def _read(self, name: Any, key: Any, column: Any, *fallback: Any) -> Any:
        name, key, column = map(untagged, (name, key, column))
        if not isinstance(name, str) or name not in self.used or name not in self._tables:
            reject_argument("table", 1, "the name of a valid table, in quotes", name)
        if not isinstance(column, str):
            reject_argument("table", 3, "the name of a column", column)
        if error := self._column_error(name, column):
            raise function_error(f"$table: {error}")
        text = _key_text(key)
        if (row := self._tables[name].rows.get(text)) is not None:
            return row[column]
        if fallback:
            return fallback[0]
        if not text:
            raise function_error(f"$table: the key for table {name} is missing or empty")
        missing = function_error(f"$table: {text[:_KEY_LENGTH_SHOWN]!r} is not in table {name}")
        missing.details = {"table": name, "key": text}
        raise missing


def _key_text(key: Any) -> str:
    """Return a key as the `lookup` step would, or an empty string if there is none."""
    if is_empty(key):
        return ""
    if isinstance(key, bool):
        return "true" if key else "false"
    if isinstance(key, float) and key.is_integer():
        key = int(key)
    if not isinstance(key, str | int):
        reject_argument("table", 2, "a string, an integer or a boolean", key)
    return str(key)
