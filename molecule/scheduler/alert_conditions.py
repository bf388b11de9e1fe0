"""Evaluate alert conditions against the metrics that nodes report to the leader.

The results match those of the generated Prometheus rules. The module is pure: readings and times
are arguments.

Invariant: missing data raises no alert, except for alerts that are about missing data.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache
from itertools import pairwise
from typing import Final, NamedTuple, assert_never

from molecule.model.alerting.alert_catalog import ALERTS
from molecule.model.alerting.conditions import (
    UPTIME,
    Aggregation,
    Always,
    Condition,
    CounterIncrease,
    GaugeDifference,
    LabelFilter,
    LabelMismatch,
    NoVoterToSpare,
    PredictedExhaustion,
    Threshold,
    ValueTransform,
    required_metrics,
)

Labels = tuple[tuple[str, str], ...]
"""Label names and values, sorted by name."""


class Reading(NamedTuple):
    """One sample of one metric, as reported by a node."""

    metric: str
    labels: Labels
    value: float


ReadingsByNode = Mapping[str, Sequence[Reading]]
"""The latest readings of each node."""
SamplesByMetric = Mapping[str, Sequence[tuple[str, Labels, float]]]
"""The (node, labels, value) samples of each metric."""
Breaches = dict[Labels, float]
"""The label sets for which a condition holds, each with the offending value."""

Points = list[tuple[float, float]]
"""A time series: (time, value) pairs in time order."""

_AGGREGATIONS: Final[Mapping[Aggregation, Callable[[list[float]], float]]] = {
    Aggregation.MOST: max,
    Aggregation.LEAST: min,
    Aggregation.SUM: sum,
}
_STEP_S: Final = 60.0
"""The history keeps one value per interval of this length."""
_VOTERS: Final = "molecule_raft_voters"
_INCREASES: Final = [
    alert.condition for alert in ALERTS.values() if isinstance(alert.condition, CounterIncrease)
]
_COUNTER_FILTERS: Final = {
    metric: [condition.where for condition in _INCREASES if condition.metric == metric]
    for metric in {condition.metric for condition in _INCREASES}
}


class MetricHistory:
    """The metric history that conditions need. Every voter keeps it, so a new leader has it."""

    def __init__(self) -> None:
        self._window_s: dict[str, int] = {}
        self._peaks: set[str] = set()
        """Metrics for which each minute's maximum is kept. For other metrics, its last value is
        kept.
        """
        for condition in (alert.condition for alert in ALERTS.values()):
            if (
                isinstance(condition, Threshold | CounterIncrease | PredictedExhaustion)
                and condition.over_s
            ):
                window_s = self._window_s.get(condition.metric, 0)
                self._window_s[condition.metric] = max(window_s, condition.over_s)
            if isinstance(condition, Threshold) and condition.over_s:
                self._peaks.add(condition.metric)
        self._points: dict[tuple[str, str, Labels], list[tuple[float, float]]] = {}
        self._nodes: dict[str, float] = {}
        """The nodes that reported in the previous poll, and the time of that poll."""

    def record(self, readings_by_node: ReadingsByNode, *, now_s: float) -> None:
        """Add the current readings and drop those that are too old."""
        for node, readings in readings_by_node.items():
            for metric, labels, value in readings:
                if metric in self._window_s:
                    self._add_point((node, metric, labels), value, now_s)
        self._nodes = dict.fromkeys(readings_by_node, now_s)
        for name in list(self._points):
            old_s = now_s - self._window_s[name[1]] - _STEP_S
            kept = [point for point in self._points[name] if point[0] >= old_s]
            if kept:
                self._points[name] = kept
            else:
                del self._points[name]

    def _add_point(self, name: tuple[str, str, Labels], value: float, now_s: float) -> None:
        points = self._points.get(name)
        if points is None:
            # A counter first appears with its first event, so it grew from 0. If the node did not
            # report in the previous poll, the value is old and does not count as growth.
            before_s = self._nodes.get(name[0]) if name[1] in _COUNTER_FILTERS else None
            points = self._points[name] = [(before_s, 0.0)] if before_s is not None else []
        if len(points) > 1 and points[-1][0] - points[-2][0] < _STEP_S:
            _, former = points.pop()
            value = max(value, former) if name[1] in self._peaks else value
        points.append((now_s, value))

    def series(
        self, metric: str, over_s: int, now_s: float
    ) -> Iterator[tuple[str, Labels, Points]]:
        """Yield the node, labels and points of each series over the last `over_s` seconds."""
        for (node, name, labels), points in self._points.items():
            if name == metric:
                yield node, labels, [point for point in points if point[0] >= now_s - over_s]


def is_about_process(labels: Labels) -> bool:
    """Return whether a reading or an alert concerns one process."""
    return any(name == "process" for name, _ in labels)


@cache
def _upper_limits(metric: str) -> list[Threshold]:
    """Return a metric's conditions if only a value above their limit affects any of them."""
    conditions = (alert.condition for alert in ALERTS.values())
    used = [condition for condition in conditions if metric in required_metrics(condition)]
    limits = [
        condition
        for condition in used
        if isinstance(condition, Threshold)
        and (condition.fold, condition.measure) == (Aggregation.MOST, ValueTransform.AS_IT_IS)
        and not (condition.below or condition.or_absent)
    ]
    return limits if len(limits) == len(used) else []


def is_needed(reading: Reading) -> bool:
    """Return False for a healthy process's gauge, and a counter that is zero or not selected.

    There are thousands of these, and `MetricHistory` assumes that a missing counter is zero.
    """
    if (limits := _upper_limits(reading.metric)) and is_about_process(reading.labels):
        return any(
            reading.value > each.limit and _matches_labels(reading.labels, each.where)
            for each in limits
        )
    filters = _COUNTER_FILTERS.get(reading.metric)
    return filters is None or (
        reading.value > 0 and any(_matches_labels(reading.labels, where) for where in filters)
    )


def group_by_metric(readings_by_node: ReadingsByNode) -> SamplesByMetric:
    """Regroup per-node readings by metric name."""
    samples: dict[str, list[tuple[str, Labels, float]]] = {}
    for node, readings in readings_by_node.items():
        for metric, labels, value in readings:
            samples.setdefault(metric, []).append((node, labels, value))
    return samples


def evaluate_condition(
    condition: Condition,
    samples: SamplesByMetric,
    history: MetricHistory,
    *,
    now_s: float,
    wall_s: float,
) -> Breaches:
    """Return the label sets for which `condition` holds now.

    `now_s` uses the same clock as `history`, and `wall_s` is a Unix time.
    """
    match condition:
        case Threshold():
            if condition.over_s:
                samples = {condition.metric: _window_maxima(condition, history, now_s)}
            return _evaluate_threshold(condition, samples, wall_s)
        case CounterIncrease():
            return _evaluate_increase(condition, samples, history, now_s)
        case GaugeDifference():
            return _evaluate_difference(condition, samples)
        case PredictedExhaustion():
            series = history.series(condition.metric, condition.over_s, now_s)
            predicted = {
                _with_node_label(labels, node): _predict_linear(points, now_s + condition.within_s)
                for node, labels, points in series
                if len(points) > 1
            }
            return {labels: value for labels, value in predicted.items() if value < 0}
        case NoVoterToSpare():
            return _evaluate_quorum_margin(samples)
        case LabelMismatch():
            pairs = {pair for _, labels, _ in samples.get(condition.metric, ()) for pair in labels}
            values = {value for name, value in pairs if name == condition.label}
            return {(): float(len(values))} if len(values) > 1 else {}
        case Always():
            return {(): 1.0}
        case _:
            assert_never(condition)


def _window_maxima(
    condition: Threshold, history: MetricHistory, now_s: float
) -> list[tuple[str, Labels, float]]:
    series = history.series(condition.metric, condition.over_s, now_s)
    return [
        (node, labels, max(value for _, value in points))
        for node, labels, points in series
        if points
    ]


def _evaluate_threshold(condition: Threshold, samples: SamplesByMetric, wall_s: float) -> Breaches:
    values: dict[Labels, list[float]] = {}
    for node, labels, value in samples.get(condition.metric, ()):
        if not _matches_labels(labels, condition.where):
            continue
        name = _without(labels, condition.without)
        if condition.by_node:
            name = _with_node_label(name, node)
        values.setdefault(name, []).append(_apply_measure(condition.measure, value, wall_s))
    if not values:
        return {(): 0.0} if condition.or_absent else {}
    folded = {name: _AGGREGATIONS[condition.fold](several) for name, several in values.items()}
    limit = condition.limit
    return {
        name: value
        for name, value in folded.items()
        if (value < limit if condition.below else value > limit)
    }


def _apply_measure(measure: ValueTransform, value: float, wall_s: float) -> float:
    match measure:
        case ValueTransform.AS_IT_IS:
            return value
        case ValueTransform.SIZE:
            return abs(value)
        case ValueTransform.AGE:
            return wall_s - value
        case ValueTransform.LEFT:
            return value - wall_s
        case _:
            assert_never(measure)


def _evaluate_increase(
    condition: CounterIncrease, samples: SamplesByMetric, history: MetricHistory, now_s: float
) -> Breaches:
    started = {node for node, _, up_s in samples.get(UPTIME, ()) if up_s < condition.over_s}
    since_start = {
        (node, labels): value
        for node, labels, value in samples.get(condition.metric, ())
        if node in started and condition.is_cluster_total
    }
    values: dict[Labels, list[float]] = {}
    for node, labels, points in history.series(condition.metric, condition.over_s, now_s):
        if _matches_labels(labels, condition.where):
            name = _without(labels, condition.without)
            if condition.by_node:
                name = _with_node_label(name, node)
            increase = max(_counter_increase(points), since_start.get((node, labels), 0.0))
            values.setdefault(name, []).append(increase)
    folded = {name: _AGGREGATIONS[condition.fold](increases) for name, increases in values.items()}
    return {name: value for name, value in folded.items() if value > condition.more_than}


def _counter_increase(points: Points) -> float:
    """Return the increase of a counter, allowing for resets when its process restarts."""
    grown = 0.0
    for (_, before), (_, value) in pairwise(points):
        grown += value - before if value >= before else value
    return grown


def _evaluate_difference(condition: GaugeDifference, samples: SamplesByMetric) -> Breaches:
    less = {(node, labels): value for node, labels, value in samples.get(condition.less, ())}
    differences = {
        _with_node_label(labels, node): value - less[node, labels]
        for node, labels, value in samples.get(condition.metric, ())
        if (node, labels) in less
    }
    return {labels: value for labels, value in differences.items() if value > condition.limit}


def _predict_linear(points: Points, then_s: float) -> float:
    """Return the value at `then_s` predicted by a least-squares line through `points`."""
    middle_s = sum(at_s for at_s, _ in points) / len(points)
    middle = sum(value for _, value in points) / len(points)
    spread = sum((at_s - middle_s) ** 2 for at_s, _ in points)
    slope = sum((at_s - middle_s) * (value - middle) for at_s, value in points) / spread
    return middle + slope * (then_s - middle_s)


def _evaluate_quorum_margin(samples: SamplesByMetric) -> Breaches:
    voters = dict.fromkeys(("up", "down"), 0.0)
    for _, labels, value in samples.get(_VOTERS, ()):
        state = dict(labels)["state"]
        voters[state] = max(voters[state], value)
    spare = voters["up"] - (voters["up"] + voters["down"]) // 2 - 1
    return {(): spare} if sum(voters.values()) > 1 and spare < 1 else {}


def _matches_labels(labels: Labels, where: LabelFilter) -> bool:
    if not where:
        return True
    by_name = dict(labels)
    return all(by_name.get(label) in values for label, values in where)


def _without(labels: Labels, dropped: Sequence[str]) -> Labels:
    return tuple(pair for pair in labels if pair[0] not in dropped)


def _with_node_label(labels: Labels, node: str) -> Labels:
    return tuple(sorted([*labels, ("node", node)]))
