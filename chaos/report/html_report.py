"""Add the harness's notes, failover times, goals and coverage to the shared HTML report."""

import html
from collections.abc import Iterator, Sequence
from typing import Any

from chaos.git_commit import abbreviate
from chaos.recovery_goals import Goal
from molecule.chaos.report import html_report
from molecule.chaos.report.charts import render_histograms


def render_page(report: dict[str, Any]) -> str:
    """Render the complete HTML report of a run of the harness."""
    sections = (
        "<h2>Failover</h2>",
        "<p>Number of faults by the seconds until the victim's work ran elsewhere.</p>",
        render_histograms(report["recovery"], "moved_ms", bins_from_ms=report["bins_from_ms"]),
        "<h2>Impact by fault kind</h2>",
        (
            "<p>New leader: the time until another node became leader, if the leader was a "
            "victim. Only faults that overlapped with no other fault are included. Goals come "
            "from the execution contract and apply to median / largest, or to the largest alone. "
            "Missing a goal does not by itself fail the run.</p>"
        ),
        _kind_table(report["recovery"]),
        "<h2>Coverage</h2>",
        _coverage_table(report),
    )
    return html_report.render_page(report, notes=_remarks(report), sections=sections)


def _remarks(report: dict[str, Any]) -> Iterator[str]:
    """Yield notes on what was and was not checked, regardless of the result."""
    commit = abbreviate(report["commit"])
    yield f"commit {commit} · {report['workload']} · Python {report['python']}"
    yield report["leaks"]["summary"]
    losses = report["deaths"]
    yield f"nodes declared lost: {losses['verdicts']}, falsely: {len(losses['false'])}"
    if not losses["is_judged"]:
        yield from (f"not enforced on this machine: {loss}" for loss in losses["false"])
    yield f"worker commands with a fencing token read from the log: {report['words']:,}"
    if report["without_turn"]:
        yield f"never injected: {', '.join(report['without_turn'])}"


def _coverage_table(report: dict[str, Any]) -> str:
    demands = report["demands"]
    return html_report.render_table(
        (("event", False), ("observed", True), ("required", True)),
        (
            (name.replace("_", " "), f"{count:,}", f"{demands[name]:,}")
            for name, count in report["counts"].items()
        ),
    )


def _kind_table(kinds: Sequence[dict[str, Any]]) -> str:
    return html_report.render_table(
        (
            ("kind", False),
            ("victim", False),
            ("faults", True),
            ("outage, median", True),
            ("largest", True),
            ("goal", True),
            ("new leader, median", True),
            ("largest", True),
            ("failover, median", True),
            ("largest", True),
            ("goal", True),
            ("reassignment, median", True),
            ("largest", True),
            ("goal", True),
        ),
        (
            (
                html.escape(kind["kind"].replace("_", " ")),
                html.escape(kind["aim"]),
                str(kind["count"]),
                *_median_and_maximum(kind["outage_ms"]),
                _goal(kind["goals"].get("outage_ms")),
                *_median_and_maximum(kind["new_leader_ms"]),
                *_median_and_maximum(kind["moved_ms"]),
                _goal(kind["goals"].get("moved_ms")),
                *_median_and_maximum(kind["placed_ms"]),
                _goal(kind["goals"].get("placed_ms")),
            )
            for kind in kinds
        ),
    )


def _median_and_maximum(spread: dict[str, Any] | None) -> tuple[str, str]:
    if spread is None:
        return "", ""
    return f"{spread['median']:,} ms", f"{spread['largest']:,} ms"


def _goal(goal: dict[str, Any] | None) -> str:
    if goal is None:
        return ""
    limits = Goal(goal["largest"], goal["median"])
    if goal["is_missed"] is None:
        return f"{limits}: not measured"
    return (
        f'<span class="broken">{limits}: missed</span>' if goal["is_missed"] else f"{limits}: met"
    )
