"""The `everyday-jobs` workload: the CPU time of small jobs on one node, relative to plain scripts.

The database and the API are not counted. Each job must leave the same target as its script.
"""

import asyncio
import contextlib
import http.client
import json
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

import asyncpg
from aiohttp import web

from molecule.cli.local.cluster_folder import Layout
from molecule.component.imported_api import SHIPPED_PROFILES
from tests.bench import machine
from tests.bench.applications import reshaped_files
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.servers import password_file
from tests.components import postgresql_server
from tests.generated.operator.targets import repository
from tests.ports import free_port

NAME: Final = "everyday-jobs"
_CUSTOMERS: Final = 5_000
_PAGE: Final = 100
_TABLES: Final = (
    "CREATE TABLE customers (id text PRIMARY KEY, email text, name text, town text)",
    "CREATE TABLE staff (code int PRIMARY KEY, name text, email text, edited timestamptz)",
    "CREATE TABLE badges (code int PRIMARY KEY, name text, email text)",
    """INSERT INTO staff SELECT n, 'Person ' || n, 'p' || n || '@example.com',
       timestamptz '2025-01-01' + n * interval '1 hour' FROM generate_series(1, 2000) AS n""",
)
_LIST_STEPS: Final = [
    {"id": "list", "type": "stripe.customers.list", "connection": "stripe"},
    {
        "id": "row",
        "type": "map",
        "to": {"id": "id", "email": "email", "name": "name", "town": "address.city"},
    },
    {"id": "save", "type": "sql.upsert", "connection": "db", "table": "customers", "match": ["id"]},
]
_PEOPLE: Final = {
    "source": {"table": "staff", "key": "code", "changed": "edited"},
    "target": {"table": "badges", "key": "code"},
    "match": {"code": "code"},
    "fields": {"name": "name", "email": "email"},
}
_SYNC_STEPS: Final = [
    {"id": "sync", "type": "sync", "source": "db", "target": "copy", "records": {"people": _PEOPLE}}
]


@dataclass(frozen=True, slots=True)
class _Job:
    goal: Goal
    steps: list[Any]
    script: Callable[[Any], Awaitable[None]]
    """Receives a connection to the database."""
    take_target: Callable[[], Awaitable[Any]]
    """Returns the target's content, and restores the state that the next run needs."""


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each job and pair, after a pair that warms up the node."""
    root = folder / "files"
    root.mkdir()
    async with (
        postgresql_server.running() as database,
        _customer_api() as port,
        BenchCluster(folder, Layout(nodes=1, timing_profile="relaxed")) as site,
    ):
        await database.run(*_TABLES)
        jobs = _jobs(root, database, port)
        files = _repository(jobs, root, database, port)
        await site.post(await site.leader(), "/apply", {"files": files}, environment="dev")
        for process, job in jobs.items():
            for number in range(scale.pairs + 1):
                own_s = await _process_cpu_s(site, process)
                written = await job.take_target()
                script_s = await asyncio.to_thread(asyncio.run, _script_cpu_s(job, database.url))
                if not written or written != await job.take_target():
                    raise Disturbed(f"{process} and its script have different results")
                if number:
                    figures.note(job.goal, own_s / script_s, cpu_ms=round(own_s * 1_000))


def _jobs(root: Path, database: postgresql_server.Server, port: int) -> dict[str, _Job]:
    async def take_file() -> list[Any]:
        text = (root / "out").read_text(encoding="utf-8")
        (root / "out").unlink()
        return list(map(json.loads, text.splitlines()))

    def goal(title: str, most: float | None = None) -> Goal:
        return Goal(NAME, f"{title}, CPU", "x a script", most)

    jobs = {
        "poll": _Job(
            goal("a sync's poll of 2,000 unchanged records", 10),
            _SYNC_STEPS,
            _copy_changes,
            partial(database.run, "SELECT * FROM badges ORDER BY code"),
        ),
        "list": _Job(
            goal("a profile's list of 5,000 records into a table", 6),
            _LIST_STEPS,
            partial(_load_customers, port),
            partial(
                database.run,
                "WITH gone AS (DELETE FROM customers RETURNING *) SELECT * FROM gone ORDER BY id",
            ),
        ),
    }
    for form, job in reshaped_files.BY_FORMAT.items():
        (root / form).write_text(job.content(), encoding="utf-8", newline="")
        file = {"connection": "files"}
        steps = [
            {"id": "read", "type": "file.read", **file, "path": form, "format": form},
            {"id": "shape", "type": "map", "to": job.to},
            {"id": "all", "type": "combine", "format": "json_lines"},
            {"id": "write", "type": "file.write", **file, "path": "out", "format": "bytes"},
        ]
        script = partial(_reshape, job, root / form, root / "out")
        jobs[form.replace("_", "-")] = _Job(goal(job.title), steps, script, take_file)
    return jobs


def _repository(
    jobs: dict[str, _Job], root: Path, database: postgresql_server.Server, port: int
) -> dict[str, str]:
    password = password_file(database.folder, postgresql_server.PASSWORD)
    reach = {"url": database.url, "password": password, "tls": "off"}
    connections = {
        "db": ("sql", reach),
        "copy": ("sql", reach),
        "files": ("file", {"root": str(root)}),
        "stripe": ("http", {"base_url": f"http://127.0.0.1:{port}"}),
    }
    processes = [
        {"molecule": 2, "process": name, "trigger": {"type": "manual"}, "steps": job.steps}
        for name, job in jobs.items()
    ]
    files: dict[str, str] = repository(processes, connections)
    return files | {"connectors/stripe.yaml": (SHIPPED_PROFILES / "stripe.yaml").read_text("utf-8")}


async def _process_cpu_s(site: BenchCluster, process: str) -> float:
    node, body = await site.leader(), {"process": process, "environment": "dev", "input": {}}
    before = machine.cpu_seconds(site.pids()).total()
    path = f"/executions/{(await site.post(node, '/executions', body))['execution']}"
    await site.get(node, f"/api/v1{path}/result", wait="30s")
    spent_s = machine.cpu_seconds(site.pids()).total() - before
    if (shown := await site.send("GET", node, path))["state"] != "COMPLETED":
        raise Disturbed(f"{process} has not completed: {shown}")
    return spent_s


async def _script_cpu_s(job: _Job, url: str) -> float:
    """Run a script in this thread, which the mock API does not share."""
    connection = await asyncpg.connect(url, password=postgresql_server.PASSWORD, ssl=False)
    try:
        before = time.thread_time()
        await job.script(connection)
        return time.thread_time() - before
    finally:
        await connection.close()


async def _copy_changes(database: Any) -> None:
    copies = {row[0]: tuple(row) for row in await database.fetch("SELECT * FROM badges")}
    rows = map(tuple, await database.fetch("SELECT code, name, email FROM staff"))
    await database.executemany(
        """INSERT INTO badges VALUES ($1, $2, $3)
           ON CONFLICT (code) DO UPDATE SET name = $2, email = $3""",
        [row for row in rows if copies.get(row[0]) != row],
    )


async def _load_customers(port: int, database: Any) -> None:
    query, has_more = f"limit={_PAGE}", True
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as api:
        while has_more:
            api.request("GET", f"/customers?{query}")
            page = json.load(api.getresponse())
            await database.executemany(
                """INSERT INTO customers VALUES ($1, $2, $3, $4)
                   ON CONFLICT (id) DO UPDATE SET email = $2, name = $3, town = $4""",
                [(x["id"], x["email"], x["name"], x["address"]["city"]) for x in page["data"]],
            )
            query = f"limit={_PAGE}&starting_after={page['data'][-1]['id']}"
            has_more = page["has_more"]


async def _reshape(job: reshaped_files.FileJob, source: Path, target: Path, _: Any) -> None:
    records = job.script(source.read_text(encoding="utf-8", newline=""))
    target.write_text("".join(f"{json.dumps(one)}\n" for one in records), encoding="utf-8")


@contextlib.asynccontextmanager
async def _customer_api() -> AsyncIterator[int]:
    async def page(request: web.BaseRequest) -> web.Response:
        start = int(request.query.get("starting_after", "c0")[1:]) + 1
        customers = [
            {
                "id": f"c{number}",
                "name": f"Buyer {number}",
                "email": f"b{number}@example.com",
                "phone": None,
                "created": 1_750_000_000 + number,
                "address": {"city": f"Town {number % 40}", "country": "NL"},
                "metadata": {"plan": "basic"},
            }
            for number in range(start, start + _PAGE)
        ]
        return web.json_response({"data": customers, "has_more": start + _PAGE <= _CUSTOMERS})

    port, runner = free_port(), web.ServerRunner(web.Server(page, access_log=None))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    try:
        yield port
    finally:
        await runner.cleanup()
