"""A node that synchronizes a table with another table or a REST application."""

import contextlib
import sqlite3

import pytest_asyncio

from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.sync.commands import API_PROPERTIES
from molecule.wire.v1 import door_pb2 as d
from molecule.worker.attempts.sync import requests
from tests.connectors.http.sync.application import SHORT, serving
from tests.fakes.working_node import ADMIN, working_node
from tests.generated.operator.targets import repository

SCHEMA = """
PRAGMA synchronous = OFF;
CREATE TABLE a (id INTEGER PRIMARY KEY, code TEXT, name TEXT);
CREATE TABLE b (id INTEGER PRIMARY KEY, code TEXT, name TEXT CHECK (name <> 'bad'));
INSERT INTO a VALUES (1, 'c1', 'Ada'), (2, 'c2', 'Bob');
"""
TABLE = {"table": "b", "key": "id"}


class Synced:
    def __init__(self, node, database, app, url):
        self.node, self.sql, self.app = node, database.execute, app
        self._connections = {"erp": ("sql", {"url": url}), "shop": ("sql", {"url": url})}
        self._connections["api"] = ("http", {"base_url": app.url})

    async def deploy(self, to="shop", side=None, step=None, after=(), **record):
        target = (SHORT if to == "api" else TABLE) | (side or {})
        things = {"source": TABLE | {"table": "a"}, "target": target, "match": {"code": "code"}}
        sync = {"id": "sync", "type": "sync", "source": "erp", "target": to, **(step or {})}
        sync["records"] = {"things": things | {"fields": {"name": "name"}} | record}
        process = {"molecule": 2, "process": "job", "steps": [sync, *after]}
        process["trigger"] = {"type": "manual"}
        self.files = repository([process], self._connections)
        await self.node.apply(self.files)

    async def run(self, **value):
        name = await self.node.submit(value)
        await self.node.settle()
        return await self.node.read("execution", name)

    async def attempt(self, name):
        await self.node.run_attempt(self.node.node.state.executions[name])

    async def command(self, key="", **value):
        content = payload.encode_documents([Document("0", value, properties=API_PROPERTIES)])
        request = d.SubmitRequest(process="job")
        request.credentials.CopyFrom(ADMIN)
        fields = {"input": content, "begins_at": "sync", "concurrency_key": key}
        request.submissions.add(idempotency_key=repr(value), **fields)
        (result,) = (await self.node.gateway.service.submit(request, 60.0)).results
        assert not result.refused_code, result.refused_message
        return result.execution

    def names(self, table="b"):
        return [name for (name,) in self.sql(f"SELECT name FROM {table} ORDER BY code")]

    def api_names(self):
        return sorted(one["name"] for one in self.app.things.values())

    def disturb(self, respond):
        """Let `respond(request, body, act)` decide how the application answers."""
        app = self.app
        app._act = lambda request, body: respond(
            request, body, lambda: type(app)._act(app, request, body)
        )


@pytest_asyncio.fixture
async def sync(tmp_path, monkeypatch):
    monkeypatch.setattr(requests, "_FIRST_DELAY_MS", 0)
    with contextlib.closing(sqlite3.connect(tmp_path / "a.db", isolation_level=None)) as database:
        database.executescript(SCHEMA)
        async with serving() as app, working_node(tmp_path) as node:
            yield Synced(node, database, app, f"sqlite:///{tmp_path}/a.db")
