"""The verdict: what a run has to show, and that nothing which lacks is overlooked."""

from collections.abc import Callable

import pytest

from chaos import checker
from chaos.checks import coverage, i7_registers
from chaos.linearizability import SearchOutcome, SearchResult
from molecule.chaos.checks.evidence_gaps import kinds_never_injected
from molecule.chaos.checks.recovery import recoveries
from molecule.chaos.history import records as r
from molecule.chaos.history.external_records import Trouble
from molecule.chaos.history.files import parse_history, to_line
from molecule.chaos.history.header import DeclaredProcess, Demands
from molecule.chaos.history.queries import History
from tests.unit.chaos_harness.history_edits import Edit
from tests.unit.chaos_harness.valid_histories import CALM_US, FINAL_US, good

GOOD = good(3)
NAMES = tuple(Demands.model_fields)


def rules(history: History) -> set[str]:
    return {lack.rule for lack in checker.check_history(history).coverage_gaps}


def changed(change: Callable[[Edit], None]) -> History:
    edit = Edit(GOOD)
    change(edit)
    return edit.build()


def test_a_good_run_passes_and_tells_its_recoveries() -> None:
    found = checker.check_history(GOOD)
    assert found.has_passed
    assert [(one.fault, one.fault_kind) for one in recoveries(GOOD)] == [
        (1, "kill"),
        (2, "isolate"),
        (3, "freeze"),
        (4, "slow_disk"),
    ]
    assert all(one.after_ms is not None for one in recoveries(GOOD))


def test_a_violation_or_a_lack_alone_fails_a_run() -> None:
    leaked = checker.check_history(
        changed(lambda edit: edit.change(GOOD.each(r.Searched)[0], found=("line 1",)))
    )
    assert (len(leaked.violations), leaked.coverage_gaps, leaked.has_passed) == (1, (), False)
    empty = checker.check_history(changed(lambda edit: edit.drop(r.Searched)))
    assert (empty.violations, len(empty.coverage_gaps), empty.has_passed) == ((), 1, False)


def test_trouble_fails_a_run_however_often_its_history_is_judged() -> None:
    trouble = Trouble(at_us=FINAL_US, wall_ms=0, what="fault 7 (kill) is not healed")
    closed = GOOD.records[-1].model_copy(update={"records": len(GOOD.records)})
    lines = [to_line(record) for record in (*GOOD.records[:-1], trouble, closed)]

    found = checker.check_history(parse_history(lines))

    assert (found.violations, found.coverage_gaps, found.has_passed) == ((), (), False)
    assert found.trouble == (trouble.what,)


def test_an_undecided_register_is_a_coverage_gap_and_no_violation(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(
        i7_registers, "check_register", lambda _: SearchResult(SearchOutcome.UNDECIDED)
    )
    found = checker.check_history(changed(lambda _: None))
    assert found.violations == ()
    assert {lack.rule for lack in found.coverage_gaps} == {
        "the linearizability of a register is undecided"
    }


@pytest.mark.parametrize("name", NAMES)
def test_a_run_that_shows_less_than_demanded_proves_nothing(name: str) -> None:
    shown = coverage.count_events(GOOD)[name]
    exactly = GOOD.header.demands.model_copy(update={name: shown})
    more = GOOD.header.demands.model_copy(update={name: shown + 1})
    assert rules(changed(lambda edit: edit.change(GOOD.header, demands=exactly))) == set()
    found = checker.check_history(changed(lambda edit: edit.change(GOOD.header, demands=more)))
    assert [lack.detail for lack in found.coverage_gaps] == [
        f"{shown}, but {shown + 1} are required"
    ]


def test_a_kind_never_injected_is_a_coverage_gap_only_when_it_was_demanded() -> None:
    kinds = ("kill", "deaf")
    planned = changed(lambda edit: edit.change(GOOD.header, kinds=kinds))
    named = changed(lambda edit: edit.change(GOOD.header, kinds_demanded=kinds))

    assert (kinds_never_injected(planned), rules(planned)) == (["deaf"], set())
    assert [lack.detail for lack in coverage.find_coverage_gaps(named)] == ["deaf"]


def test_a_run_in_which_nothing_happened_proves_nothing() -> None:
    header = GOOD.header.model_copy(update={"demands": Demands()})
    nothing = History.from_records([header, r.Closed(at_us=1, wall_ms=1, records=1)])
    assert rules(nothing) >= {
        "too few submissions were acknowledged",
        "too few executions completed",
        "a declared process never completed",
        "no two executions of an ordered process shared a key",
        "the target was called too rarely",
        "too few faults took effect under load",
        "too few requests had an unknown outcome",
        "too few executions moved to another node",
        "a phase is missing",
        "the nodes were never compared",
        "no leader was recorded",
        "nodes were not measured",
        "nothing was searched for the canary secret",
    }


def without_overlap(edit: Edit) -> None:
    """All faults are made and healed before anybody asks for anything."""
    edit.change_each(r.FaultBegan, lambda _: True, lambda one: one.model_copy(update={"at_us": 4}))
    edit.change_each(
        r.FaultConfirmed, lambda _: True, lambda one: one.model_copy(update={"at_us": 5})
    )
    edit.change_each(r.FaultEnded, lambda _: True, lambda one: one.model_copy(update={"at_us": 6}))


def leader_stays(edit: Edit) -> None:
    edit.drop(r.Led, lambda one: one.node == "n2")


def leader_is_unseated_by_a_later_fault(edit: Edit) -> None:
    """The last one at whom it was aimed leads until somebody else is frozen."""
    edit.drop(r.Led, lambda one: one.node == "n3")
    edit.add(r.Led, at_us=410_000, node="n3", term=4, epoch=4)


def forget_senders(edit: Edit) -> None:
    edit.change_each(r.EffectSeen, lambda _: True, lambda one: one.model_copy(update={"node": ""}))


def fault_outlasts_the_calm(edit: Edit) -> None:
    edit.add(r.FaultBegan, at_us=CALM_US - 1, fault=9, fault_kind="kill", nodes=("n1",))
    edit.add(r.FaultConfirmed, at_us=CALM_US, fault=9, evidence={"state": "gone"})
    edit.add(r.FaultEnded, at_us=CALM_US + 1, fault=9)


def fault_never_ends(edit: Edit) -> None:
    edit.add(r.FaultBegan, at_us=1_000_000, fault=9, fault_kind="kill", nodes=("n1",))
    edit.add(r.FaultConfirmed, at_us=1_000_001, fault=9, evidence={"state": "gone"})


def states_read_early(edit: Edit) -> None:
    ending = next(iter(GOOD.endings.values()))[0]
    fields = ending.model_dump(exclude={"kind", "at_us", "wall_ms"})
    edit.add(r.Ending, at_us=FINAL_US - 1, **{**fields, "state": ending.state})


def undeclared_process(edit: Edit) -> None:
    submit = r.Submit(process="strange", idempotency_key="x", digest="x")
    edit.ask(submit, at_us=700_000, outcome=r.Outcome.UNKNOWN)


def unused_process(edit: Edit) -> None:
    processes = {**GOOD.header.processes, "unused": DeclaredProcess()}
    edit.change(GOOD.header, processes=processes)


def without_order_key(ending: r.Ending) -> r.Ending:
    return ending.model_copy(update={"order_key": ending.execution})


def nobody_is_given_a_result(edit: Edit) -> None:
    edit.change_each(
        r.Answered,
        lambda one: one.digest != "",
        lambda one: one.model_copy(update={"digest": ""}),
    )


def last_change_of_a_register_is_not_read(edit: Edit) -> None:
    write = r.Write(register_name="tables/prod/stock/a", value=9001)
    edit.ask(write, at_us=FINAL_US - 9, outcome=r.Outcome.OK)


@pytest.mark.parametrize(
    ("change", "rule"),
    [
        (without_overlap, "too few faults took effect under load"),
        (leader_stays, "the targeted leader kept its leadership"),
        (lambda edit: edit.drop(r.FaultConfirmed), "a fault kind was never confirmed"),
        (lambda edit: edit.drop(r.FaultConfirmed), "too many faults were not confirmed"),
        (leader_is_unseated_by_a_later_fault, "the targeted leader kept its leadership"),
        (fault_never_ends, "a fault never ended"),
        (fault_outlasts_the_calm, "a fault lasted into the calm phase"),
        (lambda edit: edit.drop(r.PhaseBegan), "a phase is missing"),
        (states_read_early, "final states were read before the final phase"),
        (unused_process, "a declared process never completed"),
        (
            lambda edit: edit.drop(r.Timeline, lambda one: one.rows[0].index % 2 == 0),
            "executions without a timeline",
        ),
        (
            lambda edit: edit.change_each(
                r.Ending, lambda one: one.order_key != "", without_order_key
            ),
            "no two executions of an ordered process shared a key",
        ),
        (undeclared_process, "a process is not declared"),
        (lambda edit: edit.drop(r.Timeline), "executions without a timeline"),
        (lambda edit: edit.drop(r.Applied), "the nodes were never compared"),
        (
            lambda edit: edit.drop(r.Applied, lambda one: one.node == "n2"),
            "the nodes were never compared",
        ),
        (lambda edit: edit.drop(r.Led), "no leader was recorded"),
        (lambda edit: edit.drop(r.Measured), "nodes were not measured"),
        (
            lambda edit: edit.drop(r.Measured, lambda one: one.moment == "base"),
            "nodes were not measured",
        ),
        (lambda edit: edit.drop(r.Searched), "nothing was searched for the canary secret"),
        (forget_senders, "most effects have no identified sender"),
        (nobody_is_given_a_result, "no caller received a result"),
        (
            last_change_of_a_register_is_not_read,
            "a register was not read after its last change",
        ),
        (lambda edit: edit.drop(r.EffectSeen), "the target was called too rarely"),
    ],
)
def test_each_coverage_gap_is_reported_by_its_rule(
    change: Callable[[Edit], None], rule: str
) -> None:
    assert rule in rules(changed(change))


def test_work_taken_from_silent_nodes_without_any_stale_write_is_a_coverage_gap() -> None:
    """As long as there were some of them, and unless it is told."""
    result = changed(take_work_from_the_unheard)
    silent = changed(say_nothing_late)
    too_few = changed(forget_late_words)

    rule = "no stale worker command arrived"
    assert rule not in rules(result)
    assert rule in rules(silent)
    assert rule not in rules(too_few)


def say_nothing_late(edit: Edit) -> None:
    take_work_from_the_unheard(edit)
    forget_late_words(edit)


def take_work_from_the_unheard(edit: Edit) -> None:
    """The victim of each fault loses an execution that it had, and another node gets it."""
    edit.change_each(
        r.FaultBegan, lambda _: True, lambda one: one.model_copy(update={"delays_words": True})
    )
    for fault, execution in zip(GOOD.faults, GOOD.timelines, strict=False):
        began_ms = fault.began.wall_ms
        victim, *_ = fault.began.nodes
        rows = (
            r.TimelineRow(index=1, at_ms=began_ms - 1, kind="assigned", node=victim),
            r.TimelineRow(index=2, at_ms=began_ms + 1, kind="pending", node=victim),
            r.TimelineRow(index=3, at_ms=began_ms + 2, kind="assigned", node="another"),
        )
        edit.change_each(
            r.Timeline,
            lambda one, name=execution: one.execution == name,  # type: ignore[misc]
            lambda one, rows=rows: one.model_copy(update={"rows": rows}),  # type: ignore[misc]
        )


def forget_late_words(edit: Edit) -> None:
    edit.change_each(
        r.Timeline,
        lambda _: True,
        lambda one: one.model_copy(
            update={"rows": tuple(row for row in one.rows if row.kind != "refused")}
        ),
    )


def test_a_verdict_reads_as_text() -> None:
    edit = Edit(GOOD)
    edit.change(GOOD.each(r.Searched)[0], found=("line 1",))
    edit.drop(r.Led)
    found = checker.check_history(edit.build())
    (violation,) = found.violations
    assert str(violation).startswith("I9 the canary secret leaked: log of n1: line 1 [lines ")
    assert "no leader was recorded: no node logged that it became leader" in {
        str(lack) for lack in found.coverage_gaps
    }
