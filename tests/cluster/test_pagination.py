"""Pagination continues after throttling and after the death of its node."""

import asyncio
import json
import sqlite3
from collections import Counter
from contextlib import closing

import pytest
from aiohttp import web

from tests.fakes.scripted_http import serving

pytestmark = pytest.mark.asyncio(loop_scope="session")

PAGES, PAGE_SIZE, KILLED_AT = 24, 50, 15
FILES = {
    "connections/list.yaml": "connection: list\nconnector: http\nrate: {limit: 10, per: 1s}\n",
    "processes/export.yaml": """
molecule: 2
process: export
steps:
  - {id: all, type: http.paginate, connection: list, by: page, timeout: 120s}
  - {id: together, type: combine}
""",
}


async def test_pagination_survives_throttling_a_rate_limit_and_the_death_of_its_node(cluster):
    requests, served = [], Counter()
    blocked, killed = asyncio.Event(), asyncio.Event()

    async def respond(request):
        page = int(request.query["page"])
        requests.append(page)
        if len(requests) % 11 == 0:
            return web.Response(status=429, headers={"Retry-After": "1"})
        if page == KILLED_AT:
            blocked.set()
            await killed.wait()
        served[page] += 1
        numbers = range((page - 1) * PAGE_SIZE, min(page, PAGES) * PAGE_SIZE)
        return web.json_response([{"n": n} for n in numbers])

    app = web.Application()
    app.router.add_get("/", respond)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        connections = {"list": {"base_url": f"http://127.0.0.1:{runner.addresses[0][1]}"}}
        environment = json.dumps({"environment": "pages", "connections": connections})
        await cluster.deployed({**FILES, "environments/pages.yaml": environment}, "pages")
        body = {"process": "export", "environment": "pages", "input": {}}
        accepted = await cluster.post("/api/v1/executions", body, key=cluster.name("export"))
        execution = accepted.json()["execution"]
        await asyncio.wait_for(blocked.wait(), 120)
        await cluster.kill((await cluster.show(execution))["node"])
        killed.set()
        await cluster.all_completed([execution], within_s=180)
    finally:
        killed.set()
        await runner.cleanup()
    (result,) = (await cluster.read(f"executions/{execution}/result", wait="30s"))["documents"]
    assert result["value"] == [{"n": n} for n in range(PAGES * PAGE_SIZE)]
    # Numbered pages without a size are read once more, to check that they have not shifted.
    assert served[KILLED_AT] == 3
    # The checkpoints of the pages just before the kill may have been in flight.
    assert [served[page] for page in range(1, 11)] == [2] * 10


COPY = """
molecule: 2
process: %s
steps:
  - {id: read, type: http.paginate, connection: list, by: offset, items: items%s}
  - {id: save, type: sql.replace, connection: store, table: copy}
"""


async def test_a_long_list_that_ends_early_fails(cluster, tmp_path):
    def rows():
        with closing(sqlite3.connect(tmp_path / "store.db")) as database:
            return database.execute("SELECT count(*) FROM copy").fetchone()[0]

    async def run(process):
        body = {"process": process, "environment": "short-lists", "input": {}}
        accepted = await cluster.post("/api/v1/executions", body, key=cluster.name(process))
        execution = accepted.json()["execution"]
        await cluster.read(f"executions/{execution}/result", wait="60s")
        return await cluster.show(execution)

    with closing(sqlite3.connect(tmp_path / "store.db")) as database, database:
        database.execute("CREATE TABLE copy (id INTEGER)")
        database.execute("INSERT INTO copy VALUES (1)")
    async with serving() as server:
        server.answer = lambda request, _body: {
            "items": [{"id": n} for n in range(3_000)[int(request.query["offset"]) :][:1_000]],
            "total": 5_000,
        }
        store = {"url": f"sqlite:///{tmp_path}/store.db"}
        connections = {"list": {"base_url": server.url}, "store": store}
        files = {
            "connections/list.yaml": "connection: list\nconnector: http\n",
            "connections/store.yaml": "connection: store\nconnector: sql\n",
            "processes/declared.yaml": COPY % ("declared", ", total: total"),
            "processes/undeclared.yaml": COPY % ("undeclared", ""),
            "processes/limited.yaml": COPY % ("limited", ", total: 'false'"),
            "environments/short-lists.yaml": json.dumps(
                {"environment": "short-lists", "connections": connections}
            ),
        }
        await cluster.deployed(files, "short-lists")
        for process in ("declared", "undeclared"):
            assert ((await run(process))["state"], rows()) == ("FAILED", 1)
        assert ((await run("limited"))["state"], rows()) == ("COMPLETED", 3_000)
