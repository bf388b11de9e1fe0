"""The `loops` workload: the CPU time of jobs with `foreach` or `try`, relative to plain scripts.

The node's processes and the script are counted. The database and the API are not.
"""

import asyncio
import json
import time
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from aiohttp import web

from molecule.cli.local.cluster_folder import Layout
from molecule.model.runtime.execution_states import PARKED, TERMINAL
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.servers import password_file
from tests.components import postgresql_server
from tests.generated.loops import jobs
from tests.generated.operator.targets import repository

NAME: Final = "loops"
_ROWS: Final = 1_000
_REFUSED_EVERY: Final = 20
_ENVIRONMENT: Final = "dev"
_PUT: Final = jobs.step(
    "put", "http.request", connection="api", method="PUT", path="/${id}", body={"qty": "${qty}"}
)
_JOBS: Final = {
    "upsert": (jobs.loop("each", [jobs.upsert()]), 3),
    "transaction": (jobs.loop("each", [jobs.BOOK]), 3),
    "try": (jobs.attempt([_PUT], [jobs.NOTE]), 6),
}
"""The step that follows the read, and the goal."""
_UPSERT: Final = "INSERT INTO {} VALUES ($1, $2, $3) ON CONFLICT (id) DO UPDATE SET qty = $2"


def _rows() -> Iterator[dict[str, Any]]:
    for id_ in range(_ROWS):
        lines = [{"qty": (id_ + n) % 7} for n in range(4)]
        yield {"id": id_, "qty": id_ % 5, "ref": id_ % 9, "lines": lines}


async def _script(job: str, server: Any, path: Path, url: str) -> float:
    """Do a job's work one row at a time, and return the CPU time of this thread."""
    api = HTTPConnection(urlsplit(url).netloc)
    async with server.client() as database:
        before = time.thread_time()
        for row in map(json.loads, path.read_text().splitlines()):
            if job == "upsert":
                await database.execute(_UPSERT.format("items"), row["id"], row["qty"], row["ref"])
            elif job == "transaction":
                async with database.transaction():
                    insert = "INSERT INTO orders (number, qty) VALUES ($1, $2) RETURNING id"
                    key = await database.fetchval(insert, row["id"], row["qty"])
                    lines = [(key, line["qty"]) for line in row["lines"]]
                    await database.executemany("INSERT INTO order_lines VALUES ($1, $2)", lines)
            else:
                api.request("PUT", f"/{row['id']}", json.dumps({"qty": row["qty"]}))
                response = api.getresponse()
                response.read()
                if response.status != 200:
                    await database.execute(_UPSERT.format("other"), row["id"], 1, None)
        api.close()
        return time.thread_time() - before


async def _execute(site: BenchCluster, job: str) -> float:
    """Run a job, and return the CPU time of the node's processes."""
    node = next(iter(site.nodes))
    async with site.undisturbed():
        before = sum(machine.cpu_seconds(site.pids()).values())
        body = {"process": job, "environment": _ENVIRONMENT, "input": {}}
        path = f"/executions/{(await site.post(node, '/executions', body))['execution']}"
        state = ""
        while state not in TERMINAL | PARKED:
            await asyncio.sleep(0.2)
            state = (await site.send("GET", node, path))["state"]
        if state != "COMPLETED":
            raise Disturbed(f"{job} ended as {state}")
        return sum(machine.cpu_seconds(site.pids()).values()) - before


async def _take_tables(server: Any) -> list[list[Any]]:
    tables = await server.run(*jobs.QUERIES)
    await server.run(*(one for one in jobs.RESET if one.startswith("DELETE")))
    return tables


async def _respond(request: web.BaseRequest) -> web.Response:
    await request.read()
    return web.json_response({}, status=200 if int(request.path[1:]) % _REFUSED_EVERY else 422)


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each job and round, after a round that warms the node up."""
    path = folder / "files" / "rows"
    path.parent.mkdir()
    path.write_text("".join(f"{json.dumps(row)}\n" for row in _rows()))
    api = web.ServerRunner(web.Server(_respond))
    await api.setup()
    await web.TCPSite(api, "127.0.0.1", 0).start()
    url = f"http://127.0.0.1:{api.addresses[0][1]}"
    site = BenchCluster(folder, Layout(nodes=1))
    try:
        async with postgresql_server.running() as server, site:
            await server.run(*jobs.schema("postgres"))
            password = password_file(folder, postgresql_server.PASSWORD)
            connections = {
                "db": ("sql", {"url": server.url, "password": password, "tls": "off"}),
                "files": ("file", {"root": str(path.parent)}),
                "api": ("http", {"base_url": url}),
            }
            head = {"molecule": 2, "trigger": {"type": "manual"}}
            processes = [
                head | {"process": job, "steps": [jobs.READ, step]}
                for job, (step, _) in _JOBS.items()
            ]
            files = {"files": repository(processes, connections)}
            await site.post(next(iter(site.nodes)), "/apply", files, environment=_ENVIRONMENT)
            for number in range(scale.rounds + 1):
                for job, (_, goal) in _JOBS.items():
                    # The script has its own thread, because this one serves the API.
                    script_s = await asyncio.to_thread(asyncio.run, _script(job, server, path, url))
                    expected = await _take_tables(server)
                    own_s = await _execute(site, job)
                    if await _take_tables(server) != expected:
                        raise Disturbed(f"{job} has stored other rows than its script")
                    if number:
                        figures.note(Goal(NAME, f"{job}, CPU", "x script", goal), own_s / script_s)
    finally:
        await api.cleanup()
