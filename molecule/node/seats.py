"""Track a node's worker processes and decide which to start or kill.

This module is pure. `AgentCore` decides what the workers run.

Invariant: shared workers and dedicated (single-execution) workers have separate limits, and a
dedicated worker exits with its execution. No more workers start at once than there are processors.
"""

from collections import deque
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field

from molecule.config import Limits

_SILENT_LEASES = 2
"""The number of lease periods without a message after which a worker is killed."""
_END_ASKS = 5
"""The minimum number of ignored kill requests before the supervisor counts as stuck."""
_DIED_MAX = 64
"""The number of dead workers to remember, because their messages may arrive after their death."""
_START_BACKOFF_US = 200_000
_START_BACKOFF_MAX_US = 5_000_000

Assignment = tuple[str, int]
"""An execution ID and its fencing token."""


@dataclass(slots=True)
class Seat:
    """The state of one worker process, from the start request until its death."""

    worker: str
    alone_for: Assignment | None = None
    """The only assignment that a dedicated worker runs, or None for a shared worker."""
    ready: bool = False
    heard_at_us: int = 0
    """The time of the worker's last message, or of its start request until it is ready."""
    end_asked_at_us: int = 0
    end_asks: int = 0
    cause: str = ""
    """Why the agent had the worker killed (`memory` or `silent`), or empty if it did not."""
    is_leaving: bool = False
    """Whether the worker's execution has ended or been unassigned. It then gets no more work."""
    memory_bytes: int = 0
    """The highest memory usage observed."""
    leaving_at_us: int = 0
    executions: dict[str, int] = field(default_factory=dict)
    """The executions given to the worker, each with the time by the agent's clock."""
    seen: set[Assignment] = field(default_factory=set)
    """The assignments that the worker has reported as running."""

    def leave(self, *, now_us: int) -> None:
        """Mark the worker as exiting because its execution has ended."""
        self.is_leaving = True
        self.leaving_at_us = now_us

    @property
    def is_shared(self) -> bool:
        """Whether the worker accepts any execution, as opposed to being dedicated to one."""
        return self.alone_for is None


class Seats:
    """The worker slots of this node. Only `AgentCore` modifies them."""

    def __init__(
        self, *, shared_max: int, starting_max: int, lease_us: int, limits: Limits
    ) -> None:
        self._shared_max = shared_max
        self._starting_max = starting_max
        self._limits = limits
        self._allowed_us = lease_us * _SILENT_LEASES
        self._start_us = limits.worker_start_ms_max * 1000
        self._started = 0
        self._deaths_in_a_row = 0
        self._start_not_before_us = 0
        self._by_name: dict[str, Seat] = {}
        self._died: deque[str] = deque(maxlen=_DIED_MAX)

    def __iter__(self) -> Iterator[Seat]:
        return iter(self._by_name.values())

    def get(self, worker: str | None) -> Seat | None:
        """Return the slot of a worker that was requested and has not died, or None."""
        return self._by_name.get(worker) if worker is not None else None

    def has_shared(self, worker: str) -> bool:
        """Return whether `worker` is a shared worker, and so may be sent requests."""
        seat = self.get(worker)
        return seat is not None and seat.is_shared

    def ready(self, worker: str, *, now_us: int) -> Seat | None:
        """Mark a worker as ready and return its slot, or None if it has already died.

        The death may be reported before the stream opens. A new slot for that worker would stay
        silent and could never be killed.
        """
        if worker in self._died:
            return None
        seat = self._by_name.setdefault(worker, Seat(worker))
        seat.ready = True
        seat.heard_at_us = now_us
        return seat

    def heard(self, worker: str, *, now_us: int) -> Seat | None:
        """Record a message from a worker and return its slot, if it has one."""
        seat = self._by_name.get(worker)
        if seat is not None:
            seat.heard_at_us = now_us
            self._deaths_in_a_row = 0
        return seat

    def died(self, worker: str, *, now_us: int) -> Seat:
        """Remove a reaped worker. Repeated unexpected deaths delay the next start."""
        seat = self._by_name.pop(worker, None) or Seat(worker)
        self._died.append(worker)
        if seat.is_leaving:
            return seat
        self._deaths_in_a_row += 1
        delay = min(_START_BACKOFF_US * 2 ** min(self._deaths_in_a_row, 8), _START_BACKOFF_MAX_US)
        self._start_not_before_us = now_us + (0 if self._deaths_in_a_row == 1 else delay)
        return seat

    def choose(self, assignment: Assignment, *, alone: bool) -> Seat | None:
        """Return the assignment's dedicated worker or the least busy shared one, if ready."""
        if alone:
            own = (seat for seat in self if seat.ready and not seat.is_leaving)
            return next((seat for seat in own if seat.alone_for == assignment), None)
        shared = [seat for seat in self if seat.ready and seat.is_shared and not seat.cause]
        return min(shared, key=_busyness, default=None)

    def own(self, execution: str, token: int) -> Seat | None:
        """Return the dedicated worker of an assignment, whether or not it is ready."""
        return next((seat for seat in self if seat.alone_for == (execution, token)), None)

    def to_start(
        self, waiting_alone: Collection[Assignment], *, is_needed: bool, now_us: int
    ) -> list[str]:
        """Add and return the workers to start now: a shared one if needed, and dedicated ones."""
        if now_us < self._start_not_before_us:
            return []
        started: list[str] = []
        # Starting a worker occupies a processor, so more concurrent starts would only slow each one
        # down.
        starting = sum(not (seat.ready or seat.is_leaving) for seat in self)
        room = self._starting_max - starting
        if room > 0 and is_needed and sum(seat.is_shared for seat in self) < self._shared_max:
            started.append(self._add(None, now_us=now_us))
        own = {seat.alone_for for seat in self if not seat.is_shared}
        room = min(room - len(started), self._limits.own_workers_max - len(own))
        for assignment in waiting_alone:
            if room <= 0:
                break
            if assignment not in own:
                started.append(self._add(assignment, now_us=now_us))
                room -= 1
        return started

    def _add(self, alone_for: Assignment | None, *, now_us: int) -> str:
        self._started += 1
        worker = f"w{self._started}"
        self._by_name[worker] = Seat(worker, alone_for, heard_at_us=now_us)
        return worker

    def gone(
        self, seat: Seat, runs: set[Assignment], tokens: Mapping[str, int], *, now_us: int
    ) -> list[str]:
        """Remove and return the executions that are missing from a worker's full status.

        An execution that the worker has never reported gets a grace period, because it may still be
        queued behind its packages.
        """
        given = list(seat.executions.items())
        gone = [
            execution
            for execution, given_us in given
            if (name := (execution, tokens[execution])) not in runs
            and (name in seat.seen or now_us - given_us > self._start_us)
        ]
        seat.seen &= runs
        for execution in gone:
            del seat.executions[execution]
        return gone

    def measure(self, worker: str, memory_bytes: int, *, now_us: int) -> bool:
        """Record a worker's memory usage; return True the first time it exceeds its limit."""
        seat = self._by_name.get(worker)
        if seat is None:
            return False
        seat.memory_bytes = max(seat.memory_bytes, memory_bytes)
        if seat.cause or memory_bytes <= self.memory_max(seat):
            return False
        seat.cause = "memory"
        seat.end_asked_at_us = now_us
        return True

    def memory_max(self, seat: Seat) -> int:
        """Return the worker's memory limit in bytes."""
        limits = self._limits
        if seat.is_shared:
            return limits.worker_memory_bytes_max
        return limits.own_worker_memory_bytes_max

    def silent(self, *, now_us: int) -> Iterator[Seat]:
        """Yield the workers to kill because they are unresponsive or have failed to exit.

        Their executions would otherwise wait for them forever.
        """
        for seat in self:
            allowed_us = self._allowed_us if seat.ready else self._start_us
            stays = seat.is_leaving and now_us - seat.leaving_at_us > allowed_us
            if stays or now_us - seat.heard_at_us > allowed_us:
                seat.cause = seat.cause or "silent"
                seat.end_asked_at_us = seat.end_asked_at_us or now_us
                seat.end_asks += 1
                yield seat

    def outlives_its_end(self, seat: Seat, *, now_us: int) -> bool:
        """Return whether the supervisor has ignored requests to kill the worker for too long."""
        # Count requests as well as time, because the supervisor could not act while the machine was
        # frozen.
        return seat.end_asks >= _END_ASKS and now_us - seat.end_asked_at_us > self._allowed_us


def _busyness(seat: Seat) -> tuple[int, str]:
    return len(seat.executions), seat.worker
