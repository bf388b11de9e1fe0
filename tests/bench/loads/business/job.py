"""The interface of a business job, and the file and database access of its script."""

import csv
from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, ClassVar

from tests.bench.loads.reference import Row
from tests.bench.loads.targets import Targets


class Job(ABC):
    """Sets a job up, and performs it as a script. The process must give the script's result."""

    def __init__(self, targets: Targets, database: Any) -> None:
        self.targets, self.database = targets, database
        self.source = targets.input / "sales.csv"

    has_previous_run: ClassVar[bool] = False
    """Whether the process first runs on `previous.csv`, which `prepare` writes."""

    async def prepare(self, sales: list[Row]) -> None:
        """Fill the sources and targets, which are empty."""
        write_csv(self.source, sales)

    @abstractmethod
    async def script(self) -> None:
        """Perform the job. The caller provides one transaction."""

    async def fill(self, table: str, rows: list[Row]) -> None:
        path = self.targets.files / "fill"
        write_csv(path, rows)
        await self.database.copy_to_table(
            table, source=path, columns=list(rows[0]), format="csv", header=True
        )
        await self.database.execute(f"ANALYZE {table}")

    async def query(self, statement: str) -> list[Row]:
        return [dict(row) for row in await self.database.fetch(statement)]

    async def insert(self, table: str, rows: list[Row], suffix: str = "") -> None:
        names = list(rows[0])
        slots = ", ".join(f"${at + 1}" for at in range(len(names)))
        statement = f"INSERT INTO {table} ({', '.join(names)}) VALUES ({slots}) {suffix}"
        await self.database.executemany(statement, [list(row.values()) for row in rows])

    async def upsert(self, table: str, rows: list[Row], key: str = "id") -> None:
        changes = ", ".join(f"{name} = excluded.{name}" for name in rows[0])
        await self.insert(table, rows, f"ON CONFLICT ({key}) DO UPDATE SET {changes}")

    async def update_sales(self, column: str, pairs: Iterable[Sequence[Any]]) -> None:
        """Set a column from pairs of an id and a value."""
        await self.database.executemany(f"UPDATE sales SET {column} = $2 WHERE id = $1", pairs)


async def exchange_text(database: Any) -> None:
    """Let the server convert numbers and times, so that scripts need not parse them."""
    for name in ("int4", "int8", "numeric", "date", "timestamptz"):
        await database.set_type_codec(name, schema="pg_catalog", encoder=str, decoder=str)


def pick(row: Row, *names: str) -> Row:
    return {name: row[name] for name in names}


def read_csv(path: Path) -> list[Row]:
    with path.open(newline="", encoding="utf-8") as file:
        return [{name: cell or None for name, cell in row.items()} for row in csv.DictReader(file)]


def write_csv(path: Path, rows: list[Row]) -> None:
    with path.open("w", newline="", encoding="utf-8") as file:
        writer = csv.writer(file)
        writer.writerow(rows[0])
        writer.writerows(row.values() for row in rows)
