"""The checker finds every kind of violation that is planted in a `molecule chaos` history."""

from collections.abc import Callable
from typing import Any

import pytest

from molecule.chaos.checks import checker
from molecule.chaos.checks.outages import outages_ms
from molecule.chaos.checks.result import CheckResult, Verdict
from molecule.chaos.history import records as r
from molecule.chaos.history.external_records import Trouble
from molecule.chaos.history.header import Header
from molecule.chaos.history.queries import History
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.records import CONSERVATION_TERMS, Outcome
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import core_views
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.chaos.histories import (
    RunBuilder,
    begin,
    changed,
    finish,
    good,
    inject_fault,
    with_records,
)

Change = Callable[[Record], Record | None]


def put(kind: type[Record], where: dict[str, Any], **fields: Any) -> Change:
    """Change the records of a kind whose fields are these."""

    def change(record: Record) -> Record | None:
        is_meant = isinstance(record, kind) and all(
            getattr(record, name) == value for name, value in where.items()
        )
        return record.model_copy(update=fields) if is_meant else record

    return change


def without(kind: type[Record], **where: Any) -> Change:
    """Leave the records of a kind out whose fields are these."""

    def change(record: Record) -> Record | None:
        is_meant = isinstance(record, kind) and all(
            getattr(record, name) == value for name, value in where.items()
        )
        return None if is_meant else record

    return change


def not_found(execution: str, node: str) -> Change:
    """Make one node respond that it does not know an execution."""

    def change(record: Record) -> Record:
        if isinstance(record, r.Ending) and (record.execution, record.node) == (execution, node):
            return r.NotFound(
                at_us=record.at_us, wall_ms=record.wall_ms, node=node, execution=execution
            )
        return record

    return change


def gaps(result: CheckResult) -> tuple[str, ...]:
    return (*result.trouble, *map(str, result.coverage_gaps))


def test_a_good_history_is_kept() -> None:
    found = checker.check_history(changed(lambda record: record))

    assert found == CheckResult((), ())
    assert found.verdict is Verdict.KEPT


def test_the_sides_of_the_law_are_those_of_the_cluster() -> None:
    law = core_views.conservation(ClusterState())

    assert set(law) == {"accepted", *CONSERVATION_TERMS}
    assert set(law) <= set(r.Books.model_fields)


@pytest.mark.parametrize(
    ("change", "told"),
    [
        (not_found("e-k1", "https://b"), "e-k1 is not known to https://b"),
        (
            put(r.Ending, {"execution": "e-k1"}, state=ExecutionState.ASSIGNED),
            "no terminal state: e-k1 is still ASSIGNED",
        ),
        (
            put(
                r.Ending, {"execution": "e-k1", "node": "https://b"}, state=ExecutionState.CANCELLED
            ),
            "two terminal states: e-k1: CANCELLED, COMPLETED",
        ),
        (put(r.KeyRead, {"idempotency_key": "k1"}, executions=("e-k1", "e2")), "more than one"),
        (put(r.KeyRead, {"idempotency_key": "k1"}, executions=()), "now maps to no execution"),
        (
            put(r.KeyRead, {"idempotency_key": "k1"}, executions=("e-k2",)),
            "k1 was acknowledged as e-k1, but now maps to e-k2",
        ),
        (
            put(r.Answered, {"operation": 7}, outcome=Outcome.REFUSED),
            "a rejected submission exists: e-k6 of key k6",
        ),
        (
            put(r.Answered, {"operation": 7}, outcome=Outcome.REFUSED, code="key_conflict"),
            "rejected as a key conflict: k6",
        ),
        (
            put(r.Books, {"node": "https://b"}, completed=11),
            "accepted 12 executions but accounts for 11",
        ),
        (put(r.NodeSeen, {"node": "n2"}, up=False), "down after the last fault: n2"),
        (put(r.Probed, {"node": "https://b"}, answered=False), "https://b was unresponsive"),
        (
            put(r.FaultEnded, {}, healed=False, why="ended at once"),
            "did not recover: fault 1 (kill n1): ended",
        ),
    ],
)
def test_a_planted_fault_is_a_broken_promise(change: Change, told: str) -> None:
    found = checker.check_history(changed(change))

    assert any(told in str(one) for one in found.violations), found
    assert found.verdict is Verdict.BROKEN


def test_a_key_with_two_answers_is_a_broken_promise() -> None:
    story = RunBuilder()
    begin(story)
    inject_fault(story)
    story.submit("k0", execution="e-other")
    finish(story)

    (found,) = checker.check_history(story.close()).violations

    assert found.rule == "a key was acknowledged with different executions"
    assert found.detail == "k0: e-k0, e-other"


def test_nothing_accepted_after_a_fault_is_a_broken_promise() -> None:
    story = RunBuilder()
    begin(story)
    inject_fault(story)
    story.add(r.FaultBegan, fault=2, fault_kind="kill", aim="", nodes=("n2",), means="processes")
    story.add(r.FaultConfirmed, fault=2, evidence={"processes_left": 0})
    story.add(r.FaultEnded, fault=2)
    finish(story)

    found = checker.check_history(story.close())

    assert [(one.rule, one.detail) for one in found.violations] == [
        ("no submission was accepted after a fault", "fault 2 (kill)")
    ]


@pytest.mark.parametrize(
    ("history", "told"),
    [
        (changed(without(r.FaultConfirmed)), "fault 1 (kill n1) is not confirmed"),
        (
            with_records((r.FaultUnconfirmed, {"fault": 1, "why": "awake"})),
            "is not confirmed: awake",
        ),
        (with_records((Trouble, {"what": "no kill could be made"})), "no kill could be made"),
        (
            changed(without(r.Books, node="https://b")),
            "no conservation counters were returned by https://b",
        ),
        (changed(without(r.NodeSeen, node="n2")), "reported no status for n2"),
        (
            changed(without(r.Ending, execution="e-k1", node="https://b")),
            "https://b did not report the final state of 1 executions",
        ),
        (changed(without(r.KeyRead, idempotency_key="k6")), "1 keys were not looked up"),
        (changed(put(Header, {}, kinds=("kill", "freeze"))), "never injected: freeze"),
        (
            changed(put(r.Ending, {}, state=ExecutionState.FAILED)),
            "only 0 executions completed; at least 10 are required",
        ),
        (
            changed(put(r.Ending, {"execution": "e-k1"}, state=ExecutionState.IN_DOUBT)),
            "e-k1 has not finished: it is IN_DOUBT",
        ),
        (
            changed(put(r.Ending, {"execution": "e-k1"}, state=ExecutionState.WAITING)),
            "e-k1 has not finished: it is WAITING",
        ),
    ],
)
def test_a_run_with_a_coverage_gap_proves_nothing(history: History, told: str) -> None:
    found = checker.check_history(history)

    assert any(told in text for text in gaps(found)), found
    assert found.verdict is Verdict.PROVES_NOTHING


def test_a_run_without_faults_or_with_little_work_proves_nothing() -> None:
    story = RunBuilder()
    begin(story)

    found = checker.check_history(story.close())

    assert "no fault was injected" in gaps(found)
    assert "only 6 submissions were acknowledged; at least 10 are required" in gaps(found)


def test_an_interrupted_and_a_killed_run_prove_nothing() -> None:
    story = RunBuilder()
    story.records = good()
    killed = History.from_records(story.records)
    interrupted = story.close(interrupted=True)

    assert gaps(checker.check_history(interrupted)) == ("the run was interrupted",)
    (lack,) = gaps(checker.check_history(killed))
    assert lack.endswith("or was killed: its history has no closing record")


def test_a_hook_that_does_not_heal_is_no_promise_of_the_cluster() -> None:
    story = RunBuilder()
    begin(story)
    inject_fault(story, means="hook")
    finish(story)
    records = [
        record.model_copy(update={"healed": False, "why": "exit code 1"})
        if isinstance(record, r.FaultEnded)
        else put(r.NodeSeen, {"node": "n1"}, up=False)(record)
        for record in story.records
    ]

    found = checker.check_history(changed(lambda record: record, records=records))  # type: ignore[arg-type]

    assert found.violations == ()
    assert gaps(found) == ("fault 1 (kill n1) is not healed: exit code 1",)


def test_the_outage_is_the_longest_silence_around_a_fault() -> None:
    history = changed(lambda record: record)

    # From the answer to k5, two records before the fault, to the one to k7, six behind it.
    assert outages_ms(history)[1] == 800


def test_an_outage_is_told_as_long_as_it_was() -> None:
    """Also when nobody accepts for long after the fault has ended."""
    story = RunBuilder()
    begin(story)
    inject_fault(story)
    quiet_us = 60_000_000
    until = next(place for place, one in enumerate(story.records) if isinstance(one, r.FaultEnded))
    records = [
        record.model_copy(update={"at_us": record.at_us + quiet_us}) if place > until else record
        for place, record in enumerate(story.records)
    ]
    history = History.from_records(records)

    assert outages_ms(history)[1] == 60_800
