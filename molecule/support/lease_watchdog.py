"""The watchdog: a small process that holds a worker's lease while a step blocks the worker.

It receives renewals as datagrams, and publishes the lease in shared memory. Its kernel timer sends
SIGKILL, which also ends a stopped process. The kernel then kills the worker, because the pipe
between them has closed. This module uses only the standard library.

Only a timer's own process can extend it, and a thread cannot do so while a library holds the
interpreter. That is why the watchdog is a separate process.

Invariant: the published lease never ends later than the timer.
"""

import ctypes
import mmap
import os
import select
import signal
import sys
from typing import Final

from molecule.support.boot_timer import BootTimer, boottime_us

LEASE_BYTES: Final = 8


def address(node_socket: object, worker: str) -> str:
    """Return the path of the socket on which a worker's watchdog receives renewals."""
    return f"{node_socket}.{worker}"


def encode(until_us: int) -> bytes:
    """Return the datagram that renews the lease."""
    return until_us.to_bytes(LEASE_BYTES)


def shared_lease(memory: int) -> ctypes.c_int64:
    """Map the end of the lease, given the descriptor of the shared memory."""
    return ctypes.c_int64.from_buffer(mmap.mmap(memory, LEASE_BYTES))


def main(renewals: int, memory: int, pipe: int) -> None:
    """Renew the lease until it expires or the worker exits. The arguments are descriptors.

    A byte on standard output confirms the start, and another the first renewal.
    """
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    timer, lease, events = BootTimer(signal.SIGKILL), shared_lease(memory), select.poll()
    timer.prepare()
    events.register(renewals, select.POLLIN)
    events.register(pipe, select.POLLERR)
    os.write(sys.stdout.fileno(), b"1")
    while pipe not in dict(events.poll()):
        until_us, now_us = int.from_bytes(os.read(renewals, LEASE_BYTES)), boottime_us()
        if 0 < lease.value <= now_us:
            return
        if until_us > max(lease.value, now_us):
            timer.set_until(until_us, now_us=now_us)
            is_first, lease.value = not lease.value, until_us
            if is_first:
                os.write(sys.stdout.fileno(), b"1")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
    os._exit(0)
