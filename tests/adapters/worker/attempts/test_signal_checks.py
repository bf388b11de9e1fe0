"""An `approval` or `await` in `parallel` does not wait for the other paths."""

import asyncio

from molecule.config import Limits
from molecule.model.codec import payload
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.fakes.executions import a_process, documents
from tests.fakes.node_side import NodeSide, Owners

SLOW = "[{id: first, type: target.put}, {id: second, type: target.put}]"


def start(waiting_step):
    """Start an attempt in which one path waits, and the other is stuck in its first request."""
    paths = f"{{slow: {SLOW}, waits: [{waiting_step}, {{id: after, type: target.put}}]}}"
    process = a_process(f"steps: [{{id: p, type: parallel, paths: {paths}}}]")
    owners = Owners(process, documents({}), NodeSide(), limits=Limits(wait_in_worker_ms_max=1))
    owners.target.hold = asyncio.Event()
    return owners, asyncio.create_task(owners.attempt())


async def until(condition):
    async with asyncio.timeout(20):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.002)


async def test_an_approval_is_open_while_another_path_runs_and_its_decision_is_picked_up():
    owners, attempt = start("{id: ok, type: approval, show: {n: 1}}")
    node = owners.node
    await until(lambda: node.approvals)
    (asked,) = node.approvals
    decision = payload.encode_value({"choice": "approve", "by": "ann", "comment": ""})
    node.signals.append(
        w.SignalArrived(
            id="s1",
            name=asked.name,
            correlation=asked.correlation,
            payload=c.Payload(inline=decision),
        )
    )
    owners.target.hold.set()
    await attempt
    assert (node.ended.state, node.ended.reason) == ("PENDING", "signal")
    assert (await owners.run()).state == "COMPLETED"
    assert owners.target.step_counts() == {"p/first": 1, "p/second": 1, "p/after": 1}


async def test_a_wait_times_out_while_another_path_runs():
    owners, attempt = start(
        "{id: ok, type: approval, show: {n: 1}, timeout: 20ms, on_timeout: approve}"
    )
    await until(lambda: "p/after" in owners.target.step_counts())
    assert owners.node.approvals == []
    owners.target.hold.set()
    await attempt
    assert owners.node.ended.state == "COMPLETED"


async def test_a_signal_that_arrived_in_time_prevents_the_timeout():
    owners, attempt = start("{id: w, type: await, signal: go, timeout: 20ms}")
    node = owners.node
    signal = w.SignalArrived(id="s1", name="go", payload=c.Payload(inline=b"{}"))
    node.before = lambda _message: node.signals or node.signals.append(signal)
    await until(lambda: node.sequence)
    node.before = lambda _message: None
    owners.target.hold.set()
    await attempt
    owners.now_ms += 60_000
    assert (await owners.run()).state == "COMPLETED"
