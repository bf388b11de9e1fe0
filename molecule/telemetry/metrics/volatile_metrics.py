"""Define metrics for volatile executions and speculative runs, which start without the log."""

from prometheus_client import CollectorRegistry, Counter

from molecule.telemetry.metrics.label_cardinality import (
    PROCESS,
    Labels,
    ProcessLimiter,
    SeriesCache,
)


class VolatileMetrics:
    """Counts volatile executions on the node that received them, wherever they ran."""

    def __init__(self, registry: CollectorRegistry, *, processes: ProcessLimiter) -> None:
        self._bounded = processes.bounded
        self._started = processes.track(
            SeriesCache(
                Counter(
                    "molecule_volatile_started",
                    "Volatile executions that were admitted.",
                    PROCESS,
                    registry=registry,
                )
            )
        )
        self._ended = processes.track(
            SeriesCache(
                Counter(
                    "molecule_volatile_ended",
                    "Finished volatile executions, by state: `completed`, `failed`, `refused` or "
                    "`given_up`.",
                    (*PROCESS, "state"),
                    registry=registry,
                )
            )
        )
        self._retried = processes.track(
            SeriesCache(
                Counter(
                    "molecule_volatile_retried",
                    "Volatile execution attempts that were lost before any response was sent, "
                    "and were retried.",
                    PROCESS,
                    registry=registry,
                )
            )
        )
        self._dropped = Counter(
            "molecule_volatile_records_dropped",
            "History records of volatile executions dropped because the buffer was full "
            "or there was no leader.",
            registry=registry,
        )
        speculated = Counter(
            "molecule_speculative_runs",
            "Runs that preceded their submission's commit, by outcome: "
            "`completed`, `continued` or `abandoned`.",
            ("outcome",),
            registry=registry,
        )
        outcomes = ("completed", "continued", "abandoned")
        self._speculated = {name: speculated.labels(name) for name in outcomes}

    def speculated(self, outcome: str) -> None:
        """Count a speculative run."""
        self._speculated[outcome].inc()

    def started(self, deployment: Labels) -> None:
        """Count an admitted volatile execution."""
        self._started[self._bounded(deployment)].inc()

    def ended(self, deployment: Labels, state: str) -> None:
        """Count a volatile execution that finished in `state`."""
        self._ended[*self._bounded(deployment), state].inc()

    def retried(self, deployment: Labels) -> None:
        """Count a retry of a volatile execution."""
        self._retried[self._bounded(deployment)].inc()

    def dropped(self, count: int) -> None:
        """Count history records of volatile executions that were dropped instead of stored."""
        self._dropped.inc(count)
