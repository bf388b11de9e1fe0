"""Run a job against a real database and a loopback API, and collect what it has left there."""

import json
import sqlite3
from collections import Counter
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass, field

import yaml
from aiohttp import web

from molecule.model.records import tally
from tests.components import postgresql_server
from tests.connectors import mariadb_server
from tests.fakes.loads import Load
from tests.generated.loops import jobs
from tests.generated.operator.targets import repository


@dataclass
class Result:
    """Everything that must not depend on whether a loop is batched."""

    state: str
    error: str
    documents: tuple
    dead_letters: list
    caught_errors: int
    tables: list
    resources: dict
    counts: dict
    log_lines: list
    load: Load = field(compare=False, repr=False)


class Targets:
    """A database and an API, which refuses the quantity 4."""

    def __init__(self, settings, run_sql, folder):
        self.settings, self.run_sql, self.folder = settings, run_sql, folder
        self.url, self.resources, self.requests = "", {}, []
        self.is_down = lambda: False

    async def handle(self, request):
        key, qty = request.path.split("/")[1:]
        if self.is_down():
            return web.Response(status=503)
        self.requests.append(request.path)
        if qty == "4":
            return web.json_response({}, status=422)
        if request.method != "GET":
            self.resources[key] = qty
        return web.json_response({"qty": int(qty)})

    async def reset(self, job):
        for statement in jobs.RESET:
            await self.run_sql(statement)
        self.resources, self.requests, self.is_down = {}, [], lambda: False
        (self.folder / "rows").write_text("".join(f"{json.dumps(row)}\n" for row in job.rows))

    async def tables(self):
        return [list(map(tuple, (await self.run_sql(query))[0])) for query in jobs.QUERIES]

    def repository(self, job, batch):
        """Return the files of a job for a node."""
        process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}}
        connections = {
            "files": ("file", {"root": str(self.folder)}),
            "db": ("sql", yaml.safe_load(self.settings)),
            "api": ("http", {"base_url": self.url}),
        }
        return repository([process | {"steps": job.steps(batch)}], connections)

    async def prepare(self, job, batch="auto", **options):
        """Reset the targets, and return an execution that has not started."""
        await self.reset(job)
        connections = {
            "files": ("file", f"{{root: {self.folder}}}"),
            "db": ("sql", self.settings),
            "api": ("http", f'{{base_url: "{self.url}"}}'),
        }
        steps = json.loads(json.dumps(job.steps(batch)))  # YAML would write aliases.
        return Load(yaml.safe_dump({"steps": steps}), connections, **options)

    async def result(self, load):
        """Run the execution to its end."""
        outcome = await load.outcome()
        counts = Counter()
        for entry in load.node.timeline:
            counts[entry.step, "in"] += entry.documents_in
            counts[entry.step, "out"] += entry.documents_out
        _, *lines = json.loads(tally.unpack(load.node.ended.tally))
        return Result(
            outcome.state,
            outcome.error.partition("; the first failed")[0],
            tuple((one.id, one.value) for one in outcome.documents),
            sorted((one.id, *rest, one.value) for one, *rest in outcome.dead_letters),
            outcome.caught_errors,
            await self.tables(),
            self.resources,
            {"timeline": +counts, **{facts[0]: _comparable(own) for facts, own in lines}},
            [one.detail for one in load.node.timeline if one.type == "log" and one.detail],
            load,
        )


def _comparable(counts):
    """Leave out the warnings, which count requests, and what only a `try` with a list counts."""
    return {name: n for name, n in counts.items() if not name.startswith(("mistake", "diverted"))}


@asynccontextmanager
async def _database(kind, folder):
    if kind == "postgres":
        async with postgresql_server.running() as server:
            yield server.settings(), server.run
    elif kind == "mariadb":
        async with mariadb_server.running() as server:
            yield (
                mariadb_server.settings(server),
                lambda sql: mariadb_server.query(server.port, sql),
            )
    else:

        async def run(sql):
            with closing(sqlite3.connect(folder / "target.db")) as connection, connection:
                return [connection.execute(sql).fetchall()]

        yield f'{{url: "sqlite:///{folder}/target.db"}}', run


@asynccontextmanager
async def open_targets(kind, folder):
    async with _database(kind, folder) as (settings, run_sql):
        for statement in jobs.schema(kind):
            await run_sql(statement)
        targets = Targets(settings, run_sql, folder)
        runner = web.ServerRunner(web.Server(targets.handle))
        await runner.setup()
        try:
            await web.TCPSite(runner, "127.0.0.1", 0).start()
            targets.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
            yield targets
        finally:
            await runner.cleanup()
