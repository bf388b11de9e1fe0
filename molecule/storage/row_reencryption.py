"""Build the SQL that rewrites the rows of `state.db` with the current storage key, in batches."""

from collections.abc import Sequence
from typing import Any, Final

from molecule.model.runtime.storage_cipher import StorageCipher
from molecule.storage import schema
from molecule.storage.flush_statements import Statement
from molecule.storage.row_encryption import Rows, decrypt_rows, encrypt_rows

_SUMMARIES: Final = "history_summaries"
TABLES: Final = {**schema.TABLES, _SUMMARIES: ("lines",)}
_BATCH_ROWS: Final = 512
_BATCH_LARGE_ROWS: Final = {_SUMMARIES: 16, "journal_parts": 48, "keyed": 128}


class TableRewrite:
    """A pass over one table in key order.

    A row whose key is encrypted moves when it is rewritten, so the pass may meet it again.
    """

    def __init__(self, table: str, key: Sequence[str], cipher: StorageCipher) -> None:
        self._table, self._cipher = table, cipher
        self._key = list(key) or ["rowid"]
        self._after: tuple[Any, ...] = ()

    def query(self) -> tuple[str, tuple[Any, ...]]:
        """Return SQL and values that select the key and the columns of the next rows."""
        key, columns = ", ".join(self._key), ", ".join(TABLES[self._table])
        where = self._where(">") if self._after else ""
        limit = _BATCH_LARGE_ROWS.get(self._table, _BATCH_ROWS)
        sql = f"SELECT {key}, {columns} FROM {self._table} {where} ORDER BY {key} LIMIT {limit}"  # noqa: S608
        return sql, self._after

    def advance(self, selected: Rows) -> list[Statement]:
        """Return the statements that rewrite those of the selected rows that need it."""
        width = len(self._key)
        self._after = selected[-1][:width]
        plain = decrypt_rows(self._cipher, (row[width:] for row in selected))
        if self._table == _SUMMARIES:
            rewritten: Rows = [(self._cipher.encrypt(lines),) for (lines,) in plain]
        else:
            rewritten = encrypt_rows(self._cipher, self._table, plain)
        # Setting only the changed columns leaves the other indexes untouched.
        updates: dict[tuple[str, ...], Rows] = {}
        for row, new_row in zip(selected, rewritten, strict=True):
            columns = zip(TABLES[self._table], row[width:], new_row, strict=True)
            if changed := {f"{name} = ?": new for name, old, new in columns if new != old}:
                updates.setdefault(tuple(changed), []).append((*changed.values(), *row[:width]))
        return [
            Statement(f"UPDATE {self._table} SET {', '.join(names)} {self._where('=')}", values)  # noqa: S608
            for names, values in updates.items()
        ]

    def _where(self, operator: str) -> str:
        return f"WHERE ({', '.join(self._key)}) {operator} ({', '.join('?' * len(self._key))})"
