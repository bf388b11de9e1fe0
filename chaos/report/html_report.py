"""Render the report of a run as one self-contained HTML file with light and dark themes.

This module only renders the report data and computes no statistics.
"""

import html
import json
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from chaos.git_commit import abbreviate
from chaos.recovery_goals import Goal
from molecule.chaos.html_report import HISTOGRAM_STYLE, render_histograms

_WIDTH: Final = 1100
_HEIGHT: Final = 180
_BAND: Final = 14
_STYLE: Final = """
:root { color-scheme: light dark; --ink: #1b1f24; --soft: #5c6670; --line: #d5dae0;
  --paper: #ffffff; --bar: #2f6fb0; --fault: #d9822b; --bad: #b3261e; --good: #1b7f4b; }
@media (prefers-color-scheme: dark) { :root { --ink: #e6e9ec; --soft: #9aa4ae; --line: #3a424a;
  --paper: #14181c; --bar: #6ea8dc; --fault: #e8a35c; --bad: #f2867f; --good: #6fd19c; } }
body { font: 15px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper);
  max-width: 1140px; margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.5rem; margin: 0; } h2 { font-size: 1.1rem; margin: 2rem 0 .5rem; }
h3 { font-size: 1rem; margin: 1.5rem 0 .5rem; }
p.about { color: var(--soft); margin: .2rem 0 0; }
.passed { color: var(--good); } .failed { color: var(--bad); }
.scroll { overflow-x: auto; }
table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; }
th, td { text-align: left; padding: .25rem .6rem; border-bottom: 1px solid var(--line);
  vertical-align: top; }
th { color: var(--soft); font-weight: 600; } td.n, th.n { text-align: right; }
td.n { white-space: nowrap; }
svg { width: 100%; height: auto; display: block; } svg text { fill: var(--soft); font-size: 11px; }
.bar { fill: var(--bar); } .unknown { fill: var(--bad); }
.fault { fill: var(--fault); opacity: .28; } .leader { stroke: var(--good); stroke-width: 1.5; }
.axis { stroke: var(--line); }
ul.bad li { color: var(--bad); overflow-wrap: anywhere; }
"""


def render_page(report: dict[str, Any]) -> str:
    """Render the complete HTML report."""
    verdict = "passed" if report["passed"] else "failed"
    began = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(report["began_wall_ms"] / 1000))
    about = (
        f"seed {report['seed']} · commit {abbreviate(report['commit'])} · "
        f"{report['voters']} voters · {report['workload']} · {began} · "
        f"{report['lasted_ms'] / 1000:.0f} s · Molecule {report['software']}, "
        f"Python {report['python']}"
    )
    bad = [*report["violations"], *report["lacks"], *report["trouble"]]
    return "\n".join(
        (
            "<!doctype html>",
            '<html lang="en"><head><meta charset="utf-8">',
            '<meta name="viewport" content="width=device-width, initial-scale=1">',
            f"<title>Chaos run {report['seed']}: {verdict}</title>",
            f"<style>{_STYLE}{HISTOGRAM_STYLE}</style></head><body>",
            f'<h1>Chaos run: <span class="{verdict}">{verdict}</span></h1>',
            f'<p class="about">{html.escape(about)}</p>',
            _findings(bad),
            *(f'<p class="about">{html.escape(text)}</p>' for text in _remarks(report)),
            "<h2>Timeline</h2>",
            (
                "<p>Submissions accepted per second, with unknown outcomes stacked on "
                "top. Shaded bands mark faults, and vertical lines mark new leaders.</p>"
            ),
            _timeline_chart(report),
            "<h2>Coverage</h2>",
            _coverage_table(report),
            "<h2>Impact by fault kind</h2>",
            (
                "<p>Outage: the longest interval around the fault in which no node "
                "accepted a submission. New leader: the time until another node became "
                "leader, if the leader was a victim. Only faults that overlapped with no "
                "other fault are included. Goals come from the execution contract and "
                "apply to median / largest, or to the largest alone. Missing a goal does "
                "not by itself fail the run.</p>"
            ),
            _kind_table(report["kinds"]),
            "<h2>Recovery</h2>",
            ("<p>Number of faults by recovery time in seconds, for each kind and victim.</p>"),
            "<h3>Outage</h3>",
            render_histograms(report["kinds"], "outage_ms", bins_from_ms=report["bins_from_ms"]),
            "<h3>Time until the victim's work ran elsewhere</h3>",
            render_histograms(report["kinds"], "moved_ms", bins_from_ms=report["bins_from_ms"]),
            "<h2>Faults</h2>",
            _fault_table(report["faults"]),
            "</body></html>",
            "",
        )
    )


def _findings(bad: Sequence[str]) -> str:
    if not bad:
        return "<p>No violation was found, and the run had sufficient coverage.</p>"
    return f'<ul class="bad">{"".join(f"<li>{html.escape(text)}</li>" for text in bad)}</ul>'


def _remarks(report: dict[str, Any]) -> Iterator[str]:
    """Yield notes on what was and was not checked, regardless of the result."""
    yield report["leaks"]["told"]
    losses = report["deaths"]
    yield f"nodes declared lost: {losses['verdicts']}, falsely: {len(losses['false'])}"
    if not losses["is_judged"]:
        yield from (f"not enforced on this machine: {loss}" for loss in losses["false"])
    yield f"worker commands with a fencing token read from the log: {report['words']:,}"
    if report["without_turn"]:
        yield f"never injected: {', '.join(report['without_turn'])}"


def _table(heads: Sequence[tuple[str, bool]], rows: Iterable[Sequence[str]]) -> str:
    """Render a table. Cells are HTML, and `heads` marks the numeric columns."""
    marks = [' class="n"' if is_number else "" for _, is_number in heads]
    top = "".join(f"<th{mark}>{name}</th>" for mark, (name, _) in zip(marks, heads, strict=True))
    body = "".join(
        "<tr>"
        + "".join(f"<td{m}>{cell}</td>" for m, cell in zip(marks, row, strict=True))
        + "</tr>"
        for row in rows
    )
    return f'<div class="scroll"><table><tr>{top}</tr>{body}</table></div>'


def _timeline_chart(report: dict[str, Any]) -> str:
    series = report["course"]
    accepted, unknown = series["accepted_per_s"], series["unknown_per_s"]
    seconds = max(1, len(accepted))
    top = max([1, *(a + u for a, u in zip(accepted, unknown, strict=True))])
    width, height = _WIDTH / seconds, _HEIGHT - 2 * _BAND
    base = _HEIGHT - _BAND
    parts = [
        (
            f'<svg viewBox="0 0 {_WIDTH} {_HEIGHT}" role="img" '
            f'aria-label="accepted submissions in each of {seconds} seconds, with faults">'
        )
    ]
    for fault in report["faults"]:
        x = fault["began_ms"] / 1000 * width
        wide = max(2.0, (fault["lasted_ms"] or 0) / 1000 * width)
        title = html.escape(f"{fault['number']}: {fault['kind']} of {fault['aim']}")
        parts.append(
            f'<rect class="fault" x="{x:.1f}" y="{_BAND}" width="{wide:.1f}" height="{height}">'
            f"<title>{title}</title></rect>"
        )
    for second, (many, lost) in enumerate(zip(accepted, unknown, strict=True)):
        x, tall = second * width, many / top * height
        parts.append(_bar("bar", x, base - tall, width, tall))
        if lost:
            more = lost / top * height
            parts.append(_bar("unknown", x, base - tall - more, width, more))
    for led in series["leaders"]:
        x = led["at_ms"] / 1000 * width
        parts.append(
            f'<line class="leader" x1="{x:.1f}" x2="{x:.1f}" y1="{_BAND}" y2="{base}">'
            f"<title>{html.escape(led['node'])} leads epoch {led['epoch']}</title></line>"
        )
    parts.append(f'<line class="axis" x1="0" x2="{_WIDTH}" y1="{base}" y2="{base}"/>')
    parts.append(f'<text x="0" y="{_BAND - 3}">{top} per second</text>')
    for part in range(5):
        x = part / 4 * (_WIDTH - 40)
        at = x / _WIDTH * seconds
        parts.append(f'<text x="{x:.0f}" y="{_HEIGHT - 2}">{at:.0f} s</text>')
    return "".join([*parts, "</svg>"])


def _bar(name: str, x: float, y: float, width: float, height: float) -> str:
    return (
        f'<rect class="{name}" x="{x:.2f}" y="{y:.1f}" width="{max(width - 0.4, 0.4):.2f}" '
        f'height="{height:.1f}"/>'
    )


def _coverage_table(report: dict[str, Any]) -> str:
    demands = report["demands"]
    return _table(
        (("event", False), ("observed", True), ("required", True)),
        (
            (name.replace("_", " "), f"{count:,}", f"{demands[name]:,}")
            for name, count in report["counts"].items()
        ),
    )


def _kind_table(kinds: Sequence[dict[str, Any]]) -> str:
    return _table(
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
        f'<span class="failed">{limits}: missed</span>' if goal["is_missed"] else f"{limits}: met"
    )


def _fault_table(faults: Sequence[dict[str, Any]]) -> str:
    return _table(
        (
            ("", True),
            ("kind", False),
            ("victim", False),
            ("at", True),
            ("lasted", True),
            ("outage", True),
            ("evidence", False),
        ),
        (
            (
                str(fault["number"]),
                html.escape(fault["kind"].replace("_", " ")),
                html.escape(f"{fault['aim']} {' '.join(fault['nodes'])}"),
                f"{fault['began_ms'] / 1000:.1f} s",
                "" if fault["lasted_ms"] is None else f"{fault['lasted_ms'] / 1000:.1f} s",
                "" if fault["outage_ms"] is None else f"{fault['outage_ms']:,} ms",
                html.escape(
                    json.dumps(fault["evidence"]).strip("{}").replace('"', "")
                    if fault["is_confirmed"]
                    else "nothing"
                ),
            )
            for fault in faults
        ),
    )
