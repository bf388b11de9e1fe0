"""The shared fork server, which forks a supervisor and a fork server for each local node.

Without it, every node of `molecule up` would spend more than a CPU second importing the same
modules. The CLI (`cli/local/fork_client.py`) starts this process and sends requests over a socket.

Invariant: as in `fork_server.py`, this process is single-threaded and no process runs untracked.
"""

# First, to keep unneeded modules from loading.
from molecule.telemetry import lean  # noqa: F401

# isort: split
import json
import os
import signal
import socket
import sys
from typing import Any, Final

from molecule import forkserver
from molecule.forked import HANDED

_LOADED: Final = (
    "molecule.serve",
    "molecule.node",
    "molecule.gateway",
    "molecule.worker",
    "molecule.node.death_report",
)
_HANDLES: Final = 2


def main() -> int:
    """Serve fork requests until the socket closes. Each child becomes a supervisor."""
    # Nothing waits for the supervisors, so let the kernel reap them.
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    line = socket.socket(fileno=int(os.environ.pop("MOLECULE_FORK_FD")))
    for module in _LOADED:
        forkserver.load(module)
    while True:
        text, handles, _, _ = socket.recv_fds(
            line, forkserver.ASKED_BYTES, _HANDLES, socket.MSG_CMSG_CLOEXEC
        )
        if not text:
            return 0
        birth, log = socket.socket(fileno=handles[0]), handles[1]
        try:
            is_child = not os.fork()
        except OSError as error:
            forkserver.say(birth, errno=error.errno)
            is_child = False
        if is_child:
            line.close()
            _begin(json.loads(text), birth, log)
            return 0
        birth.close()
        os.close(log)


def _begin(told: dict[str, Any], birth: socket.socket, log: int) -> None:
    """Start a new session, then fork into a node's supervisor and its fork server."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    os.setsid()
    os.chdir(told["folder"])
    nothing = os.open(os.devnull, os.O_RDONLY)
    for handle, number in ((nothing, 0), (log, 1), (log, 2)):
        os.dup2(handle, number)
    os.close(nothing)
    os.close(log)
    forkserver.call_oneself("-m", *told["program"])
    forkserver.say(birth, pid=os.getpid())
    if not birth.recv(1):
        os._exit(1)  # The requester no longer waits for this process.
    birth.close()
    # The other variables are inherited, including those that libraries read at import time.
    os.environ.update(told["environ"])
    module, *words = told["program"]
    supervisor = os.getpid()
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    try:
        server = os.fork()
    except OSError:  # At the process limit. The supervisor starts a fork server later.
        forkserver.become(forkserver.Asked((module, *words), {}))
        return
    if server:
        theirs.close()
        handed = {HANDED: f"{server} {ours.detach()}"}
        forkserver.become(forkserver.Asked((module, *words), handed))
        return
    ours.close()
    forkserver.call_oneself("-m", "molecule.forkserver", *words)
    forkserver.run(theirs, supervisor)


if __name__ == "__main__":
    sys.exit(main())
