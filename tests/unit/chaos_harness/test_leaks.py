"""A process that was compared with itself shows nothing of leaks, and the run says so."""

import pytest

from chaos.checker import check_history
from chaos.report import report_data
from chaos.report.html_report import render_page
from chaos.runner.main import print_result
from molecule.chaos.history import records as r
from molecule.chaos.history.queries import History
from tests.unit.chaos_harness.history_edits import Edit
from tests.unit.chaos_harness.valid_histories import CALM_US, good

GOOD = good(3)


def young_at_the_end(*nodes: str, at_us: int | None = None) -> History:
    """Their processes get one more base: just before the last look, or at this instant."""
    edit = Edit(GOOD)
    for end in GOOD.each(r.Measured):
        if end.moment == "end" and end.node in nodes:
            fields = end.model_dump(exclude={"kind", "wall_ms"})
            edit.add(r.Measured, **{**fields, "moment": "base", "at_us": at_us or end.at_us - 1})
    return edit.build()


def test_a_run_whose_processes_are_all_young_passes_and_says_that_leaks_were_not_judged(
    capsys: pytest.CaptureFixture[str],
) -> None:
    history = young_at_the_end("n1", "n2", "n3")
    verdict = check_history(history)
    found = report_data.build_report_data(history, verdict)
    print_result(history, verdict)

    assert verdict.has_passed
    assert found["leaks"]["compared"] == 0
    assert "process leaks were not checked" in render_page(found)
    assert "process leaks were not checked" in capsys.readouterr().out


def test_only_processes_with_work_between_measurements_count_as_compared() -> None:
    history = young_at_the_end("n2")
    found = report_data.build_report_data(history, check_history(history))["leaks"]

    assert (found["compared"], found["measured"]) == (2, 9)
    assert found["nodes_not_judged"] == ["n2"]
    assert found["summary"].endswith("submissions; not checked on n2")


def test_work_before_the_last_base_is_not_counted() -> None:
    history = young_at_the_end("n1", "n2", "n3", at_us=CALM_US)
    late, whole = (
        report_data.build_report_data(one, check_history(one))["leaks"]["submissions_between"]
        for one in (history, GOOD)
    )

    assert 0 < max(late) < min(whole)
