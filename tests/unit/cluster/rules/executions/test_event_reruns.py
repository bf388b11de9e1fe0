"""A failed trigger event runs again when it is delivered again, but a `once` effect never does."""

import pytest

from molecule.cluster.rules.executions.event_reruns import superseded_by
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.cluster.state.command_outcome import Rejected
from molecule.model.effect import COMPENSATION_PREFIX
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica

HOUR_MS = 3_600_000


def deliver(replica: Replica, name: str, *, opened_ms_ago: int = 0) -> tuple[str, str]:
    """Submit the one file, and return the execution that answers for it and its state."""
    replica.at_ms += 10
    before_ms = replica.at_ms - opened_ms_ago
    facts = replica.submit(name, idempotency_key="file", rerun_failed_before_ms=before_ms).facts
    return facts["execution"], facts["state"]


def finish(replica: Replica, name: str, state: str, *, once: str = "", **fields) -> None:
    token = replica.assign(name).value
    if once:
        replica.intend(name, token, "pay")
        confirmation = {"effect_key": "pay", "how": once}
        replica.say(
            confirm_effects=wire.ConfirmEffects(
                execution=name, token=token, confirmations=[confirmation]
            )
        )
    replica.end(name, token, state, **fields)


def failed_file(rules: int = RULES_VERSION, **options) -> Replica:
    replica = Replica(rules=rules)
    deliver(replica, "e1")
    finish(replica, "e1", "FAILED", **options)
    return replica


@pytest.mark.parametrize("once", ["", "failed_definitely"])
def test_a_failed_event_is_rerun_with_its_effect_keys_until_it_completes(once: str) -> None:
    replica = failed_file(once=once)
    for name, state in (("e2", "FAILED"), ("e3", "COMPLETED")):
        assert deliver(replica, name) == (name, "PENDING")
        assert deliver(replica, "resent") == (name, "PENDING")
        assert replica.execution(name).origin == "e1"
        finish(replica, name, state)
    assert deliver(replica, "e4") == ("e3", "COMPLETED")


def test_a_completed_event_is_not_rerun() -> None:
    replica = Replica()
    deliver(replica, "e1")
    finish(replica, "e1", "COMPLETED")
    assert deliver(replica, "e2") == ("e1", "COMPLETED")


@pytest.mark.parametrize(
    "options", [{"once": "sent"}, {"steps": [wire.StepRecord(detail=f"{COMPENSATION_PREFIX}pay")]}]
)
def test_a_once_effect_or_compensation_of_any_run_rules_out_a_rerun(options) -> None:
    assert deliver(failed_file(**options), "e2") == ("e1", "FAILED")
    replica = failed_file()
    deliver(replica, "e2")
    finish(replica, "e2", "FAILED", **options)
    assert deliver(replica, "e3") == ("e1", "FAILED")


@pytest.mark.parametrize(("group", "answer"), [("", "e1"), ("inbox/a.csv", "e2")])
def test_only_a_file_runs_again_after_a_cancellation(group: str, answer: str) -> None:
    replica, fields = Replica(), {"idempotency_key": "file", "group": group}
    replica.submit("e1", rerun_failed_before_ms=1, **fields)
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    replica.at_ms += 10
    outcome = replica.submit("e2", rerun_failed_before_ms=replica.at_ms, **fields)
    assert outcome.facts["execution"] == answer


def test_a_failure_of_the_current_delivery_is_not_rerun() -> None:
    assert deliver(failed_file(), "resent", opened_ms_ago=20) == ("e1", "FAILED")


@pytest.mark.parametrize(
    ("begins_at", "outcome"), [("", ("manual", "COMPLETED")), ("pay", ("e1", "FAILED"))]
)
def test_work_of_a_retry_or_redrive_is_not_repeated(begins_at: str, outcome) -> None:
    replica = failed_file()
    replica.submit("manual", origin="e1", begins_at=begins_at)
    finish(replica, "manual", "COMPLETED")
    assert deliver(replica, "e2") == outcome


@pytest.mark.parametrize(
    ("state", "once"), [("", ""), ("FAILED", ""), ("FAILED", "sent"), ("COMPLETED", "sent")]
)
def test_a_rerun_supersedes_only_earlier_executions(state: str, once: str) -> None:
    replica = failed_file()
    assert superseded_by(replica.state, "e1", "e1") == ""
    deliver(replica, "e2")
    if state:
        finish(replica, "e2", state, once=once)
    replica.submit("e3", origin="e1", begins_at="pay")  # A redrive supersedes nothing.
    finish(replica, "e3", "FAILED")
    assert [superseded_by(replica.state, "e1", name) for name in ("e1", "e2", "e3")] == [
        "e2",
        "",
        "",
    ]


@pytest.mark.parametrize("has_seen_rerun", [False, True])
def test_a_redrive_is_rejected_only_if_its_plan_has_missed_a_rerun(has_seen_rerun: bool) -> None:
    replica = failed_file()
    before = replica.state.index
    deliver(replica, "e2")
    seen = replica.state.index if has_seen_rerun else before
    letter = wire.LetterRef(id="1.0", execution="e1", seen_index=seen)
    redrive = wire.Redrive(letter=letter, unless_superseded=True)
    repair = wire.Repair(execution="e1", seen_index=seen)
    outcome = replica.submit("e3", origin="e1", begins_at="pay", redrive=redrive, repair=repair)
    assert (outcome == Rejected("repair_outdated")) is not has_seen_rerun
    assert ("e3" in replica.state.executions) is has_seen_rerun


@pytest.mark.parametrize("repeat", [False, True])
def test_earlier_rules_reject_a_redrive_after_any_rerun_unless_it_may_repeat(repeat: bool) -> None:
    replica = failed_file(rules=12)
    letter = wire.LetterRef(id="1.0", execution="e1", seen_index=replica.state.index)
    redrive = wire.Redrive(letter=letter, unless_superseded=not repeat)
    deliver(replica, "e2")
    outcome = replica.submit("e3", origin="e1", begins_at="pay", redrive=redrive)
    assert (outcome == Rejected("letter_superseded", {"execution": "e2"})) is not repeat
    assert ("e3" in replica.state.executions) is repeat


def test_the_key_is_remembered_for_a_window_after_a_long_rerun() -> None:
    replica = failed_file()
    deliver(replica, "e2")
    replica.at_ms += 2 * HOUR_MS
    finish(replica, "e2", "COMPLETED")
    replica.at_ms += HOUR_MS - 1_000
    assert deliver(replica, "e3") == ("e2", "COMPLETED")


def test_nothing_is_rerun_until_the_upgrade_is_finalized() -> None:
    replica = Replica(rules=6)
    deliver(replica, "e1")
    finish(replica, "e1", "FAILED")
    assert deliver(replica, "e2") == ("e1", "FAILED")
