"""Erasure removes one person's records from data that they share with other people."""

from dataclasses import replace
from types import SimpleNamespace

import orjson
import pytest

from molecule.access.policy import ADMIN
from molecule.cluster.rules import replay_table
from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import (
    Heading,
    JournalWriter,
    Kind,
    key_digest,
    key_digests,
)
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.encoding import dead_letter_batches
from molecule.model.operations.erasure import ERASE, EXPORT_DATA, PLACE_HOLD, RELEASE_HOLD
from molecule.node.access.records.draft_records import Draft
from molecule.node.design import draft_store, webhook_captures
from molecule.node.erasure import coverage
from molecule.node.erasure.content import plain_text
from molecule.node.erasure.records import ERASURES
from molecule.node.leader.assignment_messages import erasure_serial
from molecule.storage.schema import TABLES
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client import journal_encoding
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.runtime.memory_cache import Caches
from tests.adapters.node.erasure.test_dead_letter_batches import listed, person
from tests.adapters.node.erasure.test_erasure import reasons
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT, WITHIN_S
from tests.fakes.batched_execution import BatchedExecution
from tests.fakes.executions import a_process, documents
from tests.fakes.target import Target

pytestmark = pytest.mark.slow

ROWS = [{"patient": f"P-{n:06}", "name": f"name-{n:02}", "refused": n % 2 == 1} for n in range(44)]
READ = "{id: read, type: target.source}"
DROP_KEY = "{id: row, type: map, to: {name: name, refused: refused}}"
RENAME = "{id: row, type: map, to: {who: patient, name: name, refused: refused}}"
LOG = "{id: note, type: log, message: 'saw ${name}'}"
COMBINE = "{id: all, type: combine, size: 5}"
ENCODINGS = [[], ["{id: file, type: message, value: '${$string($)}'}"]]
WRITE = "{id: keep, type: target.upsert, on_error: dead_letter}"


class Load(BatchedExecution):
    def _finish(self, item):
        self.result = item.documents
        stored = (one.value for one in item.documents if getattr(one.value, "local", None))
        self.batches = [batch.local.read() for batch in stored]
        return super()._finish(item)


async def run(site, *steps, given=({},), is_journaled=True, name="load", **fields):
    """Run the engine, and store what it produced as a worker does."""
    node = site.node
    process = a_process(f"options: {{track: {{patient: patient}}}}\nsteps: [{', '.join(steps)}]")
    load = Load(process, documents(*given), target=Target(rows=ROWS), batch_rows=10)
    load.run()
    for content in (*load.stored.contents.values(), *load.batches):
        await node.payloads.put(content)

    async def call(message):
        if message.HasField("document_put"):
            stored = await node.payloads.put(message.document_put.content)
            reference = c.DocumentRef(digest=stored.digest, size_bytes=stored.size_bytes)
            return w.CallAnswer(done=True, reference=reference)
        await node.forwarder.propose_with_retry(list(message.word.commands), within_s=WITHIN_S)
        return w.CallAnswer(done=True)

    given = await node.payloads.payload(payload.encode_documents(load.given))
    token = await node.start(name, input=given, **fields)
    finish = replace(
        load.finishes[-1],
        documents=load.result,
        confirmations=(),
        dead_letters=tuple(load.letters),
        journal=tuple(part for _, part in load.kept.journal if is_journaled),
    )
    client = AssignmentClient(SimpleNamespace(call=call), name, token, node.limits)
    await client.finish(finish)
    await site.flush()


async def stored_text(site):
    """Return all rows of the state store and all referenced documents, decompressed."""
    node = site.node
    await site.flush()
    texts = [repr(await node.store.erasure._scan(f"SELECT * FROM {name}", ())) for name in TABLES]
    batches = {each.digests[0] for each in node.state.letters.values() if each.members}
    for digest in node.state.documents:
        content = await node.payloads.get(digest)
        is_batch = digest in batches
        texts += (
            [repr(dead_letter_batches.decode(content))] if is_batch else plain_text.texts(content)
        )
    return "".join(texts)


async def readable(site, name="load"):
    """Return the input, the result and the dead letters of an execution."""
    node, found = site.node, []
    for slot in ("input", "result"):
        if row := await node.store.payload(name, slot):
            content = await node.payloads.expand(await node.payloads.read_row(row))
            found += payload.decode_documents(content)
    return found + await listed(GatewayFixture(node), "documents", "rejected_rows", name)


async def erase(site, number, **options):
    """Erase a person, and check that nothing of them is left and that no one else is gone."""
    before = await stored_text(site)
    report = await site.act(ERASE, **person(number), **options)
    assert report["complete"], report
    after = await stored_text(site)
    assert [
        n for n, row in enumerate(ROWS) if (row["name"] in before) > (row["name"] in after)
    ] == [number]
    assert ROWS[number]["patient"] not in after
    digest = key_digest("patient", ROWS[number]["patient"])
    assert await site.node.store.records.executions_with_key(digest, limit=1) == []
    assert (await site.act(ERASE, **person(number)))["complete"]


@pytest.mark.parametrize("steps", [[WRITE], [RENAME, WRITE], [DROP_KEY, WRITE, LOG]])
@pytest.mark.parametrize("is_input", [False, True])
async def test_only_the_persons_row_leaves_a_list(site, steps, is_input):
    if is_input:
        await run(
            site, *steps, given=ROWS, track={"patient": "P-000000"}, concurrency_key="P-000000"
        )
    else:
        await run(site, READ, *steps)
    expected = await readable(site)
    for number in (0, 13, 12):
        exported = repr((await site.act(EXPORT_DATA, **person(number)))["items"])
        assert [row for row in ROWS if row["name"] in exported] == [ROWS[number]]
        await erase(site, number)
        expected = [each for each in expected if ROWS[number]["name"] not in repr(each)]
        assert await readable(site) == expected
    assert await site.node.store.timeline("load", limit=100)


@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize("steps", [[], [RENAME]])
async def test_a_row_leaves_a_combined_document(site, steps, encoding):
    await run(site, READ, *steps, COMBINE, *encoding)
    for number in (0, 7):
        await erase(site, number)


@pytest.mark.parametrize("encoding", ENCODINGS)
async def test_a_combined_row_without_its_key_is_reported(site, encoding):
    await run(site, READ, DROP_KEY, COMBINE, *encoding)
    before = await readable(site)
    assert ("record", "inseparable") in reasons(await site.act(ERASE, **person(7)))
    assert await readable(site) == before
    assert (await site.act(ERASE, **person(7), include=["orders"]))["complete"]
    assert "name-07" not in await stored_text(site)


async def test_good_and_unparsed_rows_leave_a_csv_input(site):
    lines = [f"{row['patient']},{row['name']}{',extra' * row['refused']}\n" for row in ROWS[:6]]
    split = "{id: each, type: split, format: csv, on_error: dead_letter}"
    rename = "{id: row, type: map, to: {name: name}}"
    await run(site, split, rename, given=["".join(["patient,name\n", *lines])])
    for number in (1, 2):
        await erase(site, number)
    assert (await readable(site))[0].value == "".join(["patient,name\n", lines[0], *lines[3:]])


@pytest.mark.parametrize("count", [6, 44])
async def test_other_dead_letters_lose_the_row_from_their_parent_and_are_redriven(site, count):
    split = "{id: each, type: split, path: rows}"
    ward = "{id: row, type: map, to: {name: name, refused: refused, ward: $parent.ward}}"
    await run(site, split, ward, WRITE, given=[{"ward": "east", "rows": ROWS[:count]}])
    assert "name-03" not in repr(await site.act(EXPORT_DATA, **person(1)))
    await erase(site, 1)
    gateway, site.node.replies = GatewayFixture(site.node), [w.WorkerReply()]
    first, *rest = await listed(gateway)
    assert len(rest) == count // 2 - 2
    (document,) = await readable(site, (await gateway.act("redrive", first))["redriven_as"])
    assert document.value["name"] == "name-03"
    assert document.properties["$parent"] == {"ward": "east", "rows": [ROWS[0], *ROWS[2:count]]}


@pytest.mark.parametrize("track", [{}, {"patient": "P-000000"}])
async def test_executions_without_a_journal_are_read(site, monkeypatch, track):
    await run(site, WRITE, given=ROWS, is_journaled=False, track=track)
    monkeypatch.setattr(replay_table, "journaled_since_ms", lambda *_: site.node.at_ms + 1)
    for number in (2, 0, 3):
        await erase(site, number)
    monkeypatch.setattr(coverage, "SCAN_S", 0)
    report = await site.act(ERASE, **person(4))
    gaps = [(each["location"], each["count"]) for each in report["not_searched"] if each["gap"]]
    assert (report["complete"], gaps) == (False, [("orders", 1)])
    assert (await site.act(ERASE, **person(4), exclude=["orders"]))["complete"]


async def test_a_search_continues_where_its_time_ran_out(site, monkeypatch):
    for number in range(4):
        site.node.at_ms += 10
        await run(site, LOG, given=ROWS[:6], is_journaled=False, name=f"load-{number}")
    monkeypatch.setattr(coverage, "SCAN_S", 0)
    monkeypatch.setattr(coverage, "_ROWS_AT_ONCE", 1)
    pages = [await site.act(EXPORT_DATA, **person(1))]
    while pages[-1]["next"] and len(pages) < 20:
        pages.append(await site.act(EXPORT_DATA, **person(1), cursor=pages[-1]["next"]))
    assert [len(page["items"]) for page in pages] == [0] * 6 + [4]
    for number, requests in ((1, 1), (2, 7)):
        reports = [await site.act(ERASE, **person(number)) for _ in range(requests)]
        states = [(report["searching"], report["complete"]) for report in reports]
        assert states == [(True, False)] * (requests - 1) + [(False, True)]
    text = await stored_text(site)
    assert [row for row in ROWS[:6] if row["name"] not in text] == ROWS[1:3]


async def test_a_record_that_another_persons_execution_has_read_is_erased(site):
    await run(site, READ, given=[{"patient": "P-999999"}], track={"patient": "P-999999"})
    await erase(site, 7)


async def test_an_execution_with_only_one_list_is_no_gap_for_other_people(site):
    await run(site, READ, WRITE)
    assert (await site.act(ERASE, **person(99)))["complete"]


async def test_a_record_is_followed_to_its_queue_item_and_its_dispatched_execution(site):
    node, writer = site.node, JournalWriter()
    await node.deploy("sender", tracked=True)
    token = await node.start("load", process="sender")
    keys = key_digests("patient", ["P-000000", "P-000001"])
    writer.add(Heading(Kind.KEYS, "", detail="patient"), IdList.of(["0", "1"]), keys=keys)
    for name in "01":
        value = f'"name-0{name}"'
        put = c.PutItem(execution="load", token=token, queue="q", effect_key=name, value=value)
        await node.commit_command(put_item=put)
        given = c.Payload(inline=payload.encode_documents(documents(value)))
        await site.finish(f"child-{name}", input=given)
        for link in ({"effect_key": name}, {"execution": f"child-{name}"}):
            writer.add(Heading(Kind.DELIVERED, "send", link=link), IdList.of([name]))
    journal = journal_encoding.inline(writer.take(), node.limits)
    end = c.EndAttempt(execution="load", token=token, state="COMPLETED", journal=journal)
    await node.commit_command(end_attempt=end)
    await erase(site, 1)
    assert await site.stored("load", "child-0", "child-1") == ["load", "child-0"]


async def test_a_file_that_is_not_text_is_a_gap(site):
    content = payload.encode_documents([Document("0", b"PK\3\4\0\0")])
    await site.finish("zip", input=c.Payload(inline=content))
    report = await site.act(ERASE, **person(1))
    assert (report["complete"], report["not_searched"][0]["kind"]) == (False, "binary_content")


async def test_an_unfinished_list_is_reported_and_never_cancelled(site):
    given = c.Payload(inline=payload.encode_documents(documents(*ROWS)))
    await site.node.submit("list", input=given, track={"patient": "P-000000"})
    for number in (0, 1):
        report = await site.act(ERASE, **person(number), cancel=True)
        assert reasons(report) == {("record", "in_use")}
    assert "list" in site.node.state.executions


async def test_a_resume_is_given_up_only_on_request_and_a_retry_lacks_the_person(site):
    node, content = site.node, payload.encode_documents(documents(*ROWS))
    token = await node.start("load", input=c.Payload(inline=content))
    point = c.ResumePoint(step="keep", position=await node.payloads.payload(content * 9))
    end = c.EndAttempt(
        execution="load", token=token, state="FAILED", error="no name-05", resume_point=point
    )
    await node.commit_command(end_attempt=end)
    assert reasons(await site.act(ERASE, **person(5))) == {("record", "resumable")}
    await erase(site, 5, cancel=True)
    assert orjson.loads((await node.store.history_one("load")).body)["error"] == "no (erased)"
    retry = await GatewayFixture(node).retry("load")
    given = await node.payloads.read_row(await node.store.payload(retry, "input"))
    assert [one.value for one in payload.decode_documents(given)] == ROWS[:5] + ROWS[6:]


async def test_a_hold_keeps_records_and_an_outdated_copy_is_rejected(site):
    await run(site, READ, DROP_KEY, WRITE)
    before, index = await readable(site), site.node.state.index
    await site.act(PLACE_HOLD, "test/case")
    assert ("record", "legal_hold") in reasons(await site.act(ERASE, **person(2)))
    assert await readable(site) == before
    await site.act(RELEASE_HOLD, "test/case")
    await erase(site, 2)
    late = c.EraseData(seen_index=index, rewritten_executions=[{"execution": "load"}])
    assert (await site.node.commit_command(erase_data=late)).reason == "erasure_outdated"


@pytest.mark.parametrize("steps", [[], [DROP_KEY]])
async def test_records_are_erased_again_after_a_restore(site, steps):
    names = [(await site.act(ERASE, **person(number)))["erasure"] for number in (2, 3)]
    await run(site, READ, *steps, WRITE)
    for name in names:
        carried = replace(site.records.get(ERASURES, name), generation=-1)
        await site.records.commit(ADMIN, [ERASURES.put(name, carried)], within_s=WITHIN_S)
    assert await site.components.replay.apply_pending()
    text = await stored_text(site)
    assert [row for row in ROWS if row["name"] not in text] == ROWS[2:4]


async def test_drafts_captures_and_worker_caches_lose_the_person(site):
    state, drafts = site.node.state, draft_store.DraftStore(site.records, lambda: site.node.state)

    def samples(rows):
        return {"sample": {"origin": "a.csv", "documents": [{"value": row} for row in rows]}}

    packed = await draft_store.pack("", samples(ROWS[:3]))
    chunks = {"sample_data": packed, "files": await draft_store.pack("", {"a": "P-000002"})}
    draft = Draft("d", ENVIRONMENT, "orders", "", 1, "me", 0, "me", 0)
    await drafts.write(ADMIN, draft, chunks, None, within_s=WITHIN_S)
    capture = webhook_captures._CHUNKS.put(f"{ENVIRONMENT}/orders/0", packed[0])
    await site.records.commit(ADMIN, [capture], within_s=WITHIN_S)
    caches, key = Caches(site.node.limits), (ENVIRONMENT, "c", "k")
    caches.put(key, ROWS[1], for_ms=10**9)
    assert len((await site.act(EXPORT_DATA, **person(1)))["items"]) == 2

    assert (await site.act(ERASE, **person(1)))["complete"]
    assert await drafts.get("d").part("sample_data") == samples(ROWS[:3:2])
    assert webhook_captures.stored(state, ENVIRONMENT) == []
    caches.forget_erased(erasure_serial(state))
    assert caches.get(key) == (False, None)
    assert reasons(await site.act(ERASE, **person(2))) == {("draft", "in_source")}


async def test_a_numeric_key_does_not_match_the_position_of_a_rejected_row(site):
    await run(site, READ, RENAME, WRITE)
    before = await readable(site)
    for value in ("7", "8"):
        report = await site.act(ERASE, key_name="patient", key_value=value)
        assert report["complete"], report
    assert await readable(site) == before
