"""Listing, showing, discarding, editing and redriving dead letters."""

from dataclasses import replace
from typing import Any

import pytest

from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import Conflict, InvalidInput, NotFound, Purged, WrongState
from molecule.model.naming.ids import DocumentId, ExecutionId
from molecule.model.runtime.disk_usage import DiskPressure
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.node.replication import storage_rows
from molecule.node.retention.purger import Purger
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT, NOW_MS, OneNode

KEY = "N14228"


@pytest.fixture
async def gateway(node: OneNode) -> GatewayFixture:
    await node.deploy("ledger", keyed=True, on_dead_letter="hold_key")
    return GatewayFixture(node)


async def left(
    node: OneNode, name: str, *values: Any, state: str = "COMPLETED", **fields: Any
) -> list[str]:
    """An execution ends and leaves these documents, oldest first; the ids of the letters."""
    token = await node.start(
        name, process="ledger", concurrency_key=KEY, track={"plane": KEY}, **fields
    )
    result = [
        c.DeadLetter(
            document=f"0.{number}",
            step="each/tell",
            stood_at="each/tell",
            error_class="data",
            error_code="value",
            payload=c.Payload(
                inline=payload.encode_documents(
                    [Document(DocumentId(f"0.{number}"), value, properties={"line": number})]
                )
            ),
        )
        for number, value in enumerate(values)
    ]
    await node.commit_command(
        end_attempt=c.EndAttempt(execution=name, token=token, state=state, dead_letters=result)
    )
    return [f"{node.state.index}.{number}" for number in range(len(values))]


async def test_a_discarded_dead_letter_shows_who_discarded_it_and_why(
    gateway: GatewayFixture,
) -> None:
    first, second = await left(gateway.node, "e1", {"n": 1}, {"n": 2})
    shown = await gateway.act("discard", first, reason="it is old")
    assert (shown["state"], shown["settled_by"], shown["reason"]) == (
        *("discarded", "token:admin", "it is old"),
    )
    assert shown["documents"][0]["value"] == {"n": 1}
    assert (await gateway.read("deadletter", second))["state"] == "open"
    assert await gateway.act("discard", first) == shown
    assert "documents" not in await gateway.act("discard", first, show=False)
    assert "documents" not in await gateway.act("redrive", first, plan=True, show=False)


async def test_a_redrive_verifies_the_effects_of_input_from_before_a_restore(
    gateway: GatewayFixture,
) -> None:
    node = gateway.node
    restored_ms = node.at_ms + 1_000
    await node.commit_command(
        begin_generation=c.BeginGeneration(generation=restored_ms, cause="restore")
    )
    node.at_ms = restored_ms + 1
    await node.commit_command(
        register_node=c.RegisterNode(node="n1", life="new", slots=9, voter=True)
    )
    result = c.ReleaseProcess(environment=ENVIRONMENT, process="ledger", assume="verify")
    await node.commit_command(release_process=result)
    found = []
    for name, came_at_ms in (("old", restored_ms), ("new", restored_ms + 1)):
        (letter,) = await left(node, name, {"n": 1}, came_at_ms=came_at_ms)
        shown = await gateway.act("redrive", letter)
        progress = node.state.executions[ExecutionId(shown["redriven_as"])].progress
        found.append(progress.assume if progress is not None else "")
        await node.commit_command(
            cancel_execution=c.CancelExecution(execution=shown["redriven_as"])
        )
    assert found == ["verify", ""]


@pytest.mark.parametrize("state", ["FAILED", "COMPLETED"])
async def test_only_the_latest_run_of_a_file_has_its_dead_letters_redriven(
    node: OneNode, state: str
) -> None:
    await node.deploy("ledger", keyed=True)
    gateway = GatewayFixture(node)
    (earlier,) = await left(node, "e1", {"n": 1}, state="FAILED", rerun_failed_before_ms=1)
    (latest,) = await left(node, "e2", {"n": 1}, state=state, origin="e1")
    with pytest.raises(Conflict, match="was already run again as e2"):
        await gateway.act("redrive", earlier)
    assert (await gateway.act("redrive", latest))["state"] == "redriven"


async def test_letters_are_found_by_state_key_and_time(gateway: GatewayFixture) -> None:
    node = gateway.node
    first, second = await left(node, "e1", 1, 2)
    await gateway.act("discard", first)
    await gateway.act("discard", second)
    node.at_ms += 1_000
    (third,) = await left(node, "e2", 3)

    async def found(**query: str) -> list[str]:
        names, cursor = [], ""
        while True:
            page = await gateway.read("deadletters", limit="1", cursor=cursor, **query)
            names += [one["id"] for one in page["items"]]
            cursor = page["next"]
            if not cursor:
                return names

    assert await found() == [third, second, first]
    assert await found(state="open") == [third]
    assert await found(state="discarded") == [second, first]
    assert await found(key=KEY, until=str(NOW_MS + 1_000)) == [second, first]
    assert await found(key="other") == []
    assert await found(since=str(NOW_MS + 1_000)) == [third]
    with pytest.raises(InvalidInput, match="redriven"):
        await found(state="gone")
    with pytest.raises(InvalidInput, match="since must be"):
        await found(since="yesterday")


async def test_a_document_goes_on_where_it_stood_under_the_keys_of_its_execution(
    gateway: GatewayFixture,
) -> None:
    node = gateway.node
    (letter,) = await left(node, "e1", {"n": 1})
    shown = await gateway.act("redrive", letter, reason="the target is mended")
    assert shown["state"] == "redriven"
    execution = node.state.executions[ExecutionId(shown["redriven_as"])]
    assert (execution.origin, execution.begins_at) == ("e1", "each/tell")
    assert (execution.concurrency_key, execution.track) == (KEY, (("plane", KEY),))
    assert not node.state.key_holds
    row = await node.store.payload(execution.id, "input")
    assert row is not None
    (document,) = payload.decode_documents(await node.payloads.read_row(row))
    assert (document.id, document.value, document.properties) == ("0.0", {"n": 1}, {"line": 0})


async def test_asked_again_it_is_the_same_execution(gateway: GatewayFixture) -> None:
    (letter,) = await left(gateway.node, "e1", 1)
    first = await gateway.act("redrive", letter)
    assert await gateway.act("redrive", letter) == first
    assert len(gateway.node.state.executions) == 1
    with pytest.raises(Conflict, match=first["redriven_as"]):
        await gateway.act("redrive", letter, document=2)
    with pytest.raises(Conflict, match=first["redriven_as"]):
        await gateway.act("discard", letter)


async def test_an_edit_is_kept_beside_the_document_that_failed(gateway: GatewayFixture) -> None:
    node = gateway.node
    (letter,) = await left(node, "e1", {"n": "x"})
    shown = await gateway.act("redrive", letter, document={"n": 1, "raw": {"$bytes": "AA=="}})
    assert shown["documents"][0]["value"] == {"n": "x"}
    (edited,) = shown["edited_documents"]
    assert (edited["id"], edited["properties"]) == ("0.0", {"line": 0})
    assert edited["value"] == {"n": 1, "raw": {"$bytes": "AA=="}}


async def test_the_planner_judges_where_it_may_begin(gateway: GatewayFixture) -> None:
    node = gateway.node
    (letter,) = await left(node, "e1", 1)
    pay = replace(node.profile.steps["pay"], effect=Effect.ONCE)
    node.profile = replace(node.profile, steps={**node.profile.steps, "pay": pay})
    for start, kind in (("gone", InvalidInput), ("pay", Conflict)):
        with pytest.raises(kind, match=start):
            await gateway.act("redrive", letter, **{"from": start})
    assert (await gateway.read("deadletter", letter))["state"] == "open"


async def test_a_redrive_plan_reports_its_first_step_and_changes_nothing(
    gateway: GatewayFixture,
) -> None:
    node = gateway.node
    (letter,) = await left(node, "e1", 1)
    index = node.state.index
    planned = await gateway.act("redrive", letter, plan=True)
    assert planned["plan"] == {"refused": "", "version": "v1", "begins_at": "each/tell"}
    refused = await gateway.act("redrive", letter, plan=True, **{"from": "gone"})
    assert "no step gone" in refused["plan"]["refused"]
    assert (refused["state"], node.state.index) == ("open", index)


async def test_a_retry_of_what_began_in_the_middle_begins_there_too(
    gateway: GatewayFixture,
) -> None:
    node = gateway.node
    (letter,) = await left(node, "e1", 1)
    name = (await gateway.act("redrive", letter))["redriven_as"]
    await node.commit_command(cancel_execution=c.CancelExecution(execution=name))
    again = await gateway.retry(name)
    execution = node.state.executions[ExecutionId(again)]
    assert (execution.begins_at, execution.concurrency_key) == ("each/tell", KEY)
    assert execution.origin == "e1"


async def test_a_refused_redrive_or_discard_gives_its_reason(gateway: GatewayFixture) -> None:
    node = gateway.node
    with pytest.raises(NotFound, match="no dead letter"):
        await gateway.act("redrive", "7.7")
    token = await node.start("e1", process="ledger")
    result = c.DeadLetter(document="0", step="tell", payload=c.Payload(inline=b"[]"))
    checkpoint = c.RecordCheckpoint(execution="e1", token=token, sequence=1, dead_letters=[result])
    await node.commit_command(record_checkpoint=checkpoint)
    letter = f"{node.state.index}.0"
    with pytest.raises(WrongState, match="e1 is ASSIGNED"):
        await gateway.act("discard", letter)
    await gateway.act("cancel", "e1")
    with pytest.raises(InvalidInput, match="specify the step to start from"):
        await gateway.act("redrive", letter)


async def test_a_dead_letter_of_a_purged_execution_can_only_be_discarded(
    gateway: GatewayFixture,
) -> None:
    node = gateway.node
    (letter,) = await left(node, "e1", 1)
    node.at_ms += 10
    horizon = c.Horizon(retention_class=RetentionClass.HISTORY, before_ms=node.at_ms)
    await node.commit_command(
        purge_ended=c.PurgeEnded(epoch=node.state.epoch, slice_max=9, horizons=[horizon])
    )
    node.store.stage(
        storage_rows.snapshot_batch(node.replica._machine.take_dirty())
    )  # a flush by hand
    await node.store.flush()
    await node.store.sweep(node.state.horizons, limit=9)
    with pytest.raises(Purged, match="submit the document as a new execution"):
        await gateway.act("redrive", letter)
    assert (await gateway.act("discard", letter))["state"] == "discarded"


async def test_settled_dead_letters_alone_make_a_purge_due(gateway: GatewayFixture) -> None:
    node = gateway.node
    (letter,) = await left(node, "e1", 1)
    purges = Purger(
        state=lambda: node.state,
        store=node.store,
        propose=lambda _: pytest.fail("nothing is proposed here"),
        now_ms=node.now_ms,
        settings=node.config.retention,
        limits=node.limits,
    )
    await gateway.act("discard", letter)
    name = RetentionClass.FAILED_DOCUMENTS
    node.at_ms += node.config.retention.kept_ms(name)
    assert name not in await purges.due_cutoffs(DiskPressure.ROOMY)
    node.at_ms += 1
    assert name in await purges.due_cutoffs(DiskPressure.ROOMY)
    horizon = c.Horizon(retention_class=name, before_ms=node.at_ms)
    await node.commit_command(
        purge_ended=c.PurgeEnded(epoch=node.state.epoch, slice_max=9, horizons=[horizon])
    )
    with pytest.raises(NotFound):
        await gateway.read("deadletter", letter)


async def test_a_corrected_line_of_a_watched_file_starts_its_process(node: OneNode) -> None:
    await node.deploy("files", keyed=True, has_trigger=True)
    gateway, state = GatewayFixture(node), node.state
    names = {"environment": ENVIRONMENT, "process": "files"}
    await node.commit_command(
        activate_version=c.ActivateVersion(**names, version="v1", trigger_on=True)
    )
    owner = {"epoch": state.epoch, "node": "n1", "incarnation": state.nodes["n1"].incarnation}
    await node.commit_command(assign_trigger=c.AssignTrigger(**names, **owner))
    token = state.triggers[ENVIRONMENT, "files"].token
    group = c.RecordGroup(**names, group="test/files/a", trigger_token=token, rejected=2)
    for properties in ({"trigger": {"file": "a.csv", "line": 3}}, {}):
        document = Document(DocumentId("1"), b"7", properties=properties)
        content = c.Payload(inline=payload.encode_documents([document]))
        group.bad_records.add(step="trigger", error_code="bad_record", payload=content)
    await node.commit_command(record_group=group)
    line, whole_file = (f"{state.index}.{number}" for number in range(2))
    advice = [(await gateway.read("deadletter", one))["next_step"] for one in (line, whole_file)]
    assert ["deliver the input again" in one["text"] for one in advice] == [False, True]
    with pytest.raises(WrongState, match="never reached a process"):
        await gateway.act("redrive", whole_file, document={"n": 7})
    with pytest.raises(WrongState, match="with the corrected record"):
        await gateway.act("redrive", line)
    node.replies = [w.WorkerReply(), w.WorkerReply(stamps=[w.DoorStamp(concurrency_key=KEY)])]
    shown = await gateway.act("redrive", line, document={"n": 7})
    assert shown["edited_documents"][0]["value"] == {"n": 7}
    assert (await gateway.read("execution", shown["redriven_as"]))["concurrency_key"] == KEY
