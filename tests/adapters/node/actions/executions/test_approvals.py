"""Approvals at the door of a node: what waits, deciding, and who is told what."""

import orjson
import pytest

from molecule.access.policy import ADMIN
from molecule.component.approval_pause import Question
from molecule.engine.checkpoints import approval_codec
from molecule.model.errors import (
    Decided,
    InvalidInput,
    LimitExceeded,
    NotFound,
    Unavailable,
)
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.actions.executions.signals import SignalActions
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import OneNode

SHOWN = {"amount": 7}


def position(*correlations: str) -> bytes:
    """A position at which these documents wait for a person."""
    question = Question(choices=("approve", "reject"), show='{"amount":7}', on_timeout="reject")
    pending = {
        str(place): {
            "due": 9_000,
            "signal": "approval:ok",
            "correlation": name,
            "question": approval_codec.encode(question),
        }
        for place, name in enumerate(correlations)
    }
    return orjson.dumps({"roots": [{"inner": {"pending": pending, "started": 5}}]})


async def ask(node: OneNode, execution: str, *correlations: str) -> None:
    """An execution that waits for a person."""
    token = await node.start(execution)
    content = c.Payload(inline=position(*correlations))
    await node.commit_command(
        record_checkpoint=c.RecordCheckpoint(
            execution=execution, token=token, sequence=1, position=content
        )
    )
    awaited = [c.Awaited(name="approval:ok", correlation=name) for name in correlations]
    await node.commit_command(
        end_attempt=c.EndAttempt(execution=execution, token=token, state="WAITING", awaited=awaited)
    )


async def test_open_approvals_of_all_executions_are_listed_in_pages(node: OneNode) -> None:
    gateway = GatewayFixture(node)
    await ask(node, "e1", "c2", "c1")
    await node.submit("e2")
    await ask(node, "e3", "c1")
    page = await gateway.read("approvals", limit="2")
    assert [item["id"] for item in page["items"]] == ["e1.c1", "e1.c2"]
    shown = page["items"][0]
    assert (shown["step"], shown["show"], shown["on_timeout"]) == ("ok", SHOWN, "reject")
    assert (shown["asked_at_ms"], shown["wait_until_ms"]) == (5, 9_000)
    rest = await gateway.read("approvals", cursor=page["next"])
    assert ([item["id"] for item in rest["items"]], rest["next"]) == (["e3.c1"], None)
    assert (await gateway.read("approvals", process="another"))["items"] == []
    masked = await gateway.read("approvals", limit="1", show="false")
    assert masked["items"] == [{**shown, "show": None}]


async def test_a_decision_is_taken_once_and_others_are_told_who_decided(node: OneNode) -> None:
    gateway = GatewayFixture(node)
    await ask(node, "e1", "c1")
    result = await gateway.act("decide", "e1.c1", choice="approve", comment="fine")
    assert (result["by"], result["repeated"]) == ("token:admin", False)
    assert node.state.executions[ExecutionId("e1")].state is not ExecutionState.WAITING
    assert (await gateway.act("decide", "e1.c1", choice="approve", comment="fine"))["repeated"]
    with pytest.raises(Decided, match="approve, by token:admin"):
        await gateway.act("decide", "e1.c1", choice="reject")
    shown = await gateway.read("approval", "e1.c1")
    assert (shown["decision"]["choice"], shown["decision"]["by"]) == ("approve", "token:admin")


async def test_a_second_decision_names_the_first_even_after_the_execution_ended(
    node: OneNode,
) -> None:
    gateway = GatewayFixture(node)
    await ask(node, "e1", "c1")
    await gateway.act("decide", "e1.c1", choice="approve")
    await node.commit_command(cancel_execution=c.CancelExecution(execution="e1"))
    with pytest.raises(Decided, match="approve, by token:admin"):
        await gateway.act("decide", "e1.c1", choice="reject")


async def test_an_invalid_decision_is_refused_with_its_reason(node: OneNode) -> None:
    gateway = GatewayFixture(node)
    await ask(node, "e1", "c1")
    with pytest.raises(InvalidInput, match="choose one of approve, reject"):
        await gateway.act("decide", "e1.c1", choice="perhaps")
    with pytest.raises(LimitExceeded):
        await gateway.act("decide", "e1.c1", choice="approve", comment="x" * 1_001)
    for name in ("e1.c9", "e1", "e9.c1"):
        with pytest.raises(NotFound):
            await gateway.act("decide", name, choice="approve")
        with pytest.raises(NotFound):
            await gateway.read("approval", name)
    await node.start("e2")
    with pytest.raises(Unavailable, match="is pending or running"):
        await gateway.act("decide", "e2.c1", choice="approve")


async def test_a_signal_cannot_decide_an_approval(node: OneNode) -> None:
    await ask(node, "e1", "c1")
    signals = SignalActions(forwarder=node.forwarder, payloads=node.payloads, limits=node.limits)
    for key, name in (("approval:c1", "go"), ("k1", "approval:ok")):
        fields = {"key": key, "name": name, "correlation": "c1"}
        with pytest.raises(InvalidInput):
            await signals.send(ADMIN, "e1", fields, within_s=5)
    assert node.state.executions[ExecutionId("e1")].state is ExecutionState.WAITING
