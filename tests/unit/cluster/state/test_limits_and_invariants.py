"""Replicated limits, due times, and the invariant checks themselves."""

from collections import OrderedDict
from itertools import islice

from molecule.cluster.invariants import state_checks
from molecule.cluster.state import replicated_limits
from molecule.cluster.state.due_times import DueTimes
from molecule.config import Limits, Timing
from molecule.model.naming.ids import ExecutionId, NodeId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica


def test_due_gives_what_has_come_earliest_first() -> None:
    due = DueTimes()
    for at_ms, name in ((5_500, "late"), (1_200, "b"), (1_100, "a"), (1_900, "not yet")):
        due.add(at_ms, ExecutionId(name))
    assert [*due.due(1_500)] == ["a", "b"]
    due.remove(1_100, ExecutionId("a"))
    due.remove(1_100, ExecutionId("a"))
    assert [*due.due(9_000)] == ["b", "not yet", "late"]
    assert len(due) == 3


class Unsorted(str):
    """An id that nobody may compare."""

    __slots__ = ()

    def __lt__(self, _other: object) -> bool:
        raise AssertionError("hundreds of thousands would be put in order for each round")


def test_the_first_due_executions_of_a_crowded_second_are_found_without_sorting() -> None:
    due = DueTimes()
    for number in range(20_000):
        due.add(1_100, ExecutionId(Unsorted(number)))
    assert [*islice(due.due(5_000), 3)] == ["0", "1", "2"]


def test_due_of_nothing_is_nothing() -> None:
    due = DueTimes()
    due.remove(1, ExecutionId("a"))
    assert [*due.due(10**12)] == []


def test_bounds_of_a_configuration_come_back_from_a_claim() -> None:
    result = replicated_limits.to_wire(Limits(dedup_keys_max=7), Timing(lease_ms=9_000))
    back = replicated_limits.from_wire(result)
    assert (back.dedup_keys_max, back.lease_ms) == (7, 9_000)


def test_senseless_bounds_give_way_to_defaults() -> None:
    assert replicated_limits.from_wire(wire.Bounds(dedup_keys_max=-1)) == replicated_limits.Bounds()


def test_numbers_from_commands_are_kept_in_range() -> None:
    assert replicated_limits.clamp_duration(-5) == 0
    assert replicated_limits.clamp_duration(2**63 - 1) == replicated_limits.DURATION_MS_MAX
    assert replicated_limits.clamp_instant(2**63 - 1) == replicated_limits.INSTANT_MS_MAX


def test_invariants_see_what_is_broken() -> None:
    def spoiled() -> Replica:
        replica = Replica()
        replica.start("e1", concurrency_key="k", input=wire.Payload(inline=b"x"))
        replica.submit("e2")
        assert state_checks.violations(replica.state) == []
        return replica

    lost = spoiled()
    del lost.state.executions[ExecutionId("e2")]
    counted = spoiled()
    counted.state.counts[ExecutionState.PENDING] += 1
    two_owners = spoiled()
    two_owners.state.nodes[NodeId("n1")].held.clear()
    out_of_lane = spoiled()
    out_of_lane.state.lanes.clear()
    keyless = spoiled()
    keyless.state.key_queues.clear()
    doubled = spoiled()
    doubled.state.keys.clear()
    waiting = spoiled()
    waiting.state.waits.add(1, ExecutionId("e2"))
    parked = spoiled()
    parked.state.parked = OrderedDict({ExecutionId("e2"): None})
    for replica in (lost, counted, two_owners, keyless, doubled, waiting, parked):
        assert state_checks.violations(replica.state) != []
    assert "lanes and ready executions differ" in state_checks.violations(out_of_lane.state)
