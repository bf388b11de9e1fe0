"""The agent's decisions: leases, who runs what, what the leader is told of a dead worker."""

from molecule.config import Limits
from molecule.node.agent.assignments import AgentOutbox
from molecule.node.agent.decisions import AgentCore
from molecule.node.agent.worker_pool import WorkerPool
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

LEASE_US = 2_500_000


def an_agent(
    *, workers_max: int = 1, starting_max: int = 8, limits: Limits | None = None
) -> AgentCore:
    limits = limits or Limits()
    seats = WorkerPool(
        shared_max=workers_max, starting_max=starting_max, lease_us=LEASE_US, limits=limits
    )
    agent = AgentCore(node="n1", life="life-1", pool=seats, lease_us=LEASE_US, limits=limits)
    agent.registered(7)
    return agent


def a_reply(
    number: int,
    *,
    epoch: int = 1,
    incarnation: int = 7,
    superseded: bool = False,
    lease_ms: int = LEASE_US // 1000,
) -> p.ToAgent:
    return p.ToAgent(
        heartbeat=p.HeartbeatReply(
            number=number,
            epoch=epoch,
            incarnation=incarnation,
            superseded=superseded,
            lease_ms=lease_ms,
        )
    )


def a_run(execution: str, token: int = 1) -> p.ToAgent:
    return p.ToAgent(run=w.RunExecution(execution=execution, token=token, process="orders"))


def names(out: AgentOutbox) -> list[str]:
    """Workers that are to be started."""
    return [worker for worker, _ in out.start_workers]


def beat(agent: AgentCore, now_us: int) -> int:
    return agent.heartbeat(now_us=now_us, slots=8, wall_clock_ms=0).number


def test_lease_counts_from_the_moment_the_heartbeat_was_sent() -> None:
    agent = an_agent()
    number = beat(agent, 1_000_000)
    agent.handle_leader_message(a_reply(number), now_us=1_900_000)
    assert agent.lease_until_us == 1_000_000 + LEASE_US


def test_a_leader_with_shorter_leases_grants_no_longer_one_than_it_waits_for() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_reply(beat(agent, 1_000_000), lease_ms=500), now_us=1_100_000)
    assert agent.lease_until_us == 1_000_000 + 500_000


def test_lease_never_goes_back_when_replies_arrive_out_of_order() -> None:
    agent = an_agent()
    first, second = beat(agent, 1_000_000), beat(agent, 2_000_000)
    agent.handle_leader_message(a_reply(second), now_us=2_100_000)
    agent.handle_leader_message(a_reply(first), now_us=2_200_000)
    assert agent.lease_until_us == 2_000_000 + LEASE_US


def test_lease_is_not_renewed_by_a_leader_of_a_lower_epoch() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_reply(beat(agent, 1_000_000), epoch=5), now_us=1_100_000)
    agent.handle_leader_message(a_reply(beat(agent, 3_000_000), epoch=4), now_us=3_100_000)
    assert agent.lease_until_us == 1_000_000 + LEASE_US


def test_lease_is_not_renewed_for_an_incarnation_that_was_lost() -> None:
    agent = an_agent()
    out = agent.handle_leader_message(
        a_reply(beat(agent, 1_000_000), incarnation=0), now_us=1_100_000
    )
    assert (agent.lease_until_us, out.register) == (0, True)


def test_a_repeated_reply_renews_nothing() -> None:
    agent = an_agent()
    number = beat(agent, 1_000_000)
    agent.handle_leader_message(a_reply(number), now_us=1_100_000)
    agent.lease_until_us = 0
    agent.handle_leader_message(a_reply(number), now_us=1_200_000)
    assert agent.lease_until_us == 0


def test_superseded_node_process_stops() -> None:
    agent = an_agent()
    out = agent.handle_leader_message(a_reply(beat(agent, 1), superseded=True), now_us=2)
    assert out.fatal is not None
    assert "another process is running as node n1" in out.fatal


def test_first_assignment_starts_a_worker_and_waits_for_it() -> None:
    agent = an_agent()
    out = agent.handle_leader_message(a_run("e1"), now_us=1)
    assert (names(out), out.to_workers) == (["w1"], [])

    ready = agent.worker_ready("w1", now_us=2)
    assert [(worker, message.run.execution) for worker, message in ready.to_workers] == [
        ("w1", "e1")
    ]


def test_a_ready_worker_gets_the_lease_before_any_work() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=1)
    agent.handle_leader_message(a_reply(beat(agent, 1_000)), now_us=2_000)
    ready = agent.worker_ready("w1", now_us=3_000)
    assert [message.WhichOneof("kind") for _, message in ready.to_workers] == ["lease", "run"]


def test_work_goes_to_the_least_busy_worker() -> None:
    agent = an_agent(workers_max=2)
    agent.handle_leader_message(a_run("e1"), now_us=1)
    agent.handle_leader_message(a_run("e2", 2), now_us=1)
    agent.worker_ready("w1", now_us=2)
    agent.worker_ready("w2", now_us=2)
    out = agent.handle_leader_message(a_run("e3", 3), now_us=3)
    assert [worker for worker, _ in out.to_workers] == ["w2"]


def test_the_same_assignment_delivered_twice_runs_once() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=1)
    agent.worker_ready("w1", now_us=2)
    assert agent.handle_leader_message(a_run("e1"), now_us=3).to_workers == []


def test_a_newer_token_stops_the_older_assignment_first() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 1), now_us=1)
    agent.worker_ready("w1", now_us=2)
    out = agent.handle_leader_message(a_run("e1", 9), now_us=3)
    assert [message.WhichOneof("kind") for _, message in out.to_workers] == ["stop", "run"]
    assert agent.holds("e1", 9)
    assert not agent.holds("e1", 1)


def test_stop_with_an_older_token_leaves_the_newer_assignment() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 5), now_us=1)
    agent.handle_leader_message(p.ToAgent(stop=w.StopExecution(execution="e1", token=4)), now_us=2)
    assert agent.holds("e1", 5)


def last_word(execution: str, token: int = 1) -> p.ToAgent:
    stop = w.StopExecution(execution=execution, token=token, key_waits=True)
    return p.ToAgent(stop=stop)


def ends(out: AgentOutbox) -> list[tuple[str, int, str]]:
    result = [command.end_attempt for group in out.groups for command in group]
    return [(end.execution, end.token, end.state) for end in result]


def test_the_stop_of_a_request_is_acknowledged_only_after_the_attempt_that_it_shares() -> None:
    agent = an_agent()
    agent.worker_ready("w1", now_us=1)
    agent.handle_leader_message(a_run("e1"), now_us=2)
    assert ends(agent.handle_leader_message(last_word("e2"), now_us=3)) == []
    agent.assignment_ended("e1", 1, now_us=4)
    assert ends(agent.handle_leader_message(last_word("e2"), now_us=5)) == [("e2", 1, "PENDING")]


def test_an_execution_with_key_waiters_is_held_until_its_final_acknowledgement() -> None:
    agent = an_agent()
    agent.worker_ready("w1", now_us=1)
    agent.handle_leader_message(a_run("e1"), now_us=2)
    out = agent.handle_leader_message(last_word("e1"), now_us=3)
    assert [(worker, message.stop.key_waits) for worker, message in out.to_workers] == [
        ("w1", True)
    ]
    assert ends(out) == []
    assert agent.holds("e1", 1)
    agent.assignment_ended("e1", 1, now_us=4)
    assert not agent.holds("e1", 1)


def test_a_cancelled_execution_with_compensation_is_reclaimed_from_its_worker() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=1)
    stop = w.StopExecution(execution="e1", token=1, gives_back=True)
    assert agent.handle_leader_message(p.ToAgent(stop=stop), now_us=2).to_workers == []
    agent.worker_ready("w1", now_us=3)
    ((worker, order),) = agent.handle_leader_message(p.ToAgent(stop=stop), now_us=4).to_workers
    assert (worker, order.hand_back) == ("w1", w.HandBack(execution="e1", token=1))
    assert agent.holds("e1", 1)


def test_an_execution_that_no_worker_has_is_released_at_once_and_never_started() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=1)
    assert ends(agent.handle_leader_message(last_word("e1"), now_us=2)) == [("e1", 1, "PENDING")]
    assert ends(agent.handle_leader_message(last_word("e1"), now_us=3)) == [], (
        "it is said until it is known"
    )
    assert ends(agent.handle_leader_message(last_word("e2"), now_us=3)) == [("e2", 1, "PENDING")]
    agent.handle_leader_message(a_run("e2"), now_us=4)
    assert agent.worker_ready("w1", now_us=5).to_workers == []


def test_a_worker_death_replaces_the_final_acknowledgement() -> None:
    agent = an_agent()
    agent.worker_ready("w1", now_us=1)
    agent.handle_leader_message(a_run("e1"), now_us=2)
    agent.handle_leader_message(last_word("e1"), now_us=3)
    (group,) = agent.worker_died("w1", evidence="SIGSEGV", counts_as_crash=True, now_us=4).groups
    assert [held.execution for held in group[0].report_worker_death.held] == ["e1"]
    assert ends(agent.handle_leader_message(last_word("e1"), now_us=5)) == []


def test_dead_worker_is_reported_with_the_step_that_ran() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 1), now_us=1)
    agent.handle_leader_message(a_run("e2", 2), now_us=1)
    agent.worker_ready("w1", now_us=2)
    running = w.WorkerStatus.Running(execution="e2", token=2, step="late/store")
    agent.worker_status("w1", w.WorkerStatus(running=[running]), now_us=2)

    out = agent.worker_died("w1", evidence="SIGSEGV", counts_as_crash=True, now_us=3)
    ((command,),) = out.groups
    report = command.report_worker_death
    assert (report.node, report.incarnation, report.evidence) == ("n1", 7, "SIGSEGV")
    assert [(held.execution, held.running_step) for held in report.held] == [
        ("e1", ""),
        ("e2", "late/store"),
    ]
    assert agent.held == {}


def test_a_worker_ended_by_its_lease_blames_no_step() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 1), now_us=1)
    agent.worker_ready("w1", now_us=2)
    running = w.WorkerStatus.Running(execution="e1", token=1, step="s")
    agent.worker_status("w1", w.WorkerStatus(running=[running]), now_us=2)
    out = agent.worker_died("w1", evidence="SIGALRM", counts_as_crash=False, now_us=3)
    assert out.groups[0][0].report_worker_death.held[0].running_step == ""


def test_workers_that_die_again_and_again_are_started_more_slowly() -> None:
    agent = an_agent()
    agent.handle_leader_message(
        p.ToAgent(run_trigger=w.RunTrigger(process="orders", token=1)), now_us=0
    )
    agent.worker_died("w1", evidence="exit code 1", counts_as_crash=True, now_us=0)
    out = agent.worker_died("w2", evidence="exit code 1", counts_as_crash=True, now_us=0)
    assert out.start_workers == []
    assert names(agent.tick(now_us=10_000_000)) == ["w3"]


def test_heartbeat_names_what_is_held_and_what_is_free() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 4), now_us=1)
    sent = agent.heartbeat(now_us=2, slots=8, wall_clock_ms=99)
    assert [(held.execution, held.token) for held in sent.held] == [("e1", 4)]
    assert (sent.slots_free, sent.incarnation, sent.wall_clock_ms) == (7, 7, 99)


def test_an_execution_of_a_dead_worker_is_not_run_again_under_the_same_token() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 5), now_us=1)
    agent.worker_ready("w1", now_us=2)
    out = agent.worker_died("w1", evidence="SIGKILL", counts_as_crash=True, now_us=3)
    agent.worker_ready("w2", now_us=4)

    # The leader compares before the report has committed, and delivers again.
    assert agent.handle_leader_message(a_run("e1", 5), now_us=5).to_workers == []
    agent.report_committed(out.groups[0][0])
    again = agent.handle_leader_message(a_run("e1", 6), now_us=6)
    assert [message.run.token for _, message in again.to_workers] == [6]


def test_a_worker_that_never_opens_its_stream_is_killed() -> None:
    agent = an_agent()
    agent.request_worker(now_us=0)
    start_us = Limits().worker_start_ms_max * 1000
    assert agent.tick(now_us=start_us).kill_workers == []
    assert agent.tick(now_us=start_us + 1).kill_workers == ["w1"]


def test_a_dead_worker_that_is_heard_late_gets_nothing_and_ends_no_node() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=0)
    agent.worker_died("w1", evidence="SIGKILL", counts_as_crash=True, now_us=1)
    assert agent.worker_ready("w1", now_us=1).to_workers == []
    agent.worker_ready("w2", now_us=2)
    assert agent.tick(now_us=2 * LEASE_US + 2).kill_workers == []


def test_a_silent_worker_is_killed_and_one_that_speaks_is_not() -> None:
    agent = an_agent(workers_max=2)
    agent.handle_leader_message(a_run("e1"), now_us=0)
    agent.handle_leader_message(a_run("e2", 2), now_us=0)
    agent.worker_ready("w1", now_us=0)
    agent.worker_ready("w2", now_us=0)
    late_us = 2 * LEASE_US + 1
    agent.worker_status("w2", w.WorkerStatus(), now_us=late_us)
    assert agent.tick(now_us=late_us).kill_workers == ["w1"]


def test_a_node_whose_supervisor_does_not_end_a_silent_worker_gives_up_its_work() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=0)
    agent.worker_ready("w1", now_us=0)
    asked_us = 2 * LEASE_US + 1
    for turn in range(9):
        assert agent.tick(now_us=asked_us + turn * LEASE_US // 4).fatal is None
    assert "w1" in str(agent.tick(now_us=asked_us + 2 * LEASE_US + 1).fatal)


def test_a_node_waits_for_a_supervisor_that_is_slow_to_start_a_worker() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=0)
    for second in range(31, 61):
        out = agent.tick(now_us=second * 1_000_000)
        assert (out.kill_workers, out.fatal) == (["w1"], None)
    assert "w1" in str(agent.tick(now_us=61_000_001 + 2 * LEASE_US).fatal)


def test_a_supervisor_that_was_frozen_with_its_node_is_not_taken_for_stuck() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=0)
    agent.worker_ready("w1", now_us=0)
    assert agent.tick(now_us=3 * LEASE_US).kill_workers == ["w1"]
    woken = agent.tick(now_us=6 * LEASE_US)
    assert (woken.kill_workers, woken.fatal) == (["w1"], None)


def test_a_copy_of_a_delivery_that_was_held_up_starts_nothing_again() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 5), now_us=1)
    # A heartbeat that was sent before it arrived made the leader deliver it once more. That copy
    # is still on its way when the end of the execution is committed.
    agent.assignment_ended("e1", 5, now_us=2)
    agent.handle_leader_message(a_run("e1", 5), now_us=3)
    assert not agent.holds("e1", 5)
    agent.handle_leader_message(a_run("e1", 6), now_us=4)
    assert agent.holds("e1", 6)


def test_nor_does_it_when_the_death_of_its_worker_is_committed_before_it_comes() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 5), now_us=1)
    agent.worker_ready("w1", now_us=1)
    ((report,),) = agent.worker_died("w1", evidence="killed", counts_as_crash=True, now_us=2).groups
    agent.report_committed(report)
    agent.handle_leader_message(a_run("e1", 5), now_us=3)
    assert not agent.holds("e1", 5)


def test_an_undelivered_execution_is_accepted_when_it_is_delivered_again() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 5), now_us=1)
    agent.undelivered(w.ToWorker(run=a_run("e1", 5).run), now_us=2)
    agent.handle_leader_message(a_run("e1", 5), now_us=3)
    assert agent.holds("e1", 5)


def test_an_order_that_could_not_be_delivered_says_nothing_of_a_later_assignment() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1", 5), now_us=1)
    agent.handle_leader_message(a_run("e1", 6), now_us=2)
    agent.assignment_ended("e1", 6, now_us=3)
    # What the first order needed was looked for all that time.
    agent.undelivered(w.ToWorker(run=a_run("e1", 5).run), now_us=4)
    agent.handle_leader_message(a_run("e1", 6), now_us=5)
    assert not agent.holds("e1", 6)


def test_the_time_that_an_order_waits_for_a_worker_has_passed_for_its_execution() -> None:
    """Else its waits would end early by it, and its time-out late."""
    agent = an_agent()
    order = a_run("e1")
    order.run.cluster_time_ms, order.run.deadline_in_ms = 5_000, 90_000
    agent.handle_leader_message(order, now_us=1_000_000)
    ((_, message),) = agent.worker_ready("w1", now_us=61_000_000).to_workers
    assert (message.run.cluster_time_ms, message.run.deadline_in_ms) == (65_000, 30_000)
