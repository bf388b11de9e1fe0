"""Read a whole table in batches that SQLite packs into one result row each.

The `sqlite3` module releases and reacquires the GIL for every result row. While the event loop is
busy, reacquiring it takes up to several milliseconds, so a plain scan in a thread manages only a
few thousand rows per second.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Final

from molecule.model.errors import DamagedData

_ROWS_FIRST: Final = 200
_ROWS_MAX: Final = 8_000
_JOURNAL_ROWS_MAX: Final = 48
"""Journal parts of half a megabyte can follow tiny ones, so past sizes predict nothing."""
_BATCH_BYTES: Final = 1536 * 1024
_DECODERS: Final[dict[str, Callable[[bytes], Any]]] = {
    "i": int,
    "t": bytes.decode,
    "b": bytes,
    "n": lambda _empty: None,
}
"""The decoder for each first letter of SQLite's `typeof`."""

KEY_QUERY: Final = """
    SELECT name FROM pragma_table_info(?1)
    WHERE pk AND (SELECT sql LIKE '%WITHOUT ROWID' FROM sqlite_master WHERE name = ?1) ORDER BY pk
"""
"""Selects the columns by which a table is stored, or none if it is stored by `rowid`."""


@dataclass(slots=True)
class TableScan:
    """The position of a scan. The names must come from the schema, never from external input."""

    table: str
    columns: Sequence[str]
    key: Sequence[str]
    rows_max: int = _ROWS_MAX
    _last_key: Sequence[Any] = ()
    _batch_rows: int = _ROWS_FIRST

    def __post_init__(self) -> None:
        if self.table == "journal_parts":
            self.rows_max = _JOURNAL_ROWS_MAX
        self._batch_rows = min(self._batch_rows, self.rows_max)

    def query(self) -> tuple[str, Sequence[Any]]:
        """Return the statement that selects the next batch, and its parameters."""
        key = ", ".join(self.key or ("rowid",))
        after = f"WHERE ({key}) > ({', '.join('?' * len(self._last_key))})"
        selected = self._selected()
        packed = ", ".join(
            f"group_concat(substr(typeof({name}), 1, 1), ''), group_concat(hex({name}))"
            for name in selected
        )
        source = f"FROM {self.table} {after if self._last_key else ''} ORDER BY {key} LIMIT"
        limit, parameters = str(self._batch_rows), list(self._last_key)
        if self.table == "keyed":
            # Large values can follow millions of tiny ones, which need large batches.
            limit = (
                f"(SELECT CASE WHEN total(size) > {4 * _BATCH_BYTES} "  # noqa: S608
                f"THEN min({_JOURNAL_ROWS_MAX}, {limit}) ELSE {limit} END "
                f"FROM (SELECT length(value) AS size {source} {limit}))"
            )
            parameters *= 2
        return f"SELECT {packed} FROM (SELECT {', '.join(selected)} {source} {limit})", parameters  # noqa: S608

    def advance(self, packed: Sequence[str | None]) -> list[tuple[Any, ...]]:
        """Return the rows in the result of `query`, and move the position past them."""
        texts = [text or "" for text in packed]
        if not texts[0]:
            raise DamagedData(f"rows of table {self.table} cannot be found by their key")
        try:
            values = list(map(_decode, texts[::2], texts[1::2]))
        except (KeyError, ValueError) as error:
            raise DamagedData(f"a row of table {self.table} is corrupt") from error
        by_name = dict(zip(self._selected(), values, strict=True))
        self._last_key = [by_name[name][-1] for name in self.key or ("rowid",)]
        fitting = len(texts[0]) * 2 * _BATCH_BYTES // sum(map(len, texts))
        self._batch_rows = max(1, min(fitting, 2 * self._batch_rows, self.rows_max))
        return list(zip(*values[: len(self.columns)], strict=True))

    def _selected(self) -> Sequence[str]:
        return self.columns if self.key else (*self.columns, "rowid")


def _decode(kinds: str, hexadecimal: str) -> list[Any]:
    contents = map(bytes.fromhex, hexadecimal.split(","))
    if len(set(kinds)) == 1:
        return list(map(_DECODERS[kinds[0]], contents))
    return [_DECODERS[kind](content) for kind, content in zip(kinds, contents, strict=True)]
