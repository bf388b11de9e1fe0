"""The `repair-cost` workload: the CPU time to repair each refused row of a short and a long load.

A table refuses every third row of a file. The rule is then dropped, and a repair sends those rows.
"""

import contextlib
import json
import sqlite3
from collections.abc import AsyncIterator, Mapping
from pathlib import Path
from typing import Final

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import Layout
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.processes import ENVIRONMENT

NAME: Final = "repair-cost"
_FEW: Final = 100
_GROWTH_MAX: Final = 1.3
_RATIO_MAX: Final = 5
_NODE: Final = "n1"
_READ: Final = {"id": "read", "type": "file.read", "connection": "files", "format": "csv"}
_SAVE: Final = {"id": "save", "type": "sql.upsert", "connection": "db", "match": ["id"]}
_LOADS: Final = ("warm", "few", "many")


class _Site(BenchCluster):
    """One node, on which each process writes to the table of its own name."""

    def __init__(self, folder: Path, database: sqlite3.Connection) -> None:
        super().__init__(folder, Layout(nodes=1), installs_extension=False)
        self._sql = database.execute

    async def apply(self, extra: Mapping[str, str] | None = None) -> None:
        connections = {
            "db": {"url": f"sqlite:///{self.folder}/data/target.db"},
            "files": {"root": f"{self.folder}/data"},
        }
        files: dict[str, object] = {
            "connections/db.yaml": {"connection": "db", "connector": "sql"},
            "connections/files.yaml": {"connection": "files", "connector": "file"},
            f"environments/{ENVIRONMENT}.yaml": {
                "environment": ENVIRONMENT,
                "connections": connections,
            },
        }
        for name in (*_LOADS, "alone"):
            self._sql(f"CREATE TABLE {name} (id INTEGER PRIMARY KEY, price INTEGER)")
            read = [_READ | {"path": f"{name}.csv"}] if name in _LOADS else []
            files[f"processes/{name}.yaml"] = {
                "molecule": 2,
                "process": name,
                "owner": "bench@example.com",
                "trigger": {"type": "manual"},
                "steps": [*read, _SAVE | {"table": name, "on_error": "dead_letter"}],
            }
        body = {"files": {path: json.dumps(value) for path, value in files.items()}}
        await self.post(_NODE, "/apply", body, environment=ENVIRONMENT)

    async def repair_ms(self, name: str, count: int) -> float:
        """Return the CPU time to repair each of `count` dead letters."""
        rows = "".join(f"{number},1\n" for number in range(3 * count))
        (self.folder / "data" / f"{name}.csv").write_text(f"id,price\n{rows}")
        self._sql(
            f"CREATE TRIGGER refuse BEFORE INSERT ON {name} WHEN new.id % 3 = 2 "
            "BEGIN SELECT RAISE(ABORT, 'refused'); END"
        )
        async with self._until_rows(name, 2 * count):
            await self.post(_NODE, "/executions", {"process": name, "input": {}})
        self._sql("DROP TRIGGER refuse")
        started_ms = self._cpu_ms()
        async with self._until_rows(name, 3 * count):
            body = {"action": "repair", "filter": {"process": name}, "max": count}
            await self.post(_NODE, "/bulk-actions", body)
        return (self._cpu_ms() - started_ms) / count

    async def alone_ms(self, count: int) -> float:
        """Return the CPU time of an execution that gets one row as its input."""
        started_ms = self._cpu_ms()
        async with self._until_rows("alone", count):
            for number in range(count):
                body = {"process": "alone", "input": {"id": number, "price": 1}}
                await self.post(_NODE, "/executions", body)
        return (self._cpu_ms() - started_ms) / count

    def _cpu_ms(self) -> float:
        return 1_000 * machine.cpu_seconds_with_children(self.pids())

    @contextlib.asynccontextmanager
    async def _until_rows(self, table: str, count: int) -> AsyncIterator[None]:
        async def has_all() -> bool | None:
            ((stored,),) = self._sql(f"SELECT count(*) FROM {table}").fetchall()
            if stored > count:
                raise Disturbed(f"the table {table} has {stored} rows instead of {count}")
            return (stored == count and not await self.open_executions()) or None

        yield
        await poll_until(has_all, what=f"{count} rows in {table}", within_s=120 + count / 10)


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record the cost at both sizes, after a repair that warms the node up."""
    many = 1_000 if scale.is_quick else 10_000
    (folder / "data").mkdir()
    path = folder / "data" / "target.db"
    with contextlib.closing(sqlite3.connect(path, isolation_level=None, timeout=60)) as database:
        database.execute("PRAGMA journal_mode = WAL")
        async with _Site(folder, database) as site, site.undisturbed():
            await site.repair_ms("warm", _FEW)
            alone_ms = await site.alone_ms(3 * _FEW)
            few_ms = await site.repair_ms("few", _FEW)
            many_ms = await site.repair_ms("many", many)
    figures.note(Goal(NAME, "CPU time to load one row alone", "ms"), alone_ms)
    for count, cpu_ms in ((_FEW, few_ms), (many, many_ms)):
        title = f"CPU time to repair each of {count:,} rows, relative to loading it alone"
        figures.note(Goal(NAME, title, "times", _RATIO_MAX), cpu_ms / alone_ms)
    title = f"CPU time to repair each of {many:,} rows, relative to {_FEW}"
    figures.note(Goal(NAME, title, "times", _GROWTH_MAX), many_ms / few_ms)
