"""Render the report of a run as one self-contained HTML file with light and dark themes.

This module only renders the report data and computes no statistics.

Invariant: every string that comes from a history is escaped.
"""

import html
import json
import time
from collections.abc import Iterable, Sequence
from typing import Any, Final

_WIDTH: Final = 1100
_HEIGHT: Final = 180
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
ul.bad li { color: var(--bad); overflow-wrap: anywhere; }
"""
HISTOGRAM_STYLE: Final = """
.histograms { display: grid; grid-template-columns: repeat(auto-fill, minmax(260px, 1fr));
  gap: 1.2rem 1.5rem; align-items: end; }
figure { margin: 0; } figcaption { font-size: .9rem; font-weight: 600; }
figcaption small { display: block; color: var(--soft); font-weight: 400; }
"""
_BIN_WIDTH: Final = 28
_BIN_HEIGHT: Final = 56
_LABEL_HEIGHT: Final = 15
_RECOVERY: Final = (
    "<p>Number of faults by outage duration in seconds, for each kind and victim.</p>"
)
_CLASSES: Final = {"kept": "kept", "broken": "broken", "proves nothing": "nothing"}
_TIMELINE: Final = (
    "<p>Submissions accepted per second, with unknown outcomes stacked on top. Shaded bands "
    "mark faults.</p>"
)
_OUTAGE: Final = (
    "<p>Outage: the longest interval around the fault in which no address accepted a "
    "submission.</p>"
)
_RESULT_SUMMARIES: Final = {
    "kept": "All guarantees held, and the effect of every fault was confirmed.",
    "broken": "A guarantee was violated.",
    "proves nothing": "No violation was found, but the run is inconclusive.",
}


def render_page(report: dict[str, Any]) -> str:
    """Render the complete HTML report."""
    verdict = report["verdict"]
    began = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(report["began_wall_ms"] / 1000))
    about = (
        f"cluster {report['cluster']} · {len(report['nodes'])} nodes, "
        f"{len(report['voters'])} voters · seed {report['seed']} · Molecule "
        f"{report['software']} · {began} · {report['lasted_ms'] / 1000:.0f} s · process "
        f"{report['process']} in {report['environment']}"
    )
    return "\n".join(
        (
            "<!doctype html>",
            '<html lang="en"><head><meta charset="utf-8">',
            '<meta name="viewport" content="width=device-width, initial-scale=1">',
            f"<title>Chaos run {report['seed']}: {verdict}</title>",
            f"<style>{_STYLE}{HISTOGRAM_STYLE}</style></head><body>",
            f'<h1>Chaos run: <span class="{_CLASSES[verdict]}">{verdict}</span></h1>',
            f'<p class="about">{html.escape(about)}</p>',
            f"<p>{_RESULT_SUMMARIES[verdict]}</p>",
            _list("Violations", report["violations"]),
            _list("Coverage gaps", report["lacks"]),
            "<h2>Timeline</h2>",
            _TIMELINE,
            _timeline_chart(report),
            "<h2>Summary</h2>",
            _summary_table(report),
            "<h2>Recovery</h2>",
            _OUTAGE,
            _RECOVERY,
            render_histograms(report["recovery"], "outage_ms", bins_from_ms=report["bins_from_ms"]),
            "<h2>Faults</h2>",
            _fault_table(report["faults"]),
            "</body></html>",
            "",
        )
    )


def render_histograms(
    rows: Iterable[dict[str, Any]], cost: str, *, bins_from_ms: Sequence[int]
) -> str:
    """Render a histogram of `cost` per fault kind and victim; needs `HISTOGRAM_STYLE`."""
    markup = "".join(
        _histogram(f"{row['kind'].replace('_', ' ')}: {row['aim']}", row[cost], bins_from_ms)
        for row in rows
        if row[cost] is not None
    )
    return f'<div class="histograms">{markup}</div>' if markup else "<p>Nothing was measured.</p>"


def _histogram(title: str, spread: dict[str, Any], bins_from_ms: Sequence[int]) -> str:
    """Render one histogram, with bin edges in seconds and the count above each bar."""
    counts = spread["histogram"]
    base, margin = _LABEL_HEIGHT + _BIN_HEIGHT, _BIN_WIDTH // 4
    width = margin + _BIN_WIDTH * len(counts)
    parts, descriptions = [], []
    for index, (from_ms, count) in enumerate(zip(bins_from_ms, counts, strict=True)):
        left, high = margin + index * _BIN_WIDTH, _BIN_HEIGHT * count / max(counts)
        parts.append(_label(left, base + _LABEL_HEIGHT - 2, f"{from_ms / 1000:g}"))
        if count:
            descriptions.append(f"{count} from {_ms(from_ms)}")
            parts.append(
                f'<rect class="bar" x="{left + 1}" y="{base - high:.1f}" '
                f'width="{_BIN_WIDTH - 2}" height="{high:.1f}"/>'
            )
            parts.append(_label(left + _BIN_WIDTH / 2, base - high - 3, str(count)))
    parts.append(_label(width - margin, base + _LABEL_HEIGHT - 2, "s"))
    return (
        f"<figure><figcaption>{html.escape(title)}<small>median {_ms(spread['median'])}, "
        f"largest {_ms(spread['largest'])}</small></figcaption>"
        f'<svg viewBox="0 0 {width} {base + _LABEL_HEIGHT}" role="img" '
        f'aria-label="{"; ".join(descriptions)}">{"".join(parts)}'
        f'<line class="axis" x1="{margin}" x2="{width}" y1="{base}" y2="{base}"/></svg></figure>'
    )


def _label(middle: float, base: float, text: str) -> str:
    return f'<text x="{middle:.1f}" y="{base:.1f}" text-anchor="middle">{text}</text>'


def _list(heading: str, texts: list[str]) -> str:
    if not texts:
        return ""
    items = "".join(f"<li>{html.escape(text)}</li>" for text in texts)
    return f'<h2>{heading}</h2><ul class="bad">{items}</ul>'


def _timeline_chart(report: dict[str, Any]) -> str:
    accepted, unknown = report["accepted_per_s"], report["unknown_per_s"]
    top = max([1, *(one + other for one, other in zip(accepted, unknown, strict=True))])
    wide = _WIDTH / max(1, len(accepted))
    markup = []
    for fault in report["faults"]:
        left = fault["began_ms"] / 1000 * wide
        ended_ms = fault["ended_ms"] or report["lasted_ms"]
        right = min(_WIDTH, ended_ms / 1000 * wide)
        tooltip = html.escape(f"{fault['fault']}: {fault['kind']} {' '.join(fault['nodes'])}")
        markup.append(
            f'<rect class="fault" x="{left:.1f}" y="0" width="{max(1.5, right - left):.1f}" '
            f'height="{_HEIGHT}"><title>{tooltip}</title></rect>'
        )
    for second, (one, other) in enumerate(zip(accepted, unknown, strict=True)):
        low = _HEIGHT * one / top
        high = _HEIGHT * other / top
        markup.append(_bar("bar", second * wide, wide, low, 0))
        markup.append(_bar("unknown", second * wide, wide, high, low))
    return (
        f'<svg viewBox="0 0 {_WIDTH} {_HEIGHT + 18}" role="img" aria-label="Timeline of the run">'
        f'{"".join(markup)}<line class="axis" x1="0" x2="{_WIDTH}" y1="{_HEIGHT}" y2="{_HEIGHT}"/>'
        f'<text x="0" y="{_HEIGHT + 14}">0 s</text><text x="{_WIDTH}" y="{_HEIGHT + 14}" '
        f'text-anchor="end">{len(accepted)} s; peak {top} per second</text></svg>'
    )


def _bar(name: str, left: float, wide: float, high: float, below: float) -> str:
    if not high:
        return ""
    top = _HEIGHT - below - high
    return (
        f'<rect class="{name}" x="{left:.1f}" y="{top:.1f}" width="{max(0.5, wide - 1):.1f}" '
        f'height="{high:.1f}"/>'
    )


def _summary_table(report: dict[str, Any]) -> str:
    faults = report["faults"]
    answers = report["answers"]
    rows = (
        ("faults confirmed", f"{sum(one['confirmed'] for one in faults)} of {len(faults)}"),
        ("submissions acknowledged", f"{report['acknowledged']:,}"),
        ("answers", ", ".join(f"{count:,} {name}" for name, count in answers.items())),
        ("ended", ", ".join(f"{n:,} {state}" for state, n in report["ended"].items()) or "none"),
    )
    return _table(("", ""), ((name, html.escape(value)) for name, value in rows))


def _fault_table(faults: list[dict[str, Any]]) -> str:
    headings = ("", "fault", "at", "nodes", "by", "began", "lasted", "outage", "evidence")
    return _table(headings, (_fault_row(fault) for fault in faults))


def _fault_row(fault: dict[str, Any]) -> tuple[str, ...]:
    evidence = json.dumps(fault["evidence"])[1:-1].replace('"', "")
    if not fault["confirmed"]:
        evidence = f"not confirmed: {fault['why_not'] or 'no effect was observed'}"
    if not fault["healed"]:
        evidence += "; not healed"
    lasted = "" if fault["ended_ms"] is None else _ms(fault["ended_ms"] - fault["began_ms"])
    cells = (
        str(fault["fault"]),
        fault["kind"],
        fault["aim"],
        " ".join(fault["nodes"]),
        fault["means"],
        f"{fault['began_ms'] / 1000:.1f} s",
        lasted,
        _ms(fault["outage_ms"]),
        evidence,
    )
    return tuple(html.escape(text) for text in cells)


def _ms(milliseconds: int) -> str:
    return f"{milliseconds:,} ms"


def _table(headings: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    head = "".join(f"<th>{heading}</th>" for heading in headings)
    body = "".join(f"<tr>{''.join(f'<td>{text}</td>' for text in row)}</tr>" for row in rows)
    return f'<div class="scroll"><table><tr>{head}</tr>{body}</table></div>'
