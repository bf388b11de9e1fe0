"""Define trigger metrics, based on the reports that nodes send to the leader."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from prometheus_client import CollectorRegistry, Counter

from molecule.telemetry.metrics.label_cardinality import LabelLimiter, SnapshotGauge, total

_PROCESS: Final = ("process",)


@dataclass(frozen=True, slots=True)
class TriggerSample:
    """The leader's view of one trigger."""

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


class TriggerMetrics:
    """The trigger metrics of a node process.

    A process has one trigger per environment, and the worst value among them is reported.
    """

    def __init__(self, registry: CollectorRegistry, *, processes: LabelLimiter) -> None:
        self._processes = processes

        def gauge(name: str, text: str) -> SnapshotGauge:
            text = f"{text}; reported by the leader."
            name = f"molecule_trigger_{name}"
            return SnapshotGauge(name, text, _PROCESS, registry=registry, names=processes)

        self._states = SnapshotGauge(
            "molecule_trigger_state",
            "Triggers by state: running, failing, starting, waiting (no node can run "
            "it), paused (by an operator), held (after a restore), listening or off; "
            "reported by the leader.",
            ("process", "state"),
            registry=registry,
            names=processes,
            fold=total,
        )
        self._failures = gauge(
            "failures", "Consecutive failures of a trigger, or 0 if it is healthy"
        )
        self._lags = gauge("lag_messages", "Messages waiting at a trigger's source")
        self._lag_durations = gauge(
            "lag_seconds", "How long a trigger's source has continuously had waiting messages"
        )
        self._slot_lags = gauge(
            "slot_lag_seconds",
            "Time since the point up to which an sql.cdc trigger has read its replication slot, "
            "also while the trigger is paused or failing",
        )
        self._gaps = gauge(
            "gap_messages",
            "Messages that a trigger's source discarded unread, until a day after the last gap. A "
            "gap of unknown size counts as 1",
        )
        self._succeeded = SnapshotGauge(
            "molecule_trigger_last_success_timestamp_seconds",
            "Time when a trigger last completed a poll or had a submission accepted; "
            "reported by the leader.",
            _PROCESS,
            registry=registry,
            names=processes,
            fold=min,
        )
        self._moves = Counter(
            "molecule_trigger_moves",
            "Times that a trigger was moved to a different node; reported by the leader.",
            _PROCESS,
            registry=registry,
        )

    def update(self, triggers: Iterable[TriggerSample]) -> None:
        """Replace the values for all triggers. Followers pass no triggers."""
        states: dict[tuple[str, ...], float] = {}
        failures: dict[tuple[str, ...], float] = {}
        lags: dict[tuple[str, ...], float] = {}
        lag_durations: dict[tuple[str, ...], float] = {}
        succeeded: dict[tuple[str, ...], float] = {}
        slot_lags: dict[tuple[str, ...], float] = {}
        gaps: dict[tuple[str, ...], float] = {}
        for trigger in triggers:
            name = (trigger.process,)
            state = (trigger.process, trigger.state)
            states[state] = states.get(state, 0) + 1
            failures[name] = max(trigger.failures, failures.get(name, 0))
            gaps[name] = max(trigger.gap_messages, gaps.get(name, 0))
            if trigger.lag is not None:
                lags[name] = max(trigger.lag, lags.get(name, 0))
                lag_durations[name] = max(trigger.lags_for_s, lag_durations.get(name, 0.0))
            if trigger.slot_lag_s is not None:
                slot_lags[name] = max(trigger.slot_lag_s, slot_lags.get(name, 0.0))
            if trigger.succeeded_s:
                succeeded[name] = min(trigger.succeeded_s, succeeded.get(name, trigger.succeeded_s))
        self._states.replace(states)
        self._failures.replace(failures)
        self._gaps.replace(gaps)
        self._lags.replace(lags)
        self._lag_durations.replace(lag_durations)
        self._slot_lags.replace(slot_lags)
        self._succeeded.replace(succeeded)

    def moved(self, process: str) -> None:
        """Count a move of the process's trigger to a different node."""
        self._moves.labels(self._processes.label(process)).inc()
