"""Erasure of a numeric key that the stored records have under another name."""

import orjson
import pytest

from molecule.cluster.rules.executions import fencing
from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import Heading, JournalWriter, Kind, key_digests
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.operations.erasure import ERASE
from molecule.wire.v1 import commands_pb2 as c
from molecule.worker.node_client import journal_encoding
from tests.adapters.node.erasure.test_erasure import child_of, reasons
from tests.adapters.node.erasure.test_records import stored_text
from tests.adapters.node.one_node import ENVIRONMENT
from tests.fakes.executions import documents

pytestmark = pytest.mark.slow

KEY = {"key_name": "order", "key_value": "4711"}
OWN, OTHER = {"id": "4711", "who": "Person4711x"}, {"id": "4712", "who": "Other", "qty": 1}


def given(value):
    return c.Payload(inline=payload.encode_documents(documents(value)))


async def put(site, name, token, value, effect="0"):
    item = c.PutItem(
        execution=name, token=token, queue=name, effect_key=effect, value=orjson.dumps(value)
    )
    await site.node.commit_command(put_item=item)


async def end(site, name, token, **fields):
    command = c.EndAttempt(execution=name, token=token, state="COMPLETED", **fields)
    await site.node.commit_command(end_attempt=command)


async def load(site, rows, send=put):
    """Run a tracked execution that forwards each row."""
    await site.node.deploy("sender", tracked=True)
    token, writer = await site.node.start("load", process="sender"), JournalWriter()
    ids, keys = [str(n) for n in range(len(rows))], [row["id"] for row in rows]
    writer.add(
        Heading(Kind.KEYS, "", detail="order"), IdList.of(ids), keys=key_digests("order", keys)
    )
    for name, row in zip(ids, rows, strict=True):
        await send(site, "load", token, row, name)
        writer.add(Heading(Kind.DELIVERED, "send", link={"effect_key": name}), IdList.of([name]))
    await end(site, "load", token, journal=journal_encoding.inline(writer.take(), site.node.limits))


async def relay(site, name, value, **fields):
    token = await site.node.start(name, **fields)
    await put(site, name, token, value)
    await end(site, name, token)


def next_item(site, queue):
    """Return the fields with which a queue trigger submits the first item."""
    (items,) = (
        one.items for name, one in site.node.state.item_queues.items() if name.queue == queue
    )
    item = items[min(items)]
    return {
        "idempotency_key": f"queue/{item.serial}",
        "item": c.QueueItem(queue=queue, serial=item.serial),
        "input": given(orjson.loads(item.value)),
    }


async def test_a_chain_of_untracked_consumers_is_erased(site):
    await load(site, [OWN, OTHER])
    for name, row in (("own", OWN), ("other", OTHER)):
        await relay(site, f"{name}1", row, **next_item(site, "load"))
        await site.finish(f"{name}2", **next_item(site, f"{name}1"))
        await relay(site, f"{name}3", row, actor=child_of(f"{name}2"), input=given(row))
        await relay(site, f"{name}4", row, **next_item(site, f"{name}3"))
    report = await site.act(ERASE, **KEY)
    assert report["complete"], report
    assert OWN["who"] not in await stored_text(site)
    others = ["load", "other1", "other2", "other3", "other4"]
    assert await site.stored(*others) == others
    assert next_item(site, "other4")["input"] == given(OTHER)


async def test_other_data_that_a_consumer_passes_on_is_only_reported(site):
    await load(site, [OWN, OTHER])
    await relay(site, "first", OTHER, **next_item(site, "load"))
    assert reasons(await site.act(ERASE, **KEY, plan=True)) == {("queue_item", "mention")}
    await site.finish("second", **next_item(site, "first"))
    assert reasons(await site.act(ERASE, **KEY)) == {("execution", "related")}
    assert await site.stored("first", "second") == ["second"]


async def test_taking_the_persons_item_does_not_make_an_execution_theirs(site):
    await load(site, [OWN, OTHER])
    token = await site.node.start("taker", input=given(OTHER))
    take = c.TakeItems(
        execution="taker", token=token, queue="load", effect_key="t", count=1, tries=1
    )
    await site.node.commit_command(take_items=take)
    await end(site, "taker", token)
    assert reasons(await site.act(ERASE, **KEY)) == {("execution", "related")}


@pytest.mark.parametrize("is_alone", [True, False])
async def test_a_collected_list_is_erased_only_if_it_has_no_one_else(site, is_alone):
    async def collect(site, name, token, row, effect):
        document = payload.encode_documents([Document(effect, row)])[1:-1]
        command = c.CollectDocument(
            execution=name,
            token=token,
            step="all",
            key="1",
            effect_key=effect,
            document=document,
            count=2,
            timeout_ms=10**6,
        )
        await site.node.commit_command(collect_document=command)

    await load(site, [OWN, OWN, OTHER] if is_alone else [OWN, OTHER, OWN], collect)
    assert len(site.node.state.executions) == 1
    report = await site.act(ERASE, **KEY, cancel=True)
    text = await stored_text(site)
    assert (report["complete"], OWN["who"] not in text) == (is_alone, is_alone), report
    assert OTHER["who"] in text


@pytest.mark.parametrize(
    ("name", "properties", "error", "is_mention"),
    [
        ("0.4711", {}, "document 0.4711 was refused", False),
        ("4711", {"trigger": {"line": 4711, "record": 4711}}, "row 4711: bad", False),
        ("0", {"place": "a.csv:4711:2"}, "a.csv:4711:2: too short", False),
        ("0", {}, "conflicts with order 4711", True),
        ("0", {"trigger": {"file": "4711.csv"}}, "", True),
    ],
)
async def test_ids_and_positions_are_no_mentions(site, name, properties, error, is_mention):
    content = payload.encode_documents([Document(name, OTHER, properties=properties)])
    letter = c.DeadLetter(document=name, error=error, payload=c.Payload(inline=content))
    await end(site, "other", await site.node.start("other"), dead_letters=[letter])
    expected = {("dead_letter", "mention")} if is_mention else set()
    assert reasons(await site.act(ERASE, **KEY)) == expected
    await site.act(ERASE, **KEY, include=["orders"])
    assert (OTHER["who"] in await stored_text(site)) != is_mention


async def test_a_line_that_a_trigger_set_aside_is_found_by_its_tracked_key(site, monkeypatch):
    monkeypatch.setattr(fencing, "may_fire", lambda *_: True)
    for environment, row in ((ENVIRONMENT, OWN), (ENVIRONMENT, OTHER), ("far", OWN)):
        line, keys = f"{row['id']},{row['who']} in {environment}", key_digests("order", [row["id"]])
        group = c.RecordGroup(
            group=f"{environment}/{keys.hex()}",
            environment=environment,
            process="orders",
            rejected=1,
        )
        group.bad_records.add(document="0", step="trigger", payload=given(line), keys=keys)
        await site.node.commit_command(record_group=group)
    assert (await site.act(ERASE, **KEY))["complete"]
    text = await stored_text(site)
    assert f"Person4711x in {ENVIRONMENT}" not in text
    assert "Person4711x in far" in text
    assert f"Other in {ENVIRONMENT}" in text


async def test_a_pinned_upload_is_reported_only_if_it_has_the_value(site):
    for row, expected in ((OTHER, []), (OWN, [1])):
        await site.node.payloads.put(orjson.dumps(row), execution="never accepted")
        listed = (await site.act(ERASE, **KEY))["not_searched"]
        assert [each["count"] for each in listed if each["kind"] == "pinned_uploads"] == expected
