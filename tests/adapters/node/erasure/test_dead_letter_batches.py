"""Each dead letter of a batch is listed, exported, resolved, purged and erased on its own."""

import zlib
from dataclasses import replace
from types import SimpleNamespace

import pytest

from molecule.access.policy import ADMIN
from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import FailedDocument, Finish
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.encoding import dead_letter_batches
from molecule.model.errors import NotFound, WrongState
from molecule.model.operations.erasure import ERASE, EXPORT_DATA
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.actions.executions import bulk_selection
from molecule.storage.row_types import DeadLetterQuery
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client.assignment_client import AssignmentClient
from tests.adapters.node.gateway_fixture import GatewayFixture


@pytest.fixture
def gateway(site):
    return GatewayFixture(site.node)


@pytest.fixture
def small_batches(monkeypatch):
    monkeypatch.setattr(dead_letter_batches, "MEMBERS_MAX", 9)


def row(number):
    return {"patient": f"P-{number:06}"}


def person(number):
    return {"key_name": "patient", "key_value": row(number)["patient"]}


async def reject(node, count, name="load", *, codes=("even", "odd"), **fields):
    """End an execution through the worker's client, with this many rejected rows."""

    async def call(message):
        if message.HasField("document_put"):
            stored = await node.payloads.put(message.document_put.content)
            reference = c.DocumentRef(digest=stored.digest, size_bytes=stored.size_bytes)
            return w.CallAnswer(done=True, reference=reference)
        await node.commit_command(end_attempt=message.word.commands[0].end_attempt)
        return w.CallAnswer(done=True)

    failed = tuple(
        FailedDocument(
            Document(f"0.{n}", row(n)),
            Failure(ErrorClass.DATA, codes[n % len(codes)], f"{name} {n}", "store"),
            "store",
        )
        for n in range(count)
    )
    token = await node.start(name, **fields)
    client = AssignmentClient(SimpleNamespace(call=call), name, token, node.limits)
    await client.finish(Finish(ExecutionState.COMPLETED, (), None, (), (), failed))


async def listed(gateway, field="id", operation="deadletters", name="", **query):
    values, cursor = [], ""
    while cursor is not None:
        page = await gateway.read(operation, name, cursor=cursor, **query)
        values += [one[field] for one in page["items"]]
        cursor = page["next"]
    return values[::-1]


async def stored_rows(node):
    return len((await node.store.dead_letters(DeadLetterQuery(), limit=100)).rows)


async def stored_bytes(node):
    digests = [record.digests[0] for record in node.state.letters.values() if record.members]
    return b"".join([zlib.decompress(await node.payloads.get(each)) for each in digests])


async def purge(site):
    site.node.at_ms += 10
    await site.node.submit(f"at-{site.node.at_ms}")
    await site.flush()
    await site.api.purge(ADMIN, {"classes": ["failed_documents"], "older_than_ms": 0})


async def test_the_state_has_one_entry_per_batch(gateway, node):
    await reject(node, 2_100)
    assert len(node.state.letters) == await stored_rows(node) == 3
    assert (await gateway.read("execution", "load"))["dead_letters"] == 2_100
    exported = await listed(gateway, "documents", "rejected_rows", "load")
    assert [document["value"] for (document,) in exported] == list(map(row, range(2_100)))


@pytest.mark.usefixtures("small_batches")
@pytest.mark.parametrize("limit", ["1", "4", "9", "100"])
async def test_pages_have_each_dead_letter_once(site, gateway, limit):
    counts = {"a": 2, "b": 20, "c": 2, "d": 22}
    for name, count in counts.items():
        await site.flush()
        await reject(site.node, count, name)
    errors = [f"{name} {n}" for name, count in counts.items() for n in range(count)]
    assert await listed(gateway, "error", limit=limit) == errors
    assert await listed(gateway, "error", limit=limit, error_code="odd") == errors[1::2]
    assert await listed(gateway, "error", limit=limit, for_bulk="true") == errors[::-1]


async def test_members_are_resolved_separately(gateway, node):
    await reject(node, 25)
    ids = await listed(gateway)
    await gateway.act("discard", ids[0])
    node.replies = [w.WorkerReply()]
    redrive = (await gateway.act("redrive", ids[1]))["redriven_as"]
    assert (await gateway.act("redrive", ids[1]))["redriven_as"] == redrive
    stored = await node.store.payload(redrive, "input")
    assert payload.decode_documents(stored.inline) == (Document("0.1", row(1)),)
    assert node.state.executions[redrive].begins_at == "store"
    assert await listed(gateway, state="open") == ids[2:]
    batch, _ = dead_letter_batches.locate(ids[0])
    assert dead_letter_resolution.open_by_batch(node.state) == {batch: 23}
    for unknown in (batch, f"{batch[:-2]}26", ids[1].replace(".", ".0")):
        with pytest.raises(NotFound):
            await gateway.act("discard", unknown)


async def test_an_unreadable_record_is_redriven_only_when_corrected(gateway, node):
    await reject(node, 1, codes=["bad_record"])
    (name,) = await listed(gateway)
    with pytest.raises(WrongState, match="corrected record"):
        await gateway.act("redrive", name)
    node.replies = [w.WorkerReply()]
    assert (await gateway.act("redrive", name, document=row(5)))["state"] == "redriven"


async def test_a_bulk_action_takes_the_oldest_of_too_many_to_count(site, gateway, monkeypatch):
    monkeypatch.setattr(bulk_selection, "_SCANNED_MAX", 10)
    await reject(site.node, 25)
    selection = await bulk_selection.select_items(
        replace(gateway.repairs.sources, page_size=5), "discard", {"execution": "load"}, items_max=7
    )
    assert (selection.items, selection.is_partial) == ((await listed(gateway))[:7], True)


@pytest.mark.usefixtures("small_batches")
async def test_a_batch_is_deleted_with_its_last_member(site, gateway, node):
    await reject(node, 20)
    ids, documents = await listed(gateway), len(node.state.documents)
    for name in ids[:10]:
        await gateway.act("discard", name)
    await purge(site)
    assert await listed(gateway) == ids[10:]
    assert (await stored_rows(node), len(node.state.documents)) == (2, documents - 1)
    with pytest.raises(NotFound):
        await gateway.act("redrive", ids[9])


async def test_erasure_removes_the_bytes_of_one_row_even_if_it_was_purged(site, gateway, node):
    await node.deploy("ledger", keyed=True, on_dead_letter="hold_key")
    await reject(node, 25, process="ledger", concurrency_key="k")
    ids = await listed(gateway)
    (original,) = (record.digests[0] for record in node.state.letters.values())
    (exported,) = (await site.act(EXPORT_DATA, **person(1)))["items"]
    assert exported["data"]["document"][0]["value"] == row(1)
    await gateway.act("discard", ids[0])
    await purge(site)
    for number in (0, 1):
        await site.act(ERASE, **person(number))
    content = await stored_bytes(node)
    assert [n for n in range(25) if row(n)["patient"].encode() not in content] == [0, 1]
    assert original not in node.state.documents
    assert await listed(gateway) == ids[2:]
    assert [hold.dead_letters for hold in node.state.key_holds.values()] == [23]

    stale = c.RewrittenBatch(id=dead_letter_batches.locate(ids[0])[0], previous_digest=original)
    outcome = await node.commit_command(erase_data=c.EraseData(batches=[stale]))
    assert outcome.reason == "erasure_outdated"


async def test_erasing_an_execution_erases_its_batches(site, node):
    await reject(node, 450)
    assert (await site.act(ERASE, executions=["load"]))["complete"]
    assert (await stored_rows(node), node.state.letters) == (0, {})
