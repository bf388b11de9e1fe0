"""Scan the replicated state for the cluster-wide metrics that only the leader exports.

Executions and triggers are read in slices, and less often when there are many, so that the scan
does not block the event loop.
"""

import asyncio
import contextlib
import time
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Protocol

from molecule.cluster.rules import standby_protection
from molecule.cluster.rules.data import site_event_streams
from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state import collection_timers
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.cluster.views import problem_views, site_outbox_views
from molecule.model.alerting.problems import ProblemName
from molecule.model.errors import DiskFailed, MoleculeError, StorageFull
from molecule.model.runtime.execution_states import ACTIVE, PARKED, ExecutionState, WaitReason
from molecule.node.access.payloads.declared_queues import DeclaredNames
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.time_slices import in_slices
from molecule.node.leader import trigger_health
from molecule.node.monitoring import edi_exchanges, sync_gauges
from molecule.node.retention import keyed_comparison
from molecule.raft.model.configuration import Configuration
from molecule.scheduler.stalled_voters import StallCause, StalledVoters
from molecule.telemetry.metrics.cluster_metrics import ClusterGauges
from molecule.telemetry.metrics.label_cardinality import Labels
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import peer_pb2 as p

_GAP_SHOWN_MS: Final = 86_400_000
_PROBLEM_GAUGES: Final = {
    ProblemName.NODE_DOWN: "nodes_down",
    ProblemName.WORK_HELD: "held",
    ProblemName.PROCESS_PAUSED: "paused",
    ProblemName.BACKUP_FAILED: "backup_failed",
    ProblemName.BACKUP_MISSING: "backup_missing",
}
"""The field of `ClusterGauges` for each problem. A paused trigger has its state as a gauge."""
_EVERY_S: Final = 1.0
_RECENT_MS: Final = 3_600_000
_DEAD_LETTERS_EVERY_S: Final = 15.0
_PAUSE_FACTOR: Final = 30
"""The pause after a scan is this many times as long as the scan, up to `_PAUSE_S_MAX`."""
_PAUSE_S_MAX: Final = 30.0
"""Shorter than the minute for which most alerts wait, so that one scan cannot raise them."""
_SLICE: Final = 2_000
_REASONS: Final = frozenset(WaitReason)


class RaftGroup(Protocol):
    """The Raft driver's view of the cluster members."""

    @property
    def configuration(self) -> Configuration:
        """The current cluster membership."""
        ...

    def voters_alive(self) -> tuple[str, ...]:
        """Return the voters that responded recently, including this node."""
        ...

    def lags(self) -> Mapping[str, int]:
        """Return how many log entries each other member is behind."""
        ...


class DeadLetterStore(Protocol):
    """The store of dead letters."""

    async def unresolved_dead_letters(self, resolved: Iterable[str]) -> list[tuple[Any, ...]]:
        """Return open dead letters as (environment, process, class, count, first, last, batch)."""
        ...


@dataclass(slots=True)
class _Counts:
    """Counts and ages of the executions scanned so far."""

    now_ms: int
    waiting: Counter[Labels] = field(default_factory=Counter)
    waiting_oldest_s: dict[Labels, float] = field(default_factory=lambda: defaultdict(float))
    in_doubt: Counter[Labels] = field(default_factory=Counter)
    quarantined: Counter[Labels] = field(default_factory=Counter)
    pending_oldest_s: dict[Labels, float] = field(default_factory=lambda: defaultdict(float))
    in_doubt_oldest_s: dict[Labels, float] = field(default_factory=lambda: defaultdict(float))

    def add(self, execution: Execution) -> None:
        """Count one execution."""
        name = (execution.environment, execution.process)
        match execution.state:
            case ExecutionState.PENDING:
                _keep_older(self.pending_oldest_s, name, self.now_ms - execution.changed_at_ms)
            case ExecutionState.WAITING:
                reason = execution.reason if execution.reason in _REASONS else "other"
                self.waiting[*name, reason] += 1
                waits_ms = self.now_ms - execution.changed_at_ms
                _keep_older(self.waiting_oldest_s, (*name, reason), waits_ms)
            case ExecutionState.QUARANTINED:
                self.quarantined[name] += 1
            case ExecutionState.IN_DOUBT:
                doubts = [intent for intent in execution.intents.values() if intent.is_in_doubt]
                self.in_doubt[name] += len(doubts)
                for intent in doubts:
                    _keep_older(self.in_doubt_oldest_s, name, self.now_ms - intent.recorded_at_ms)


class ClusterMetricsCollector:
    """Updates the cluster-wide metrics.

    It runs on every voter, but only the leader exports values.
    """

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        now_ms: Callable[[], int],
        metrics: NodeMetrics,
        leads: Callable[[], bool],
        group: RaftGroup,
        dead_letters: DeadLetterStore,
        triggers: Callable[[], p.TriggersReply],
        declared_queues: Callable[[], Awaitable[DeclaredNames]],
        stalled: Callable[[], StalledVoters] = dict,
    ) -> None:
        self._stalled = stalled
        self._state = state
        self._now_ms = now_ms
        """Returns the cluster time. The state's own time only advances when an entry commits."""
        self._metrics = metrics
        self._leads = leads
        self._followed_at_ms = 0
        self._group = group
        self._dead_letters = dead_letters
        self._triggers = triggers
        self._declared_queues = declared_queues
        self._open_dead_letters: Sequence[tuple[Any, ...]] = ()
        self._recent_dead_letters: dict[Labels, float] = {}

    async def run(self) -> None:
        """Update the metrics periodically, until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(_repeat(self.update, _EVERY_S))
            group.create_task(_repeat(self.count_dead_letters, _DEAD_LETTERS_EVERY_S))

    async def count_dead_letters(self) -> None:
        """Count the open dead letters, which are stored on disk."""
        settled = list(self._state().resolved_letters)
        # The query may need a temporary file for sorting. A full or failing disk must not stop the
        # node for the sake of a metric.
        with contextlib.suppress(StorageFull, DiskFailed):
            rows = (
                await self._dead_letters.unresolved_dead_letters(settled) if self._leads() else ()
            )
            in_batches = dead_letter_resolution.open_by_batch(self._state()) if rows else {}
            groups: dict[Labels, tuple[int, int]] = {}
            self._recent_dead_letters = {}
            for environment, process, cause, singles, at_ms, last_ms, batch in rows:
                if count := in_batches.get(batch, 0) if batch else singles:
                    total, first_ms = groups.get((environment, process, cause), (0, at_ms))
                    groups[environment, process, cause] = (total + count, min(first_ms, at_ms))
                    if self._now_ms() - last_ms < _RECENT_MS:
                        self._recent_dead_letters[environment, process] = 1
            self._open_dead_letters = [(*key, *totals) for key, totals in groups.items()]

    async def update(self) -> None:
        """Update the metrics from the current state."""
        metrics, state = self._metrics, self._state()
        if not self._leads():
            self._followed_at_ms = self._now_ms()
            metrics.cluster.update(ClusterGauges())
            metrics.triggers.update(())
            metrics.workers.retain_nodes(())
            return
        metrics.workers.retain_nodes({node.id for node in state.nodes.values() if node.is_up})
        try:
            samples = trigger_health.trigger_metrics(
                state, self._triggers(), now_ms=self._now_ms(), leads_since_ms=self._followed_at_ms
            )
            async for _ in in_slices(metrics.triggers.update_in_steps(samples)):
                pass
            snapshot = await self._collect(state)
        except MoleculeError:
            return  # Leadership was lost. The next update clears the metrics.
        metrics.cluster.update(snapshot if self._leads() else ClusterGauges())

    async def _collect(self, state: ClusterState) -> ClusterGauges:
        now_ms = self._now_ms()
        counts = await _count_executions(state, now_ms)
        # A stalled voter answers now and then, which would reset the wait of `QuorumAtRisk`.
        stalled = {
            name for name, stall in self._stalled().items() if stall.cause != StallCause.FULL_DISK
        }
        voters = len(self._group.configuration.voters)
        alive = len(set(self._group.voters_alive()) - stalled)
        has_queues = state.item_queues or site_event_streams.outboxes(state)
        declared = await self._declared_queues() if has_queues else DeclaredNames()
        depths, oldest_s = _queue_stats(state, declared, now_ms)
        usage, quota = _environment_stats(state, now_ms)
        letters_oldest_s: dict[Labels, float] = defaultdict(float)
        for environment, process, _, _, at_ms in self._open_dead_letters:
            _keep_older(letters_oldest_s, (environment, process), now_ms - at_ms)
        return ClusterGauges(
            active={(name.value,): state.counts[name] for name in (*ACTIVE, *PARKED)},
            waiting=counts.waiting,
            waiting_oldest_s=counts.waiting_oldest_s,
            pending_oldest_s=counts.pending_oldest_s,
            in_doubt=counts.in_doubt,
            in_doubt_oldest_s=counts.in_doubt_oldest_s,
            quarantined=counts.quarantined,
            environment_usage=usage,
            environment_quota=quota,
            stored_keys={(): state.keyed.total},
            keyed_store_fill={(): state.keyed.total / state.keyed.keys_max},
            keyed_store_scanned={
                (name,): report.keys
                for name, report in keyed_comparison.last_reports(state, state.nodes).items()
            },
            keyed_store_damaged={
                **{(name, "disputed"): 1 for name in keyed_comparison.disputed(state)},
                **{(one.id, "damaged"): 1 for one in state.nodes.values() if one.is_damaged},
            },
            queue_depth=depths,
            queue_oldest_s=oldest_s,
            edi_overdue=await edi_exchanges.count_overdue(state, now_ms),
            **await sync_gauges.collect(state, now_ms),
            **_outbox_stats(state, declared, now_ms),
            letters={tuple(labels): count for *labels, count, _ in self._open_dead_letters},
            letters_oldest_s=letters_oldest_s,
            letters_recent=self._recent_dead_letters,
            **_problem_gauges(state),
            voters={("up",): alive, ("down",): max(0, voters - alive)},
            standby_waiting={(): standby_protection.waiting(state)},
            standby_protection={(standby_protection.mode(state),): 1},
            lags={(peer,): entries for peer, entries in self._group.lags().items()},
        )


def _problem_gauges(state: ClusterState) -> dict[str, dict[Labels, float]]:
    gauges: dict[str, dict[Labels, float]] = {name: {} for name in _PROBLEM_GAUGES.values()}
    for problem in problem_views.find_problems(state):
        if name := _PROBLEM_GAUGES.get(problem.name):
            gauges[name][tuple(problem.labels.values())] = 1
    return gauges


def _environment_stats(
    state: ClusterState, now_ms: int
) -> tuple[dict[Labels, float], dict[Labels, float]]:
    """Return the usage of each environment, and the quotas that are set, by resource."""
    usage: dict[Labels, float] = {}
    limits: dict[Labels, float] = {}
    for name in state.environments:
        quota = quotas.quota_of(state, name)
        for resource, amount in quotas.used(state, name, time_ms=now_ms).items():
            usage[name, resource] = amount
            if limit := getattr(quota, resource, 0):
                limits[name, resource] = limit
    return usage, limits


def _queue_stats(
    state: ClusterState, declared: DeclaredNames, now_ms: int
) -> tuple[Counter[Labels], dict[Labels, float]]:
    """Return each queue's depth and the age of its oldest item.

    A step that collects items keeps one internal queue per key. Those are reported as one queue,
    and so are all queues whose names may come from documents.
    """
    depths: Counter[Labels] = Counter()
    oldest_s: dict[Labels, float] = defaultdict(float)
    for name, queue in state.item_queues.items():
        if queue.items:
            collection = state.collections.get(name)
            queue_label = (
                f"{collection_timers.PREFIX}{collection.process}/{collection.step}"
                if collection
                else declared.label(name.queue)
            )
            labels = (name.environment, queue_label)
            depths[labels] += len(queue.items)
            _keep_older(oldest_s, labels, now_ms - next(iter(queue.items.values())).put_at_ms)
    return depths, oldest_s


def _outbox_stats(
    state: ClusterState, declared: DeclaredNames, now_ms: int
) -> dict[str, dict[Labels, float]]:
    """Return the outbox fields of `ClusterGauges`, for the sites with waiting or missing events."""
    depth, oldest_s, fill, missing = (defaultdict[Labels, float](float) for _ in range(4))
    for figures in site_outbox_views.list_outboxes(state, now_ms=now_ms):
        has_recent_gap = figures.missing > 0 and now_ms - figures.missing_at_ms < _GAP_SHOWN_MS
        if figures.depth or has_recent_gap:
            labels = (figures.outbox.environment, declared.target_label(figures.outbox.target.site))
            depth[labels] += figures.depth
            _keep_older(oldest_s, labels, figures.oldest_age_ms)
            fill[labels] = max(fill[labels], figures.percent_full / 100)
            missing[labels] += figures.missing if has_recent_gap else 0
    return {
        "outbox_depth": depth,
        "outbox_oldest_s": oldest_s,
        "outbox_fill": fill,
        "outbox_missing": missing,
    }


async def _count_executions(state: ClusterState, now_ms: int) -> _Counts:
    counts = _Counts(now_ms)
    executions = list(state.executions.values())
    for start in range(0, len(executions), _SLICE):
        for execution in executions[start : start + _SLICE]:
            counts.add(execution)
        await asyncio.sleep(0)
    return counts


async def _repeat(action: Callable[[], Any], every_s: float) -> None:
    while True:
        started_s = time.monotonic()
        await action()
        pause_s = min(_PAUSE_FACTOR * (time.monotonic() - started_s), _PAUSE_S_MAX)
        await asyncio.sleep(max(aligned_timers.delay_s(every_s), pause_s))


def _keep_older(ages_s: dict[Labels, float], name: Labels, age_ms: int) -> None:
    ages_s[name] = max(ages_s[name], age_ms / 1000)
