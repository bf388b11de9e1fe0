"""Kernel timers on the lease clock. This module uses only the standard library."""

import contextlib
import ctypes
import errno
import os
import signal
import time
from typing import Final

_TIMER_ABSTIME: Final = 1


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


class _SignalEvent(ctypes.Structure):
    """A `sigevent`. Its other fields stay 0, which selects notification by a signal."""

    _fields_ = (("value", ctypes.c_void_p), ("signal", ctypes.c_int), ("rest", ctypes.c_int * 14))


class BootTimer(KernelTimer):
    """A POSIX timer on the lease clock, which fires even while the process is stopped.

    `setitimer` is unsuitable because it pauses while the machine is suspended.
    """

    def __init__(self, signal_number: int | None = None) -> None:
        self._signal = signal_number or signal.SIGALRM

    def prepare(self) -> None:
        """Create the timer. Raises `OSError` if the system does not support it."""
        if self._signal != signal.SIGKILL:
            signal.signal(self._signal, signal.SIG_DFL)
            signal.pthread_sigmask(signal.SIG_UNBLOCK, {self._signal})
        library = _library_with("timer_settime")
        self._timer = ctypes.c_void_p()
        event = ctypes.byref(_SignalEvent(signal=self._signal))
        if library.timer_create(time.CLOCK_BOOTTIME, event, ctypes.byref(self._timer)) != 0:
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
        """Send the signal directly, so that it arrives before this call returns."""
        os.kill(os.getpid(), self._signal)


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
