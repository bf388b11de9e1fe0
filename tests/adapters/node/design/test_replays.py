"""A replay compares what two versions would write for past inputs, and writes nothing."""

import asyncio
import sqlite3
from contextlib import closing
from dataclasses import replace

import pytest

from molecule.access.policy import ActorKind
from molecule.config import Limits
from molecule.model.errors import Conflict, Denied, InvalidInput
from molecule.node.design.replay.candidates import Comparison, Side
from molecule.rehearsal import suite
from tests.adapters.node.access.callers import user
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

    async def start(self, process=ORDERS, others=None, settings="", connections=""):
        await self.deploy(
            {
                "processes/job.yaml": process,
                "tables/countries.csv": "code,name\nDE,Germany\nFR,France\n",
                "connections/db.yaml": "connection: db\nconnector: sql\n",
                "connections/disk.yaml": "connection: disk\nconnector: file\n",
                "environments/dev.yaml": f"environment: dev\n{settings}\nconnections:\n"
                f"  db: {{url: 'sqlite:///{self.folder}/shop.db'}}\n"
                f"  disk: {{root: '{self.folder}'}}\n{connections}",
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


def reasons(result):
    return {one["reason"]: one["count"] for one in result["skipped"]}


async def test_pages_add_up_and_belong_to_one_pair_of_versions(shop, monkeypatch):
    monkeypatch.setattr("molecule.rehearsal.replay.pages._PAGE_S", -1)
    await shop.start()
    assert (await shop.replay(files=shop.files))["verdict"] == "empty"
    await shop.run(*INPUTS)
    first = await shop.page(files=shop.files)
    assert (first["done"], first["total"], first["verdict"]) == (1, 4, "incomplete")
    edited = shop.edited("n * 2", "n * n")
    assert (await shop.replay(files=edited))["fields"] == [{"field": "total", "count": 2}]
    assert (await shop.replay(files=edited, limit=3))["done"] == 3
    with pytest.raises(Conflict, match="changed during the replay"):
        await shop.page(files=edited, cursor=first["next"])
    with pytest.raises(InvalidInput, match="cursor"):
        await shop.page(files=edited, cursor="é")


async def test_a_hub_and_a_deployer_see_only_counts(shop):
    await shop.start()
    await shop.run(*INPUTS)
    edited = shop.edited("n * 2", "n * n")
    settings = edited["environments/dev.yaml"].replace("environment: dev", "environment: test")
    await shop.api.site.apply_files(edited | {"environments/test.yaml": settings}, "test")
    full = await shop.replay(files=edited, actor=user("designer", "dev"))
    assert len(full["examples"]) == 2
    for actor in (user("deployer"), replace(user("designer"), kind=ActorKind.HUB)):
        result = await shop.replay(from_environment="test", actor=actor)
        assert result["summary"] == "4 executions: 2 the same, 2 differ"
        assert (result["examples"], result["fields"], result["digest"]) == ([], [], full["digest"])
    version = full["candidate"]["version"]
    case = {"action": "replay_test_case", "execution": full["examples"][0]["execution"]}
    for body in (
        {"files": edited},
        {"version": version, "reads": True},
        {"version": version} | case,
    ):
        with pytest.raises(Denied):
            await shop.page(actor=user("deployer"), **body)


WATCH = """\
molecule: 2
process: job
trigger: {type: file.watch, connection: disk, pattern: '*.csv', stable_for: 0s, schema: row,
  if_same_name: newest, after: {completed: {move: done/}, failed: {move: failed/}}}
options: {track: {order: id}}
steps:
  - {id: name, type: lookup, table: countries, by: country, set: {name: name}}
  - {id: price, type: map, to: {id: id, total: id * 2}}
  - {id: store, type: sql.upsert, connection: db, table: orders, match: [id]}
"""
ROW = "fields: {id: integer, country: {type: text}}"


async def test_one_row_of_a_watched_file_is_found_and_saved(shop):
    await shop.start(WATCH, {"schemas/row.yaml": ROW}, "triggers: {job: on}")
    lines = "".join(f"{at},{'FR' if at == 2222 else 'DE'}\n" for at in range(2_300))
    (shop.folder / "a.csv").write_text(f"id,country\n{lines}")
    await shop.working.poll()
    await shop.working.settle()
    assert shop.sql("SELECT count(*) FROM orders") == [(2_300,)]
    assert (await shop.replay(files=shop.files))["summary"] == "1 execution: 1 the same"
    for old, new, outcome in (
        ("id * 2", "'id = 2222 ? 0 : id * 2'", "different"),
        ("FR,France\n", "", "failing"),
        ("type: text", "type: text, enum: [DE]", "failing"),
    ):
        files = shop.edited(old, new)
        (example,) = (await shop.replay(files=files))["examples"]
        keys = {"file": "a.csv", "order": "2222"}
        assert (example["outcome"], example["keys"]) == (outcome, keys)
        case = await shop.page("replay_test_case", files=files, execution=example["execution"])
        assert case["case"]["input"] == [{"id": 2222, "country": "FR"}]
    changed = await shop.replay(files=shop.edited("*.csv", "*.txt"))
    assert (changed["verdict"], reasons(changed)) == ("incomplete", {"trigger_changed": 1})


async def test_every_row_of_a_table_replacement_is_compared(shop):
    process = ORDERS.replace("sql.upsert", "sql.replace").replace(", match: [id]", "")
    await shop.start(process.replace("steps:", "steps:\n  - {id: each, type: split, path: rows}"))
    await shop.run({"rows": [{"id": at, "n": 1, "country": "DE"} for at in range(1_100)]})
    assert shop.sql("SELECT count(*) FROM orders") == [(1_100,)]
    (example,) = (await shop.replay(files=shop.edited("n * 2", "'id = 7 ? 0 : 2'")))["examples"]
    first = example["differences"][0]
    assert (example["outcome"], first["step"], first["after"]) == ("different", "store", "0")


INVOICES = """\
molecule: 2
process: job
steps:
  - {id: invoices, type: split, path: rows}
  - id: all
    type: transaction
    connection: db
    steps:
      - {id: head, type: sql.insert, table: orders, values: {total: n}, returning: id,
         output: {into: saved}}
      - {id: line, type: sql.insert, table: lines, values: {head: saved.id, qty: n * 2}}
"""


async def test_the_writes_inside_a_transaction_are_compared(shop):
    shop.sql("CREATE TABLE lines (head, qty)")
    await shop.start(INVOICES)
    await shop.run({"rows": [{"n": 2}, {"n": 3}]})
    assert (await shop.replay(files=shop.edited("n * 2", "n + n")))["verdict"] == "same"
    (example,) = (await shop.replay(files=shop.edited("n * 2", "n * n")))["examples"]
    assert [(x["step"], x["after"]) for x in example["differences"]] == [("all/line", "9")]
    deciding = await shop.replay(files=shop.edited("id: line,", "id: line, when: saved.id != 1,"))
    assert deciding["verdict"] == "incomplete"
    assert shop.sql("SELECT * FROM lines") == [(1, 4), (2, 6)]


PULL = """\
molecule: 2
process: job
trigger: {type: schedule, cron: '0 * * * *'}
steps:
  - {id: read, type: sql.query, connection: db, statement: SELECT * FROM source, cursor: id}
  - {id: price, type: map, to: {id: id, total: id * 2}}
  - {id: store, type: sql.upsert, connection: db, table: orders, match: [id]}
"""


async def test_a_pull_reads_once_with_consent_and_keeps_its_cursor(shop):
    shop.sql("CREATE TABLE source (id INTEGER PRIMARY KEY)")
    shop.sql(f"INSERT INTO source VALUES {','.join(f'({at})' for at in range(1_200))}")
    await shop.start(PULL)
    await shop.run({}, {})
    shop.sql("INSERT INTO source VALUES (5000)")
    edited = shop.edited("id * 2", "'id = 7 ? 0 : id * 2'")
    refused = await shop.replay(files=edited)
    assert (refused["reads"], reasons(refused)) == (0, {"needs_read": 2})
    result = await shop.replay(files=edited, reads=True)
    assert (result["reads"], reasons(result)) == (1, {"already_read": 1})
    changes = result["examples"][0]["differences"]
    assert [(one["step"], one["after"]) for one in changes] == [("store", "0")]
    shop.sql("DELETE FROM orders")
    await shop.run({})
    assert shop.sql("SELECT id FROM orders") == [(5000,)]  # From the last real run on.


CALLS = """\
molecule: 2
process: job
steps:
  - {id: ask, type: http.request, connection: api, path: '/rates/${id}', output: {into: rate}}
  - {id: post, type: http.request, connection: api, method: POST, path: /a,
     body: {x: '${n + 0}'}, output: replace}
  - {id: price, type: map, to: {id: n, total: n * 2}}
  - {id: store, type: sql.upsert, connection: db, table: orders, match: [id]}
"""


@pytest.mark.parametrize("recording", ["on", "off"])
async def test_a_response_is_recorded_or_else_never_assumed(shop, recording):
    methods = []

    async def respond(reader, writer):
        methods.append((await reader.readuntil(b"\r\n\r\n")).split()[0])
        if methods[-1] == b"POST":
            await reader.readuntil(b"}")
        writer.write(b'HTTP/1.0 200 OK\r\ncontent-type: application/json\r\n\r\n{"n": 5}')
        writer.close()

    async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
        await shop.start(
            CALLS,
            {"connections/api.yaml": "connection: api\nconnector: http\n"},
            f"record_documents: {recording}",
            f"  api: {{base_url: 'http://127.0.0.1:{server.sockets[0].getsockname()[1]}'}}",
        )
        (execution,) = await shop.run(INPUTS[1])
        methods.clear()
        edited = shop.edited("n * 2", "n * 3")
        later = await shop.replay(files=edited, reads=True)
        earlier = await shop.replay(files=shop.edited("n + 0", "n + 1"), reads=True)
        pure = await shop.replay(files=shop.edited("POST,", "POST, effect: pure,"), reads=True)
    assert earlier["summary"] == "1 execution: 1 differs in `x`"
    if recording == "off":
        assert reasons(later) == reasons(pure) == {"needs_response": 1}
        assert methods == [b"GET"] * 3
    else:
        assert (later["examples"][0]["differences"][0]["after"], methods) == ("15", [])
        case = await shop.page("replay_test_case", files=edited, execution=execution)
        assert not case["assumed"]
        assert not await problems(shop.files, case)
        assert await problems(edited, case)


XML = """\
molecule: 2
process: job
trigger: {type: http.listen, path: /orders, reply: accepted}
steps:
  - {id: shape, type: call, process: shape}
  - {id: save, type: file.write, connection: disk, path: '${$execution.id}.xml',
     format: xml, schema: order}
"""
XML_FILES = {
    "processes/shape.yaml": "molecule: 2\nprocess: shape\ntrigger: {type: called}\n"
    "steps: [{id: sku, type: map, to: {sku: code}}]\n",
    "schemas/order.yaml": "xsd: order.xsd",
    "schemas/order.xsd": """<schema xmlns="http://www.w3.org/2001/XMLSchema"><element name="order">
<complexType><sequence><element name="sku"><simpleType><restriction base="string">
<maxLength value="5"/></restriction></simpleType></element></sequence></complexType>
</element></schema>""",
}


async def test_called_processes_schemas_and_settings_are_covered(shop):
    await shop.start(XML, XML_FILES)
    await shop.run({"code": "A"}, {"code": "ABCDE"})
    prefixed = await shop.replay(files=shop.edited("sku: code", "sku: '\"X\" & code'"))
    assert prefixed["summary"] == "2 executions: 1 differs in `order.sku`, 1 would now fail"
    shorter = await shop.replay(files=shop.edited('value="5"', 'value="4"'))
    assert shorter["summary"] == "2 executions: 1 the same, 1 would now fail"
    await shop.start(ORDERS)
    await shop.run(INPUTS[0])
    lenient = await shop.replay(files=shop.edited("match: [id]", "match: [id], rounding: allow"))
    assert {"field": "(setting rounding)", "count": 1} in lenient["fields"]


async def test_the_node_gets_a_verdict_only_for_a_finished_replay(shop):
    await shop.start()
    await shop.run(*INPUTS)
    replays = shop.working.gateway.service._actions.handlers["replay"].method.__self__
    active = await replays.candidates.active("dev", "job")
    edited = Side(active.package.replace(b"n * 2", b"n * n"), active.settings)
    comparison = Comparison("dev", "job", active, edited)
    for within_s, verdict in ((600, "different"), (0, "incomplete")):
        result = await replays.verdict(comparison, within_s=within_s, window_ms=2**50)
        assert (result["verdict"], result["examples"]) == (verdict, [])
