"""The work for each input of a backlog does not depend on the backlog's size."""

import cProfile
import hashlib
import random

import pytest

from molecule.cluster.invariants import state_checks
from molecule.cluster.rules.scheduling import connection_gates
from molecule.cluster.rules.write_order import pages
from molecule.cluster.state import wait_queue
from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.state.records.write_log import WriteLog
from molecule.cluster.views import connection_views, core_views
from molecule.config import Limits, Timing
from molecule.scheduler import gate_releases, planner
from molecule.scheduler.liveness import Liveness
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1.write_log_pb2 import ClaimWrites, WriteEntry, WriteReport
from tests.unit.cluster.builders import ENVIRONMENT, Replica

SLOTS = 4
LIMITS = Limits(gate_waiting_seen_per_round_max=8)
ORDERS = (ENVIRONMENT, "orders")
CRM = {"environment": ENVIRONMENT, "connection": "crm"}


@pytest.fixture(autouse=True)
def small_pages(monkeypatch):
    monkeypatch.setattr(pages, "_PAGE_BYTES", 256)
    monkeypatch.setattr(pages, "_BACKLOG_MIN", 0)


@pytest.fixture(autouse=True)
def _each_changed_row_is_marked():
    """Replace the check in `conftest.py`, whose calls would be counted as the product's."""


def digest(record):
    return hashlib.sha256(str(record).encode()).digest()[:8]


def write(replica, name):
    owner = {"execution": name, "token": replica.execution(name).token}
    claim = ClaimWrites(**owner, claim=WriteEntry(number=1, records=digest(name)))
    assert replica.say(claim_writes=claim).facts["answer"] == "granted"
    report = WriteReport(ended=[WriteEntry(number=1, outcome=WriteEntry.WRITTEN)])
    replica.say(claim_writes=ClaimWrites(**owner, report=report))


def wait_for_crm(replica, name, process="timed"):
    """Write to a target that is up, and then wait for the one that is down."""
    replica.at_ms += 1_000
    token = replica.start(name, process=process)
    write(replica, name)
    replica.end(name, token, "WAITING", reason="breaker", until_released=True, gate="crm")


def after_outage(count):
    replica = Replica(nodes=1, slots=SLOTS)
    replica.deploy("timed", timeout_ms=86_400_000)
    replica.say(record_calls=wire.RecordCalls(**CRM, outage=True))
    for number in range(count):
        wait_for_crm(replica, f"e{number}")
    return replica, replica.state.connections[ENVIRONMENT, "crm"]


def drain(count):
    """Return the function calls for each input, and the largest number of passes."""
    replica, crm = after_outage(count)
    state, liveness, order, passes_max = replica.state, Liveness(), [], 0
    node, moment, timing = state.nodes["n1"], planner.Moment(0, replica.at_ms), Timing()
    liveness.track_nodes(state, now_ms=0)
    liveness.record_heartbeat(node.id, node.incarnation, now_ms=0)
    replica.machine.take_dirty()
    with cProfile.Profile() as profile:
        while state.executions:
            while plan := planner.plan(state, liveness, moment, timing=timing, limits=LIMITS):
                result = replica.commit(*(one.command for one in plan))
                assert all(isinstance(outcome, Applied) for outcome in result.outcomes)
            passes_max = max(passes_max, len(crm.passes))
            connection_views.list_connections(state)
            assert node.held
            for name in list(node.held):
                order.append(name)
                write(replica, name)
                replica.say(record_calls=wire.RecordCalls(**CRM, succeeded=[name]))
                replica.end(name, replica.execution(name).token)
            replica.machine.take_dirty()
    assert order == [f"e{number}" for number in range(count)]
    assert state_checks.violations(state) == []
    return sum(one.callcount for one in profile.getstats()) / count, passes_max


def test_ten_times_the_backlog_drains_with_the_same_work_for_each_input():
    (few_calls, few_passes), (many_calls, many_passes) = drain(25), drain(250)
    assert many_calls < 1.1 * few_calls
    assert max(few_passes, many_passes) <= SLOTS + 2 * LIMITS.gate_waiting_seen_per_round_max


def test_a_claim_costs_the_same_however_many_other_records_are_claimed():
    def claim(replica, name, records):
        owner = {"execution": name, "token": replica.start(name)}
        command = ClaimWrites(**owner, claim=WriteEntry(number=1, records=records))
        with cProfile.Profile() as profile:
            answer = replica.say(claim_writes=command).facts["answer"]
        return answer, sum(one.callcount for one in profile.getstats())

    replica = Replica(nodes=1, slots=64)
    results = [claim(replica, f"e{number}", digest(number)) for number in range(60)]
    assert results[-1] == results[2]
    assert results[-1][0] == "granted"
    assert claim(replica, "same", digest(7))[0] == "busy"
    assert claim(replica, "both", digest(100) + digest(101))[0] == "granted"
    assert claim(replica, "part", digest(101))[0] == "busy"
    assert state_checks.violations(replica.state) == []


def test_the_status_finds_a_lost_execution_without_reading_the_backlog():
    state = after_outage(5)[0].state
    del state.executions["e3"]
    recounted = core_views.conservation(state)
    state.executions = dict.fromkeys(state.executions)
    assert core_views.conservation(state, reads_states=False) == recounted
    assert core_views.conservation_gap(recounted) == 1


def test_admitted_work_that_does_not_start_holds_back_only_its_own_process():
    replica, crm = after_outage(40)
    wait_for_crm(replica, "other", process="orders")
    crm.successes = 100
    while plan := list(
        gate_releases.plan_releases(replica.state, time_ms=replica.at_ms, limits=LIMITS)
    ):
        replica.commit(*(wire.Command(version=1, release_execution=one) for one in plan))
    assert list(crm.passes) == [*(f"e{number}" for number in range(16)), "other"]
    expiry_ms = replica.at_ms + connection_gates.PASS_MS
    assert connection_gates.outstanding_passes(crm, time_ms=expiry_ms - 1) == 17
    assert connection_gates.outstanding_passes(crm, time_ms=expiry_ms) == 0


def test_the_wait_queue_stays_sorted_wherever_it_changes(monkeypatch):
    monkeypatch.setattr(wait_queue, "_NEAR_END", 4)
    chance, queue, members = random.Random(1), wait_queue.WaitQueue(), set()
    for _ in range(1_000):
        waiter = (chance.randrange(24), "e")
        (queue.leave if waiter in members else queue.join)(waiter)
        members ^= {waiter}
        assert list(queue) == sorted(members)


@pytest.mark.parametrize("loss", ["none", "dropped", "expired"])
def test_an_indexed_log_gives_the_answers_of_a_plain_one(monkeypatch, loss):
    monkeypatch.setattr(pages, "_PAGE_BYTES", 40)
    if loss == "dropped":
        monkeypatch.setattr(pages, "LOG_BYTES_MAX", 12_000)

    def answers(indexed_share):
        chance, state = random.Random(2), Replica().state
        log = state.write_logs[ORDERS] = WriteLog()
        start_ms = state.time_ms
        for at in range(1, 1_200):
            monkeypatch.setattr(pages, "_BACKLOG_MIN", int(chance.random() >= indexed_share))
            state.time_ms = start_ms + at
            records = b"".join(map(digest, chance.sample(range(200), 1 + at % 2)))
            entry = WriteEntry(at_ms=at - chance.randrange(5), records=records * bool(at % 97))
            pages.append(state, ORDERS, log, entry)
        if loss == "expired":
            state.keyed.now_ms = start_ms + 300 + pages.KEPT_MS
        for since in range(0, 1_200, 17):
            yield pages.search(
                state,
                ORDERS,
                range(log.last_page - chance.choice((0, 90)), chance.choice((0, 0, 255, 300)), -1),
                since=(since, 0),
                records=[digest(one) for one in chance.sample(range(220), 2)],
                is_wanted=lambda entry, since=since: entry.at_ms >= since,
            )

    plain = list(answers(0))
    assert list(answers(0.9)) == plain
    assert any(one.entries for one in plain)
    assert any(one.is_truncated for one in plain) == (loss != "none")
