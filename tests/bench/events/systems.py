"""The broker, the database and the HTTP target of the event workloads, and their processes."""

import contextlib
import json
import random
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable
from dataclasses import dataclass, field
from typing import Any, Final

import nats
from aiohttp import web

from tests.bench import servers
from tests.bench.bench_cluster import BenchCluster
from tests.components import postgresql_server
from tests.connectors import nats_server

SHAPE: Final = {
    "id": "shape",
    "type": "map",
    "to": {"id": "id", "customer": "$uppercase(name)", "cents": "quantity * price"},
}


def event(key: int, version: int) -> dict[str, Any]:
    return {"id": key, "name": f"shop {key}", "quantity": version, "price": 250}


def row(key: int, version: int) -> tuple[int, str, int]:
    """Return the row that `event` must become."""
    return key, f"SHOP {key}", 250 * version


def upsert(table: str) -> dict[str, Any]:
    return {"id": "keep", "type": "sql.upsert", "connection": "db", "table": table, "match": ["id"]}


def upsert_or_delete(table: str) -> dict[str, Any]:
    delete = upsert(table) | {"id": "remove", "type": "sql.delete"}
    paths = {"then": [delete], "else": [SHAPE, upsert(table)]}
    return {"id": "choose", "type": "decision", "if": "deleted = true", **paths}


def changes(keys: range) -> tuple[list[dict[str, Any]], list[tuple]]:
    """Return an event for each of `keys`, about three per record, and the rows that they leave.

    A fifth are deletes. The last event has the last key, so its row marks the end.
    """
    rng, events, rows = random.Random(1), [], {}
    for number in range(len(keys) - 1):
        key = keys[max(number // 3 - rng.randrange(20), 0)]
        if rng.random() < 1 / 5:
            events.append({"id": key, "deleted": True})
            rows.pop(key, None)
        else:
            events.append(event(key, number))
            rows[key] = row(key, number)
    return [*events, event(keys[-1], 3)], [*sorted(rows.values()), row(keys[-1], 3)]


def consumer(subject: str, **settings: str) -> dict[str, Any]:
    return {"type": "nats", "connection": "bus", "subject": subject, **settings}


@dataclass
class Systems:
    """The servers. Each contender has a subject, a table and an HTTP path with its name."""

    database: postgresql_server.Server
    broker_port: int
    target_url: str = ""
    bus: Any = None
    received: dict[str, list[tuple]] = field(default_factory=lambda: defaultdict(list))

    @property
    def broker_url(self) -> str:
        return f"nats://tester:{nats_server.PASSWORD}@127.0.0.1:{self.broker_port}"

    @property
    def database_url(self) -> str:
        return self.database.url.replace("@", f":{postgresql_server.PASSWORD}@")

    async def create(self, name: str) -> None:
        await self.bus.jetstream().add_stream(name=name, subjects=[name])
        columns = "id bigint PRIMARY KEY, customer text, cents bigint CHECK (cents >= 0)"
        await self.database.run(f"CREATE TABLE {name} ({columns})")

    async def publish(self, subject: str, bodies: Iterable[bytes]) -> None:
        stream = self.bus.jetstream(timeout=60)
        for number, body in enumerate(bodies, start=1):
            # An occasional acknowledgement keeps the broker's queue short.
            await (self.bus if number % 5_000 else stream).publish(subject, body)
        await self.bus.flush(60)

    async def deploy(
        self,
        site: BenchCluster,
        options: dict[str, Any] | None = None,
        /,
        **processes: tuple[dict[str, Any], ...],
    ) -> None:
        """Deploy processes, each given as its trigger and its steps, with `options` by name."""
        header = {"molecule": 2, "owner": "bench@example.com"}
        files = {
            name: json.dumps(
                header
                | {"process": name, "trigger": trigger, "steps": steps}
                | ({"options": options[name]} if name in (options or {}) else {})
            )
            for name, (trigger, *steps) in processes.items()
        }
        bus = {"servers": [f"127.0.0.1:{self.broker_port}"], "user": "tester", "tls": "off"}
        bus["password"] = servers.password_file(site.folder, nats_server.PASSWORD)
        db = {"url": self.database.url, "tls": "off"}
        db["password"] = servers.password_file(self.database.folder, postgresql_server.PASSWORD)
        connections = {"bus": bus, "db": db, "api": {"base_url": self.target_url}}
        await servers.apply(site, files, {"bus": "nats", "db": "sql", "api": "http"}, connections)

    async def respond(self, request: web.BaseRequest) -> web.Response:
        body = await request.json()
        name = request.path.split("/")[1]
        self.received[name].append((body["id"], body["customer"], body["cents"]))
        return web.json_response({})


@contextlib.asynccontextmanager
async def running() -> AsyncIterator[Systems]:
    async with postgresql_server.running() as database, nats_server.running() as broker:
        systems = Systems(database, broker.port)
        runner = web.ServerRunner(web.Server(systems.respond, access_log=None), shutdown_timeout=1)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        systems.target_url = f"http://127.0.0.1:{runner.addresses[0][1]}"
        systems.bus = await nats.connect(systems.broker_url)
        try:
            yield systems
        finally:
            await systems.bus.close()
            await runner.cleanup()
