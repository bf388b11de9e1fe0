"""The report of a run: its figures, and a page that needs nothing from elsewhere."""

import json
import re
from typing import Any

from molecule.chaos.checks.checker import check_history
from molecule.chaos.history import records as r
from molecule.chaos.history.queries import History
from molecule.chaos.history.records import Outcome
from molecule.chaos.report.html_report import render_page
from molecule.chaos.report.report_data import build_report_data, distribution
from tests.unit.chaos.histories import (
    RunBuilder,
    begin,
    changed,
    finish,
    inject_fault,
    submission,
    with_records,
)


def report_of(history: History) -> dict[str, Any]:
    return build_report_data(history, check_history(history))


def test_the_figures_tell_what_happened() -> None:
    result = report_of(changed(lambda record: record))

    assert result["verdict"] == "kept"
    assert result["acknowledged"] == 11
    assert result["answers"] == {"ok": 11, "refused": 0, "unknown": 1}
    assert result["ended"] == {"COMPLETED": 11}
    assert sum(result["accepted_per_s"]) == 11
    assert result["faults"] == [
        {
            "fault": 1,
            "kind": "kill",
            "aim": "leader",
            "nodes": ["n1"],
            "means": "processes",
            "began_ms": 1400,
            "ended_ms": 1800,
            "confirmed": True,
            "evidence": {"processes_left": 0},
            "why_not": "",
            "healed": True,
            "outage_ms": 800,
        }
    ]
    assert json.loads(json.dumps(result)) == result


def test_a_bin_begins_with_its_number_and_the_last_has_no_end() -> None:
    assert distribution([None]) is None
    assert distribution([100, 99, None, 199, 60_000]) == {
        "median": 150,
        "largest": 60_000,
        "all": [99, 100, 199, 60_000],
        "histogram": [1, 2, 0, 0, 0, 0, 0, 0, 0, 1],
    }


def test_recovery_is_told_and_drawn_by_kind_and_victim() -> None:
    result = report_of(changed(lambda record: record))

    assert result["recovery"] == [
        {"kind": "kill", "aim": "leader", "outage_ms": distribution([800])}
    ]
    assert "<figcaption>kill: leader" in render_page(result)
    assert 'aria-label="1 from 500 ms"' in render_page(result)


def test_the_page_names_verdict_seed_version_and_faults() -> None:
    drawn = render_page(report_of(changed(lambda record: record)))

    for text in (">kept<", "seed 7", "Molecule 0.1", "cluster staging", "<td>kill</td>", "800 ms"):
        assert text in drawn
    assert "1 of 1" in drawn


def test_the_page_needs_nothing_from_elsewhere() -> None:
    drawn = render_page(report_of(changed(lambda record: record)))

    assert not re.search(r"https?://|<script|<link|<img|url\(|@import", drawn)


def test_violations_and_coverage_gaps_appear_escaped_on_the_page() -> None:
    history = with_records(
        (r.FaultUnconfirmed, {"fault": 1, "why": "<b>awake</b>"}),
        (r.Books, {"node": "<i>", **dict.fromkeys(r.CONSERVATION_TERMS, 0), "accepted": 1}),
    )
    drawn = render_page(report_of(history))

    assert "not confirmed: &lt;b&gt;awake&lt;/b&gt;" in drawn
    assert "&lt;i&gt; accepted 1" in drawn
    assert "<b>" not in drawn
    assert "<i>" not in drawn


def test_a_history_of_a_killed_run_is_drawn() -> None:
    story = RunBuilder()
    begin(story)
    story.add(r.FaultBegan, fault=1, fault_kind="kill", aim="x", nodes=("n1",), means="hook")
    story.add(r.Invoked, operation=99, client="c", url="u", ask=submission("late"))
    result = report_of(History.from_records(story.records))

    assert result["verdict"] == "proves nothing"
    assert result["faults"][0]["ended_ms"] is None
    assert result["answers"]["unknown"] == 1
    assert "proves nothing" in render_page(result)


def test_unknown_answers_are_drawn_where_they_came() -> None:
    story = RunBuilder()
    begin(story)
    inject_fault(story)
    story.submit("k99", Outcome.UNKNOWN)
    finish(story)

    assert sum(report_of(story.close())["unknown_per_s"]) == 2
