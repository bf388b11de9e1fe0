"""The shared fork server, which forks a supervisor and a fork server for each local node.

Without it, every node of `molecule up` would spend more than a CPU second importing the same
modules. The CLI (`cli/local/fork_server_client.py`) starts this process and sends requests over a
socket.

Invariant: as in `fork_server.py`, this process is single-threaded and no process runs untracked.
"""

# First, to keep unneeded modules from loading.
from molecule.telemetry import startup_tuning  # noqa: F401

# isort: split
import json
import os
import signal
import socket
from typing import Any, Final

from molecule.supervisor import fork_server
from molecule.supervisor.child_starter import FORK_SERVER_VARIABLE

_PRELOADED_MODULES: Final = (
    "molecule.serve",
    "molecule.node",
    "molecule.gateway",
    "molecule.worker",
    "molecule.node.death_report",
)
_DESCRIPTORS_MAX: Final = 2


def main() -> int:
    """Serve fork requests until the socket closes. Each child becomes a supervisor."""
    # Nothing waits for the supervisors, so let the kernel reap them.
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    connection = socket.socket(fileno=int(os.environ.pop("MOLECULE_FORK_FD")))
    for module in _PRELOADED_MODULES:
        fork_server.preload(module)
    while True:
        text, handles, _, _ = socket.recv_fds(
            connection, fork_server.REQUEST_BYTES_MAX, _DESCRIPTORS_MAX, socket.MSG_CMSG_CLOEXEC
        )
        if not text:
            return 0
        reply_socket, log = socket.socket(fileno=handles[0]), handles[1]
        try:
            is_child = not os.fork()
        except OSError as error:
            fork_server.send_reply(reply_socket, errno=error.errno)
            is_child = False
        if is_child:
            connection.close()
            _start_node(json.loads(text), reply_socket, log)
            return 0
        reply_socket.close()
        os.close(log)


def _start_node(request: dict[str, Any], reply_socket: socket.socket, log: int) -> None:
    """Start a new session, then fork into a node's supervisor and its fork server."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    os.setsid()
    os.chdir(request["folder"])
    devnull = os.open(os.devnull, os.O_RDONLY)
    for handle, number in ((devnull, 0), (log, 1), (log, 2)):
        os.dup2(handle, number)
    os.close(devnull)
    os.close(log)
    fork_server.set_process_title("-m", *request["program"])
    fork_server.send_reply(reply_socket, pid=os.getpid())
    if not reply_socket.recv(1):
        os._exit(1)  # The requester no longer waits for this process.
    reply_socket.close()
    # The other variables are inherited, including those that libraries read at import time.
    os.environ.update(request["environ"])
    module, *arguments = request["program"]
    supervisor = os.getpid()
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    try:
        server = os.fork()
    except OSError:  # At the process limit. The supervisor starts a fork server later.
        fork_server.run_as_main(fork_server.ForkRequest((module, *arguments), {}))
        return
    if server:
        theirs.close()
        server_environ = {FORK_SERVER_VARIABLE: f"{server} {ours.detach()}"}
        fork_server.run_as_main(fork_server.ForkRequest((module, *arguments), server_environ))
        return
    ours.close()
    fork_server.set_process_title("-m", "molecule.forkserver", *arguments)
    fork_server.run(theirs, supervisor)
