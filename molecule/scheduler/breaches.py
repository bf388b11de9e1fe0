"""Evaluate alert conditions against the metrics that nodes report to the leader.

The results match those of the generated Prometheus rules. The module is pure: readings and times
are arguments.

Invariant: missing data raises no alert, except for alerts that are about missing data.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple, assert_never

from molecule.model.alerts import ALERTS
from molecule.model.conditions import (
    Always,
    Apart,
    Compared,
    Condition,
    Differs,
    Fold,
    Grown,
    Measure,
    NoVoterToSpare,
    RunsOut,
    Where,
)

Labels = tuple[tuple[str, str], ...]
"""Label names and values, sorted by name."""


class Reading(NamedTuple):
    """One sample of one metric, as reported by a node."""

    metric: str
    labels: Labels
    value: float


Seen = Mapping[str, Sequence[Reading]]
"""The latest readings of each node."""
Told = Mapping[str, Sequence[tuple[str, Labels, float]]]
"""The (node, labels, value) samples of each metric."""
Breaches = dict[Labels, float]
"""The label sets for which a condition holds, each with the offending value."""

Points = list[tuple[float, float]]
"""A time series: (time, value) pairs in time order."""

_FOLDS: Final[Mapping[Fold, Callable[[list[float]], float]]] = {
    Fold.MOST: max,
    Fold.LEAST: min,
    Fold.SUM: sum,
}
_STEP_S: Final = 60.0
"""The history keeps one value per interval of this length."""
_VOTERS: Final = "molecule_raft_voters"


class Past:
    """The metric history that conditions need. Every voter keeps it, so a new leader has it."""

    def __init__(self) -> None:
        self._window_s: dict[str, int] = {}
        self._counters: set[str] = set()
        self._peaks: set[str] = set()
        """Metrics for which each minute's maximum is kept. For other metrics, its last value is
        kept.
        """
        for one in (alert.condition for alert in ALERTS.values()):
            if isinstance(one, Compared | Grown | RunsOut) and one.over_s:
                known_s = self._window_s.get(one.metric, 0)
                self._window_s[one.metric] = max(known_s, one.over_s)
            if isinstance(one, Compared) and one.over_s:
                self._peaks.add(one.metric)
            if isinstance(one, Grown):
                self._counters.add(one.metric)
        self._points: dict[tuple[str, str, Labels], list[tuple[float, float]]] = {}
        self._nodes: dict[str, float] = {}
        """The nodes that reported in the previous poll, and the time of that poll."""

    def note(self, seen: Seen, *, now_s: float) -> None:
        """Add the current readings and drop those that are too old."""
        for node, readings in seen.items():
            for metric, labels, value in readings:
                if metric in self._window_s:
                    self._keep((node, metric, labels), value, now_s)
        self._nodes = dict.fromkeys(seen, now_s)
        for name in list(self._points):
            old_s = now_s - self._window_s[name[1]] - _STEP_S
            kept = [point for point in self._points[name] if point[0] >= old_s]
            if kept:
                self._points[name] = kept
            else:
                del self._points[name]

    def _keep(self, name: tuple[str, str, Labels], value: float, now_s: float) -> None:
        points = self._points.get(name)
        if points is None:
            # A counter first appears with its first event, so it grew from 0. If the node did not
            # report in the previous poll, the value is old and does not count as growth.
            before_s = self._nodes.get(name[0]) if name[1] in self._counters else None
            points = self._points[name] = [(before_s, 0.0)] if before_s is not None else []
        if len(points) > 1 and points[-1][0] - points[-2][0] < _STEP_S:
            _, former = points.pop()
            value = max(value, former) if name[1] in self._peaks else value
        points.append((now_s, value))

    def of(self, metric: str, over_s: int, now_s: float) -> Iterator[tuple[str, Labels, Points]]:
        """Yield the node, labels and points of each series over the last `over_s` seconds."""
        for (node, name, labels), points in self._points.items():
            if name == metric:
                yield node, labels, [point for point in points if point[0] >= now_s - over_s]


def by_metric(seen: Seen) -> Told:
    """Regroup per-node readings by metric name."""
    told: dict[str, list[tuple[str, Labels, float]]] = {}
    for node, readings in seen.items():
        for metric, labels, value in readings:
            told.setdefault(metric, []).append((node, labels, value))
    return told


def breached(
    condition: Condition, told: Told, past: Past, *, now_s: float, wall_s: float
) -> Breaches:
    """Return the label sets for which `condition` holds now.

    `now_s` uses the same clock as `history`, and `wall_s` is a Unix time.
    """
    match condition:
        case Compared():
            if condition.over_s:
                told = {condition.metric: _highest(condition, past, now_s)}
            return _compared(condition, told, wall_s)
        case Grown():
            return _grown(condition, past, now_s)
        case Apart():
            return _apart(condition, told)
        case RunsOut():
            found = past.of(condition.metric, condition.over_s, now_s)
            ahead = {
                _of_node(labels, node): _ahead(points, now_s + condition.within_s)
                for node, labels, points in found
                if len(points) > 1
            }
            return {labels: value for labels, value in ahead.items() if value < 0}
        case NoVoterToSpare():
            return _no_voter_to_spare(told)
        case Differs():
            pairs = {pair for _, labels, _ in told.get(condition.metric, ()) for pair in labels}
            values = {value for name, value in pairs if name == condition.label}
            return {(): float(len(values))} if len(values) > 1 else {}
        case Always():
            return {(): 1.0}
        case _:
            assert_never(condition)


def _highest(condition: Compared, past: Past, now_s: float) -> list[tuple[str, Labels, float]]:
    found = past.of(condition.metric, condition.over_s, now_s)
    return [
        (node, labels, max(value for _, value in points))
        for node, labels, points in found
        if points
    ]


def _compared(condition: Compared, told: Told, wall_s: float) -> Breaches:
    values: dict[Labels, list[float]] = {}
    for node, labels, value in told.get(condition.metric, ()):
        if not _counts(labels, condition.where):
            continue
        name = _without(labels, condition.without)
        if condition.by_node:
            name = _of_node(name, node)
        values.setdefault(name, []).append(_measured(condition.measure, value, wall_s))
    if not values:
        return {(): 0.0} if condition.or_absent else {}
    folded = {name: _FOLDS[condition.fold](several) for name, several in values.items()}
    limit = condition.limit
    return {
        name: value
        for name, value in folded.items()
        if (value < limit if condition.below else value > limit)
    }


def _measured(measure: Measure, value: float, wall_s: float) -> float:
    match measure:
        case Measure.AS_IT_IS:
            return value
        case Measure.SIZE:
            return abs(value)
        case Measure.AGE:
            return wall_s - value
        case Measure.LEFT:
            return value - wall_s
        case _:
            assert_never(measure)


def _grown(condition: Grown, past: Past, now_s: float) -> Breaches:
    values: dict[Labels, list[float]] = {}
    for node, labels, points in past.of(condition.metric, condition.over_s, now_s):
        if _counts(labels, condition.where):
            name = _without(labels, condition.without)
            if condition.by_node:
                name = _of_node(name, node)
            values.setdefault(name, []).append(_growth(points))
    folded = {name: _FOLDS[condition.fold](told) for name, told in values.items()}
    return {name: value for name, value in folded.items() if value > condition.more_than}


def _growth(points: Points) -> float:
    """Return the increase of a counter, allowing for resets when its process restarts."""
    grown = 0.0
    for (_, before), (_, value) in pairwise(points):
        grown += value - before if value >= before else value
    return grown


def _apart(condition: Apart, told: Told) -> Breaches:
    less = {(node, labels): value for node, labels, value in told.get(condition.less, ())}
    found = {
        _of_node(labels, node): value - less[node, labels]
        for node, labels, value in told.get(condition.metric, ())
        if (node, labels) in less
    }
    return {labels: value for labels, value in found.items() if value > condition.limit}


def _ahead(points: Points, then_s: float) -> float:
    """Return the value at `then_s` predicted by a least-squares line through `points`."""
    middle_s = sum(at_s for at_s, _ in points) / len(points)
    middle = sum(value for _, value in points) / len(points)
    spread = sum((at_s - middle_s) ** 2 for at_s, _ in points)
    slope = sum((at_s - middle_s) * (value - middle) for at_s, value in points) / spread
    return middle + slope * (then_s - middle_s)


def _no_voter_to_spare(told: Told) -> Breaches:
    voters = dict.fromkeys(("up", "down"), 0.0)
    for _, labels, value in told.get(_VOTERS, ()):
        state = dict(labels)["state"]
        voters[state] = max(voters[state], value)
    spare = voters["up"] - (voters["up"] + voters["down"]) // 2 - 1
    return {(): spare} if voters["down"] and spare < 1 else {}


def _counts(labels: Labels, where: Where) -> bool:
    if not where:
        return True
    known = dict(labels)
    return all(known.get(label) in values for label, values in where)


def _without(labels: Labels, dropped: Sequence[str]) -> Labels:
    return tuple(pair for pair in labels if pair[0] not in dropped)


def _of_node(labels: Labels, node: str) -> Labels:
    return tuple(sorted([*labels, ("node", node)]))
