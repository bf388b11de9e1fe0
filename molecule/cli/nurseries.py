"""Start the supervisors of local nodes through a shared fork server that has preloaded Molecule.

The server runs until this process exits or a node needs different environment variables.

Invariant: a supervisor starts running only after this process has received its PID.
"""

import json
import os
import socket
import subprocess
import sys
import weakref
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

_BORN_S: Final = 60.0
"""Long enough to import everything on a heavily loaded machine."""
_OWN: Final = "MOLECULE_"
"""Prefix of the variables that are read when a node runs, rather than when Python starts."""

_ROOM: Final = " " * 1000
"""A padding argument that forked processes overwrite with their own title for `ps`."""


class NoNursery(Exception):
    """Raised when no process was forked, so the caller must start the command itself."""


def start(command: Sequence[str], *, log: int, environ: Mapping[str, str]) -> int:
    """Fork a session leader that writes its output to the descriptor `log`, and return its PID.

    Raises `ForkUnavailable` if the command is not `python -m molecule.serve` or the server is gone.
    """
    # A preloaded library may read node-specific variables as soon as Python starts.
    if tuple(command[:3]) != (sys.executable, "-m", "molecule.serve") or "LD_PRELOAD" in environ:
        raise NoNursery
    own = {name: value for name, value in environ.items() if name.startswith(_OWN)}
    shared = {name: value for name, value in environ.items() if name not in own}
    try:
        told = {"program": command[2:], "environ": own, "folder": os.getcwd()}  # noqa: PTH109
        return _nursery(tuple(sorted(shared.items()))).fork(told, log)
    except (OSError, ValueError, KeyError) as error:
        _nursery.cache_clear()
        raise NoNursery from error


class _Nursery:
    """A handle to a running shared fork server, which exits when this object is collected."""

    def __init__(self, environ: Mapping[str, str]) -> None:
        self._line, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with theirs:
            process = subprocess.Popen(  # noqa: S603
                [sys.executable, "-m", "molecule.nursery", _ROOM],
                env={**environ, "MOLECULE_FORK_FD": str(theirs.fileno())},
                pass_fds=(theirs.fileno(),),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
            )
        weakref.finalize(self, _end, self._line, process)

    def fork(self, told: Mapping[str, Any], log: int) -> int:
        """Fork a process and return its PID.

        If this raises `OSError`, `ValueError` or `KeyError`, no process was started.
        """
        ours, theirs = socket.socketpair()
        with ours:
            with theirs:
                handles = [theirs.fileno(), log]
                socket.send_fds(self._line, [json.dumps(told).encode()], handles)
            ours.settimeout(_BORN_S)
            number = int(json.loads(ours.recv(4096))["pid"])
            ours.send(b"\n")  # The child waits for this before it runs.
            return number


def _end(line: socket.socket, process: subprocess.Popen[bytes]) -> None:
    line.close()
    process.kill()
    process.wait()


@lru_cache(maxsize=1)
def _nursery(environ: tuple[tuple[str, str], ...]) -> _Nursery:
    return _Nursery(dict(environ))
