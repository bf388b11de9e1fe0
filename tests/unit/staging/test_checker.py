"""The judge of `molecule chaos`: every kind of broken promise is planted, and found."""

from collections.abc import Callable
from typing import Any

import pytest

from molecule.chaos import checker
from molecule.chaos import records as r
from molecule.chaos.checker import RunResult
from molecule.chaos.history import History
from molecule.chaos.records import CONSERVATION_TERMS, Outcome, Record
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import core_views
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.staging.histories import Story, also, begin, changed, finish, good, strike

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


def test_a_good_history_is_kept() -> None:
    found = checker.check_history(changed(lambda record: record))

    assert found == checker.CheckReport((), ())
    assert found.result is RunResult.KEPT


def test_the_sides_of_the_law_are_those_of_the_cluster() -> None:
    law = core_views.conservation(ClusterState())

    assert set(law) == {"accepted", *CONSERVATION_TERMS}
    assert set(law) <= set(r.Books.model_fields)


@pytest.mark.parametrize(
    ("change", "told"),
    [
        (put(r.Ending, {"execution": "e-k1", "url": "https://b"}, state=None), "is not known at"),
        (put(r.Ending, {"execution": "e-k1"}, state=ExecutionState.ASSIGNED), "e-k1 is stuck"),
        (
            put(
                r.Ending, {"execution": "e-k1", "url": "https://b"}, state=ExecutionState.CANCELLED
            ),
            "ended in more than one state: CANCELLED, COMPLETED",
        ),
        (put(r.KeyRead, {"idempotency_key": "k1"}, executions=("e-k1", "e2")), "more than one"),
        (put(r.KeyRead, {"idempotency_key": "k1"}, executions=()), "knows nothing of it"),
        (
            put(r.KeyRead, {"idempotency_key": "k1"}, executions=("e-k2",)),
            "key k1 was acknowledged as e-k1, and is e-k2",
        ),
        (put(r.Answered, {"operation": 7}, outcome=Outcome.REFUSED), "k6 was refused, and e-k6"),
        (
            put(r.Answered, {"operation": 7}, outcome=Outcome.REFUSED, code="key_conflict"),
            "key k6 was refused as if something else had been said under it",
        ),
        (put(r.Books, {"url": "https://b"}, completed=11), "1 too few"),
        (put(r.NodeSeen, {"node": "n2"}, up=False), "node n2 is down"),
        (put(r.Probed, {"url": "https://b"}, answered=False), "https://b does not answer"),
        (put(r.FaultEnded, {}, healed=False, why="ended at once"), "did not come back: ended"),
    ],
)
def test_a_planted_fault_is_a_broken_promise(change: Change, told: str) -> None:
    found = checker.check_history(changed(change))

    assert any(told in text for text in found.violations), found
    assert found.result is RunResult.BROKEN


def test_a_key_with_two_answers_is_a_broken_promise() -> None:
    story = Story()
    begin(story)
    strike(story)
    story.submit("k0", execution="e-other")
    finish(story)

    assert (
        "the answer to key k0 changed: e-k0, e-other"
        in checker.check_history(story.close()).violations
    )


def test_nothing_accepted_after_a_fault_is_a_broken_promise() -> None:
    story = Story()
    begin(story)
    strike(story)
    story.add(r.FaultBegan, fault=2, fault_kind="kill", aim="", nodes=("n2",), means="processes")
    story.add(r.FaultConfirmed, fault=2, evidence={"processes_left": 0})
    story.add(r.FaultEnded, fault=2)
    finish(story)

    found = checker.check_history(story.close())

    assert found.violations == ("nothing was accepted any more after fault 2 (kill n2)",)


@pytest.mark.parametrize(
    ("history", "told"),
    [
        (changed(without(r.FaultConfirmed)), "fault 1 (kill n1) is not confirmed"),
        (also((r.FaultUnconfirmed, {"fault": 1, "why": "awake"})), "is not confirmed: awake"),
        (also((r.Trouble, {"what": "no kill could be made"})), "no kill could be made"),
        (changed(without(r.Books, url="https://b")), "the books were not told by https://b"),
        (changed(without(r.NodeSeen, node="n2")), "told nothing of n2"),
        (
            changed(without(r.Ending, execution="e-k1", url="https://b")),
            "https://b did not tell how 1 executions ended",
        ),
        (changed(without(r.KeyRead, idempotency_key="k6")), "1 keys were not looked up"),
        (changed(put(r.Header, {}, faults=("kill", "freeze"))), "never made: freeze"),
        (
            changed(put(r.Ending, {}, state=ExecutionState.FAILED)),
            "only 0 executions completed, at least 10 must",
        ),
        (
            changed(put(r.Ending, {"execution": "e-k1"}, state=ExecutionState.IN_DOUBT)),
            "e-k1 has not ended: it is IN_DOUBT",
        ),
        (
            changed(put(r.Ending, {"execution": "e-k1"}, state=ExecutionState.WAITING)),
            "e-k1 has not ended: it is WAITING",
        ),
    ],
)
def test_what_a_run_lacks_makes_it_prove_nothing(history: History, told: str) -> None:
    found = checker.check_history(history)

    assert any(told in text for text in found.lacks), found
    assert found.result is RunResult.PROVES_NOTHING


def test_a_run_without_faults_or_with_little_work_proves_nothing() -> None:
    story = Story()
    begin(story)

    found = checker.check_history(story.close())

    assert "no fault was made" in found.lacks
    assert "only 6 submissions were acknowledged, at least 10 must be" in found.lacks


def test_an_interrupted_and_a_killed_run_prove_nothing() -> None:
    story = Story()
    story.records = good()
    killed = History(story.records)
    interrupted = story.close(interrupted=True)

    assert checker.check_history(interrupted).lacks == ("the run was interrupted",)
    (lack,) = checker.check_history(killed).lacks
    assert lack.endswith("or was killed: its history has no end")


def test_a_hook_that_does_not_heal_is_no_promise_of_the_cluster() -> None:
    story = Story()
    begin(story)
    strike(story, means="hook")
    finish(story)
    records = [
        record.model_copy(update={"healed": False, "why": "exit code 1"})
        if isinstance(record, r.FaultEnded)
        else put(r.NodeSeen, {"node": "n1"}, up=False)(record)
        for record in story.records
    ]

    found = checker.check_history(changed(lambda record: record, records=records))  # type: ignore[arg-type]

    assert found.violations == ()
    assert found.lacks == ("fault 1 (kill n1) is not healed: exit code 1",)


def test_the_outage_is_the_longest_silence_around_a_fault() -> None:
    history = changed(lambda record: record)

    # From the answer to k5, two records before the fault, to the one to k7, six behind it.
    assert checker.outage_ms(history, history.faults[0]) == 800


def test_an_outage_is_told_as_long_as_it_was() -> None:
    """Also when nobody accepts for long after the fault has ended."""
    story = Story()
    begin(story)
    strike(story)
    quiet_us = 60_000_000
    until = next(place for place, one in enumerate(story.records) if isinstance(one, r.FaultEnded))
    records = [
        record.model_copy(update={"at_us": record.at_us + quiet_us}) if place > until else record
        for place, record in enumerate(story.records)
    ]
    history = History(records)

    assert checker.outage_ms(history, history.faults[0]) == 60_800
