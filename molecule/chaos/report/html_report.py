"""Render the report of a run as one self-contained HTML file with light and dark themes.

This module only renders the report data and computes no statistics.

Invariant: every string that comes from a history is escaped.
"""

import html
import json
import re
import time
from collections.abc import Iterable, Sequence
from typing import Any, Final

from molecule.chaos.report.charts import format_ms, render_histograms, render_timeline
from molecule.chaos.report.report_data import EFFECT_COLUMNS

_STYLE: Final = """
:root { color-scheme: light dark; --ink: #1b1f24; --soft: #5c6670; --line: #d5dae0;
  --paper: #ffffff; --bar: #2f6fb0; --fault: #d9822b; --bad: #b3261e; --good: #1b7f4b; }
@media (prefers-color-scheme: dark) { :root { --ink: #e6e9ec; --soft: #9aa4ae; --line: #3a424a;
  --paper: #14181c; --bar: #6ea8dc; --fault: #e8a35c; --bad: #f2867f; --good: #6fd19c; } }
body { font: 15px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper);
  max-width: 1140px; margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.5rem; margin: 0; } h2 { font-size: 1.1rem; margin: 2rem 0 .5rem; }
p.about { color: var(--soft); margin: .2rem 0 0; }
.kept { color: var(--good); } .broken, .nothing { color: var(--bad); }
.scroll { overflow-x: auto; }
table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; }
th, td { text-align: left; padding: .25rem .6rem; border-bottom: 1px solid var(--line);
  vertical-align: top; }
th { color: var(--soft); font-weight: 600; } td.n, th.n { text-align: right; }
svg { width: 100%; height: auto; display: block; } svg text { fill: var(--soft); font-size: 11px; }
.bar { fill: var(--bar); } .unknown { fill: var(--bad); }
.fault { fill: var(--fault); opacity: .28; } .axis { stroke: var(--line); }
td.n { white-space: nowrap; } .leader { stroke: var(--good); stroke-width: 1.5; }
ul.bad li { color: var(--bad); overflow-wrap: anywhere; }
.histograms { display: grid; grid-template-columns: repeat(auto-fill, minmax(260px, 1fr));
  gap: 1.2rem 1.5rem; align-items: end; }
figure { margin: 0; } figcaption { font-size: .9rem; font-weight: 600; }
figcaption small { display: block; color: var(--soft); font-weight: 400; }
"""
_RECOVERY: Final = (
    "<p>Number of faults by outage duration in seconds, for each kind and victim.</p>"
)
_CLASSES: Final = {"kept": "kept", "broken": "broken", "proves nothing": "nothing"}
_TIMELINE: Final = (
    "<p>Submissions accepted per second, with unknown outcomes stacked on top. Shaded bands "
    "mark faults.</p>"
)
_OUTAGE: Final = (
    "<p>Outage: the longest interval around the fault in which none of the run's submissions "
    "was acknowledged.</p>"
)
_GUARANTEE_CLASSES: Final = {"held": "kept", "violated": "broken", "inconclusive": "nothing"}
_SCOPE: Final = (
    "<p>This run checks nothing else, such as the order of writes or the effects of your own "
    "processes.</p>"
)
_EFFECTS: Final = (
    "<p>Expected: ordered by an acknowledged submission. A submission whose response was lost may "
    "also pay. Unrequested: paid although every submission was rejected. Unsettled: not paid, and "
    "its execution failed or has not finished. Verified: looked up by a <code>verify</code> "
    "step.</p>"
)
_DRILL: Final = (
    "<p>A drill pays invoices on a temporary cluster, backs it up and pays more. It then deletes "
    "the data, restores the backup, releases the work with <code>--assume verify</code> and "
    "resends invoices. It does not test your own backups.</p>"
)
_RESULT_SUMMARIES: Final = {
    "kept": "Every guarantee that this run checked held, and its coverage was sufficient.",
    "broken": "A guarantee was violated.",
    "proves nothing": "No violation was found, but the run is inconclusive.",
}


def render_page(
    report: dict[str, Any], *, notes: Iterable[str] = (), sections: Iterable[str] = ()
) -> str:
    """Render the complete HTML report.

    `notes` are plain text for the top of the page. `sections` are HTML, placed before the faults.
    """
    verdict = report["verdict"]
    title = "Restore drill" if report["is_drill"] else "Chaos run"
    number = "" if report["is_drill"] else f" {report['seed']}"
    return "\n".join(
        (
            "<!doctype html>",
            '<html lang="en"><head><meta charset="utf-8">',
            '<meta name="viewport" content="width=device-width, initial-scale=1">',
            f"<title>{title}{number}: {verdict}</title>",
            f"<style>{_STYLE}</style></head><body>",
            f'<h1>{title}: <span class="{_CLASSES[verdict]}">{verdict}</span></h1>',
            *(f'<p class="about">{html.escape(text)}</p>' for text in (_about(report), *notes)),
            f"<p>{_RESULT_SUMMARIES[verdict]}</p>",
            _DRILL if report["is_drill"] else "",
            _guarantees(report["guarantees"]),
            _effects(report),
            _list("Violations", report["violations"]),
            _list("Coverage gaps", report["lacks"]),
            "<h2>Timeline</h2>",
            _TIMELINE,
            "<p>Vertical lines mark new leaders.</p>" if report.get("leaders") else "",
            render_timeline(report),
            "<h2>Summary</h2>",
            _summary_table(report),
            "" if report["is_drill"] else _recovery(report),
            *sections,
            "<h2>Faults</h2>",
            _fault_table(report["faults"]),
            "</body></html>",
            "",
        )
    )


def _about(report: dict[str, Any]) -> str:
    """Describe the run in one line, omitting what its history does not record."""
    parts = (
        report["cluster"] and f"cluster {report['cluster']}",
        "one node"
        if len(report["nodes"]) == 1
        else f"{len(report['nodes'])} nodes, {len(report['voters'])} voters",
        "" if report["is_drill"] else f"seed {report['seed']}",
        report["software"] and f"Molecule {report['software']}",
        time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(report["began_wall_ms"] / 1000)),
        f"{report['lasted_ms'] / 1000:.0f} s",
        report["process"] and f"process {report['process']} in {report['environment']}",
    )
    return " · ".join(part for part in parts if part)


def _guarantees(guarantees: list[dict[str, str]]) -> str:
    if not guarantees:
        return ""
    rows = (
        (
            html.escape(one["guarantee"]),
            f'<b class="{_GUARANTEE_CLASSES.get(one["result"], "")}">{one["result"]}</b>',
            re.sub("`(.+?)`", r"<code>\1</code>", html.escape(one["statement"])),
        )
        for one in guarantees
    )
    heads = [(name, False) for name in ("guarantee", "result", "statement")]
    return f"<h2>Guarantees</h2>{render_table(heads, rows)}{_SCOPE}"


def _effects(report: dict[str, Any]) -> str:
    effects = report["effects"]
    if not effects:
        return ""
    heads = [(name, isinstance(effects[0][name], int)) for name in EFFECT_COLUMNS]
    rows = ([html.escape(str(one[name])) for name in EFFECT_COLUMNS] for one in effects)
    return (
        f"<h2>Effects</h2><p>Counted by the recording target at {html.escape(report['target'])}."
        f"</p>{render_table(heads, rows)}{_EFFECTS}"
    )


def _recovery(report: dict[str, Any]) -> str:
    charts = render_histograms(report["recovery"], "outage_ms", bins_from_ms=report["bins_from_ms"])
    return f"<h2>Recovery</h2>{_OUTAGE}{_RECOVERY}{charts}"


def _list(heading: str, texts: list[str]) -> str:
    if not texts:
        return ""
    items = "".join(f"<li>{html.escape(text)}</li>" for text in texts)
    return f'<h2>{heading}</h2><ul class="bad">{items}</ul>'


def _summary_table(report: dict[str, Any]) -> str:
    faults = report["faults"]
    answers = report["answers"]
    rows = (
        ("faults confirmed", f"{sum(one['confirmed'] for one in faults)} of {len(faults)}"),
        ("submissions acknowledged", f"{report['acknowledged']:,}"),
        ("answers", ", ".join(f"{count:,} {name}" for name, count in answers.items())),
        ("ended", ", ".join(f"{n:,} {state}" for state, n in report["ended"].items()) or "none"),
    )
    return render_table(
        (("", False), ("", False)), ((name, html.escape(value)) for name, value in rows)
    )


def _fault_table(faults: list[dict[str, Any]]) -> str:
    headings = ("", "fault", "victim", "nodes", "by", "began", "lasted", "outage", "evidence")
    numeric = {"", "began", "lasted", "outage"}
    return render_table(
        [(name, name in numeric) for name in headings], (_fault_row(fault) for fault in faults)
    )


def _fault_row(fault: dict[str, Any]) -> tuple[str, ...]:
    evidence = json.dumps(fault["evidence"])[1:-1].replace('"', "")
    if not fault["confirmed"]:
        evidence = f"not confirmed: {fault['why_not'] or 'no effect was observed'}"
    if not fault["healed"]:
        evidence += "; not healed"
    lasted = "" if fault["ended_ms"] is None else format_ms(fault["ended_ms"] - fault["began_ms"])
    cells = (
        str(fault["fault"]),
        fault["kind"],
        fault["aim"],
        " ".join(fault["nodes"]),
        fault["means"] or "harness",
        f"{fault['began_ms'] / 1000:.1f} s",
        lasted,
        "" if fault["outage_ms"] is None else format_ms(fault["outage_ms"]),
        evidence,
    )
    return tuple(html.escape(text) for text in cells)


def render_table(heads: Sequence[tuple[str, bool]], rows: Iterable[Sequence[str]]) -> str:
    """Render an HTML table from cells that are already HTML.

    Each item of `heads` is a column title and whether that column is numeric.
    """
    marks = [' class="n"' if is_number else "" for _, is_number in heads]
    top = "".join(f"<th{mark}>{name}</th>" for mark, (name, _) in zip(marks, heads, strict=True))
    body = "".join(
        "<tr>"
        + "".join(f"<td{m}>{cell}</td>" for m, cell in zip(marks, row, strict=True))
        + "</tr>"
        for row in rows
    )
    return f'<div class="scroll"><table><tr>{top}</tr>{body}</table></div>'
