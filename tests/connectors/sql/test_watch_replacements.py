"""Each batch of a watch can replace the rows of a staging table."""

import sqlite3
from contextlib import closing

import pytest
import yaml

from tests.fakes.working_node import working_node
from tests.generated.operator.targets import repository
from tests.unit.definition.analysis import test_extents

pytestmark = pytest.mark.slow

OUTBOX = {"type": "sql.watch", "connection": "db", "table": "s", "key": "id", "per": "batch"}
WATCH = OUTBOX | {"watermark": "id", "margin": "0s"}
LOOKUP = yaml.safe_load(test_extents.LOOKUP)
REPLACE = yaml.safe_load(test_extents.REPLACE) | {"values": {"id": "id"}}
EXECUTE = {"id": "run", "type": "sql.execute", "connection": "db"}


class Job:
    def __init__(self, node, database, folder):
        self.node, self.database, self.folder = node, database, folder

    async def deploy(self, trigger, *steps):
        process = {"molecule": 2, "process": "job", "trigger": trigger, "steps": steps}
        connections = {
            "db": ("sql", {"url": f"sqlite:///{self.folder}/db"}),
            "files": ("file", {"root": str(self.folder)}),
        }
        await self.node.apply(repository([process], connections))

    def add(self, ids):
        with self.database:
            self.database.executemany("INSERT INTO s VALUES (?)", zip(ids))

    async def run(self, ids=(), restarts=2):
        self.add(ids)
        for _ in range(restarts):
            await self.node.poll()
            await self.node.settle()
        return self.rows()

    def rows(self, table="t"):
        return sorted(one for (one,) in self.database.execute(f"SELECT id FROM {table}"))


@pytest.fixture
async def job(tmp_path):
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        database.executescript(
            "CREATE TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE t (id INTEGER);"
            "CREATE TABLE merged (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (-1)"
        )
        async with working_node(tmp_path) as node:
            yield Job(node, database, tmp_path)


async def test_a_staging_table_gets_each_batch(job):
    merge = EXECUTE | {"statement": "INSERT OR IGNORE INTO merged SELECT id FROM t"}
    stage = REPLACE | {"if_incomplete": "replace"}
    await job.deploy(WATCH | {"rows_max": 2}, LOOKUP, stage, merge)
    assert await job.run(range(5)) == [4]
    assert job.rows("merged") == list(range(5))
