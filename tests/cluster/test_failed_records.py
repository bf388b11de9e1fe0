"""A failure names its record, and its rows add up, on a real node with PostgreSQL."""

import csv
import io
import json
from dataclasses import dataclass
from pathlib import Path

import aiohttp
import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestServer as Server

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import Layout
from tests.bench import servers
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.peer.client import Call
from tests.components import postgresql_server

pytestmark = [pytest.mark.slow, pytest.mark.server, pytest.mark.asyncio(loop_scope="session")]

TABLES = (
    "CREATE TABLE watched (id integer PRIMARY KEY, name text, price numeric CHECK (price >= 0))",
    "CREATE TABLE listed (LIKE watched INCLUDING ALL)",
    "CREATE TABLE orders (id integer PRIMARY KEY, ship_to text NOT NULL, total numeric(8,2))",
    "CREATE TABLE lines (parent integer, sku text NOT NULL, price numeric, UNIQUE (parent, sku))",
)
REFUSED = (200, 500, 1500)
UNREADABLE = {
    100: '100;"Smith; J.";many',
    300: "300;Smith; J.;1,5",
    400: "400;Ada",
    1600: "1600;Bo;1,5x",
}
CSV = {"format": "csv", "layout": {"kinds": {"id": "integer", "price": "decimal"}}}
ORDER = {"number": 1, "customer": {"address": "Elm St"}, "amount": 5, "items": []}


def upsert(table, *match):
    target = {"connection": "db", "table": table, "match": match or ["id"]}
    return {"id": table, "type": "sql.upsert", **target}


def mapping(name, **to):
    return {"id": name, "type": "map", "partial": False, "to": to}


def listener(path, *steps, **trigger):
    return {"trigger": {"type": "http.listen", "path": f"/{path}", **trigger}, "steps": steps}


def definitions():
    after = {"completed": {"move": "done/"}, "failed": {"move": "failed/"}}
    watch = {"type": "file.watch", "connection": "files", "pattern": "watched.csv", "after": after}
    read = {"id": "read", "type": "file.read", "connection": "files", "path": "listed.csv"}
    row = mapping("row", id="number", ship_to="customer.address", total="amount")
    lines = [
        {"id": "each", "type": "split", "path": "items"},
        mapping("line", parent="$parent.number", sku="code", price="price * 1"),
        upsert("lines", "parent", "sku"),
    ]
    header = [row, upsert("orders")]
    values = {"id": "number", "ship_to": "customer.address"}
    whole = [upsert("orders") | {"values": values, "partial": False}, *lines]
    rule = {"name": "the secret limit", "that": "amount > 0"}
    pay = {"id": "pay", "type": "http.request", "connection": "bank", "method": "POST"}
    processes = {
        "watched": {
            "trigger": watch | CSV | {"stable_for": "100ms", "every": "100ms"},
            "options": {"track": {"order": "id"}},
            "steps": [upsert("watched")],
        },
        "listed": {
            "trigger": {"type": "manual"},
            "options": {"track": {"order": "id"}},
            "steps": [read | CSV | {"on_error": "dead_letter"}, upsert("listed")],
        },
        "pays": {
            "trigger": {"type": "manual"},
            "steps": [
                {"id": "each", "type": "split", "path": "invoices"},
                pay | {"path": "/pay", "once_per": {"invoice": "number"}},
            ],
        },
        "order": listener("order", *header),
        "declared": listener("declared", *header, responses={"422": {"required": ["why"]}}),
        "lines": listener("lines", *lines),
        "whole": listener(
            "whole", {"id": "all", "type": "transaction", "connection": "db", "steps": whole}
        ),
        "misspelled": listener(
            "misspelled", mapping("row", id="number", ship_to="customer.adress"), upsert("orders")
        ),
        "computed": listener(
            "computed", mapping("row", id="number", ship_to="null", total="'x'"), upsert("orders")
        ),
        "checked": listener("checked", {"id": "check", "type": "validate", "rules": [rule]}),
        "promised": listener("promised", *header, schema={"required": ["number"]}),
        "unmapped": listener("unmapped", upsert("orders")),
    }
    common = {"molecule": 2, "owner": "tests@example.com"}
    return {name: json.dumps(common | {"process": name} | one) for name, one in processes.items()}


@dataclass
class Lab:
    site: BenchCluster
    database: postgresql_server.Server
    folder: Path
    session: aiohttp.ClientSession

    @property
    def node(self):
        return next(iter(self.site.nodes))

    async def get(self, path, **query):
        return await self.site.send("GET", self.node, path, fresh="true", **query)

    async def items(self, path, **query):
        return (await self.get(path, **query))["items"]

    async def submit(self, process, document):
        body = {"process": process, "environment": servers.ENVIRONMENT, "input": document}
        await self.site.post(self.node, "/executions", body)

    async def settled(self, process, count=1):
        async def look():
            items = await self.items("/executions", process=process)
            states = {one["state"] for one in items}
            return items if len(items) == count and not states & {"PENDING", "ASSIGNED"} else None

        return await poll_until(look, what=f"the executions of {process}", within_s=60)

    async def redrive(self, dead_letter, document):
        path = f"/deadletters/{dead_letter}/redrive"
        return await self.site.post(self.node, path, {"document": document})


async def hang_up(request):
    request.transport.close()
    return web.Response()


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def lab(tmp_path_factory):
    folder, bank = tmp_path_factory.mktemp("files"), web.Application()
    bank.add_routes([web.post("/pay", hang_up)])
    async with (
        postgresql_server.running() as database,
        BenchCluster(tmp_path_factory.mktemp("failed"), Layout(nodes=1)) as site,
        Server(bank) as server,
    ):
        await database.run(*TABLES)
        password = servers.password_file(database.folder, postgresql_server.PASSWORD)
        settings = {
            "db": {"url": database.url, "password": password, "tls": "off"},
            "files": {"root": str(folder)},
            "bank": {"base_url": str(server.make_url(""))},
        }
        connectors = {"db": "sql", "files": "file", "bank": "http"}
        await servers.apply(site, definitions(), connectors, settings)
        files = site.local.files
        call = Call([], {}, [], {"authorization": f"Bearer {files.token}"}, str(files.ca))
        async with call.session() as session:
            yield Lab(site, database, folder, session)


@pytest.mark.parametrize("process", ["watched", "listed"])
async def test_the_bad_rows_of_a_file_are_counted_named_and_corrected(lab, process):
    rows = (
        UNREADABLE.get(n) or f"{n};Name {n};{'-' * (n in REFUSED)}1.234,5" for n in range(1, 2_001)
    )
    (lab.folder / f"{process}.csv").write_text("\n".join(["id;name;price", *rows, ""]))
    if process == "listed":
        await lab.submit(process, {})
    (load,) = await lab.settled(process)
    path = f"/executions/{load['id']}"

    progress = (await lab.get(f"{path}/progress"))["progress"]
    assert [progress[x] for x in ("read", "written", "left_out", "rejected")] == [2000, 1993, 0, 7]
    totals = (await lab.get(f"{path}/balance"))["totals"]
    assert [totals[name] for name in ("read", "delivered", "rejected")] == [2000, 1993, 7]
    numbers = sorted([*REFUSED, *UNREADABLE])
    listed = await lab.items("/deadletters", execution=load["id"])
    assert {one["record"] for one in listed} == {f"order {n}" for n in numbers}
    for key, found in [("500", 1), ("order: 300", 1), ("order 400", 1), ("1", 0)]:
        assert len(await lab.items("/deadletters", process=process, key=key)) == found, key

    file = await lab.site.get(lab.node, f"/api/v1{path}/rejected-rows")
    sheet = list(csv.DictReader(io.StringIO(file.content.decode("utf-8-sig"))))
    assert [(int(one["record_number"]), int(one["id"])) for one in sheet] == [
        (n, n) for n in numbers
    ]
    ids = {int(one["id"]): one["dead_letter"] for one in sheet}
    (document,) = (await lab.get(f"/deadletters/{ids[300]}"))["documents"]
    cells = document["properties"]["cells"]
    assert list(cells.items()) == [
        ("id", "300"),
        ("name", "Smith"),
        ("price", " J."),
        ("(column 4)", "1,5"),
    ]

    for wrong, reason in [
        (cells | {"price": "1.5"}, "is under no header"),
        ("300;Smith;many", "expected a number"),
        ("300;Smith", "one cell for each column"),
    ]:
        with pytest.raises(Disturbed, match=reason):
            await lab.redrive(ids[300], wrong)
    corrections = {
        100: '100;"Smith; J.";7',
        300: cells | {"name": "Smith; J.", "price": "7", "(column 4)": ""},
        400: {"id": "400", "name": "Smith; J.", "price": "7"},
    }
    for n in numbers:
        await lab.redrive(ids[n], corrections.get(n, {"id": n, "name": "Smith; J.", "price": 7}))
    executions = await lab.settled(process, 8)
    repairs = [one for one in executions if one["id"] != load["id"]]
    assert sorted(int(one["track"]["order"]) for one in repairs) == numbers
    (stored,) = await lab.database.run(
        f"SELECT id FROM {process} WHERE name = 'Smith; J.' AND price = 7 ORDER BY id"
    )
    assert [row[0] for row in stored] == numbers
    days = [one["totals"] for one in await lab.items("/balances", process=process)]
    sums = [sum(one[x] for one in days) for x in ("read", "redriven", "delivered", "rejected")]
    assert sums == [2000, 7, 2000, 7]
    for text in ("order: 500", "order 500"):
        found = await lab.items("/executions", process=process, q=text)
        assert {one["track"].get("order") for one in found if one["id"] != load["id"]} == {"500"}


async def test_each_effect_in_doubt_names_its_record(lab):
    await lab.submit("pays", {"invoices": [{"number": "A-1"}, {"number": "A-2"}]})

    async def look():
        return await lab.items("/executions", process="pays", state="IN_DOUBT") or None

    (listed,) = await poll_until(look, what="two doubts", within_s=60)
    for view in (listed, await lab.get(f"/executions/{listed['id']}")):
        names = {one["document"]: one["record"] for one in view["doubts"]}
        assert names == {"0.0": "invoice A-1", "0.1": "invoice A-2"}


ITEM = {"code": "TEA", "price": 2}


@pytest.mark.parametrize(
    ("path", "body", "field"),
    [
        ("order", ORDER | {"customer": {"name": "Ada"}}, "customer.address"),
        ("order", ORDER | {"customer": {"address": None}}, "customer.address"),
        ("order", ORDER | {"amount": "five"}, "amount"),
        ("declared", ORDER | {"amount": "five"}, "amount"),
        ("lines", ORDER | {"items": [ITEM, {"code": "CUP", "price": "two"}]}, "items[1].price"),
        ("whole", ORDER | {"items": [ITEM, {"code": "CUP", "price": "two"}]}, "items[1].price"),
        ("whole", ORDER | {"items": [ITEM, {"price": 2}]}, "items[1].code"),
        ("whole", ORDER | {"customer": {}}, "customer.address"),
        ("checked", ORDER | {"amount": -1}, "amount"),
        ("unmapped", {"id": 1, "ship_to": None}, "ship_to"),
        # The process or the table may be at fault.
        ("order", ORDER | {"amount": 1_000_000_000}, None),
        ("order", ORDER | {"amount": "5,50"}, None),
        ("misspelled", ORDER, None),
        ("promised", ORDER | {"customer": {}}, None),
        ("computed", ORDER, None),
        ("unmapped", {"id": 1}, None),
    ],
)
async def test_a_caller_gets_422_only_for_a_value_of_its_own(lab, path, body, field):
    url = f"{lab.site.nodes[lab.node].url}/in/{servers.ENVIRONMENT}/{path}"
    async with lab.session.post(url, json=body) as response:
        problem = await response.json(content_type=None)
    view = await lab.get(f"/executions/{problem['execution']}")
    assert (response.status, problem.get("field")) == (422 if field else 502, field), view["error"]
    assert view["state"] == "FAILED"
    assert path == "unmapped" or not {"ship_to", "total", "numeric", "secret"} & set(
        problem["detail"].split()
    )
