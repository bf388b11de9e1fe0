"""A replay compares what two versions would write for past inputs, and writes nothing."""

import sqlite3
from contextlib import closing

import pytest

from molecule.config import Limits
from molecule.rehearsal import suite
from tests.adapters.node.deployment_site import REGISTRY
from tests.fakes.replaying_node import ReplayingNode
from tests.fakes.working_node import working_node

ORDERS = """\
molecule: 2
process: job
options: {track: {order: id}}
steps:
  - {id: name, type: lookup, table: countries, by: country, set: {name: name}}
  - {id: price, type: map, to: {id: id, total: n * 2, note: 'name & $now() & $random()'}}
  - {id: store, type: sql.upsert, connection: db, table: orders, match: [id]}
"""
INPUTS = [{"id": at, "n": at, "country": "FR" if at == 2 else "DE"} for at in range(4)]


class Shop(ReplayingNode):
    def __init__(self, working, folder):
        super().__init__(working)
        self.folder = folder
        self.sql("CREATE TABLE orders (id INTEGER PRIMARY KEY, total, note)")

    def sql(self, statement):
        with closing(sqlite3.connect(self.folder / "shop.db")) as database, database:
            return database.execute(statement).fetchall()

    async def start(self, process=ORDERS, others=None, settings=""):
        await self.deploy(
            {
                "processes/job.yaml": process,
                "tables/countries.csv": "code,name\nDE,Germany\nFR,France\n",
                "connections/db.yaml": "connection: db\nconnector: sql\n",
                "connections/disk.yaml": "connection: disk\nconnector: file\n",
                "environments/dev.yaml": f"environment: dev\n{settings}\nconnections:\n"
                f"  db: {{url: 'sqlite:///{self.folder}/shop.db'}}\n"
                f"  disk: {{root: '{self.folder}'}}\n",
                **(others or {}),
            }
        )


@pytest.fixture
async def shop(tmp_path):
    for name in ("node", "shop"):
        (tmp_path / name).mkdir()
    async with working_node(tmp_path / "node") as working:
        yield Shop(working, tmp_path / "shop")


async def test_edits_are_counted_and_nothing_is_written(shop):
    await shop.start()
    await shop.run(*INPUTS)
    ((note,),) = shop.sql("SELECT note FROM orders WHERE id = 2")
    shop.sql("DELETE FROM orders")
    index = shop.working.node.state.index

    renamed = await shop.replay(files=shop.edited("id: store", "id: save"))
    assert (renamed["verdict"], renamed["summary"]) == ("same", "4 executions: 4 the same")

    priced = await shop.replay(files=shop.edited("n * 2", "n * n"), repository=True)
    assert priced["summary"] == "4 executions: 2 the same, 2 differ in `total`"
    assert {
        one["keys"]["order"]: (one["differences"][0]["before"], one["differences"][0]["after"])
        for one in priced["examples"]
    } == {"1": ("2", "1"), "3": ("6", "9")}

    (example,) = (await shop.replay(files=shop.edited("France", "Gaul")))["examples"]
    assert example["differences"][0]["before"] == f'"{note}"'

    removed = await shop.replay(files=shop.edited("FR,France\n", ""))
    assert removed["summary"] == "4 executions: 3 the same, 1 would now fail"
    assert removed["examples"][0]["error"]["step"] == "name"
    assert removed["baseline"] == priced["baseline"]
    assert removed["digest"] != priced["digest"]

    moved = await shop.replay(files=shop.edited("table: orders", "table: sales"))
    assert moved["summary"] == "4 executions: 4 differ in `(setting table)`"
    assert (shop.sql("SELECT * FROM orders"), shop.working.node.state.index) == ([], index)


async def problems(files, case):
    content = {path: text.encode() for path, text in (files | {case["file"]: case["text"]}).items()}
    report = await suite.run(content, REGISTRY, Limits())
    assert not report.findings
    return report.results[0].problems


async def test_an_example_becomes_a_test_that_only_the_expected_version_passes(shop):
    await shop.start()
    (execution,) = await shop.run(INPUTS[3])
    edited = shop.edited("n * 2", "n * n")
    for side, right, wrong in (("baseline", shop.files, edited), ("candidate", edited, shop.files)):
        body = {"files": edited, "execution": execution, "expect": side}
        case = await shop.api("POST processes/job/replay/test-case", body)
        assert not await problems(right, case)
        assert "total" in (await problems(wrong, case))[0]
