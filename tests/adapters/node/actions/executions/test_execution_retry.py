"""A retry takes all from the execution that it repeats, and is another execution."""

from typing import Any
from unittest.mock import AsyncMock

import pytest

from molecule.model.effect import COMPENSATION_PREFIX
from molecule.model.errors import Conflict, InvalidInput, NotFound, WrongState
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.versions.repair_profile import RepairProfile
from molecule.model.runtime.versions.version_traits import UNDOES
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT, OneNode


async def retry(node: OneNode, execution: str, key: str) -> str:
    return await GatewayFixture(node).retry(execution, key)


async def ended(node: OneNode, name: str, state: str, **fields: Any) -> None:
    token = await node.start(name, input=c.Payload(inline=b'[{"a":1}]'), **fields)
    await node.commit_command(end_attempt=c.EndAttempt(execution=name, token=token, state=state))


@pytest.mark.parametrize("state", ["FAILED", "COMPLETED"])
async def test_retry_submits_the_same_input_and_names_its_origin(node: OneNode, state: str) -> None:
    await ended(node, "e1", state)
    again = await retry(node, "e1", "again")
    assert again != "e1"
    execution = node.state.executions[ExecutionId(again)]
    row = await node.store.payload(again, "input")
    assert (execution.process, execution.origin) == ("orders", "e1")
    assert row is not None
    assert await node.payloads.read_row(row) == b'[{"a":1}]'


async def test_retry_of_a_cancelled_execution_does_not_bring_that_one_back(node: OneNode) -> None:
    await node.submit("e1")
    await node.commit_command(cancel_execution=c.CancelExecution(execution="e1"))
    again = await retry(node, "e1", "again")
    assert ExecutionId(again) in node.state.executions
    assert node.state.ended[ExecutionId("e1")].state == "CANCELLED"


async def test_retry_twice_with_one_key_is_one_execution(node: OneNode) -> None:
    await ended(node, "e1", "FAILED")
    assert await retry(node, "e1", "again") == await retry(node, "e1", "again")


async def test_retry_of_a_retry_keeps_the_first_origin(node: OneNode) -> None:
    await ended(node, "e1", "FAILED")
    again = await retry(node, "e1", "again")
    await node.commit_command(cancel_execution=c.CancelExecution(execution=again))
    third = await retry(node, again, "once more")
    assert node.state.executions[ExecutionId(third)].origin == "e1"


async def test_a_retry_verifies_the_effects_of_input_from_before_a_restore(node: OneNode) -> None:
    restored_ms = node.at_ms + 1_000
    await node.commit_command(
        begin_generation=c.BeginGeneration(generation=restored_ms, cause="restore")
    )
    node.at_ms = restored_ms + 1
    await node.commit_command(
        register_node=c.RegisterNode(node="n1", life="new", slots=9, voter=True)
    )
    result = c.ReleaseProcess(environment=ENVIRONMENT, process="orders", assume="verify")
    await node.commit_command(release_process=result)
    await ended(node, "message", "FAILED", came_at_ms=restored_ms - 1)
    await ended(node, "new", "FAILED", came_at_ms=restored_ms + 1)

    async def assumed(execution: str) -> str:
        again = await retry(node, execution, f"again {execution}")
        progress = node.state.executions[ExecutionId(again)].progress
        return progress.assume if progress is not None else ""

    assert [await assumed(name) for name in ("message", "new")] == ["verify", ""]


async def test_only_what_has_ended_can_be_tried_again(node: OneNode) -> None:
    await node.submit("e1")
    with pytest.raises(WrongState, match="is PENDING"):
        await retry(node, "e1", "again")
    with pytest.raises(NotFound, match="e9"):
        await retry(node, "e9", "again")


async def test_a_part_is_tried_again_with_its_execution_only(node: OneNode) -> None:
    with pytest.raises(InvalidInput, match="retry its parent e1"):
        await retry(node, "e1~2", "again")


async def test_a_compensated_execution_cannot_be_retried(node: OneNode) -> None:
    """A target that honours effect keys would say that it is done, and do nothing."""
    token = await node.start("e1", input=c.Payload(inline=b'[{"a":1}]'))
    undone = c.StepRecord(step="flight/cancel", detail=f"{COMPENSATION_PREFIX}flight\n204")
    rows = [c.StepRecord(step="flight"), undone, undone]
    await node.commit_command(
        end_attempt=c.EndAttempt(execution="e1", token=token, state="FAILED", steps=rows)
    )
    with pytest.raises(
        Conflict,
        match=r"compensated these steps \(undo\): flight\. .* --repeat",
    ):
        await retry(node, "e1", "again")


async def test_an_execution_cannot_be_retried_after_one_of_its_retries_was_compensated(
    node: OneNode,
) -> None:
    """Its keys are the same: the target would say again that it is done."""
    await ended(node, "e1", "FAILED")
    undone = c.StepRecord(step="flight/cancel", detail=f"{COMPENSATION_PREFIX}flight\n204")
    again = await retry(node, "e1", "again")
    token = node.state.executions[ExecutionId(again)].token
    result = c.EndAttempt(execution=again, token=token, state="FAILED", steps=[undone])
    await node.commit_command(end_attempt=result)
    for name in ("e1", again):
        with pytest.raises(Conflict, match=r"compensated these steps \(undo\): flight\."):
            await retry(node, name, "once more")


async def test_a_repeated_retry_request_returns_the_same_execution_even_after_compensation(
    gateway: GatewayFixture,
) -> None:
    """It would else hear for certain that nothing was accepted."""
    await ended(gateway.node, "e1", "FAILED")
    again = await gateway.retry("e1")
    undone = c.StepRecord(step="flight/cancel", detail=f"{COMPENSATION_PREFIX}flight\n204")
    token = gateway.node.state.executions[ExecutionId(again)].token
    result = c.EndAttempt(execution=again, token=token, state="FAILED", steps=[undone])
    await gateway.node.commit_command(end_attempt=result)
    assert await gateway.retry("e1") == again


async def test_compensation_blocks_a_retry_even_when_the_timeline_is_full(node: OneNode) -> None:
    token = await node.start("e1", input=c.Payload(inline=b'[{"a":1}]'))
    rows = [c.StepRecord(step="many")] * node.state.bounds.timeline_rows_per_execution_max
    rows.append(c.StepRecord(step="flight/cancel", detail=f"{COMPENSATION_PREFIX}flight"))
    result = c.EndAttempt(execution="e1", token=token, state="FAILED", steps=rows)
    await node.commit_command(end_attempt=result)
    with pytest.raises(Conflict, match=r"compensated these steps \(undo\): flight\."):
        await retry(node, "e1", "again")


async def test_a_saga_is_not_retried_concurrently_or_without_its_timeline(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    await node.deploy("saga", traits=[UNDOES])
    await ended(node, "e1", "FAILED", process="saga")
    again = await retry(node, "e1", "again")
    assert await retry(node, "e1", "third") == again
    node.profile = RepairProfile(undoes=True)
    await node.commit_command(cancel_execution=c.CancelExecution(execution=again))
    monkeypatch.setattr(node.store, "timeline", AsyncMock(return_value=[]))
    with pytest.raises(Conflict, match="unknown whether effects were undone"):
        await retry(node, "e1", "third")
