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

_FORK_TIMEOUT_S: Final = 60.0
"""The timeout of a fork request. It allows for importing Molecule on a heavily loaded machine."""
_NODE_VARIABLE_PREFIX: Final = "MOLECULE_"
"""The prefix of environment variables that are read when a node runs, rather than when Python
starts. They can therefore differ between the nodes forked from one server.
"""

_TITLE_PADDING: Final = " " * 1000
"""A padding argument that forked processes overwrite with their own title for `ps`."""


class ForkUnavailable(Exception):
    """Raised when no process was forked, so the caller must start the command itself."""


def start(command: Sequence[str], *, log: int, environ: Mapping[str, str]) -> int:
    """Fork a session leader that writes its output to the descriptor `log`, and return its PID.

    Raises `ForkUnavailable` if the command is not `python -m molecule.serve` or the server is gone.
    """
    # A preloaded library may read node-specific variables as soon as Python starts.
    if tuple(command[:3]) != (sys.executable, "-m", "molecule.serve") or "LD_PRELOAD" in environ:
        raise ForkUnavailable
    node_variables = {
        name: value for name, value in environ.items() if name.startswith(_NODE_VARIABLE_PREFIX)
    }
    shared = {name: value for name, value in environ.items() if name not in node_variables}
    try:
        request = {"program": command[2:], "environ": node_variables, "folder": os.getcwd()}  # noqa: PTH109
        return _shared_fork_server(tuple(sorted(shared.items()))).fork(request, log)
    except (OSError, ValueError, KeyError) as error:
        _shared_fork_server.cache_clear()
        raise ForkUnavailable from error


class _SharedForkServer:
    """A handle to a running shared fork server, which exits when this object is collected."""

    def __init__(self, environ: Mapping[str, str]) -> None:
        self._socket, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with theirs:
            process = subprocess.Popen(  # noqa: S603
                [sys.executable, "-m", "molecule.nursery", _TITLE_PADDING],
                env={**environ, "MOLECULE_FORK_FD": str(theirs.fileno())},
                pass_fds=(theirs.fileno(),),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
            )
        weakref.finalize(self, _stop_server, self._socket, process)

    def fork(self, request: Mapping[str, Any], log: int) -> int:
        """Fork a process and return its PID.

        If this raises `OSError`, `ValueError` or `KeyError`, no process was started.
        """
        ours, theirs = socket.socketpair()
        with ours:
            with theirs:
                handles = [theirs.fileno(), log]
                socket.send_fds(self._socket, [json.dumps(request).encode()], handles)
            ours.settimeout(_FORK_TIMEOUT_S)
            pid = int(json.loads(ours.recv(4096))["pid"])
            ours.send(b"\n")  # The child waits for this before it runs.
            return pid


def _stop_server(connection: socket.socket, process: subprocess.Popen[bytes]) -> None:
    connection.close()
    process.kill()
    process.wait()


@lru_cache(maxsize=1)
def _shared_fork_server(environ: tuple[tuple[str, str], ...]) -> _SharedForkServer:
    return _SharedForkServer(dict(environ))
