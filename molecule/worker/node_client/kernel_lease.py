"""Enforce the lease with a kernel timer, independently of the event loop and the GIL.

A one-shot timer is set to the end of the lease and extended by each renewal. SIGALRM keeps its
default action, so a process that slept past its lease dies before it executes anything, whether it
was stopped or its machine was suspended.

Invariant: the timer is armed before the first execution runs, and a lease is never shortened.
Neither `fork` nor `exec` inherits the timer, so the lease covers only this process.
"""

import contextlib
import ctypes
import errno
import os
import signal
import time
from collections.abc import Callable
from typing import Final

_PR_SET_PDEATHSIG: Final = 1
_TIMER_ABSTIME: Final = 1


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


def boottime_us() -> int:
    """Return the lease clock, which keeps running while the machine is suspended."""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000


class KernelTimer:
    """The one-shot timer interface of a lease.

    This base class never fires; simulations extend it.
    """

    def prepare(self) -> None:
        """Initialize the timer once at startup, regardless of inherited signal settings."""

    def set(self, seconds: float) -> None:
        """Fire after `seconds`, which must be positive, replacing any earlier setting."""

    def set_until(self, until_us: int, *, now_us: int) -> None:
        """Fire at `until_us` on the lease clock, replacing any earlier setting."""
        self.set((until_us - now_us) / 1_000_000)

    def fire(self) -> None:
        """Fire now."""


class _Timespec(ctypes.Structure):
    _fields_ = (("seconds", ctypes.c_long), ("nanoseconds", ctypes.c_long))


class _Itimerspec(ctypes.Structure):
    _fields_ = (("interval", _Timespec), ("first", _Timespec))


class BootTimer(KernelTimer):
    """A POSIX timer on the lease clock, which fires even while the process is stopped.

    `setitimer` is unsuitable because it pauses while the machine is suspended.
    """

    def prepare(self) -> None:
        """Create the timer. Raises `OSError` if the system does not support it."""
        signal.signal(signal.SIGALRM, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGALRM})
        library = _library_with("timer_settime")
        self._timer = ctypes.c_void_p()
        # Without a `sigevent` the timer sends SIGALRM, which avoids depending on that struct's
        # layout.
        if library.timer_create(time.CLOCK_BOOTTIME, None, ctypes.byref(self._timer)) != 0:
            raise _no_timer(ctypes.get_errno())
        self._settime = library.timer_settime

    def set_until(self, until_us: int, *, now_us: int) -> None:
        """Fire at `until_us`, or immediately if that time has passed."""
        del now_us
        seconds, rest_us = divmod(until_us, 1_000_000)
        setting = _Itimerspec(first=_Timespec(seconds, rest_us * 1_000))
        if self._settime(self._timer, _TIMER_ABSTIME, ctypes.byref(setting), None) != 0:
            raise _no_timer(ctypes.get_errno())

    def fire(self) -> None:
        """Send SIGALRM directly, so that it arrives before this call returns."""
        os.kill(os.getpid(), signal.SIGALRM)


def _library_with(function: str) -> ctypes.CDLL:
    """Return the library that has `function`: libc, or librt for glibc older than 2.34."""
    for name in (None, "librt.so.1"):
        with contextlib.suppress(OSError):
            library = ctypes.CDLL(name, use_errno=True)
            if hasattr(library, function):
                return library
    raise _no_timer(errno.ENOSYS)


def _no_timer(code: int) -> OSError:
    return OSError(
        code,
        "a worker needs a CLOCK_BOOTTIME timer to enforce its lease, but this system "
        f"does not provide one: {os.strerror(code)}",
    )


class Lease:
    """The time until which this process may run its assignments, changed only by `renew`."""

    def __init__(
        self, now_us: Callable[[], int] = boottime_us, timer: KernelTimer | None = None
    ) -> None:
        self._now_us = now_us
        self._timer = timer or BootTimer()
        self.until_us = 0

    @property
    def is_held(self) -> bool:
        """Whether the lease is still valid, which is checked immediately before every send."""
        return self._now_us() < self.until_us

    def arm(self) -> None:
        """Initialize the timer; call once at startup."""
        self._timer.prepare()

    def renew(self, until_us: int) -> None:
        """Extend the lease to `until_us`; an earlier time than the current one is ignored.

        An expired lease cannot be renewed: the process is killed, as if the timer had fired.
        """
        if until_us <= self.until_us:
            return
        now_us = self._now_us()
        if min(until_us, self.until_us or until_us) <= now_us:
            self._timer.fire()
        if until_us <= now_us:
            return
        self.until_us = until_us
        self._timer.set_until(until_us, now_us=now_us)

    def check(self) -> None:
        """Raise `Fenced` if the lease has expired."""
        if not self.is_held:
            raise Fenced


def resident_bytes() -> int:
    """Return the resident memory of this process."""
    with open("/proc/self/statm", encoding="ascii") as file:  # noqa: PTH123 - read four times a second
        return int(file.read().split()[1]) * _PAGE_BYTES


_PAGE_BYTES: Final = os.sysconf("SC_PAGE_SIZE")
