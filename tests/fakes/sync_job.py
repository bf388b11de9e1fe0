"""Run a declared sync between real connectors, with its links in memory."""

import json
import sqlite3
from contextlib import closing
from dataclasses import replace
from textwrap import dedent, indent

from molecule.component.sync.host import SyncHost
from molecule.model.sync.links import State
from molecule.model.sync.memory_store import MemoryLinkStore
from molecule.steps.sync import step
from molecule.steps.sync.actions import ActionRunner
from molecule.worker.attempts.sync import sender
from tests.fakes.loads import Load


class Database:
    """An SQLite file, as its other users see it."""

    def __init__(self, path):
        self._path = path
        self.connection = ("sql", json.dumps({"url": f"sqlite:///{path}"}))

    def run(self, script):
        with closing(sqlite3.connect(self._path)) as connection:
            connection.executescript(script)

    def rows(self, query):
        with closing(sqlite3.connect(self._path)) as connection:
            return sorted(connection.execute(query), key=repr)


class SyncJob:
    """`source` and `target` have the attribute `connection`, in the form that `Load` takes."""

    def __init__(self, monkeypatch, source, target, records):
        self.links, self.now_ms = MemoryLinkStore(), 1_800_000_000_000

        def host(*arguments, **options):
            made = SyncHost(*arguments, **options)
            return replace(made, store=self.links, now_ms=lambda: self.now_ms)

        job = self

        class Runner(ActionRunner):
            async def run(self, command):
                job._reply = await super().run(command)
                return job._reply

        monkeypatch.setattr(step, "ActionRunner", Runner)
        monkeypatch.setattr(sender, "SyncHost", host)
        self._monkeypatch = monkeypatch
        self._connections = {"source": source.connection, "target": target.connection}
        head = "steps:\n  - id: sync\n    type: sync\n    source: source\n    target: target\n"
        self._steps = f"{head}    records:\n{indent(dedent(records), ' ' * 6)}"

    def _new_load(self, *inputs):
        return Load(self._steps, self._connections, *inputs)

    async def poll(self):
        """Poll a minute after the previous poll, and return the result of each record type."""
        self.now_ms += 60_000
        self.load = self._new_load()
        outcome = await self.load.outcome()
        self.error = outcome.error
        """Why the poll has failed after writing the other records, or an empty string."""
        assert outcome.state == "COMPLETED" or "not synchronized:" in self.error, self.error
        return {one["record"]: one for one in self._reply.values[0]["records"]}

    async def undo(self, action="undo", **selection):
        """Undo the last poll or a selection, and return the report of each record type."""
        command = {"action": action, "since_ms": self.now_ms, **selection}
        self.now_ms += 60_000
        with self._monkeypatch.context() as patch:
            patch.setattr(step, "_is_from_api", lambda _: True)
            outcome = await self._new_load(command).outcome()
        assert outcome.state == "COMPLETED", outcome.error
        return {one["record"]: one for one in outcome.values[0]["records"]}

    async def compare(self):
        return await self._new_load({"action": "compare"}).outcome()

    async def questions(self):
        """Poll, and return the message of each record that needs attention."""
        pages = [await self.links.page(name, None) for name in await self.poll()]
        links = [one for some, _ in pages for one in some if one.state is not State.IGNORED]
        return [one.attention.message for one in links if one.attention]

    async def agree(self):
        """Poll, and check that nothing is left to ask or to write."""
        assert not (questions := await self.questions()), questions
        idle = await self.poll()
        assert not any(one["written"] for one in idle.values()), idle
