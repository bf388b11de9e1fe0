"""A table of invoices and an application that records requests, for a node in this process."""

import asyncio
import contextlib
import json
import re
import sqlite3

import yaml

from molecule.config import Limits
from tests.fakes.working_node import working_node
from tests.generated.operator.targets import repository

_SCHEMA = """
PRAGMA synchronous = OFF;
CREATE TABLE invoices (id INTEGER PRIMARY KEY, price INTEGER DEFAULT 10, paid INTEGER DEFAULT 0);
CREATE TABLE prices (id INTEGER PRIMARY KEY, price INTEGER CHECK (price > 0));
CREATE TABLE ledger (id INTEGER, price INTEGER);
CREATE TABLE locked (id INTEGER);
CREATE TRIGGER refuse BEFORE UPDATE ON invoices WHEN new.id IN (SELECT id FROM locked)
BEGIN SELECT RAISE(ABORT, 'the invoice is locked'); END;
INSERT INTO invoices (id) VALUES (1), (2), (3), (4);
"""


class Billing:
    """`POST /` adds a record once per key, `GET /ID` finds it and `PUT /ID` replaces it."""

    def __init__(self, folder, database, node):
        self.folder, self.sql, self.node = folder, database.execute, node
        self.records, self.refused, self.port = [], (), 0
        self._keys, self.refusal_status = set(), 422

    @property
    def paid(self):
        return sorted(one["id"] for one in self.records)

    def rows(self, table):
        return sorted(self.sql(f"SELECT id, price FROM {table}"))

    async def deploy(self, *steps, others=(), strict=False, **head):
        process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}, **head}
        process["steps"] = list(map(yaml.safe_load, steps))
        connections = {
            "db": ("sql", {"url": f"sqlite:///{self.folder}/billing.db"}),
            "files": ("file", {"root": str(self.folder)}),
            "api": ("http", {"base_url": f"http://127.0.0.1:{self.port}"}),
        }
        files = repository([process, *others], connections)
        if strict:
            name = "environments/dev.yaml"
            files[name] = json.dumps(json.loads(files[name]) | {"strict": True})
        await self.node.apply(files)

    async def run(self, *values, refused=()):
        """Run the process once, while the application refuses these ids."""
        self.refused = refused
        self.node.node.at_ms += 10
        name = await self.node.submit(*values or [{}])
        await self.node.settle()
        self.refused = ()
        self.node.node.at_ms += 10
        return name

    async def repair(self, **options):
        """Repair everything, and return the planner's questions."""
        items = await self.node.bulk("repair", **options)
        return [one["detail"] for one in items if one["outcome"] != "done"]

    async def plan(self, **selection):
        fields = {"action": "repair", "filter": selection or {"process": "job"}}
        return await self.node.act("begin_bulk", "", plan=True, **fields)

    async def open_failures(self):
        """Let the leader close what it can, and count the rest."""
        await self.node._bulks.covered.tick()
        return (await self.plan())["matching"]

    async def serve(self, reader, writer):
        with contextlib.closing(writer), contextlib.suppress(asyncio.IncompleteReadError):
            head = (await reader.readuntil(b"\r\n\r\n")).decode()
            length = re.search(r"(?i)content-length: (\d+)", head)
            body = await reader.readexactly(int(length[1])) if length else b""
            key = re.search(r"(?is)^POST.*idempotency-key: (\S+)", head)
            status, answer = 200, {}
            if not key or key[1] not in self._keys:
                status, answer = self._answer(*head.split()[:2], json.loads(body or "{}"))
            self._keys.update([key[1]] if key and status == 200 else ())
            content = json.dumps(answer).encode()
            writer.write(
                b"HTTP/1.1 %d X\r\nContent-Type: application/json\r\nContent-Length: %d\r\n"
                b"Connection: close\r\n\r\n%s" % (status, len(content), content)
            )

    def _answer(self, method, path, body):
        found = [one for one in self.records if f"/{one['id']}" == path]
        if method == "GET":
            return 200, found
        if body["id"] in self.refused:
            return self.refusal_status, {}
        record = {"id": body["id"], "price": body.get("price")}
        self.records = [*(one for one in self.records if one not in found), record]
        return 200, {}


@contextlib.asynccontextmanager
async def open_billing(folder, batch_rows=1_000):
    with contextlib.closing(sqlite3.connect(folder / "billing.db", isolation_level=None)) as db:
        db.executescript(_SCHEMA)
        async with working_node(folder, Limits(batch_rows=batch_rows)) as node:
            billing = Billing(folder, db, node)
            async with await asyncio.start_server(billing.serve, "127.0.0.1", 0) as server:
                billing.port = server.sockets[0].getsockname()[1]
                yield billing
