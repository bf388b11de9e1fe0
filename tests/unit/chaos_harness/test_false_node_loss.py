"""Verdicts of death: which faults explain one, and where a false one fails a run."""

import random

import pytest

from chaos.checker import check_history
from chaos.checks import i8_false_node_loss
from chaos.faults.registry import KINDS
from chaos.report import report_data
from chaos.report.html_report import render_page
from molecule.chaos.history import records as r
from molecule.chaos.history.external_records import Lost
from molecule.chaos.history.queries import History
from tests.unit.chaos_harness.history_edits import Edit
from tests.unit.chaos_harness.run_builder import RunBuilder, log_index, submitted
from tests.unit.chaos_harness.valid_histories import FINAL_US, assemble, good

GOOD = good(3)
Struck = tuple[str, tuple[str, ...], int, int]
"""Kind, victims, and the seconds from and until which it is there."""


def lost_at_20_s(*faults: Struck, reason: str = "lease_expired") -> History:
    """One submission in each second, and n2 is called lost among them."""
    story = RunBuilder(random.Random(1))
    for second in range(40):
        result = submitted(story, "rows", second * 1_000_000 + 500_000, unknown=0.0)
        assert result is not None
        story.add(
            r.Timeline, 50_000_000, node="n1", execution=result.execution, rows=(*result.rows,)
        )
    for number, (kind, nodes, began_s, ended_s) in enumerate(faults):
        story.add(r.FaultBegan, began_s * 1_000_000, fault=number, fault_kind=kind, nodes=nodes)
        story.add(r.FaultEnded, ended_s * 1_000_000, fault=number)
    story.add(Lost, 50_000_000, node="n2", index=log_index(20_000_000), reason=reason)
    return assemble(GOOD.header, story.records)


@pytest.mark.parametrize(
    "faults",
    [
        [("freeze", ("n2",), 17, 25)],
        [("freeze", ("n2",), 10, 15)],
        [("halves", ("n1",), 17, 25)],
        [("kill", ("n1", "n3"), 17, 25)],
        [("kill", ("n1",), 16, 25), ("freeze", ("n3",), 17, 19)],
    ],
)
def test_a_fault_of_the_node_or_of_its_way_to_a_majority_explains_it(faults: list[Struck]) -> None:
    assert i8_false_node_loss.false_losses(lost_at_20_s(*faults)) == []


@pytest.mark.parametrize(
    "faults",
    [
        [],
        [("freeze", ("n2",), 5, 12)],
        [("freeze", ("n2",), 22, 30)],
        [("target_fails", (), 17, 25), ("kill", ("n1",), 17, 25)],
        [("kill", ("n1",), 15, 16), ("freeze", ("n3",), 17, 25)],
    ],
)
def test_a_fault_at_another_time_or_on_another_node_excuses_no_loss(faults: list[Struck]) -> None:
    assert [death.node for death in i8_false_node_loss.false_losses(lost_at_20_s(*faults))] == [
        "n2"
    ]


def test_a_process_that_ended_is_no_verdict() -> None:
    assert i8_false_node_loss.declared_losses(lost_at_20_s(reason="node_dead")) == []


def test_the_kinds_that_explain_nothing_elsewhere_exist() -> None:
    assert KINDS.keys() >= i8_false_node_loss._CONFINED


def test_on_a_busy_machine_a_false_verdict_is_told_and_fails_no_run() -> None:
    edit = Edit(GOOD)
    edit.add(Lost, at_us=FINAL_US, node="n2", index=log_index(30_000), reason="lease_expired")
    edit.change(GOOD.header, bounds=GOOD.header.bounds.model_copy(update={"goals_times": None}))
    history = edit.build()
    found = report_data.build_report_data(history, check_history(history))

    assert found["passed"]
    assert len(found["deaths"]["false"]) == 1
    assert "not enforced on this machine: n2 was declared lost" in render_page(found)
