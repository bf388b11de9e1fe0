"""Define trigger metrics, based on the reports that nodes send to the leader."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from prometheus_client import CollectorRegistry, Counter

from molecule.telemetry.metrics.label_cardinality import (
    PROCESS,
    IsProblem,
    Labels,
    ProcessLimiter,
    SeriesCache,
    SnapshotGauge,
    above,
    total,
)


@dataclass(frozen=True, slots=True)
class TriggerSample:
    """The leader's view of one trigger."""

    environment: str
    process: str
    state: str
    failures: int = 0
    lag: int | None = None
    """The number of messages waiting at the source; None if unknown."""
    lags_for_s: float = 0.0
    """How long the source has continuously had waiting messages."""
    succeeded_s: float = 0.0
    """The Unix time of the trigger's last success; 0 if there has been none."""
    slot_lag_s: float | None = None
    """How far the trigger is behind its replication slot's database; None without a slot."""
    gap_messages: int = 0
    silent_s: float | None = None
    """How long the trigger has owed a sign of progress; None if none is expected."""
    overdue_s: float | None = None
    """How long ago the schedule should have fired; None without a schedule."""
    table_lags_ms: Mapping[str, int] = field(default_factory=dict)


class TriggerMetrics:
    """The trigger metrics of a node process."""

    def __init__(self, registry: CollectorRegistry, *, processes: ProcessLimiter) -> None:
        self._processes = processes

        def gauge(name: str, text: str, is_problem: IsProblem | None = None) -> SnapshotGauge:
            text = f"{text}; reported by the leader."
            name = f"molecule_trigger_{name}"
            return SnapshotGauge(
                name, text, PROCESS, registry=registry, names=processes, is_problem=is_problem
            )

        self._states = SnapshotGauge(
            "molecule_trigger_state",
            "Triggers by state: running, throttled (by a backlog), failing, starting, "
            "waiting (no node can run "
            "it), paused (by an operator), held (after a restore), listening or off; "
            "reported by the leader.",
            (*PROCESS, "state"),
            registry=registry,
            names=processes,
            fold=total,
            is_problem=lambda labels, _: labels[2] in ("failing", "waiting"),
        )
        self._failures = gauge(
            "failures", "Consecutive failures of a trigger, or 0 if it is healthy", above(0)
        )
        self._lags = gauge("lag_messages", "Messages waiting at a trigger's source")
        self._lag_durations = gauge(
            "lag_seconds", "How long a trigger's source has continuously had waiting messages"
        )
        self._slot_lags = gauge(
            "slot_lag_seconds",
            "Time since the point up to which an sql.cdc trigger has read its replication slot, "
            "also while the trigger is paused or failing",
            above(300),
        )
        self._gaps = gauge(
            "gap_messages",
            "Messages that a trigger's source discarded unread, until a day after the last gap. A "
            "gap of unknown size counts as 1",
            above(0),
        )
        self._silences = gauge(
            "silent_seconds",
            "How long a trigger that is due to poll has neither made progress nor failed",
            above(60),
        )
        self._overdue = gauge(
            "overdue_seconds",
            "Time since a scheduled run was due and did not start, otherwise 0",
            above(60),
        )
        self._succeeded = SnapshotGauge(
            "molecule_trigger_last_success_timestamp_seconds",
            "Time when a trigger last completed a poll or had a submission accepted; "
            "reported by the leader.",
            PROCESS,
            registry=registry,
            names=processes,
            fold=min,
        )
        self._table_lags = SnapshotGauge(
            "molecule_replication_lag_seconds",
            "Time since the point up to which the target has all changes of a replicated table, "
            "also while the trigger is paused or failing; reported by the leader.",
            (*PROCESS, "table"),
            is_problem=above(60),
            registry=registry,
            names=processes,
        )
        self._moves = processes.track(
            SeriesCache(
                Counter(
                    "molecule_trigger_moves",
                    "Times that a trigger was moved to a different node; reported by the leader.",
                    PROCESS,
                    registry=registry,
                )
            )
        )

    def update(self, triggers: Iterable[TriggerSample]) -> None:
        """Replace the values for all triggers. Followers pass no triggers."""
        for _ in self.update_in_steps(triggers):
            pass

    def update_in_steps(self, triggers: Iterable[TriggerSample]) -> Iterator[None]:
        """Like `update`, but yield after each trigger, so that the caller can pause."""
        gauges = [self._states, self._table_lags, *self._values_of(TriggerSample("", "", ""))]
        for gauge in gauges:
            gauge.begin()
        for sample in triggers:
            name = (sample.environment, sample.process)
            self._states.stage((*name, sample.state), 1)
            for gauge, value in self._values_of(sample).items():
                if value is not None:
                    gauge.stage(name, value)
            for table, lag_ms in sample.table_lags_ms.items():
                self._table_lags.stage((*name, table), lag_ms / 1000)
            yield
        for gauge in gauges:
            gauge.publish()

    def _values_of(self, sample: TriggerSample) -> dict[SnapshotGauge, float | None]:
        return {
            self._failures: sample.failures,
            self._gaps: sample.gap_messages,
            self._lags: sample.lag,
            self._lag_durations: None if sample.lag is None else sample.lags_for_s,
            self._slot_lags: sample.slot_lag_s,
            self._silences: sample.silent_s,
            self._overdue: sample.overdue_s,
            self._succeeded: sample.succeeded_s or None,
        }

    def moved(self, deployment: Labels) -> None:
        """Count a move of the process's trigger to a different node."""
        self._moves[self._processes.bounded(deployment)].inc()
