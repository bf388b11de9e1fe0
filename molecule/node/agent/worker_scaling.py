"""Decide how many shared workers a node needs for each workload, and which one gets an execution.

This module is pure. It gets the available workers, oldest first. The first interactive worker runs
the triggers, and stays.

The node starts another worker when the existing ones use three quarters of a core each. One core
stays free for interactive work while callers use the node.

Invariant: an execution waits for a worker only if that worker is starting or can be started.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from molecule.model.runtime.workloads import Workload
from molecule.node.agent.worker_slot import WorkerSlot

_KINDS: Final = (Workload.INTERACTIVE, Workload.LOAD, Workload.BACKGROUND)
_WORKERS_MAX: Final = 64
_FREE_BYTES_PER_START: Final = 384 * 1024 * 1024
_CALLERS_RECENT_US: Final = 10_000_000
_BESIDE_CALLERS_MAX: Final = 8
"""While callers use an interactive worker, it takes background work up to this many executions."""
_SEPARATE_LOADS_MAX: Final = 4
"""A running load cannot move, so this many get a worker each before their CPU use is known."""
_SURPLUS_SHARE: Final = 0.5
"""A worker is surplus if the others of its workload would each use less of a core without it."""

_Workers = Sequence[WorkerSlot]


class WorkerScaler:
    """The policy of a node without a fixed number of workers."""

    def __init__(self, *, cpus: int, idle_us: int) -> None:
        self._cpus = cpus
        self._idle_us = idle_us
        self.free_bytes = 0
        """The memory that the node can still use, as last sampled."""
        self.can_start = True
        """False while workers fail to start."""
        self._callers_until_us = 0
        self._needed_at_us: dict[Workload, int] = {}

    def record_caller(self, *, now_us: int) -> None:
        """Note that a caller is waiting for work on this node."""
        self._callers_until_us = now_us + _CALLERS_RECENT_US

    def choose(self, workers: _Workers, workload: Workload) -> WorkerSlot | None:
        """Return the worker for an execution, or None if it should wait for a new one."""
        ready = [one for one in workers if one.ready]
        interactive = _of(ready, Workload.INTERACTIVE)
        if workload is Workload.PINNED:
            return next(iter(interactive), None)
        own = _of(ready, workload)
        best = min(own or interactive, key=_load, default=None)
        if best is None:
            return None
        if best.is_stalled:
            wants_new = True
        elif workload is Workload.LOAD:
            is_occupied = bool(best.executions) and len(own) < _SEPARATE_LOADS_MAX
            wants_new = not own or is_occupied or best.is_busy
        else:
            is_crowded = len(best.executions) >= _BESIDE_CALLERS_MAX
            wants_new = not own and is_crowded and self._callers_until_us > 0
        is_starting = len(_of(workers, workload)) > len(own)
        if wants_new and self.can_start and (is_starting or self._has_room(workers, workload)):
            return None
        return best

    def to_start(
        self, workers: _Workers, waiting: Collection[Workload], *, is_needed: bool
    ) -> Workload | None:
        """Return the workload of the next worker to start, given those of the waiting work."""
        interactive = _of(workers, Workload.INTERACTIVE)
        if not interactive:
            return Workload.INTERACTIVE if is_needed else None
        for kind in _KINDS:
            own = _of(workers, kind)
            if not all(one.ready for one in own):
                continue
            is_awaited = kind in waiting and (kind is Workload.LOAD or interactive[0].ready)
            if (is_awaited or self._is_overloaded(workers, kind)) and self._has_room(workers, kind):
                return kind
        return None

    def surplus(self, workers: _Workers, *, now_us: int) -> Iterator[WorkerSlot]:
        """Yield the workers that have not been needed for a while. Call this periodically."""
        if now_us > self._callers_until_us:
            self._callers_until_us = 0
        for kind in _KINDS:
            own = _of(workers, kind)
            removable = own[1:] if kind is Workload.INTERACTIVE else own
            if not removable or _needs_all(own):
                self._needed_at_us[kind] = now_us
            elif now_us - self._needed_at_us.setdefault(kind, now_us) > self._idle_us:
                idle = [one for one in removable if not one.executions]
                is_used = len(own) == 1 and now_us - own[0].assigned_at_us < self._idle_us
                yield from () if is_used else idle[-1:]

    def _is_overloaded(self, workers: _Workers, kind: Workload) -> bool:
        """Return whether later work would gain from another worker."""
        if kind is Workload.LOAD:
            return False
        own = _of(workers, kind) or _of(workers, Workload.INTERACTIVE)
        if kind is Workload.INTERACTIVE:
            return self._callers_until_us > 0 and all(one.is_busy for one in own)
        return all(one.is_busy and len(one.executions) > 1 for one in own)

    def _has_room(self, workers: _Workers, kind: Workload) -> bool:
        starts = 1 + sum(not one.ready for one in workers)
        if self.free_bytes < starts * _FREE_BYTES_PER_START or len(workers) >= _WORKERS_MAX:
            return False
        own = _of(workers, kind)
        if all(one.is_stalled for one in own):
            return len(own) <= self._cpus
        if any(one.waits_for_cpu for one in own):
            return False
        leaves_core = kind is not Workload.INTERACTIVE and self._callers_until_us > 0
        others = sum(one.is_busy for one in workers if one.workload is not kind)
        return len(own) + max(others, leaves_core) < self._cpus


def _of(workers: _Workers, workload: Workload) -> list[WorkerSlot]:
    return [one for one in workers if one.workload is workload]


def _load(worker: WorkerSlot) -> tuple[bool, int]:
    return worker.is_stalled, len(worker.executions)


def _needs_all(workers: _Workers) -> bool:
    if any(one.is_stalled or not one.ready for one in workers):
        return True
    if len(workers) == 1 or workers[0].workload is Workload.LOAD:
        return all(one.executions for one in workers)
    return sum(one.cpu_share for one in workers) > _SURPLUS_SHARE * (len(workers) - 1)
