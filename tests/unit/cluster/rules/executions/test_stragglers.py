"""A concurrency key waits for a worker that may still run a finished execution."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.model.naming.ids import ExecutionId
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica, reason

HOLD_MS = 2_750


def two_of_a_key(**options: int) -> tuple[Replica, int]:
    """The first is on n1, the second waits behind it; and the token of the first."""
    replica = Replica(**options)
    token = replica.start("e1", concurrency_key="k")
    replica.submit("e2", concurrency_key="k")
    return replica, token


def cancel(replica: Replica, name: str = "e1") -> None:
    replica.say(cancel_execution=wire.CancelExecution(execution=name))


def is_ready(replica: Replica, name: str = "e2") -> bool:
    assert state_checks.violations(replica.state) == []
    return replica.execution(name).ready_serial > 0


def release(replica: Replica, token: int) -> str:
    result = wire.ReleaseKey(epoch=replica.state.epoch, execution="e1", token=token)
    return reason(replica.say(release_key=result))


def test_a_cancelled_execution_keeps_its_key_until_its_owner_has_stopped() -> None:
    replica, token = two_of_a_key()
    cancel(replica)
    assert not is_ready(replica)
    assert reason(replica.assign("e2")) == "key_held"
    assert release(replica, token) == "still_held"
    replica.end("e1", token - 1, "PENDING")
    assert not is_ready(replica)
    replica.end("e1", token, "PENDING")
    assert is_ready(replica)


@pytest.mark.parametrize("state", ["COMPLETED", "FAILED", "WAITING", "IN_DOUBT"])
def test_any_final_acknowledgement_frees_the_key_although_it_is_stale(state: str) -> None:
    replica, token = two_of_a_key()
    cancel(replica)
    (outcome,) = replica.end("e1", token, state).outcomes
    assert reason(outcome) == "stale_token"
    assert is_ready(replica)


def test_without_a_key_nothing_is_remembered() -> None:
    replica = Replica()
    replica.start("e1")
    cancel(replica)
    assert replica.state.stragglers == {}


def test_with_a_limit_over_one_it_keeps_one_of_the_places() -> None:
    replica = Replica()
    replica.deploy("pairs", concurrency_limit=2)
    of_a_key = {"process": "pairs", "concurrency_key": "k"}
    replica.start("e1", **of_a_key)
    for name in ("e2", "e3"):
        replica.submit(name, **of_a_key)
    cancel(replica)
    assert [is_ready(replica, name) for name in ("e2", "e3")] == [True, False]


def test_the_loss_of_the_node_or_of_the_worker_frees_the_key() -> None:
    for loss in ("node", "worker"):
        replica, token = two_of_a_key()
        cancel(replica)
        assert not is_ready(replica), loss
        if loss == "node":
            replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
        else:
            held = [wire.ReportWorkerDeath.Held(execution="e1", token=token)]
            replica.say(report_worker_death=wire.ReportWorkerDeath(node="n1", held=held))
        assert is_ready(replica), loss


def test_a_lost_node_frees_its_keys_in_one_order_also_on_a_copy_that_was_restarted() -> None:
    replica = Replica()
    replica.deploy("keyed", keyed=True)
    for key in ("b", "a"):
        replica.start(f"first {key}", process="keyed", concurrency_key=key)
        replica.submit(f"next {key}", process="keyed", concurrency_key=key)
    for key in ("b", "a"):
        cancel(replica, f"first {key}")
    machine = replica.machine
    rows = sorted(machine.rows(), key=lambda row: row[:2])
    again = StateMachine.restore(rows, index=machine.index, term=1, rolling_hash=b"")
    lost = wire.Command(version=1, report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    entry = wire.Entry(at_ms=replica.at_ms, commands=[lost]).SerializeToString()
    for one in (machine, again):
        one.apply_entry(one.index + 1, 1, entry)
    assert again.state_hash() == machine.state_hash()


def test_the_order_of_freed_keys_survives_a_snapshot_after_ended_executions_expire() -> None:
    replica = Replica()
    replica.deploy("long", keyed=True)
    replica.deploy("short", keyed=True, dedup_window_ms=1_000)
    for process in ("long", "short"):
        replica.start(f"first {process}", process=process, concurrency_key="k")
        replica.submit(f"next {process}", process=process, concurrency_key="k")
    for process in ("long", "short"):
        cancel(replica, f"first {process}")
        replica.at_ms += 1
    replica.at_ms += 5_000
    replica.submit("other")
    assert list(replica.state.ended) == ["first long"]
    machine = replica.machine
    again = StateMachine.restore(
        machine.rows(), index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    lost = wire.Command(version=1, report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    entry = wire.Entry(at_ms=replica.at_ms, commands=[lost]).SerializeToString()
    for one in (machine, again):
        one.apply_entry(one.index + 1, 1, entry)
    assert again.state_hash() == machine.state_hash()


def test_with_an_effect_in_doubt_a_lost_holder_leaves_the_key_when_that_is_over() -> None:
    replica, token = two_of_a_key()
    replica.intend("e1", token, "a", timeout_ms=5_000)
    cancel(replica)
    replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    assert not is_ready(replica)
    replica.end("e1", token, "PENDING")
    assert not is_ready(replica), "nobody is there to say it"
    until_ms = replica.state.stragglers[ExecutionId("e1")].until_ms
    replica.at_ms = until_ms - 1
    assert release(replica, token) == "too_early"
    replica.at_ms = until_ms
    assert release(replica, token) == ""
    assert is_ready(replica)


def test_a_holder_that_was_cut_off_leaves_the_key_when_its_effect_in_doubt_is_over() -> None:
    replica, token = two_of_a_key()
    replica.intend("e1", token, "a", timeout_ms=5_000)
    cancel(replica)
    replica.end("e1", token, "PENDING", reason="drained")
    assert not is_ready(replica), "a drain whose time was over let go of a request under way"
    replica.at_ms = replica.state.stragglers[ExecutionId("e1")].until_ms
    assert release(replica, token) == ""
    assert is_ready(replica)


def test_a_holder_that_let_everything_end_leaves_the_key_at_once() -> None:
    replica, token = two_of_a_key()
    replica.intend("e1", token, "a", timeout_ms=5_000)
    cancel(replica)
    replica.end("e1", token, "PENDING", reason="stopped")
    assert is_ready(replica)


def test_an_idempotent_effect_of_a_dead_owner_does_not_hold_the_key() -> None:
    replica, token = two_of_a_key()
    replica.intend("e1", token, "a", effect="idempotent")
    cancel(replica)
    replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    assert is_ready(replica)


def test_a_cancelled_execution_in_doubt_keeps_its_key_until_the_request_is_over() -> None:
    replica, token = two_of_a_key()
    replica.intend("e1", token, "a", timeout_ms=5_000)
    replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    cancel(replica)
    assert not is_ready(replica)
    replica.at_ms += 5_000 + HOLD_MS
    replica.at_ms = max(replica.at_ms, replica.state.stragglers[ExecutionId("e1")].until_ms)
    assert release(replica, token) == ""
    assert is_ready(replica)


def parked_with_a_doubt() -> tuple[Replica, int]:
    """Its worker died while it sent; others of its key may pass it."""
    replica = Replica()
    replica.deploy("passed", on_park="pass", crash_budget=1)
    token = replica.start("e1", process="passed", concurrency_key="k")
    replica.submit("e2", process="passed", concurrency_key="k")
    replica.intend("e1", token, "a", timeout_ms=5_000)
    dead = wire.ReportWorkerDeath.Held(execution="e1", token=token, running_step="tell", alone=True)
    replica.say(report_worker_death=wire.ReportWorkerDeath(node="n1", held=[dead]))
    return replica, token


@pytest.mark.parametrize("is_given_up", [False, True])
def test_a_parked_execution_frees_its_key_when_its_request_in_doubt_is_over(
    is_given_up: bool,
) -> None:
    replica, token = parked_with_a_doubt()
    assert not is_ready(replica)
    if is_given_up:
        replica.say(fail_parked=wire.FailParked(execution="e1"))
        assert not is_ready(replica)
    replica.at_ms = replica.state.stragglers[ExecutionId("e1")].until_ms
    assert release(replica, token) == ""
    assert is_ready(replica)


def test_a_released_execution_is_not_blocked_by_its_own_straggler() -> None:
    replica, _ = parked_with_a_doubt()
    replica.at_ms = replica.state.stragglers[ExecutionId("e1")].until_ms
    released = replica.say(release_parked=wire.ReleaseParked(execution="e1"))
    assert reason(released) == ""
    assert [is_ready(replica, name) for name in ("e2", "e1")] == [True, False]


def test_an_execution_failed_by_an_operator_keeps_its_key_while_its_request_may_arrive() -> None:
    replica = Replica()
    replica.deploy("ends", failover="fail", keyed=True)
    token = replica.start("e1", process="ends", concurrency_key="k")
    replica.submit("e2", process="ends", concurrency_key="k")
    replica.intend("e1", token, "a", timeout_ms=5_000)
    replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    answer = wire.Answer(effect_key="a", answer="fail")
    replica.say(resolve_effects=wire.ResolveEffects(execution="e1", answers=[answer]))
    assert not replica.execution("e2").ready_serial
    assert not is_ready(replica)
    replica.at_ms += 5_000 + HOLD_MS
    assert release(replica, token) == ""
    assert is_ready(replica)


@pytest.mark.parametrize("on_park", ["pass", "block"])
def test_an_execution_left_in_doubt_keeps_its_key_while_its_request_may_arrive(
    on_park: str,
) -> None:
    replica = Replica()
    replica.deploy("keyed", on_park=on_park, keyed=True)
    token = replica.start("e1", process="keyed", concurrency_key="k")
    replica.submit("e2", process="keyed", concurrency_key="k")
    replica.intend("e1", token, "a", timeout_ms=5_000)
    replica.end("e1", token, "IN_DOUBT")
    assert not is_ready(replica)
    answer = wire.Answer(effect_key="a", answer="fail")
    replica.say(resolve_effects=wire.ResolveEffects(execution="e1", answers=[answer]))
    assert not is_ready(replica)
    replica.at_ms += 5_000 + HOLD_MS
    assert release(replica, token) == ""
    assert is_ready(replica)


def answer(replica: Replica, **said: str) -> str:
    answers = [wire.Answer(effect_key=key, answer=word) for key, word in said.items()]
    return reason(replica.say(resolve_effects=wire.ResolveEffects(execution="e1", answers=answers)))


def left_in_doubt(on_park: str, *effects: str, undo: str = "") -> Replica:
    replica = Replica()
    replica.deploy("keyed", on_park=on_park, keyed=True)
    token = replica.start("e1", process="keyed", concurrency_key="k")
    replica.submit("e2", process="keyed", concurrency_key="k")
    position = wire.Payload(inline=b"p")
    replica.say(
        record_checkpoint=wire.RecordCheckpoint(
            execution="e1", token=token, sequence=1, position=position, undo=undo
        )
    )
    replica.intend("e1", token, *effects, timeout_ms=5_000)
    replica.end("e1", token, "IN_DOUBT")
    return replica


@pytest.mark.parametrize("on_park", ["pass", "block"])
def test_nothing_is_undone_while_a_request_that_is_given_up_may_arrive(on_park: str) -> None:
    replica = left_in_doubt(on_park, "a", undo="registered")
    assert answer(replica, a="fail") == "too_early"
    assert not is_ready(replica)
    replica.at_ms += 5_000 + HOLD_MS
    assert answer(replica, a="fail") == ""


@pytest.mark.parametrize("on_park", ["pass", "block"])
def test_the_last_answer_waits_for_a_request_that_an_earlier_one_gave_up(on_park: str) -> None:
    replica = left_in_doubt(on_park, "a", "b")
    assert answer(replica, a="fail", b="done") == "too_early"
    assert answer(replica, a="fail") == ""
    assert answer(replica, b="done") == "too_early"
    assert not is_ready(replica)
    replica.at_ms += 5_000 + HOLD_MS
    assert answer(replica, b="done") == ""


def test_a_node_with_a_straggler_is_not_forgotten() -> None:
    replica, token = two_of_a_key()
    cancel(replica)
    forget = {"forget_node": wire.ForgetNode(node="n1")}
    assert reason(replica.say(**forget)) == "node_busy"
    replica.end("e1", token, "PENDING")
    assert reason(replica.say(**forget)) == ""


def test_stragglers_count_toward_the_pending_limit_and_survive_a_snapshot() -> None:
    replica, token = two_of_a_key(pending_executions_max=2)
    cancel(replica)
    assert reason(replica.submit("e3")) == "overloaded"
    replica.machine = StateMachine.restore(
        list(replica.machine.rows()), index=replica.machine.index, term=1, rolling_hash=b""
    )
    assert not is_ready(replica)
    replica.end("e1", token, "PENDING")
    assert is_ready(replica)
    assert reason(replica.submit("e3")) == ""
