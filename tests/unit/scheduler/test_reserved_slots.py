"""A backlog leaves slots free for callers who wait."""

import pytest

from molecule.cluster.rules.scheduling import reserved_slots
from molecule.scheduler import placement_hint
from tests.unit.cluster.builders import Replica
from tests.unit.scheduler.test_planner import play


def with_backlog(*, is_awaited=False, slots=32, **options):
    replica = Replica(nodes=1, slots=slots, **options)
    for number in range(50):
        replica.submit(f"e{number}", has_waiting_caller=is_awaited)
    return replica


def call(replica, name, process):
    fields = {"process": process, "has_waiting_caller": True}
    hint = placement_hint.choose(replica.state, replica.submission(name, **fields), reserved={})
    replica.submit(name, hint=hint, **fields)
    return replica.state.executions[name].state


@pytest.mark.parametrize("is_awaited", [False, True])
def test_no_process_takes_the_reserve_alone(is_awaited):
    replica = with_backlog(is_awaited=is_awaited)
    assert len(play(replica, rounds=3)) == 28
    replica.deploy("api")
    for name in "abc":
        replica.submit(name, process="api", has_waiting_caller=True)
    assert play(replica, rounds=2) == ["a", "b"]


def test_only_as_many_callers_as_the_reserve_overtake_a_backlog():
    replica = with_backlog()
    for name in "abcde":
        replica.deploy(name)
    assert [call(replica, name, name) for name in "abcde"] == ["ASSIGNED"] * 4 + ["PENDING"]


def test_earlier_rules_reserve_nothing():
    assert len(play(with_backlog(rules=9), rounds=3)) == 32


@pytest.mark.parametrize("slots", [31, 32, 34, 35, 48])
def test_one_process_can_use_all_configured_slots(slots):
    replica = with_backlog(is_awaited=True, slots=reserved_slots.with_reserve(slots))
    assert len(play(replica, rounds=3)) == slots
