"""The runs of a process that reads its own source wait for each other, and do not pile up."""

import pytest

from molecule.cluster.rules.scheduling import overlap_policy, run_queues
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.model.runtime.versions.version_traits import (
    MERGES_WAITING_RUNS,
    PASSES_PARKED_RUN,
    TAKES_TURNS,
)
from tests.unit.cluster.builders import Replica
from tests.unit.cluster.state.test_operator_controls import restored

SCHEDULED = {"process": "poll", "group": "schedule"}


def running(*traits, rules=RULES_VERSION):
    replica = Replica(rules=rules)
    replica.deploy("poll", traits=[TAKES_TURNS, *traits])
    return replica, replica.start("first", **SCHEDULED)


def park(replica, token):
    replica.intend("first", token, "payment")
    replica.end("first", token, "IN_DOUBT")
    assert replica.state.executions["first"].state == "IN_DOUBT"


def refusal_of_next_time(replica):
    command = replica.submission("next", trigger_token=1, **SCHEDULED)
    refusal = overlap_policy.check_skip(
        replica.state, replica.state.versions["poll", "v1"], command
    )
    return refusal and refusal.reason


@pytest.mark.parametrize(("rules", "waits"), [(10, False), (RULES_VERSION, True)])
def test_a_manual_run_waits_once_the_upgrade_is_finalized(rules, waits):
    replica, token = running(rules=rules)
    replica.submit("manual", process="poll")
    manual = replica.state.executions["manual"]
    assert bool(manual.ready_serial) is not waits
    replica.end("first", token)
    assert manual.ready_serial


def test_only_one_scheduled_run_waits_and_a_parked_run_is_reported():
    replica, token = running(MERGES_WAITING_RUNS)
    replica.submit("manual", process="poll")
    assert refusal_of_next_time(replica) is None
    replica.submit("second", **SCHEDULED)
    assert refusal_of_next_time(replica) == "overlap"
    park(replica, token)
    assert refusal_of_next_time(replica) == "turn_blocked"


def test_runs_with_work_of_their_own_all_wait():
    replica, _ = running()
    replica.submit("second", **SCHEDULED)
    assert refusal_of_next_time(replica) is None


@pytest.mark.parametrize("traits", [(), (PASSES_PARKED_RUN,)])
def test_a_parked_run_keeps_its_turn_unless_every_write_has_a_key(traits):
    replica, token = running(*traits)
    park(replica, token)
    first = replica.state.executions["first"]
    assert run_queues.is_queued_for_key(replica.state, first) is not bool(traits)


@pytest.mark.parametrize(("rules", "passes"), [(11, False), (RULES_VERSION, True)])
def test_a_run_that_waits_for_a_record_gives_up_its_turn_also_in_a_snapshot(rules, passes):
    replica, token = running(PASSES_PARKED_RUN, rules=rules)
    replica.submit("second", **SCHEDULED)
    replica.end("first", token, "WAITING", reason="record", wait_ms=5_000)
    assert bool(replica.execution("second").ready_serial) is passes
    assert restored(replica).key_queues == replica.state.key_queues
