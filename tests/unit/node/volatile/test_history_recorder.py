"""Which volatile executions are recorded, and within which bounds."""

from typing import Any

from molecule.config import Limits
from molecule.model.errors import NoLeader
from molecule.wire.v1 import commands_pb2 as c
from tests.unit.node.volatile.fake_node import Node


def a_record(process: str = "quotes", state: str = "COMPLETED", **fields: Any) -> c.VolatileRecord:
    return c.VolatileRecord(execution="v1", process=process, state=state, **fields)


async def test_every_nth_execution_of_a_process_and_every_failure_is_recorded() -> None:
    node = Node()
    node.records._limits = Limits(volatile_sample_every=3)
    for number in range(7):
        node.records.add(a_record(error=str(number)))
    node.records.add(a_record("other", error="first"))
    node.records.add(a_record(state="FAILED", error="failed"))
    assert [one.error for one in await node.read_trace()] == ["0", "3", "6", "first", "failed"]


async def test_records_are_one_entry_bounded_in_number_and_size_and_never_wait() -> None:
    node = Node(volatile_records_max=2, volatile_record_bytes_max=512)
    steps = [c.StepRecord(step="x" * 200)] * 10
    for _ in range(3):
        node.records.add(a_record(steps=steps))
    kept = await node.read_trace()
    assert [len(one.steps) for one in kept] == [0, 0]
    assert len(node.forwarder.commands) == 1
    assert node.counts("records_dropped") == {"molecule_volatile_records_dropped_total": 1.0}


async def test_records_without_a_leader_are_dropped_and_counted() -> None:
    node = Node()
    node.forwarder.refusal = NoLeader("nobody leads")
    node.records.add(a_record())
    await node.records.flush()
    node.forwarder.refusal = None
    assert await node.read_trace() == []
    assert node.counts("records_dropped") == {"molecule_volatile_records_dropped_total": 1.0}


async def test_a_dry_run_is_always_recorded() -> None:
    node = Node()
    node.records._limits = Limits(volatile_sample_every=0)
    for _ in range(3):
        node.records.add(a_record(dry_run=True))
    assert len(await node.read_trace()) == 3


async def test_no_sample_means_no_entry() -> None:
    node = Node()
    node.records._limits = Limits(volatile_sample_every=0)
    node.records.add(a_record(state="FAILED"))
    assert await node.read_trace() == []
    assert node.forwarder.commands == []
