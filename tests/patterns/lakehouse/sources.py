"""The two source databases of the lakehouse pattern, and the changes that their users make."""

import itertools
import random
from collections.abc import Awaitable, Callable
from typing import Any, Final

TABLES: Final = (
    "customers orders invoices payments returns quotes shipments contacts suppliers tickets".split()
)
EXCLUDED_MARKER: Final = "TAX-NUMBER-"
HASHED_MARKER: Final = "@private.example"
_COLUMNS: Final = "id, email, name, amount, day, tax_id"


class Database:
    """A source. The statements are valid in both PostgreSQL and MariaDB."""

    def __init__(self, run: Callable[..., Awaitable[list[list[Any]]]], rows: int) -> None:
        self._run, self._rows = run, rows
        self._random, self._numbers = random.Random(1), itertools.count(1)
        self._ids: dict[str, list[int]] = {}
        self._with_region: set[str] = set()
        self.changes = 0

    @property
    def tables(self) -> list[str]:
        return list(self._ids)

    async def add_table(self) -> None:
        """Create and fill the next table."""
        table = TABLES[len(self._ids)]
        ids = list(itertools.islice(self._numbers, self._rows))
        await self._run(
            f"""CREATE TABLE {table} (id bigint PRIMARY KEY, email varchar(80), name varchar(80),
                amount decimal(24, 4), day date, tax_id varchar(40))""",
            _insert(table, ids),
        )
        self._ids[table] = ids

    async def add_column(self) -> None:
        """Add a column whose default reaches the existing rows without any change event."""
        await self._run(f"ALTER TABLE {TABLES[0]} ADD COLUMN region varchar(20) DEFAULT 'north'")
        self._with_region.add(TABLES[0])

    async def change(self) -> None:
        """Insert, update, delete and change a key in every table, in one transaction."""
        statements = []
        for table, ids in self._ids.items():
            deleted, moved = (ids.pop(self._random.randrange(len(ids))) for _ in range(2))
            inserted, new_key = itertools.islice(self._numbers, 2)
            ids += [inserted, new_key]
            region = f", region = 'south {inserted}'" if table in self._with_region else ""
            statements += [
                _insert(table, [inserted]),
                f"DELETE FROM {table} WHERE id = {deleted}",
                f"UPDATE {table} SET id = {new_key} WHERE id = {moved}",
                (
                    f"UPDATE {table} SET day = '2026-01-{self._random.randint(10, 20)}' "
                    f"WHERE id = {self._random.choice(ids)}"
                ),
                # The same row changes again and again, so the order of its changes matters.
                f"UPDATE {table} SET amount = amount + 0.0001{region} WHERE id = {ids[0]}",
            ]
        await self._run("BEGIN", *statements, "COMMIT")
        self.changes += len(statements)

    async def rows(self, table: str) -> list[dict[str, Any]]:
        """Return the table's rows without the excluded column."""
        names = _COLUMNS.split(", ")[:-1] + ["region"] * (table in self._with_region)
        (rows,) = await self._run(f"SELECT {', '.join(names)} FROM {table}")
        return [dict(zip(names, row, strict=True)) for row in rows]


def _insert(table: str, ids: list[int]) -> str:
    rows = (
        f"({n}, 'user{n}{HASHED_MARKER}', NULLIF('Zoë {n % 7} 🌍', 'Zoë 0 🌍'), "
        f"{10**18 + n}.{n % 9973:04}, '2026-01-{1 + n % 28:02}', '{EXCLUDED_MARKER}{n}')"
        for n in ids
    )
    return f"INSERT INTO {table} ({_COLUMNS}) VALUES {', '.join(rows)}"
