"""Start this worker's watchdog (`support/lease_watchdog.py`), and die when it dies."""

import contextlib
import os
import select
import signal
import socket
import subprocess
import sys
from pathlib import Path
from typing import Final

import molecule
from molecule.support import kernel_calls, lease_watchdog
from molecule.support.boot_timer import BootTimer, boottime_us

_FIRST_RENEWAL_MS: Final = 200
"""How long the first renewal waits for the watchdog, because the very first step may block."""


class Watchdog:
    """A running watchdog. Create it in the main thread. Raises `OSError` if it does not start."""

    def __init__(self, address: str) -> None:
        import fcntl  # Clients import this module, also on Windows.

        self._address = address
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        Path(address).unlink(missing_ok=True)
        self._socket.bind(address)
        self._recheck = BootTimer(signal.SIGRTMIN)
        self._recheck.prepare()
        signal.signal(signal.SIGRTMIN, self._check_lease)
        signal.siginterrupt(signal.SIGRTMIN, False)
        pipe = self._start()
        fcntl.fcntl(pipe, fcntl.F_SETOWN, os.getpid())
        fcntl.fcntl(pipe, fcntl.F_SETSIG, signal.SIGALRM)
        fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_ASYNC)

    @property
    def until_us(self) -> int:
        """The end of the lease that the watchdog enforces, or 0 before its first renewal."""
        return self._lease.value

    def renew(self, until_us: int) -> None:
        """Pass on a renewal, unless the node process has already done so."""
        if until_us > self.until_us:
            with contextlib.suppress(OSError):
                datagram = lease_watchdog.encode(until_us)
                self._socket.sendto(datagram, socket.MSG_DONTWAIT, self._address)
        if not self.until_us:
            confirmation = select.poll()
            confirmation.register(self._output)
            confirmation.poll(_FIRST_RENEWAL_MS)
        self._recheck.set_until(max(until_us, self.until_us), now_us=boottime_us())

    def _check_lease(self, *_: object) -> None:
        """Stop before any other Python code if the lease ended during a machine suspend.

        The watchdog is already doomed then, but this process may get a CPU first.
        """
        if self.until_us <= (now_us := boottime_us()):
            os.kill(os.getpid(), signal.SIGALRM)
        self._recheck.set_until(self.until_us, now_us=now_us)

    def _start(self) -> int:
        """Start the process, and return the pipe that closes when it exits."""
        memory, (pipe, its_end) = kernel_calls.memfd_create("lease"), os.pipe()
        os.ftruncate(memory, lease_watchdog.LEASE_BYTES)
        self._lease = lease_watchdog.shared_lease(memory)
        descriptors = (self._socket.fileno(), memory, its_end)
        try:
            self._process = subprocess.Popen(  # noqa: S603 - runs Molecule itself
                [sys.executable, "-S", "-m", lease_watchdog.__name__, *map(str, descriptors)],
                env=os.environ | {"PYTHONPATH": str(Path(molecule.__file__).parents[1])},
                pass_fds=descriptors,
                stdout=subprocess.PIPE,
                bufsize=0,
            )
        finally:
            os.close(its_end)
            os.close(memory)
        if not (self._process.stdout and self._process.stdout.read(1)):
            raise OSError(f"the watchdog exited with code {self._process.wait()}")
        self._output = self._process.stdout
        return pipe
