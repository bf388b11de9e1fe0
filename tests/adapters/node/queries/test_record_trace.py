"""Journals from the real engine are committed as a worker commits them, and then traced."""

from dataclasses import replace

import orjson
import pytest

from molecule.access.policy import ADMIN
from molecule.cluster.state.command_outcome import Applied
from molecule.config import Limits
from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import Heading, JournalWriter, Kind, Mark, key_digest
from molecule.model.operations.executions import LIST_EXECUTIONS, TRACE_RECORDS
from molecule.model.records import tally
from molecule.node.access import request_guard
from molecule.node.queries.records import search
from molecule.node.queries.records.journal_reading import read_journeys
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client import journal_encoding
from molecule.worker.node_client.assignment_client import AssignmentClient
from tests.adapters.node.retention.test_retention import RetentionFixture
from tests.fakes import records
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, documents
from tests.fakes.target import Target

ROWS = [{"key": f"A{n}", "n": n, "refused": n == 3} for n in range(12)]
FILTER = "{id: some, type: filter, if: n != 1}"
WRITE = "{id: keep, type: target.upsert, on_error: dead_letter}"


class Load(BatchedExecution):
    def __init__(self, *steps):
        listed = ", ".join(("{id: read, type: target.source}", *steps))
        process = a_process(f"options: {{track: {{row: key}}}}\nsteps: [{listed}]")
        super().__init__(process, documents({}), target=Target(rows=ROWS), batch_rows=2)
        self.run()
        self.parts = tuple(part for _, part in self.kept.journal)


class Site(RetentionFixture):
    async def call(self, message):
        result = await self.node.forwarder.propose_with_retry(
            list(message.word.commands), within_s=60
        )
        assert all(isinstance(one, Applied) for one in result.outcomes), result
        return w.CallAnswer(done=True, outcomes=[{"applied": True} for _ in result.outcomes])

    async def end(self, name, token, parts=(), state="COMPLETED", **fields):
        journal = journal_encoding.inline(parts, Limits())
        end = c.EndAttempt(execution=name, token=token, state=state, journal=journal, **fields)
        assert isinstance(await self.node.commit_command(end_attempt=end), Applied)

    async def trace(self, value, operation=TRACE_RECORDS, **query):
        request_guard._CALLER.set(ADMIN)
        return (await self.reads.read(operation, "", {"track.row": value, **query}))["items"]

    async def outcomes(self, *values):
        return [one["outcome"] for value in values for one in await self.trace(value)]


@pytest.fixture
def site(node, tmp_path):
    return Site(node, tmp_path)


def message(key, kind, **fields):
    """Return the journal of one message, to which one thing happens."""
    writer, ids = JournalWriter(), IdList.of(["0"])
    writer.add(Heading(Kind.INPUT, ""), ids)
    writer.add(Heading(Kind.KEYS, ""), ids, keys=key_digest("row", key))
    writer.add(Heading(kind, "last", marks=int(Mark.FINAL), **fields), ids)
    return writer.take()


@pytest.mark.parametrize(
    "steps",
    [
        [FILTER, WRITE],
        [FILTER, "{id: send, type: target.put}"],
        ["{id: sum, type: aggregate, by: {n: n % 3}, count: c}", FILTER, WRITE],
        ["{id: five, type: combine, size: 5}", "{id: each, type: split, path: $}", WRITE],
    ],
)
async def test_staged_and_narrowed_parts_give_the_journeys_of_the_whole_journal(site, steps):
    load = Load(*steps)
    small = site.node.limits.model_copy(update={"entry_bytes_max": 8_000})
    client = AssignmentClient(site, load.name, await site.node.start(load.name), small)
    assert not journal_encoding.fits_inline(load.parts, small)
    await client._stage(load.parts)
    assert await site.trace("A0") == []
    await client.finish(
        replace(load.finishes[-1], journal=load.parts, documents=(), confirmations=())
    )
    for _ in ("buffered", "stored"):
        for key in (row["key"] for row in ROWS):
            stored = await read_journeys(site.node.store.records, load.name, key_digest("row", key))
            assert stored == (records.trace(key, load), True)
        await site.flush()


async def test_a_load_is_found_by_any_row_with_its_origin_and_dead_letter(site):
    load = Load(FILTER, WRITE)
    letters = [
        c.DeadLetter(document=records.trace(key, load)[0].document, step="keep", error=key)
        for key in ("A2", "A3")
    ]
    await site.end("e1", await site.node.start("e1"), load.parts, dead_letters=letters)
    for _ in ("buffered", "stored"):
        assert await site.outcomes("A11", "A1", "A3", "B") == ["delivered", "filtered", "rejected"]
        for query in ({}, {"sort": "-accepted"}):
            assert [one["id"] for one in await site.trace("A7", LIST_EXECUTIONS, **query)] == ["e1"]
        assert await site.trace("B", LIST_EXECUTIONS) == await site.trace("A1", process="x") == []
        await site.flush()
    (journey,) = await site.trace("A3")
    (letter,) = journey["events"][0]["dead_letters"]
    assert (journey["origin"]["row"], letter["state"], letter["error"]) == (4, "open", "A3")


async def test_accepted_executions_and_retries_are_waiting(site):
    token = await site.node.start("e1", track={"row": "A"})
    assert await site.outcomes("A") == ["waiting"]
    await site.end("e1", token, message("A", Kind.NUMBERED), "FAILED")
    assert await site.outcomes("A") == ["failed"]
    token = await site.node.start("e2", origin="e1", track={"row": "A"})
    assert await site.outcomes("A") == ["waiting"]
    await site.end("e2", token, message("A", Kind.DELIVERED))
    assert await site.outcomes("A") == ["delivered"]


@pytest.mark.parametrize(
    ("parts", "state", "outcome"),
    [
        (message("A", Kind.FILTERED), "COMPLETED", "filtered"),
        ((), "COMPLETED", "unknown"),
        ((), "FAILED", "rejected"),
    ],
)
async def test_a_queue_item_waits_and_is_then_followed_to_its_consumer(site, parts, state, outcome):
    node, item = site.node, {"queue": "q", "effect_key": "k"}
    await node.deploy("sender", tracked=True)
    token = await node.start("e1", process="sender")
    await node.commit_command(put_item=c.PutItem(execution="e1", token=token, value="1", **item))
    await site.end("e1", token, message("A", Kind.DELIVERED, link={"type": "queue.put", **item}))
    assert await site.outcomes("A") == ["waiting"]
    token = await node.start("e2")
    await node.commit_command(take_items=c.TakeItems(execution="e2", token=token, **item))
    assert await site.outcomes("A") == ["waiting"]
    await site.end("e2", token, parts, state)
    await site.flush()
    assert await site.outcomes("A") == [outcome]


async def test_a_dispatched_process_is_followed_under_another_key_unless_it_is_hidden(
    site, monkeypatch
):
    link = {"type": "dispatch", "execution": "e2"}
    await site.node.deploy("other")
    await site.end("e1", await site.node.start("e1"), message("A", Kind.DELIVERED, link=link))
    await site.end("e2", await site.node.start("e2", process="other"), message("B", Kind.FILTERED))
    (journey,) = await site.trace("A")
    assert [one["kind"] for one in journey["events"]] == ["forwarded", "filtered"]
    assert journey["outcome"] == "filtered"
    monkeypatch.setattr(search, "readable_processes", lambda _: frozenset({"test/orders"}))
    assert await site.outcomes("A", "B") == ["unknown"]


async def test_a_load_is_found_by_a_key_without_its_name(site):
    options = c.VersionOptions(traits=["tracks:row"])
    version = c.PutVersion(
        process="orders", version="v2", options=options, package={"inline": b"p"}
    )
    await site.node.commit_command(put_version=version)
    await site.end("e1", await site.node.start("e1"), Load(WRITE).parts)
    request_guard._CALLER.set(ADMIN)
    for _ in ("buffered", "stored"):
        for query in ({}, {"sort": "-accepted"}):
            for text, expected in (("A7", ["e1"]), ("A77", [])):
                page = await site.reads.read(LIST_EXECUTIONS, "", {"q": text, **query})
                assert [one["id"] for one in page["items"]] == expected
        await site.flush()


def written(count, flags=0):
    step = [["keep", "target", "db", "", "", 0], {"sent": count, "accepted": count}]
    return tally.pack(orjson.dumps([["manual", 9, "records", flags], step]))


@pytest.mark.parametrize(("flags", "outcome"), [(tally.RUNNING, "unknown"), (0, "failed")])
async def test_a_cancelled_execution_may_have_written_more_than_it_reported(site, flags, outcome):
    node, parts = site.node, message("A", Kind.NUMBERED)
    await site.end("e1", await node.start("e1"), parts, "PENDING", tally=written(3, flags))
    await node.commit_command(cancel_execution=c.CancelExecution(execution="e1"))
    assert await site.outcomes("A") == [outcome]
    await site.end("e2", await node.start("e2", origin="e1"), tally=written(2))
    for _ in ("buffered", "stored"):
        assert await node.store.counted_writes("e1") == {"keep": 5}
        await site.flush()
    assert await node.store.counted_writes("purged") is None
