"""The agent's record of one worker process."""

from dataclasses import dataclass, field
from typing import Final

from molecule.model.runtime.workloads import Workload
from molecule.wire.v1 import worker_pb2 as w

_CPU_WINDOW_US: Final = 1_000_000
_BUSY_SHARE: Final = 0.75
_STALLED_TICKS: Final = 4
_STALLED_US: Final = 1_000_000

Assignment = tuple[str, int]
"""An execution ID and its fencing token."""


@dataclass(slots=True)
class WorkerSlot:
    """The state of one worker process, from the start request until its death."""

    worker: str
    dedicated_to: Assignment | None = None
    """The only assignment that a dedicated worker runs, or None for a shared worker."""
    ready: bool = False
    last_seen_us: int = 0
    """The time of the worker's last message, or of its start request until it is ready."""
    kill_requested_at_us: int = 0
    kill_requests: int = 0
    cause: str = ""
    """Why the agent had the worker killed (`memory` or `silent`), or empty if it did not."""
    is_leaving: bool = False
    """Whether the worker's execution has ended or been unassigned. It then gets no more work."""
    is_drain_overdue: bool = False
    """Whether the agent had the worker killed at the deadline of a drain."""
    memory_bytes: int = 0
    """The highest memory usage observed."""
    leaving_at_us: int = 0
    executions: dict[str, int] = field(default_factory=dict)
    """The time at which each execution was given to the worker, by the agent's clock."""
    reported: set[Assignment] = field(default_factory=set)
    """The assignments that the worker has reported as running."""
    sessions: w.SessionReport | None = None
    suspected: tuple[str, ...] = ()
    """The connections that the worker currently fails to reach."""
    workload: Workload = Workload.INTERACTIVE
    resident_bytes: int = 0
    cpu_share: float = 0.0
    """The part of one core that the worker has recently used."""
    cpu_sample: tuple[int, int] | None = None
    """The start of the current measurement, and the worker's CPU time then."""
    assigned_at_us: int = 0
    """When the worker last got an execution."""
    requests: int = 0
    silent_ticks: int = 0
    is_stalled: bool = False
    """Whether the worker's reports are overdue, as when a step blocks its event loop."""
    waits_for_cpu: bool = False
    may_stall: bool = False
    """Whether the node renews the lease at the worker's watchdog. A stopped worker is not busy."""
    has_stale_work: bool = False
    """Whether it may still run work of an earlier incarnation, and so must read its renewals."""
    retiring_at_us: int = 0
    """When the worker became surplus and stopped getting work, or 0."""

    @property
    def is_available(self) -> bool:
        """Whether the worker is shared and takes work, or will once it is ready."""
        return self.is_shared and not (self.cause or self.is_leaving or self.retiring_at_us)

    @property
    def is_busy(self) -> bool:
        """Whether more work would have to wait in this worker."""
        return self.is_stalled or self.cpu_share >= _BUSY_SHARE

    def mark_alive(self, *, now_us: int) -> None:
        """Record a report of the worker."""
        self.last_seen_us, self.silent_ticks, self.is_stalled = now_us, 0, False

    def tick(self, *, now_us: int) -> None:
        """Detect a stall. Ticks count too, because the node process may have been the one."""
        self.silent_ticks += self.ready
        is_overdue = now_us - self.last_seen_us > _STALLED_US
        # Another worker would make a lack of CPU time worse.
        self.is_stalled = (
            is_overdue and self.silent_ticks >= _STALLED_TICKS and not self.waits_for_cpu
        )

    def record_cpu(self, cpu_us: int, *, now_us: int) -> None:
        """Update `cpu_share` from the worker's total CPU time."""
        since_us, before_us = self.cpu_sample = self.cpu_sample or (now_us, cpu_us)
        if now_us - since_us >= _CPU_WINDOW_US:
            self.cpu_share = (cpu_us - before_us) / (now_us - since_us)
            self.cpu_sample = now_us, cpu_us

    def mark_leaving(self, *, now_us: int) -> None:
        """Mark the worker as exiting because its execution has ended."""
        self.is_leaving = True
        self.leaving_at_us = now_us

    @property
    def is_shared(self) -> bool:
        """Whether the worker accepts any execution, as opposed to being dedicated to one."""
        return self.dedicated_to is None
