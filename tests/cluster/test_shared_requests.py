"""Concurrent requests to a real node get what they would get one at a time, and share its work."""

import asyncio
import contextlib
import json
import random
import re
from collections import Counter
from dataclasses import dataclass, field

import aiohttp
import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import Layout
from tests.bench import servers
from tests.bench.bench_cluster import BenchCluster
from tests.bench.peer.client import Call
from tests.components import postgresql_server

pytestmark = [pytest.mark.slow, pytest.mark.server]

CALLERS = 24
SCHEMA = """
CREATE TABLE customers AS SELECT n AS id, 'name ' || n AS name, (n / 8.0)::numeric(10,2) AS credit,
  n % 5 AS region, date '2026-01-01' + n AS since FROM generate_series(0, 39) AS n;
CREATE TABLE together (id integer PRIMARY KEY, who text,
  total integer CHECK (total >= 0), version integer);
CREATE TABLE alone (LIKE together INCLUDING ALL);
"""
SEEN = {
    "client": "$trigger.caller.client",
    "tag": "$trigger.headers.`x-tag`",
    "query": "$trigger.query.q",
}


def query(statement, **more):
    find = {"id": "find", "type": "sql.query", "connection": "db", "statement": statement}
    return find | {"parameters": {"id": "$trigger.path.id"}} | more


BY_ID = "SELECT id, name, credit, since FROM customers WHERE id = :id"
ECHO = {"id": "echo", "type": "map", "to": {"id": "id", "credit": "credit", **SEEN}}
READS = {
    "one": ({"result": "one"}, [query(BY_ID)]),
    "echo": ({"result": "one"}, [query(BY_ID), ECHO]),
    "strict": ({}, [query(BY_ID, rows="one")]),
    "divides": (
        {"result": "one"},
        [query("SELECT 100 / (id % 7) AS part FROM customers WHERE id = :id")],
    ),
    "list": (
        {"result": "list"},
        [
            query("SELECT id, credit FROM customers WHERE region = :id % 7"),
            {"id": "some", "type": "filter", "if": "id > $trigger.path.id"},
        ],
    ),
    "responds": (
        {},
        [
            query(BY_ID),
            {"id": "note", "type": "log", "message": "found ${name}"},
            {"id": "reply", "type": "respond", "status": 201, "body": "${name} ${credit}"},
        ],
    ),
    "decides": (
        {},
        [
            {
                "id": "check",
                "type": "decision",
                "if": "$trigger.path.id % 9 = 0",
                "then": [
                    {
                        "id": "refuse",
                        "type": "respond",
                        "status": 422,
                        "body": "not ${$trigger.path.id}",
                    },
                    {"id": "end", "type": "stop", "what": "path"},
                ],
            },
            query(BY_ID),
            {"id": "odd", "type": "log", "message": "odd ${id}", "when": "id % 2 = 1"},
            {
                "id": "judge",
                "type": "decision",
                "if": "id % 10 = 3",
                "then": [{"id": "gone", "type": "respond", "status": 404, "body": "gone"}],
                "else": [ECHO],
            },
        ],
    ),
    "computes": ({}, [{"id": "echo", "type": "map", "to": {"id": "$trigger.path.id", **SEEN}}]),
}


def webhook(table, **trigger):
    to = {"id": "id", "who": "$trigger.headers.`x-tag`", "total": "total * 1", "version": "version"}
    save = {"id": "save", "type": "sql.upsert", "connection": "db", "table": table, "match": ["id"]}
    return {
        "trigger": {"type": "http.listen", **trigger},
        "steps": [
            {"id": "row", "type": "map", "partial": False, "to": to},
            save | {"source_version": "version"},
        ],
    }


def guide(table):
    """Return a webhook that creates its table, tracks its key, deletes or upserts, and responds."""
    target = {"connection": "db", "table": table, "match": ["id"]}
    keep = [
        {"id": "row", "type": "map", "partial": False, "to": {"id": "id", "total": "total"}},
        {"id": "save", "type": "sql.upsert", "create": True, **target},
    ]
    return {
        "trigger": {"type": "http.listen", "path": f"/{table}"},
        "options": {"track": {table: "id"}},
        "steps": [
            {
                "id": "choose",
                "type": "decision",
                "if": "deleted",
                "then": [{"id": "drop", "type": "sql.delete", **target}],
                "else": keep,
            },
            {"id": "reply", "type": "respond", "status": 201, "body": {"stored": "${id}"}},
        ],
    }


def definitions():
    processes = {}
    for name, (trigger, steps) in READS.items():
        for durability in ("durable", "volatile"):
            listen = {"type": "http.listen", "method": "GET", "parameters": {"id": "integer"}}
            processes[f"{name}-{durability}"] = {
                "trigger": listen | trigger | {"path": f"/{name}-{durability}/{{id}}"},
                "options": {"durability": durability}
                | (
                    {"track": {"customer": "id"}}
                    if (name, durability) == ("echo", "durable")
                    else {}
                ),
                "steps": steps,
            }
    for table in ("together", "alone"):
        processes[table] = webhook(table, path=f"/{table}")
        save = {"id": "save", "type": "sql.upsert", "connection": "db", "match": ["id"]}
        processes[f"fields-{table}"] = {
            "trigger": {"type": "http.listen", "path": f"/fields-{table}"},
            "steps": [save | {"table": table}],
        }
        processes[f"guide-{table}"] = guide(f"guide_{table}")
    processes["accepted"] = webhook("together", path="/accepted", reply="accepted", dedup="event")
    header = {"molecule": 2, "owner": "tests@example.com"}
    return {name: json.dumps(header | {"process": name} | one) for name, one in processes.items()}


@dataclass
class Request:
    path: str
    body: dict | None = None
    headers: dict = field(default_factory=dict)


@dataclass
class Response:
    status: int
    body: str
    execution: str = field(compare=False)
    is_repeat: bool = field(compare=False)


class Lab:
    def __init__(self, site, database, session):
        self.site, self.database, self._session = site, database, session
        self.node, *_ = site.nodes

    async def send(self, request):
        url = f"{self.site.nodes[self.node].url}/in/{servers.ENVIRONMENT}/{request.path}"
        method = "GET" if request.body is None else "POST"
        async with self._session.request(
            method, url, json=request.body, headers=request.headers
        ) as got:
            text = await got.text()
        if got.content_type == "application/problem+json":
            problem = json.loads(text)
            text = json.dumps([problem.get(name) for name in ("code", "error_code", "field")])
        execution, is_repeat = (
            got.headers.get("molecule-execution"),
            "molecule-repeated-key" in got.headers,
        )
        return Response(got.status, text, execution, is_repeat)

    async def send_all(self, requests, callers=CALLERS, send=None):
        responses, waiting = [None] * len(requests), iter(enumerate(requests))

        async def caller():
            for number, request in waiting:
                responses[number] = await (send or self.send)(request)

        await asyncio.gather(*(caller() for _ in range(callers)))
        return responses

    async def read(self, execution, part=""):
        return await self.site.send("GET", self.node, f"/executions/{execution}{part}")

    async def steps(self, execution):
        events = (await self.read(execution, "/timeline"))["items"]
        return [one["facts"] for one in events if one["kind"] == "step"]

    async def was_shared(self, execution):
        return any("shared by" in one.get("detail", "") for one in await self.steps(execution))

    async def record(self, execution):
        """Return what an operator sees of an execution, without its IDs and times."""
        view, steps = await self.read(execution), await self.steps(execution)
        balance = json.dumps(await self.read(execution, "/balance"))
        return (
            [view[name] for name in ("state", "error_code", "step", "actor", "attempts")],
            list(view["track"].values()),
            [(one["step"], one["documents_in"], one["documents_out"]) for one in steps],
            [one["detail"] for one in steps if one["type"] == "log"],
            re.sub(rf'{execution}|together|alone|_ms": \d+', "", balance),
        )

    async def rows(self, table):
        return (await self.database.run(f"SELECT * FROM {table} ORDER BY id"))[0]


@contextlib.asynccontextmanager
async def started(folder, nodes):
    async with (
        postgresql_server.running() as database,
        BenchCluster(folder, Layout(nodes=nodes)) as site,
    ):
        await database.run(*SCHEMA.strip().split(";\n"))
        password = servers.password_file(database.folder, postgresql_server.PASSWORD)
        reach = {"url": database.url, "password": password, "tls": "off"}
        await servers.apply(site, definitions(), {"db": "sql"}, {"db": reach})
        files = site.local.files
        call = Call([], {}, [], {"authorization": f"Bearer {files.token}"}, str(files.ca))
        async with call.session() as session:
            lab = Lab(site, database, session)
            await lab.send_all([Request("one-durable/1")] * 8, callers=4)
            yield lab


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def running(tmp_path_factory):
    async with started(tmp_path_factory.mktemp("shared"), nodes=1) as lab:
        yield lab


@pytest_asyncio.fixture(loop_scope="session")
async def lab(running):
    await running.database.run("TRUNCATE together, alone")
    return running


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def tokens(running):
    """The headers of two callers that may submit, of one that may not, and of an unknown one."""
    roles = {"acme": "webhook.caller", "globex": "webhook.caller", "reader": "viewer"}
    secrets = ["mol_unknown"]
    for name, role in roles.items():
        body = {"name": name, "role": role, "environment": servers.ENVIRONMENT}
        secrets.append((await running.site.post(running.node, "/tokens", body))["token"])
    return [{"authorization": f"Bearer {secret}"} for secret in secrets]


@pytest.mark.parametrize("durability", ["durable", "volatile"])
@pytest.mark.parametrize("name", READS)
async def test_reads_get_the_same_responses_and_records(lab, tokens, name, durability):
    chance, requests = random.Random(name), []
    for number in range(120):
        id_ = "seven" if chance.random() < 0.04 else chance.randrange(44)
        headers = {"x-tag": f"tag {number}", **chance.choices(tokens, (1, 12, 12, 1))[0]}
        requests.append(Request(f"{name}-{durability}/{id_}?q={number}", headers=headers))
    together, alone = await lab.send_all(requests), await lab.send_all(requests, callers=1)
    assert together == alone
    assert {400, 401, 403} & {one.status for one in together}
    stored = [pair for pair in zip(together, alone, strict=True) if pair[0].execution]
    assert len({one.execution for one, _ in stored}) == len(stored)
    if durability == "durable":
        for one, other in stored[::6]:
            assert await lab.record(one.execution) == await lab.record(other.execution)
        assert any([await lab.was_shared(one.execution) for one, _ in stored[::3]])
        assert not await lab.was_shared(stored[-1][1].execution)


def events(seed, count):
    """Return events with repeated records, late versions, refused rows and unreadable totals."""
    chance = random.Random(seed)
    totals = chance.choices([5, -1, "five"], (30, 1, 1), k=count)
    versions = chance.sample(range(count), count)
    return [
        {"id": chance.randrange(count // 2), "total": total, "version": version}
        for total, version in zip(totals, versions, strict=True)
    ]


def posts(path, bodies):
    return [Request(path, one, {"x-tag": f"tag {one['version']}"}) for one in bodies]


@pytest.mark.parametrize("seed", range(3))
async def test_webhooks_leave_the_same_table(lab, seed):
    # A late event is not checked against the constraints, so only a new record may be refused.
    bodies = [
        one | {"id": 1_000 + n} if one["total"] == -1 else one
        for n, one in enumerate(events(seed, 160))
    ]
    together = await lab.send_all(posts("together", bodies))
    alone = await lab.send_all(posts("alone", bodies), callers=1)
    assert together == alone
    assert {one.status for one in together} == {200, 422, 502}
    assert await lab.rows("together") == await lab.rows("alone")
    assert any([await lab.was_shared(one.execution) for one in together[::3]])


async def test_each_webhook_has_the_record_that_it_has_alone(lab):
    bodies = [{"id": n, "total": -1 if n % 20 == 9 else n, "version": n} for n in range(60)]
    together = await lab.send_all(posts("together", bodies))
    alone = await lab.send_all(posts("alone", bodies), callers=1)
    for one, other in zip(together, alone, strict=True):
        assert await lab.record(one.execution) == await lab.record(other.execution)
    assert any([await lab.was_shared(one.execution) for one in together])


async def test_a_tracked_webhook_that_creates_and_widens_its_table(lab):
    totals = [n if n < 50 else n + 0.5 for n in range(90)]
    bodies = [
        {"id": n, "total": total, "version": n, "deleted": False} for n, total in enumerate(totals)
    ]
    later = [one | {"deleted": one["id"] % 3 == 0, "total": 1} for one in bodies[:45]]
    responses, found = {}, {}
    for table, callers in (("guide_together", CALLERS), ("guide_alone", 1)):
        await lab.send(
            posts(table, bodies)[0]
        )  # A missing table would stop the sharing for a time.
        responses[table] = [
            one
            for part in (bodies, later)
            for one in await lab.send_all(posts(table, part), callers)
        ]
        searches = [
            await lab.site.send("GET", lab.node, "/records", **{f"track.{table}": str(n)})
            for n in (3, 20, 40, 80)
        ]
        found[table] = re.sub(
            r'together|alone|"e[0-9a-z]{10,}"|_ms": \d+|"[0-9a-f]{64}"', "", json.dumps(searches)
        )
    together, alone = responses.values()
    assert together == alone
    assert await lab.rows("guide_together") == await lab.rows("guide_alone")
    assert "delivered" in found["guide_alone"]
    assert found["guide_together"] == found["guide_alone"]
    for one, other in zip(together[::5], alone[::5], strict=True):
        assert await lab.record(one.execution) == await lab.record(other.execution)
    assert any([await lab.was_shared(one.execution) for one in together[-30:]])


async def test_each_request_changes_only_the_fields_that_it_has(lab):
    chance, fields = random.Random(1), {"who": "new", "total": 2, "version": None, "unknown": 1}
    bodies = [
        {"id": n}
        | {
            name: value
            for name, value in fields.items()
            if chance.random() < (0.03 if name == "unknown" else 0.6)
        }
        for n in range(120)
    ]
    responses = {}
    for table, callers in (("together", CALLERS), ("alone", 1)):
        await lab.database.run(
            f"INSERT INTO {table} SELECT n, 'old', 1, 1 FROM generate_series(0, 119, 2) n"
        )
        responses[table] = await lab.send_all(
            [Request(f"fields-{table}", one) for one in bodies], callers
        )
    assert responses["together"] == responses["alone"]
    assert await lab.rows("together") == await lab.rows("alone")
    assert any([await lab.was_shared(one.execution) for one in responses["together"][::3]])


async def test_each_late_event_is_counted_in_its_own_balance(lab):
    await lab.database.run(
        "INSERT INTO together SELECT n, '', 0, 99 FROM generate_series(0, 59, 4) n"
    )
    responses = await lab.send_all(
        posts("together", [{"id": n, "total": n, "version": n} for n in range(60)])
    )
    for n, one in enumerate(responses):
        totals = +Counter((await lab.read(one.execution, "/balance"))["totals"])
        assert totals == {"executions": 1, "read": 1, "delivered" if n % 4 else "filtered": 1}
    assert any([await lab.was_shared(one.execution) for one in responses[::4]])


@pytest.mark.parametrize("path", ["together", "echo-durable/{}"])
async def test_a_key_that_is_repeated_inside_a_group_runs_once(lab, path):
    def request(number, key):
        body = {"id": number, "total": 1, "version": 1} if path == "together" else None
        return Request(path.format(number), body, {"idempotency-key": f"{path[:4]}-{key}"})

    triples = [(request(n, n), request(n, n), request(n + 1, n)) for n in range(30)]
    responses = await lab.send_all([one for triple in triples for one in triple])
    for at in range(0, len(responses), 3):
        first, second, other = own = responses[at : at + 3]
        assert (first.status, other.status) in ((200, 409), (409, 200))
        assert (first, first.execution) == (second, second.execution)
        assert sum(one.status == 200 and not one.is_repeat for one in own) == 1


async def test_accepted_requests_can_be_looked_up_at_once_and_resent(lab):
    bodies = [{"event": n // 2, "id": n // 2, "total": 1, "version": 1} for n in range(120)]

    async def send(request):
        response = await lab.send(request)
        assert (response.status, (await lab.read(response.execution))["process"]) == (
            202,
            "accepted",
        )
        return response

    responses = await lab.send_all(posts("accepted", bodies), send=send)
    assert [one.execution for one in responses[::2]] == [one.execution for one in responses[1::2]]
    await lab.site.until_calm()
    assert [row[0] for row in await lab.rows("together")] == list(range(60))


async def test_a_locked_row_holds_up_no_other_request(lab):
    requests = posts("together", [{"id": n, "total": 1, "version": 1} for n in range(CALLERS)])
    async with lab.database.client() as client, client.transaction():
        await client.execute("INSERT INTO together VALUES (12, '', 0, 0)")
        tasks = [asyncio.create_task(lab.send(one)) for one in requests]
        locked = tasks.pop(12)
        assert {one.status for one in await asyncio.gather(*tasks)} == {200}
        assert not locked.done()
    assert (await locked).status == 200
    assert [row[2] for row in await lab.rows("together")] == [1] * CALLERS


@pytest.mark.parametrize("fault", ["worker", "node", "database"])
async def test_a_fault_loses_and_doubles_nothing(lab, fault):
    await send_through(lab, fault)


async def test_the_loss_of_a_leader_loses_and_doubles_nothing(tmp_path):
    async with started(tmp_path, nodes=3) as lab:
        lab.node = await lab.site.leader()
        responses = await send_through(lab, "leader")
        assert any([await lab.was_shared(one.execution) for one in responses[100:200]])


async def send_through(lab, fault):
    bodies = [
        {"event": f"{fault} {n}", "id": n % 100, "total": n, "version": n} for n in range(300)
    ]
    requests = posts("accepted", bodies)

    async def send(request):
        async def attempt():
            try:
                response = await lab.send(request)
            except aiohttp.ClientError:
                return None
            return response if response.status == 202 else None

        if request is requests[150]:
            await inject()
        return await poll_until(attempt, what="the acceptance", within_s=120)

    async def inject():
        if fault == "worker":
            lab.site.kill_role(lab.node, "worker")
        elif fault == "node":
            lab.site.kill(lab.node)
            await lab.site.until_gone(lab.node)
            await lab.site.start(lab.node)
        elif fault == "leader":
            lab.site.kill(lab.node)
            lab.node = next(name for name in lab.site.nodes if name != lab.node)
        else:
            await lab.database.kill()
            await lab.database.start()

    async def is_idle():
        return not await lab.site.open_executions() or None

    before = await lab.site.counts()
    responses = await lab.send_all(requests, send=send)
    await poll_until(is_idle, what="the executions", within_s=180)
    after = await lab.site.counts()
    assert (
        len({one.execution for one in responses}) == after["COMPLETED"] - before["COMPLETED"] == 300
    )
    assert await lab.rows("together") == [(n % 100, f"tag {n}", n, n) for n in range(200, 300)]
    return responses
