"""Enforce the lease with a kernel timer, independently of the event loop and the GIL.

A one-shot timer is set to the end of the lease and extended by each renewal. SIGALRM keeps its
default action, so a process that slept past its lease dies before it executes anything, whether it
was stopped or its machine was suspended.

With a watchdog, the watchdog's timer enforces the lease, so that a blocked event loop need not
renew it. This process's timer then limits how long the loop may be blocked.

Invariant: the timer is armed before the first execution runs, and a lease is never shortened.
Neither `fork` nor `exec` inherits the timer, so the lease covers only this process.
"""

import ctypes
import mmap
import os
import signal
from collections.abc import Callable
from typing import Final

from molecule.support.boot_timer import BootTimer, KernelTimer, boottime_us
from molecule.worker.node_client.watchdog_client import Watchdog

__all__ = ["Fenced", "KernelTimer", "Lease", "boottime_us", "die_with_parent", "resident_bytes"]

_PR_SET_PDEATHSIG: Final = 1


class Fenced(BaseException):
    """The lease or fencing token is no longer valid, so nothing more may be sent.

    This is not an `Exception`, so that a component that catches everything cannot swallow it.
    """


def die_with_parent(parent: int) -> None:
    """Have the kernel kill this process when its parent exits, or now if it already has."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "cannot set the parent-death signal")
    # The parent may have exited before the call above took effect.
    if os.getppid() != parent:
        os.kill(os.getpid(), signal.SIGKILL)


class Lease:
    """The time until which this process may run its assignments, changed only by `renew`."""

    def __init__(
        self, now_us: Callable[[], int] = boottime_us, timer: KernelTimer | None = None
    ) -> None:
        self._now_us = now_us
        self._timer = timer or BootTimer()
        self.until_us = 0
        self._watchdog: Watchdog | None = None
        self._stall_us = 0
        self._fires_at_us = 0
        self._request_deadlines: dict[object, int] = {}

    @property
    def is_held(self) -> bool:
        """Whether the lease is still valid, which is checked immediately before every send."""
        return self._now_us() < max(self.until_us, self._watched_until_us)

    @property
    def _watched_until_us(self) -> int:
        return self._watchdog.until_us if self._watchdog else 0

    def arm(self) -> None:
        """Initialize the timer; call once at startup."""
        self._timer.prepare()

    def allow_stalls(self, watchdog: Watchdog, *, stall_us: int) -> None:
        """Let the event loop be blocked for `stall_us` beyond the last renewal that it has read."""
        self._watchdog, self._stall_us = watchdog, stall_us

    def begin_request(self, request: object, *, deadline_us: int) -> None:
        """Allow no stall beyond the time after which the cluster takes a request to be over.

        The request may be unsent when the loop blocks, and must not race with its verification.
        """
        self._request_deadlines[request] = deadline_us
        if max(deadline_us, self.until_us) < self._fires_at_us:
            self._set_timer(self._now_us())

    def end_request(self, request: object) -> None:
        """Drop the deadline of `begin_request`, if any, from the next renewal on."""
        self._request_deadlines.pop(request, None)

    def renew(self, until_us: int) -> None:
        """Extend the lease to `until_us`; an earlier time than the current one is ignored.

        An expired lease cannot be renewed: the process is killed, as if the timer had fired.
        """
        # After a stall, the renewals that are waiting in the stream have expired.
        until_us = max(until_us, self._watched_until_us)
        if until_us <= self.until_us:
            return
        now_us = self._now_us()
        if max(self.until_us or until_us, self._watched_until_us) <= now_us:
            self._timer.fire()
        if until_us <= now_us:
            return
        self.until_us = until_us
        if self._watchdog is not None:
            self._watchdog.renew(until_us)
        self._set_timer(now_us)

    def _set_timer(self, now_us: int) -> None:
        stall_us = self._stall_us if self._watched_until_us else 0
        stall_end_us = min((self.until_us + stall_us, *self._request_deadlines.values()))
        self._fires_at_us = max(self.until_us, stall_end_us)
        self._timer.set_until(self._fires_at_us, now_us=now_us)

    def check(self) -> None:
        """Raise `Fenced` if the lease has expired."""
        if not self.is_held:
            raise Fenced


def resident_bytes() -> int:
    """Return the resident memory of this process."""
    with open("/proc/self/statm", encoding="ascii") as file:  # noqa: PTH123 - read four times a second
        return int(file.read().split()[1]) * mmap.PAGESIZE
