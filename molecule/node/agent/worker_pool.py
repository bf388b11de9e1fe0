"""Track a node's worker processes and decide which to start or kill.

This module is pure. `AgentCore` decides what the workers run.

Invariant: shared workers and dedicated (single-execution) workers have separate limits, and a
dedicated worker exits with its execution. No more workers start at once than there are processors.
"""

from collections import deque
from collections.abc import Collection, Iterator, Mapping

from molecule.config import Limits
from molecule.model.runtime.workloads import Workload
from molecule.node.agent.worker_scaling import WorkerScaler
from molecule.node.agent.worker_slot import Assignment, WorkerSlot

_SILENT_LEASES = 2
"""The number of lease periods without a message after which a worker is killed."""
_KILL_REQUESTS_MIN = 5
"""The minimum number of ignored kill requests before the supervisor counts as stuck."""
_DIED_MAX = 64
"""The number of dead workers to remember, because their messages may arrive after their death."""
_RESERVED_MAX = 1_024
"""The number of speculative runs to remember, because some are never assigned to this node."""
_FAILED_STARTS_MAX = 3
"""The number of failed starts in a row after which the node counts as unable to start workers."""
_STARVED_MAX = 3
"""The number of starved workers in a row after which the node counts as unable to run workers."""
_STARVED_IN_A_ROW_US = 120_000_000
"""The longest time between two starved workers that count as consecutive."""
_STARVED_REPORT_US = 30_000_000
_RETIRING_US = 1_500_000
"""The time for a surplus worker to report the requests that are on their way, and its metrics."""
_START_BACKOFF_US = 200_000
_START_BACKOFF_MAX_US = 5_000_000

_PROBE: Assignment = ("", 0)
"""The assignment of a worker that only shows whether workers can be started again."""


class WorkerPool:
    """The worker slots of this node. Only `AgentCore` modifies them."""

    def __init__(
        self, *, shared_max: int, starting_max: int, lease_us: int, limits: Limits
    ) -> None:
        """Create the pool. If `shared_max` is 0, shared workers start and stop on demand."""
        self._shared_max = shared_max
        self._scaler = WorkerScaler(cpus=starting_max, idle_us=limits.worker_idle_ms_max * 1000)
        self._starting_max = starting_max
        self._limits = limits
        self._allowed_us = lease_us * _SILENT_LEASES
        self._start_us = limits.worker_start_ms_max * 1000
        self._started = 0
        self._deaths_in_a_row = 0
        self._failed_starts = 0
        self._starved = 0
        self._starved_at_us = 0
        self.start_error = ""
        """Why the node cannot start workers, or empty if it can."""
        self._start_not_before_us = 0
        self._by_name: dict[str, WorkerSlot] = {}
        self._died: deque[str] = deque(maxlen=_DIED_MAX)
        self._reserved: dict[str, str] = {}

    def __iter__(self) -> Iterator[WorkerSlot]:
        return iter(self._by_name.values())

    def get(self, worker: str | None) -> WorkerSlot | None:
        """Return the slot of a worker that was requested and has not died, or None."""
        return self._by_name.get(worker) if worker is not None else None

    def takes_requests(self, worker: str) -> bool:
        """Return whether the node may send requests to `worker`."""
        slot = self.get(worker)
        return slot is not None and slot.is_available and slot.workload is Workload.INTERACTIVE

    def is_stalled(self, worker: str) -> bool:
        """Return whether the reports of `worker` are overdue."""
        slot = self.get(worker)
        return slot is not None and slot.is_stalled

    def mark_ready(self, worker: str, *, now_us: int) -> WorkerSlot | None:
        """Mark a worker as ready and return its slot, or None if it has already died.

        The death may be reported before the stream opens. A new slot for that worker would stay
        silent and could never be killed.
        """
        if worker in self._died:
            return None
        slot = self._by_name.setdefault(worker, WorkerSlot(worker))
        slot.ready = True
        self._failed_starts, self.start_error = 0, ""
        if slot.dedicated_to == _PROBE:
            slot.mark_leaving(now_us=now_us)
        slot.last_seen_us = now_us
        return slot

    def mark_alive(self, worker: str, *, now_us: int) -> WorkerSlot | None:
        """Record a message from a worker and return its slot, if it has one."""
        slot = self._by_name.get(worker)
        if slot is not None:
            slot.mark_alive(now_us=now_us)
            self._deaths_in_a_row = 0
        return slot

    def mark_dead(self, worker: str, *, now_us: int, evidence: str = "") -> WorkerSlot:
        """Remove a reaped worker. Repeated unexpected deaths delay the next start."""
        slot = self._by_name.pop(worker, None) or WorkerSlot(worker)
        self._died.append(worker)
        if slot.is_leaving:
            return slot
        if not slot.ready:
            self._failed_starts += 1
            if slot.cause == "silent":
                self.start_error = "the last one did not start within worker_start_ms_max"
            elif self._failed_starts >= _FAILED_STARTS_MAX:
                self.start_error = f"the last one: {evidence}"
        self._deaths_in_a_row += 1
        delay = min(_START_BACKOFF_US * 2 ** min(self._deaths_in_a_row, 8), _START_BACKOFF_MAX_US)
        self._start_not_before_us = now_us + (0 if self._deaths_in_a_row == 1 else delay)
        return slot

    def record_starved(self, *, now_us: int) -> None:
        """Count a worker that died because it got too little CPU time."""
        is_in_a_row = now_us - self._starved_at_us < _STARVED_IN_A_ROW_US
        self._starved = self._starved + 1 if is_in_a_row else 1
        self._starved_at_us = now_us

    def starvation(self, *, now_us: int) -> str:
        """Describe the recent starvation of workers, if it makes the node unhealthy."""
        if self._starved < _STARVED_MAX or now_us - self._starved_at_us > _STARVED_REPORT_US:
            return ""
        return f"{self._starved} in a row died because they got too little CPU time"

    def reserve(self, execution: str, worker: str) -> None:
        """Have `choose` return the worker in which an execution already runs speculatively."""
        self._reserved[execution] = worker
        if len(self._reserved) > _RESERVED_MAX:
            del self._reserved[next(iter(self._reserved))]

    def choose(
        self, assignment: Assignment, *, alone: bool, workload: Workload = Workload.PINNED
    ) -> WorkerSlot | None:
        """Return the assignment's dedicated worker or the least busy shared one, if ready."""
        if alone:
            dedicated = (slot for slot in self if slot.ready and not slot.is_leaving)
            return next((slot for slot in dedicated if slot.dedicated_to == assignment), None)
        reserved = self.get(self._reserved.pop(assignment[0], None))
        if reserved is not None and not (reserved.cause or reserved.is_leaving):
            return reserved
        if not self._shared_max:
            self._scaler.can_start = not self._failed_starts
            return self._scaler.choose(self._available(), workload)
        shared = [slot for slot in self if slot.ready and slot.is_shared and not slot.cause]
        return min(shared, key=_load_key, default=None)

    def dedicated_slot(self, execution: str, token: int) -> WorkerSlot | None:
        """Return the dedicated worker of an assignment, whether or not it is ready."""
        # Known limit: an execution that waits for a dedicated worker keeps its slot, even if
        # another node could start such a worker.
        return next((slot for slot in self if slot.dedicated_to == (execution, token)), None)

    def to_start(
        self,
        waiting_alone: Collection[Assignment],
        *,
        is_needed: bool,
        now_us: int,
        waiting: Collection[Workload] = (),
    ) -> list[str]:
        """Add and return the workers to start now: a shared one if needed, and dedicated ones."""
        if now_us < self._start_not_before_us:
            return []
        started: list[str] = []
        # Starting a worker occupies a processor, so more concurrent starts would only slow each one
        # down.
        starting = sum(not (slot.ready or slot.is_leaving) for slot in self)
        capacity = self._starting_max - starting
        if capacity > 0 and (workload := self._next_shared(waiting, is_needed=is_needed)):
            started.append(self._add(None, now_us=now_us))
            self._by_name[started[0]].workload = workload
        dedicated = {slot.dedicated_to for slot in self if not slot.is_shared}
        capacity = min(capacity - len(started), self._limits.own_workers_max - len(dedicated))
        for assignment in waiting_alone:
            if capacity <= 0:
                break
            if assignment not in dedicated:
                started.append(self._add(assignment, now_us=now_us))
                capacity -= 1
        if self.start_error and not (starting or started):
            started.append(self._add(_PROBE, now_us=now_us))
        return started

    def _next_shared(self, waiting: Collection[Workload], *, is_needed: bool) -> Workload | None:
        if not self._shared_max:
            return self._scaler.to_start(self._available(), waiting, is_needed=is_needed)
        is_short = sum(slot.is_shared for slot in self) < self._shared_max
        return Workload.INTERACTIVE if is_needed and is_short else None

    def _available(self) -> list[WorkerSlot]:
        return [slot for slot in self if slot.is_available]

    def record_caller(self, *, now_us: int) -> None:
        """Note that a caller is waiting for work on this node."""
        self._scaler.record_caller(now_us=now_us)

    def record_free_memory(self, free_bytes: int) -> None:
        """Record how much more memory the node can use."""
        self._scaler.free_bytes = free_bytes

    def to_stop(self, *, now_us: int) -> list[str]:
        """Return the surplus workers that have finished their work. Call this at every tick."""
        for slot in self:
            slot.tick(now_us=now_us)
        if self._shared_max:
            return []
        for slot in self._scaler.surplus(self._available(), now_us=now_us):
            slot.retiring_at_us = now_us
        stopping = []
        for slot in (one for one in self if one.retiring_at_us and not one.is_leaving):
            if slot.requests or slot.executions:
                slot.retiring_at_us = now_us
            elif slot.last_seen_us - slot.retiring_at_us > _RETIRING_US:
                slot.mark_leaving(now_us=now_us)
                stopping.append(slot.worker)
        return stopping

    def _add(self, dedicated_to: Assignment | None, *, now_us: int) -> str:
        self._started += 1
        worker = f"w{self._started}"
        self._by_name[worker] = WorkerSlot(worker, dedicated_to, last_seen_us=now_us)
        return worker

    def remove_lost(
        self, slot: WorkerSlot, runs: set[Assignment], tokens: Mapping[str, int], *, now_us: int
    ) -> list[str]:
        """Remove and return the executions given to a worker that it does not report running.

        An execution that the worker has never reported gets a grace period, because its assignment
        may still be waiting for the process package to load.
        """
        assigned = list(slot.executions.items())
        lost = [
            execution
            for execution, assigned_us in assigned
            if (name := (execution, tokens[execution])) not in runs
            and (name in slot.reported or now_us - assigned_us > self._start_us)
        ]
        slot.reported &= runs
        for execution in lost:
            del slot.executions[execution]
        return lost

    def record_memory(self, worker: str, memory_bytes: int, *, now_us: int) -> bool:
        """Record a worker's memory usage; return True the first time it exceeds its limit."""
        slot = self._by_name.get(worker)
        if slot is None:
            return False
        slot.memory_bytes = max(slot.memory_bytes, memory_bytes)
        slot.resident_bytes = memory_bytes
        if slot.cause or not (memory_bytes > self.memory_max(slot) or self._exceeds_total(slot)):
            return False
        slot.cause = "memory"
        slot.kill_requested_at_us = now_us
        return True

    def _exceeds_total(self, slot: WorkerSlot) -> bool:
        """Return whether the shared workers use too much memory, and this one the most."""
        allowed = self._limits.all_workers_memory_bytes_max
        if not slot.is_shared:
            return False
        sizes = [one.resident_bytes for one in self if one.is_shared and not one.cause]
        return sum(sizes) > allowed and slot.resident_bytes == max(sizes)

    def memory_max(self, slot: WorkerSlot) -> int:
        """Return the worker's memory limit in bytes."""
        limits = self._limits
        if slot.is_shared:
            return limits.worker_memory_bytes_max
        return limits.own_worker_memory_bytes_max

    def unresponsive(self, *, now_us: int) -> Iterator[WorkerSlot]:
        """Yield the workers to kill because they are unresponsive or have failed to exit.

        Their executions would otherwise wait for them forever.
        """
        for slot in self:
            allowed_us = self._allowed_us if slot.ready else self._start_us
            failed_to_exit = slot.is_leaving and now_us - slot.leaving_at_us > allowed_us
            stall_us = self._limits.worker_stall_ms_max * 1000 if slot.may_stall else 0
            if failed_to_exit or now_us - slot.last_seen_us > allowed_us + stall_us:
                slot.cause = slot.cause or "silent"
                slot.kill_requested_at_us = slot.kill_requested_at_us or now_us
                slot.kill_requests += 1
                yield slot

    def is_kill_overdue(self, slot: WorkerSlot, *, now_us: int) -> bool:
        """Return whether the supervisor has ignored requests to kill the worker for too long."""
        # Count requests as well as time, because the supervisor could not act while the machine was
        # frozen. Nor can it kill a worker that it is still starting.
        allowed_us = self._allowed_us + (0 if slot.ready else self._start_us)
        return (
            slot.kill_requests >= _KILL_REQUESTS_MIN
            and now_us - slot.kill_requested_at_us > allowed_us
        )


def _load_key(slot: WorkerSlot) -> tuple[int, str]:
    return len(slot.executions), slot.worker
