"""Draw the `scaling` workload as an SVG image: a column of two charts for each varied quantity."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from html import escape
from statistics import median
from typing import Any, Final, NamedTuple

_AXES: Final = ("Callers", "Voters", "Worker nodes", "Input document, kB")
_STYLE: Final = 'role="img" font-family="sans-serif" font-size="12" fill="#24292f"'
_HALO: Final = 'stroke="#f6f8fa" stroke-width="5" stroke-linejoin="round" paint-order="stroke"'
"""Keeps a label legible where the line crosses it."""
_WIDTH: Final = 200
_HEIGHT: Final = 130
_COLUMN: Final = 230
_ROW: Final = 215
_MARGIN: Final = 24
_INSET: Final = 22
"""The space between a chart's edges and its outermost points, which their labels need."""


class _Point(NamedTuple):
    position: int
    rate: float
    leader_us: float


def svg(result: Mapping[str, Any]) -> str:
    """Return the image for the result of a benchmark that included `scaling`."""
    columns = _points_by_axis(result["figures"])
    width, height = 2 * _MARGIN + 3 * _COLUMN + _WIDTH, 2 * _ROW + 2 * _MARGIN
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" {_STYLE}>',
        "<title>Throughput and the leader's CPU time as the load and the cluster grow</title>",
        f'<rect width="{width}" height="{height}" fill="#fff"/>',
    ]
    rows = (
        ("Executions per second", "rate", "#0b62c4"),
        ("CPU time of the leader per execution, µs", "leader_us", "#b4480b"),
    )
    for row, (title, field, colour) in enumerate(rows):
        top = _MARGIN + row * _ROW
        parts.append(f'<text x="{_MARGIN}" y="{top + 4}" font-weight="bold">{title}</text>')
        for column, axis in enumerate(_AXES):
            values = {point.position: getattr(point, field) for point in sorted(columns[axis])}
            parts.append(f'<g transform="translate({_MARGIN + column * _COLUMN} {top + 16})">')
            parts.extend(_chart(axis, values, colour))
            parts.append("</g>")
    parts.append(f'<text x="{_MARGIN}" y="{height - _MARGIN}">{escape(_caption(result))}</text>')
    return "\n".join([*parts, "</svg>\n"])


def _caption(result: Mapping[str, Any]) -> str:
    machine = result["machine"]
    return (
        f"{result['taken']}, commit {machine['commit']}. All nodes and the client share "
        f"{machine['cores']} cores of {machine['model']}. Initial load average "
        f"{result['load_average_before']}.{' Shortened runs.' if result['quick'] else ''}"
    )


def _points_by_axis(figures: Sequence[Mapping[str, Any]]) -> dict[str, list[_Point]]:
    columns = defaultdict(list)
    for figure in figures:
        if figure["workload"] == "scaling":
            notes = figure["notes"]
            leader_us = median(note["cpu_us_each"]["leader"] for note in notes)
            point = _Point(notes[0]["position"], figure["median"], leader_us)
            columns[notes[0]["axis"]].append(point)
    return columns


def _chart(axis: str, values: Mapping[int, float], colour: str) -> Iterator[str]:
    """Yield a line chart that starts at zero, with evenly spaced and labelled points."""
    step = (_WIDTH - 2 * _INSET) / (len(values) - 1)
    scale = (_HEIGHT - _INSET) / max(values.values())
    xs = [round(_INSET + index * step) for index in range(len(values))]
    ys = [round(_HEIGHT - value * scale) for value in values.values()]
    line = " ".join(f"{x},{y}" for x, y in zip(xs, ys, strict=True))
    yield f'<rect width="{_WIDTH}" height="{_HEIGHT}" fill="#f6f8fa"/>'
    yield f'<path d="M0 {_HEIGHT}H{_WIDTH}" stroke="#8c959f"/>'
    yield f'<polyline points="{line}" fill="none" stroke="{colour}" stroke-width="2"/>'
    for x, y, (position, value) in zip(xs, ys, values.items(), strict=True):
        yield f'<circle cx="{x}" cy="{y}" r="3.5" fill="{colour}"/>'
        yield f"<g {_HALO}>{_label(x, y - 8, f'{value:,.0f}')}</g>"
        yield _label(x, _HEIGHT + 16, f"{position:,}")
    yield _label(_WIDTH // 2, _HEIGHT + 34, axis)


def _label(x: int, y: int, text: str) -> str:
    return f'<text x="{x}" y="{y}" text-anchor="middle">{text}</text>'
