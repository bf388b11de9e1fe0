"""System calls that some or all Python builds lack although the kernel has them.

Portable Python builds, such as those of conda and uv, are compiled for old Linux systems.

Invariant: a function with a standard library namesake behaves like it and raises the same errors.
"""

import contextlib
import ctypes
import os
import signal
import struct
import sys
from functools import cache
from pathlib import Path
from typing import Final

# System calls added since Linux 5.1 have the same number on every architecture.
_PIDFD_SEND_SIGNAL: Final = 424
_PIDFD_OPEN: Final = 434
_CLOSE_ON_EXEC: Final = 1
_SCHED_SETATTR: Final = {"x86_64": 314, "aarch64": 274}
_SCHED_ATTR: Final = struct.Struct("IIQiIQQQ")
"""Size, policy, flags, nice value, priority, runtime (the slice in ns), deadline and period."""
_AT_FDCWD: Final = -100
_STATX_BTIME: Final = 0x800
_STATX: Final = struct.Struct("I76xqI164x")
"""The mask of the fields that are filled, and the seconds and nanoseconds of the creation time."""


def pidfd_open(pid: int) -> int:
    """Return a file descriptor that refers to a process, like `os.pidfd_open`."""
    if hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    return _checked(_libc().syscall(_PIDFD_OPEN, pid, 0))


def pidfd_send_signal(process: int, number: signal.Signals) -> None:
    """Send a signal through a process descriptor, like `signal.pidfd_send_signal`."""
    if hasattr(signal, "pidfd_send_signal"):
        signal.pidfd_send_signal(process, number)
    else:
        _checked(_libc().syscall(_PIDFD_SEND_SIGNAL, process, int(number), None, 0))


def memfd_create(name: str) -> int:
    """Return the descriptor of an anonymous in-memory file, like `os.memfd_create`."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    return _checked(_libc().memfd_create(name.encode(), _CLOSE_ON_EXEC))


def creation_time_ns(path: Path) -> int:
    """Return when a file was created, or 0 if the system does not tell."""
    result = ctypes.create_string_buffer(_STATX.size)
    statx = getattr(_libc(), "statx", None)
    if statx is None or statx(_AT_FDCWD, os.fsencode(path), 0, _STATX_BTIME, result) != 0:
        return 0
    mask, seconds, nanoseconds = _STATX.unpack(result.raw)
    return int(seconds * 10**9 + nanoseconds) if mask & _STATX_BTIME else 0


def release_free_memory() -> None:
    """Return the free pages of every thread's heap to the system, if the C library is glibc."""
    if sys.platform == "linux" and hasattr(_libc(), "malloc_trim"):
        _libc().malloc_trim(ctypes.c_size_t(0))


def use_batch_scheduling(slice_ms: int) -> None:
    """Make this thread, and those that it starts, wait for a CPU instead of preempting others.

    A node's processes wake each other constantly. If they outnumber the cores, each wake-up would
    interrupt the sender, evict its code from the CPU's caches, and make the batches small. Linux
    honours the slice from version 6.12. Nothing changes if `slice_ms` is 0, if an operator has
    chosen another policy, or if the kernel refuses.
    """
    with contextlib.suppress(OSError):
        if not slice_ms or os.sched_getscheduler(0) != os.SCHED_OTHER:
            return
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
        number = _SCHED_SETATTR.get(os.uname().machine)
        if number is not None and ctypes.sizeof(ctypes.c_void_p) == ctypes.sizeof(ctypes.c_int64):
            nice, slice_ns = os.nice(0), slice_ms * 1_000_000
            fields = _SCHED_ATTR.pack(_SCHED_ATTR.size, os.SCHED_BATCH, 0, nice, 0, slice_ns, 0, 0)
            _checked(_libc().syscall(number, 0, fields, 0))


@cache
def _libc() -> ctypes.CDLL:
    # Clients import this module, also on Windows, where this call fails.
    return ctypes.CDLL(None, use_errno=True)


def _checked(result: int) -> int:
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
