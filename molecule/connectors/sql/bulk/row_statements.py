"""Build the statements that write one row, for drivers with positional parameters."""

# ruff: noqa: S608  # The statements contain only quoted names.

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from operator import itemgetter
from typing import Any, Final

from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.bulk.tables import quoted, quoted_table

Attempts = Sequence[tuple[str, Any]]
"""The statements of one row with their parameters. They run until one has matched a row."""
_DELETED_KEYS_MAX: Final = 200
"""The keys per DELETE statement. SQLite limits the depth of a condition."""


def writes(
    writer: TableWriter, rows: TableRows, match: Sequence[str], mark: str
) -> Iterator[Attempts]:
    """Yield the statements that upsert each row, or insert it if `match` is empty."""
    if writer.version:
        return _versioned_upserts(writer, rows, match, mark)
    return _writes(writer, rows, match, mark)


def _versioned_upserts(
    writer: TableWriter, rows: TableRows, match: Sequence[str], mark: str
) -> Iterator[Attempts]:
    """Yield an update and an insert that leave a newer row alone, and a query for that row."""
    target = quoted_table(writer.connection, writer.table)
    same = " AND ".join(_equal(writer, match, mark))
    for row in rows.mappings():
        rest, key = [name for name in row if name not in match], [row[name] for name in match]
        changes, marks = ", ".join(_equal(writer, rest, mark)), ", ".join([mark] * len(row))
        update = f"UPDATE {target} SET {changes} WHERE {same} AND {_not_newer(writer, mark)}"
        stored = f"SELECT 1 FROM {target} WHERE {same}"
        insert = (
            f"INSERT INTO {target} ({quoted(writer.connection, *row)}) SELECT {marks} "
            f"FROM (SELECT 1) AS one_row WHERE NOT EXISTS ({stored})"
        )
        yield (
            (update, (*map(row.__getitem__, rest), *key, row[writer.version])),
            (insert, (*row.values(), *key)),
            (stored, key),
        )


def _writes(
    writer: TableWriter, rows: TableRows, match: Sequence[str], mark: str
) -> Iterator[Attempts]:
    target = quoted_table(writer.connection, writer.table)

    @cache
    def statements(names: tuple[str, ...]) -> tuple[str, Callable[[Any], Any], str]:
        rest = [name for name in names if name not in match] or names
        changes, same = _equal(writer, rest, mark), _equal(writer, match, mark)
        return (
            f"UPDATE {target} SET {', '.join(changes)} WHERE {' AND '.join(same)}",
            itemgetter(*map(names.index, (*rest, *match))),
            f"INSERT INTO {target} ({quoted(writer.connection, *names)}) VALUES ({marks(names)})",
        )

    def marks(names: Sequence[str]) -> str:
        return ", ".join([mark] * len(names))

    for names, values in rows.each():
        update, for_update, insert = statements(names)
        yield ((update, for_update(values)), (insert, values)) if match else ((insert, values),)


def returning(
    writer: TableWriter, rows: TableRows, columns: Iterable[str], mark: str
) -> Iterator[Attempts]:
    """Yield the statements that insert each row and return these columns."""
    clause = f" RETURNING {quoted(writer.connection, *columns)}"
    for ((insert, values),) in writes(writer, rows, (), mark):
        yield ((insert + clause, values),)


def comparisons(
    writer: TableWriter, rows: TableRows, match: Sequence[str]
) -> Iterator[tuple[str, Any]]:
    """Yield for each row a SQLite query for whether it is stored as it is, or null if it is new."""
    target = quoted_table(writer.connection, writer.table)

    @cache
    def query(names: tuple[str, ...]) -> str:
        unchanged = " AND ".join(f"{quoted(writer.connection, name)} IS ?" for name in names)
        same = " AND ".join(_equal(writer, match, "?"))
        return f"SELECT min({unchanged}) FROM {target} WHERE {same}"

    for names, values in rows.each():
        yield query(names), (*values, *(values[names.index(name)] for name in match))


def deletes(
    writer: TableWriter, keys: TableRows, mark: str, size: int = _DELETED_KEYS_MAX
) -> Iterator[Attempts]:
    """Yield statements that delete the rows of `size` keys each."""
    target, listed = quoted_table(writer.connection, writer.table), list(keys.tuples())
    same = " AND ".join(
        _not_newer(writer, mark) if name == writer.version else _equal(writer, [name], mark)[0]
        for name in keys.columns
    )
    for start in range(0, len(listed), size):
        some = listed[start : start + size]
        values = tuple(value for key in some for value in key)
        yield ((f"DELETE FROM {target} WHERE {' OR '.join([same] * len(some))}", values),)


def _not_newer(writer: TableWriter, mark: str) -> str:
    return writer.version_condition(quoted(writer.connection, writer.version), mark)


def _equal(writer: TableWriter, names: Sequence[str], mark: str) -> list[str]:
    return [f"{quoted(writer.connection, name)} = {mark}" for name in names]
