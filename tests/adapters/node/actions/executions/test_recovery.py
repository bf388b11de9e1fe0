"""Resuming and editing start one new execution, and repeat an effect only with consent."""

from dataclasses import replace
from typing import Any

import pytest

from molecule.model.codec import payload
from molecule.model.errors import Conflict, InvalidInput
from molecule.model.naming.ids import ExecutionId
from molecule.model.responses.executions import FailedStep
from molecule.model.runtime.failures import failed_steps
from molecule.node.access.payloads.redaction import Redaction
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import OneNode
from tests.fakes.executions import documents

POINT = c.ResumePoint(step="send", position=c.Payload(inline=b'{"version":2}'))


async def fail(node: OneNode, point: c.ResumePoint | None = POINT, how: str = "") -> None:
    """Fail the execution e1. With `how`, it first confirms a `once` effect in that way."""
    content = payload.encode_documents(documents({"n": 1}, {"n": 2}))
    owner: dict[str, Any] = {"execution": "e1"}
    owner["token"] = await node.start("e1", input=c.Payload(inline=content))
    if how:
        intent = c.Intent(effect_key="e1/pay/0", step="pay", effect="once", timeout_ms=1)
        await node.commit_command(record_intents=c.RecordIntents(**owner, intents=[intent]))
        outcome = c.Confirmation(effect_key="e1/pay/0", how=how)
        await node.commit_command(
            confirm_effects=c.ConfirmEffects(**owner, confirmations=[outcome])
        )
    end = c.EndAttempt(**owner, state="FAILED", step="send", resume_point=point)
    await node.commit_command(end_attempt=end)


async def test_a_resume_starts_once_from_the_saved_position(node: OneNode) -> None:
    gateway = GatewayFixture(node)
    stored = await node.payloads.payload(b"x" * 100_000)
    await fail(node, c.ResumePoint(step="send", position=stored))
    name = (await gateway.act("resume_execution", "e1"))["execution"]

    execution = node.state.executions[ExecutionId(name)]
    assert (execution.origin, execution.sequence) == ("e1", 1)
    assert execution.progress is not None
    assert execution.progress.once_started
    assert node.state.documents[stored.stored.digest].count == 2  # type: ignore[index]
    assert (await gateway.read("execution", name))["resumed_at"] == "send"
    assert (await gateway.act("resume_execution", "e1"))["execution"] == name
    with pytest.raises(Conflict, match=f"already run again as {name}"):
        await gateway.act("retry_edited", "e1", documents={})


async def test_a_purge_releases_the_saved_position(node: OneNode) -> None:
    stored = await node.payloads.payload(b"x" * 100_000)
    await fail(node, c.ResumePoint(step="send", position=stored))
    node.at_ms += 10
    horizon = c.Horizon(retention_class="failed_documents", before_ms=node.at_ms)
    purge = c.PurgeEnded(epoch=node.state.epoch, horizons=[horizon], slice_max=9)
    await node.commit_command(purge_ended=purge)

    gateway = GatewayFixture(node)
    assert stored.stored.digest not in node.state.documents
    assert "purged" in (await gateway.act("resume_execution", "e1", plan=True))["refused"]
    assert (await gateway.read("failed_step", "e1"))["state"] == "purged"


@pytest.mark.parametrize(
    ("point", "reason"), [(None, "without saving"), (c.ResumePoint(refusal="undone"), "undone")]
)
async def test_a_refusal_gives_the_reason(
    node: OneNode, point: c.ResumePoint | None, reason: str
) -> None:
    await fail(node, point)
    with pytest.raises(Conflict, match=f"e1 cannot be resumed: .*{reason}"):
        await GatewayFixture(node).act("resume_execution", "e1")
    assert not node.state.executions


async def test_an_execution_that_was_retried_is_not_resumed(node: OneNode) -> None:
    gateway = GatewayFixture(node)
    await fail(node)
    retry = await gateway.retry("e1")
    await node.commit_command(cancel_execution=c.CancelExecution(execution=retry))
    with pytest.raises(Conflict, match=retry):
        await gateway.act("resume_execution", "e1")


@pytest.mark.parametrize(("how", "steps"), [("sent", ["pay"]), ("failed_definitely", [])])
async def test_only_a_possible_effect_is_a_repeat(
    node: OneNode, how: str, steps: list[str]
) -> None:
    gateway = GatewayFixture(node)
    await fail(node, how=how)
    bulk = await gateway.act(
        "begin_bulk", "", action="retry", filter={"process": "orders"}, plan=True
    )
    edit = await gateway.act("retry_edited", "e1", documents={}, plan=True)
    assert (await gateway.read("repeats", "e1"))["steps"] == steps
    assert (await gateway.read("repeats", "e1"))["should_resume"] == bool(steps)
    assert len(edit["warnings"]) == len(steps)
    way = "resume at step send" if steps else "run again from the first step"
    assert bulk["effects"] == [f"1 to {way}"]

    resumed = (await gateway.act("resume_execution", "e1"))["execution"]
    assert (await gateway.read("repeats", resumed))["steps"] == steps


async def test_an_edit_needs_consent_and_changes_every_effect_key(node: OneNode) -> None:
    gateway = GatewayFixture(node)
    await fail(node, how="sent")
    with pytest.raises(InvalidInput, match="no document 7"):
        await gateway.act("retry_edited", "e1", documents={"7": {}}, repeat=True)
    with pytest.raises(Conflict, match="run again: pay"):
        await gateway.act("retry_edited", "e1", documents={"1": {"n": 30}})
    edited = await gateway.act("retry_edited", "e1", documents={"1": {"n": 30}}, repeat=True)

    given = (await gateway.read("documents", edited["execution"]))["documents"]
    assert [one["value"] for one in given] == [{"n": 1}, {"n": 30}]
    assert len({"0", "1", *(one["id"] for one in given)}) == 4
    assert not (await gateway.read("failures"))["items"]


async def test_the_failing_document_and_request_are_payloads(node: OneNode) -> None:
    document, request = documents({"name": "Ann"}, {"target": "PUT /Ann", "body": "Ann"})
    content = failed_steps.encode(document, request, size_max=1_000)
    sample = c.StepSample(step=failed_steps.sample_name("send"), content=content)
    token = await node.start("e1")
    end = c.EndAttempt(execution="e1", token=token, state="FAILED", step="send", samples=[sample])
    await node.commit_command(end_attempt=end)

    view = await GatewayFixture(node).read("failed_step", "e1")
    assert (view["document"], view["target"], view["request"]) == (
        document.value,
        "PUT /Ann",
        "Ann",
    )
    assert "Ann" not in str(Redaction(lambda _: False, ()).record(FailedStep, view))


@pytest.mark.parametrize("value", [["a list"], None, {"id": "order.7", "properties": "none"}])
async def test_why_locates_a_failure_whatever_its_document_holds(node: OneNode, value: Any) -> None:
    origin = {"trigger": {"file": "a.csv", "line": 3}}
    document = replace(documents(value)[0], properties=origin)
    content = failed_steps.encode(document, None, size_max=1_000)
    sample = c.StepSample(step=failed_steps.sample_name("send"), content=content)
    end = c.EndAttempt(execution="e1", token=await node.start("e1"), state="FAILED", step="send")
    end.error_code = "data"
    end.samples.append(sample)
    await node.commit_command(end_attempt=end)

    why = await GatewayFixture(node).read("why", "e1")
    assert why["next_step"]["location"] == "file a.csv, row 3"


@pytest.mark.parametrize("how", ["sent", "failed_definitely"])
async def test_a_load_is_not_retried_after_a_once_effect(node: OneNode, how: str) -> None:
    gateway = GatewayFixture(node)
    await fail(node, how=how)
    node.profile = replace(node.profile, reads={"read": True})
    for name, version in node.state.versions.items():
        node.state.versions[name] = replace(
            version, traits=("loads", "once_in_load:pay", "needs_reads:send")
        )
    assert not (await gateway.read("repeats", "e1"))["should_resume"]
    if how != "sent":
        assert await gateway.retry("e1")
        return
    with pytest.raises(Conflict, match=r"again: pay.*--repeat.*execution resume e1"):
        await gateway.retry("e1")
    assert (await gateway.act("resume_execution", "e1"))["execution"]
