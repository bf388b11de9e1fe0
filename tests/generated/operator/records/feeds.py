"""The source system of a job, which sends its changes through the job's real trigger."""

import contextlib
import json
from itertools import count
from unittest import mock

from molecule.model.errors import Overlap
from molecule.triggers.messages import Message
from molecule.worker.services.trigger_runner import TriggerRunner
from tests.adapters.node.deployment_site import REGISTRY
from tests.generated.operator.records.catalog import BROKERS, FEEDS, FIELDS

_FIRST_ID = 7_470_000
"""Long enough to be recognised in a message. The last digit of an ID is the record in an event."""
_INSERT = f"REPLACE INTO {{}} ({', '.join(FIELDS)}) VALUES (:{', :'.join(FIELDS)})"


class Source:
    def __init__(self, job, node, systems):
        self._job, self.node, self._systems, self._numbers = job, node, systems, count(1)
        self.changes = []
        self.inputs = []
        """The rows of each input that the source has sent."""
        self.withdrawn = set()
        self.was_skipped = False
        """True if the last poll that was due did not start an execution."""

    @property
    def ids(self):
        return {row["id"] for row in self.changes}

    async def change(self, changes):
        await self._send(self._apply(changes))

    async def change_elsewhere(self, changes):
        """Send changes to the second writer instead."""
        await self.node.submit(*self._apply(changes), process="other")

    def _apply(self, changes):
        job, first = self._job, len(self.changes)
        for version, (record, price, variation) in enumerate(changes, first):
            id_ = _FIRST_ID + record + 10 * version * (job.changes == "new")
            row = {"id": id_, "price": price, "stock": version % 5, "version": version, "gone": 0}
            if job.changes == "partial" and variation:
                del row[FIELDS[variation]]
            # A list passes the deleting step first, so it cannot delete a row that it has added.
            is_repeated = any(one["id"] == id_ for one in self.changes[first:])
            if job.changes == "deletes" and not (is_repeated and FEEDS[job.feed].sends_lists):
                row["gone"] = int(not variation)
            self.changes.append(row)
        return self.changes[first:]

    async def resend_old(self, number):
        """Send any earlier change again, as a sender's late retry does."""
        if self.changes:
            await self._send([self.changes[number % len(self.changes)]])

    async def replay(self, first):
        """Send the inputs again that a restore has lost."""
        if self._job.poll:
            await self.poll()
            return
        for rows in self.inputs[first:]:
            await self._send(rows)

    async def withdraw(self, ids):
        self.withdrawn |= ids
        await self._systems.write("DELETE FROM source WHERE id = ?", [(one,) for one in ids])

    async def resend(self, records):
        """Send the latest change of these records again, as a new input."""
        latest = {row["id"] % 10: row for row in self.changes}
        if rows := [latest[one] for one in records if one in latest]:
            await self._send(rows)

    async def put_back(self):
        await self.node.poll()
        for path in sorted(self._systems.folder.glob("failed/*.jsonl")):
            path.rename(self._systems.folder / path.name)
        await self.node.poll()

    async def poll(self):
        node, before = self.node, set(self.node.node.state.executions)
        if self._job.feed == "submissions":
            with contextlib.suppress(Overlap):
                await node.submit({})
        else:
            node.node.at_ms += 5_000 * (self._job.feed == "schedule")
            await node.poll()
        self.was_skipped = before.issuperset(node.node.state.executions)

    async def _send(self, rows):
        job, node, kind = self._job, self.node, self._job.trigger["type"]
        self.inputs.append(rows)
        if job.poll or kind == "sql.watch":
            await self._systems.write(_INSERT.format("source" if job.poll else "outbox"), rows)
            await self.poll()
        elif kind == "file.watch":
            path = self._systems.folder / f"{next(self._numbers):03}.jsonl"
            path.write_text("".join(json.dumps(row) + "\n" for row in rows))
            await self.poll()
        elif kind == "queue":
            await node.interleaving.advance(200, only=await node.submit(*rows, process="producer"))
            await self.poll()
        elif kind in BROKERS:
            await self._publish(kind, rows)
        elif FEEDS[job.feed].sends_lists:
            await node.submit(*rows)
        else:
            for row in rows:
                await (node.post(row) if kind == "http.listen" else node.submit(row))

    async def _publish(self, broker, rows):
        """Play the broker's client library. Everything after it is the trigger's own code."""
        messages = []
        for row, number in zip(rows, self._numbers, strict=False):
            order = {"sequence": "s", "position": number} if broker == "nats" else {}
            order |= {"source": "s", "key": str(row["id"]) if broker == "kafka" else ""}
            messages.append(Message(str(number), json.dumps(row).encode(), **order))

        async def run(trigger, context):
            await trigger._intake.take(context, messages)

        with (
            mock.patch.object(REGISTRY.triggers[broker].build, "run", run),
            mock.patch.object(REGISTRY.connectors[broker].build, "open"),
        ):
            await (await self.node.trigger(TriggerRunner))._run_once()
