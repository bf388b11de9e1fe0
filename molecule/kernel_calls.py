"""Fallbacks for system calls that some Python builds lack although the kernel has them.

Portable Python builds, such as those of conda and uv, are compiled for old Linux systems.

Invariant: each function behaves like its standard library namesake and raises the same errors.
"""

import ctypes
import os
import signal
from typing import Final

_LIBC: Final = ctypes.CDLL(None, use_errno=True)
# System calls added since Linux 5.1 have the same number on every architecture.
_PIDFD_SEND_SIGNAL: Final = 424
_PIDFD_OPEN: Final = 434
_CLOSE_ON_EXEC: Final = 1


def pidfd_open(pid: int) -> int:
    """Return a file descriptor that refers to a process, like `os.pidfd_open`."""
    if hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    return _checked(_LIBC.syscall(_PIDFD_OPEN, pid, 0))


def pidfd_send_signal(process: int, number: signal.Signals) -> None:
    """Send a signal through a process descriptor, like `signal.pidfd_send_signal`."""
    if hasattr(signal, "pidfd_send_signal"):
        signal.pidfd_send_signal(process, number)
    else:
        _checked(_LIBC.syscall(_PIDFD_SEND_SIGNAL, process, int(number), None, 0))


def memfd_create(name: str) -> int:
    """Return the descriptor of an anonymous in-memory file, like `os.memfd_create`."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    return _checked(_LIBC.memfd_create(name.encode(), _CLOSE_ON_EXEC))


def _checked(result: int) -> int:
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
