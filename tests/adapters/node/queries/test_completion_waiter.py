"""A waiting listener request gets the execution's response whenever that was committed."""

import asyncio

import pytest

from molecule.node.queries.executions.completion_waiter import CompletionWaiter
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node.gateway_fixture import query_dispatcher
from tests.adapters.node.one_node import OneNode

ANSWER = c.HttpAnswer(status=201, body=b"hi")


async def wait(node: OneNode, *names: str, wait_ms: int = 60_000) -> list[d.SubmitResult]:
    waiter = CompletionWaiter(
        replica=node.replica,
        reads=query_dispatcher(node),
        store=node.store,
        payloads=node.payloads,
        limits=node.limits,
    )
    results = [d.SubmitResult(execution=name) for name in names]
    await waiter.wait(results, wait_ms, accepted=True, listens=True)
    return results


@pytest.mark.parametrize("answer", [ANSWER, None])
async def test_an_execution_ends_with_or_without_a_response(
    node: OneNode, answer: c.HttpAnswer | None
) -> None:
    token = await node.start("e1")
    end = c.EndAttempt(
        execution="e1", token=token, state="COMPLETED", result=c.Payload(inline=b"[1]")
    )
    end.MergeFrom(c.EndAttempt(answer=answer))
    expected = d.SubmitResult(execution="e1", state="COMPLETED", result=b"[1]", answer=answer)

    during, _ = await asyncio.gather(wait(node, "e1"), node.commit_command(end_attempt=end))

    assert during == [expected]
    assert await wait(node, "e1") == [expected]


async def test_a_running_execution_responds(node: OneNode) -> None:
    token = await node.start("e1")
    checkpoint = c.RecordCheckpoint(
        execution="e1", token=token, sequence=1, position=c.Payload(inline=b"p"), answer=ANSWER
    )
    expected = d.SubmitResult(execution="e1", state="ASSIGNED", answer=ANSWER)

    during, _ = await asyncio.gather(
        wait(node, "e1"), node.commit_command(record_checkpoint=checkpoint)
    )

    assert during == [expected]
    assert await wait(node, "e1") == [expected]


async def test_a_wait_that_times_out_reports_each_current_state(node: OneNode) -> None:
    await node.start("e1")
    await node.submit("e2")

    assert await wait(node, "e1", "e2", wait_ms=1) == [
        d.SubmitResult(execution="e1", state="ASSIGNED"),
        d.SubmitResult(execution="e2", state="PENDING"),
    ]
