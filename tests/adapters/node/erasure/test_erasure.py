"""Erasure removes one person's data, keeps everyone else's, and lets no effect repeat."""

from dataclasses import replace

import orjson
import pytest

from molecule.access.policy import ADMIN
from molecule.model.errors import InvalidInput
from molecule.model.naming.idempotency_keys import make_key
from molecule.model.operations.erasure import ERASE, EXPORT_DATA, PLACE_HOLD, RELEASE_HOLD
from molecule.node.erasure import export
from molecule.node.erasure.records import ERASURES
from molecule.node.erasure.subject import Match, Subject
from molecule.storage import erasure_queries
from molecule.storage.row_types import DeadLetterQuery
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.one_node import ENVIRONMENT, NOW_MS, WITHIN_S

PERSON = "P-100427"
TRACK = {"patient": PERSON}
KEY = {"key_name": "patient", "key_value": PERSON}


def reasons(report):
    return {(group["kind"], group["reason"]) for group in report["kept"]}


def child_of(name):
    return c.Actor(kind="execution", name=name)


async def put_row(node, key, value):
    change = c.TableChange(table="t", action="put", key=key, value=orjson.dumps(value))
    await node.commit_command(edit_table=c.EditTable(environment=ENVIRONMENT, change=change))


@pytest.mark.parametrize(
    ("value", "content", "key", "expected"),
    [
        (PERSON, {}, PERSON, Match.OWN),
        (PERSON, {"visit": TRACK}, "7", Match.OWN),
        (PERSON, {"patient": f"{PERSON}1"}, "7", Match.NONE),
        (PERSON, {"patient": "other", "note": f"sister of\n{PERSON}"}, "7", Match.MENTION),
        (PERSON, [TRACK, {"patient": "other"}], "7", Match.MENTION),
        ("42", {"patient": 42}, "7", Match.OWN),
        ("42", {"quantity": 42}, "42", Match.MENTION),
        ('Zoë "Z"', {"patient": 'Zoë "Z"'}, "7", Match.OWN),
    ],
)
def test_only_a_clear_match_counts_as_the_persons_own(value, content, key, expected):
    subject = Subject(ENVIRONMENT, "patient", value)
    assert subject.match("t", orjson.dumps(content).decode(), [key]) is expected


@pytest.mark.parametrize("has_links", [True, False])
@pytest.mark.parametrize("selection", [KEY, {"executions": ["retry"]}])
async def test_retries_and_children_go_with_an_execution(site, monkeypatch, selection, has_links):
    if has_links:
        site.node.at_ms += 1
    else:
        monkeypatch.setattr(erasure_queries, "links", lambda _view: ())
    await site.finish("first", track=TRACK)
    await site.finish("retry", origin="first")
    await site.finish("child", actor=child_of("retry~2"))
    await site.finish("grandchild", actor=child_of("child"))
    await site.finish("other", track={"patient": "other"})
    plan = await site.act(ERASE, **selection, plan=True)
    assert plan["summary"].startswith("would erase 4 executions")
    assert await site.stored("first") == ["first"]
    assert (await site.act(ERASE, **selection))["complete"]
    assert await site.stored("first", "retry", "child", "grandchild", "other") == ["other"]
    assert (await site.act(ERASE, **selection))["complete"]


UUID = make_key(NOW_MS, b"0123456789")


@pytest.mark.parametrize("key", [PERSON, UUID, f"{UUID}/3"])
async def test_an_erased_idempotency_key_still_stops_a_repeat(site, key):
    node = site.node
    await site.finish("first", track=TRACK, idempotency_key=key)
    await site.act(ERASE, **KEY)
    assert key not in repr(list(site.reloaded().rows()))
    assert site.reloaded().state.keys.get(key) == "first"
    await node.submit("again", idempotency_key=key)
    assert "again" not in node.state.executions
    node.at_ms += 2 * node.limits.dedup_window_ms
    await node.submit("late", idempotency_key=key)
    assert ("late" in node.state.executions) == (key == PERSON)
    assert not node.state.keys.erased


async def test_an_execution_stays_while_its_retry_runs(site):
    await site.finish("first", track=TRACK, rejected=[TRACK])
    await site.node.submit("retry", origin="first")
    report = await site.act(ERASE, **KEY)
    assert (report["complete"], report["erased"]) == (False, [])
    assert ("execution", "unfinished") in reasons(report)
    late = await site.node.commit_command(erase_data=c.EraseData(executions=["first"]))
    assert late.reason == "erasure_outdated"
    assert (await site.act(ERASE, **KEY, cancel=True))["complete"]
    assert await site.stored("first", "retry") == []


async def test_cancelling_keeps_claims_and_spares_an_effect_in_doubt(site):
    node = site.node

    async def claim(name, **fields):
        token = await node.start(name, **fields)
        command = c.ClaimKey(execution=name, token=token, effect_key=name, key=PERSON, window_ms=99)
        return (await node.commit_command(claim_key=command)).facts["answer"]

    assert await claim("first", track=TRACK) == "claimed"
    token = await node.start("sending", track=TRACK)
    intents = [c.Intent(effect_key=PERSON, effect="once")]
    await node.commit_command(
        record_intents=c.RecordIntents(execution="sending", token=token, intents=intents)
    )
    assert reasons(await site.act(ERASE, **KEY, cancel=True)) == {("execution", "effects_pending")}
    assert list(node.state.executions) == ["sending"]
    assert await claim("second") == "duplicate"


async def test_a_row_in_the_keyed_store_is_erased(site):
    state = site.node.state
    state.bounds = replace(state.bounds, tables_bytes_max=1)
    await put_row(site.node, PERSON, TRACK)
    await put_row(site.node, "other", {})
    assert state.keyed.total == 2
    assert (await site.act(ERASE, **KEY))["complete"]
    ((_, remaining),) = state.keyed.between()
    assert b"other" in remaining.value


async def test_data_that_may_be_someone_elses_is_reported_and_kept(site):
    await site.finish("batch", rejected=[TRACK, {"patient": "other"}])
    await put_row(site.node, "other", {"contact": PERSON})
    report = await site.act(ERASE, **KEY)
    assert reasons(report) == {("execution", "related"), ("table_row", "mention")}
    (letter,) = (await site.node.store.dead_letters(DeadLetterQuery(), limit=9)).rows
    assert b"other" in letter.inline
    assert reasons(await site.act(ERASE, **KEY, include=["t"])) == {("execution", "related")}
    assert not site.node.state.key_tables
    assert (await site.act(ERASE, **KEY, exclude=["orders"]))["complete"]


async def test_a_redrive_that_read_an_erased_dead_letter_is_rejected(site):
    await site.finish("first", track=TRACK, rejected=[TRACK])
    index = site.node.state.index
    await site.act(ERASE, **KEY)
    letter = c.LetterRef(id=f"{index}.0", execution="first", seen_index=index)
    await site.node.submit("redrive", redrive=c.Redrive(letter=letter))
    assert not site.node.state.executions


async def test_a_held_child_is_erased_after_the_hold_although_its_parent_is_gone(site):
    await site.node.deploy("billing")
    await site.finish("first", track=TRACK)
    await site.finish("child", process="billing", actor=child_of("first"))
    await put_row(site.node, PERSON, 1)
    await site.act(PLACE_HOLD, "test/case", process="billing")
    report = await site.act(ERASE, **KEY)
    assert reasons(report) == {("execution", "legal_hold"), ("table_row", "legal_hold")}
    late = c.EraseData(environment=ENVIRONMENT, processes=["billing"], executions=["child"])
    assert (await site.node.commit_command(erase_data=late)).reason == "legal_hold"
    assert await site.stored("first", "child") == ["child"]
    await site.act(RELEASE_HOLD, "test/case")
    assert (await site.act(ERASE, **KEY))["complete"]
    assert await site.stored("child") == []


async def test_an_erasure_of_another_generation_is_applied_to_older_data_only(site):
    name = (await site.act(ERASE, **KEY))["erasure"]
    await site.finish("restored", track=TRACK)
    await put_row(site.node, PERSON, 1)
    site.node.at_ms += 1
    await site.finish("newer", track=TRACK)
    carried = replace(site.records.get(ERASURES, name), generation=-1)
    await site.records.commit(ADMIN, [ERASURES.put(name, carried)], within_s=WITHIN_S)
    assert await site.components.replay.apply_pending()
    assert await site.stored("restored", "newer") == ["newer"]
    assert not site.node.state.key_tables
    assert site.records.get(ERASURES, name).generation == site.node.state.generation.number


async def test_an_export_has_each_record_once(site, monkeypatch):
    monkeypatch.setattr(export, "_PAGE_BYTES", 1)
    await site.finish("first", track=TRACK, rejected=[TRACK])
    await put_row(site.node, PERSON, 1)
    await put_row(site.node, "other", {"contact": PERSON})
    page, kinds = {"next": ""}, []
    while page["next"] is not None:
        page = await site.act(EXPORT_DATA, **KEY, cursor=page["next"])
        kinds += (item["kind"] for item in page["items"])
    assert kinds == ["dead_letter", "execution", "table_row"]
    assert [group["reason"] for group in page["omitted"]] == ["mention"]


async def test_mistakes_are_reported(site):
    with pytest.raises(InvalidInput, match="give a business key"):
        await site.act(ERASE, key_name="patient", key_value=" ")
    assert "no execution has a business key named" in (await site.act(ERASE, **KEY))["summary"]
    assert reasons(await site.act(ERASE, executions=["typo"])) == {("execution", "not_found")}
