"""Draw the timeline and the histograms of a report as inline SVG.

Invariant: every string that comes from a history is escaped.
"""

import html
from collections.abc import Iterable, Sequence
from typing import Any, Final

_WIDTH: Final = 1100
_HEIGHT: Final = 180
_BAND: Final = 14
_BIN_WIDTH: Final = 28
_BIN_HEIGHT: Final = 56
_LABEL_HEIGHT: Final = 15


def render_timeline(report: dict[str, Any]) -> str:
    """Render submissions per second with the faults, and the new leaders if they are known."""
    accepted, unknown = report["accepted_per_s"], report["unknown_per_s"]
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
        wide = max(
            2.0, ((fault["ended_ms"] or report["lasted_ms"]) - fault["began_ms"]) / 1000 * width
        )
        title = html.escape(f"{fault['fault']}: {fault['kind']} {' '.join(fault['nodes'])}")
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
    for led in report.get("leaders", ()):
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


def render_histograms(
    rows: Iterable[dict[str, Any]], cost: str, *, bins_from_ms: Sequence[int]
) -> str:
    """Render one histogram per row, where a row covers one fault kind and victim role.

    `cost` names the field of each row that holds the distribution to draw.
    """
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
            descriptions.append(f"{count} from {format_ms(from_ms)}")
            parts.append(
                f'<rect class="bar" x="{left + 1}" y="{base - high:.1f}" '
                f'width="{_BIN_WIDTH - 2}" height="{high:.1f}"/>'
            )
            parts.append(_label(left + _BIN_WIDTH / 2, base - high - 3, str(count)))
    parts.append(_label(width - margin, base + _LABEL_HEIGHT - 2, "s"))
    return (
        f"<figure><figcaption>{html.escape(title)}<small>median {format_ms(spread['median'])}, "
        f"largest {format_ms(spread['largest'])}</small></figcaption>"
        f'<svg viewBox="0 0 {width} {base + _LABEL_HEIGHT}" role="img" '
        f'aria-label="{"; ".join(descriptions)}">{"".join(parts)}'
        f'<line class="axis" x1="{margin}" x2="{width}" y1="{base}" y2="{base}"/></svg></figure>'
    )


def _label(middle: float, base: float, text: str) -> str:
    return f'<text x="{middle:.1f}" y="{base:.1f}" text-anchor="middle">{text}</text>'


def format_ms(milliseconds: int) -> str:
    """Format a duration, such as `1,200 ms`."""
    return f"{milliseconds:,} ms"
