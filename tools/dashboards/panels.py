"""Data types of a dashboard, and builders for common PromQL expressions."""

from dataclasses import dataclass
from typing import Final

HALF: Final = 12
THIRD: Final = 8
QUARTER: Final = 6
"""Panel widths, in Grafana's grid of 24 columns."""


@dataclass(frozen=True, slots=True)
class Panel:
    """A chart. Each query is an expression and its legend format (`{{label}}`)."""

    title: str
    queries: tuple[tuple[str, str], ...]
    unit: str = "short"
    width: int = THIRD
    kind: str = "timeseries"
    """`timeseries`, or `stat` to show the latest values as numbers."""
    description: str = ""


@dataclass(frozen=True, slots=True)
class Dashboard:
    """A dashboard. `name` gives the file name and uid; `by_process` adds a process selector."""

    name: str
    title: str
    panels: tuple[Panel, ...]
    by_process: bool = False


def rate(metric: str, by: str, selector: str = "") -> str:
    """Return the per-second rate of a counter, summed by the given labels."""
    return f"sum by ({by}) (rate({metric}{selector}[$__rate_interval]))"


def quantile(metric: str, by: str = "", selector: str = "", q: float = 0.95) -> str:
    """Return a quantile of a histogram, by default the 95th percentile."""
    labels = f"le, {by}" if by else "le"
    buckets = f"rate({metric}_bucket{selector}[$__rate_interval])"
    return f"histogram_quantile({q}, sum by ({labels}) ({buckets}))"


def single(expression: str, legend: str = "") -> tuple[tuple[str, str], ...]:
    """Return the queries of a panel that has only one."""
    return ((expression, legend),)
