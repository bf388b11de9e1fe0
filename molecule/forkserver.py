"""A node's fork server: imports the modules of the node's processes once, then forks them.

The supervisor (`child_starter.py`) starts this process and sends it fork requests over a socket.

Invariant: this process is single-threaded and only imports libraries without using them, because a
fork copies every lock in its current state. A forked process becomes a child of the supervisor and
runs only after the supervisor confirms it, so no process runs untracked.
"""

# First, to keep unneeded modules from loading.
from molecule.telemetry import lean  # noqa: F401

# isort: split
import contextlib
import ctypes
import gc
import importlib
import importlib.util
import json
import os
import select
import signal
import socket
import sys
from collections import deque
from dataclasses import dataclass
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import CodeType
from typing import Any, Final

from molecule import kernel_calls
from molecule.worker import kernel

ASKED_BYTES: Final = 262_144
"""Receive buffer size, larger than any message that the socket can carry."""
_HANDLES: Final = 8

_DEFAULTS: Final[dict[signal.Signals, Any]] = {
    signal.SIGINT: signal.default_int_handler,
    signal.SIGTERM: signal.SIG_DFL,
}
"""Python's default handlers for the signals that this process ignores."""

_ROOTS: Final = {
    "molecule.node": "molecule.node.__main__",
    "molecule.worker": "molecule.worker.__main__",
}
"""The module that `python -m` runs for each package."""


@dataclass(frozen=True, slots=True)
class Asked:
    """A request to fork one process."""

    program: tuple[str, ...]
    """The module to run, followed by its arguments."""
    environ: dict[str, str]
    """Variables to set in addition to the fork server's environment."""


def main() -> int:
    """Serve fork requests until the socket closes. Each child runs the module it was forked for."""
    line = socket.socket(fileno=int(os.environ.pop("MOLECULE_FORK_FD")))
    run(line, int(os.environ["MOLECULE_SUPERVISOR_PID"]))
    return 0


def run(line: socket.socket, supervisor: int) -> None:
    """Serve fork requests on `connection`. The caller must be a child of the supervisor."""
    kernel.die_with_parent(supervisor)
    # Ctrl-C and `systemctl stop` signal every process of a node. Ignore them: the supervisor still
    # needs this process to fork the death reporter, and stops it last.
    for number in _DEFAULTS:
        signal.signal(number, signal.SIG_IGN)
    with line:
        asked = _serve(line, supervisor)
    if asked is not None:
        become(asked)


def _serve(line: socket.socket, supervisor: int) -> Asked | None:
    """Return the request in each forked child, or None in the server once the socket closes."""
    while True:
        text, handles, _, _ = socket.recv_fds(line, ASKED_BYTES, _HANDLES, socket.MSG_CMSG_CLOEXEC)
        if not text:
            return None
        told = json.loads(text)
        hands = {name: str(handle) for name, handle in zip(told["hands"], handles[1:], strict=True)}
        asked = Asked(tuple(told["program"]), told["environ"] | hands)
        load(asked.program[0])
        birth = socket.socket(fileno=handles[0])
        if _fork(birth, supervisor):
            return asked
        birth.close()
        for handle in handles[1:]:
            os.close(handle)


def load(module: str) -> None:
    """Preload the code that `python -m MODULE` runs, and everything that it imports."""
    root = _ROOTS.get(module, module)
    if root in _loaded:
        return
    spec: Any = importlib.import_module(root).__spec__
    if module == "molecule.worker":
        # A worker discovers its components at run time, so import them now.
        deque(importlib.import_module("molecule.component.registry").modules(), maxlen=0)
    # The child runs it as `__main__`, so the module would otherwise be loaded twice.
    del sys.modules[root]
    _loaded[root] = spec, spec.loader.get_code(root)
    # Exempt these objects from garbage collection, which would copy all their pages in each child.
    gc.freeze()


_loaded: dict[str, tuple[ModuleSpec, CodeType]] = {}
"""Preloaded code by module name. It is cached because an upgrade may replace the file on disk."""


def _fork(birth: socket.socket, supervisor: int) -> bool:
    """Fork a process. Return True in the child once the supervisor lets it run, else False.

    This is a double fork. The intermediate process exits at once, so the supervisor, as subreaper,
    becomes the parent.
    """
    try:
        between = os.fork()
    except OSError as error:
        say(birth, errno=error.errno)
        return False
    if between:
        os.waitpid(between, 0)
        return False
    between = os.getpid()
    try:
        if os.fork():
            os._exit(0)
    except OSError as error:
        say(birth, errno=error.errno)
        os._exit(1)
    _await_end(between)
    if os.getppid() != supervisor:
        os._exit(1)
    # Restore SIGTERM before sending the PID, so that an early signal is not ignored.
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    say(birth, pid=os.getpid())
    if not birth.recv(1):
        os._exit(1)  # The supervisor no longer waits for this process.
    birth.close()
    return True


def _await_end(process: int) -> None:
    """Wait for a non-child process to exit, by which time its children have been reparented."""
    with contextlib.suppress(ProcessLookupError):
        handle = kernel_calls.pidfd_open(process)
        select.select([handle], [], [])
        os.close(handle)


def say(birth: socket.socket, **told: Any) -> None:
    """Send the requester the new process's PID, or the error number if the fork failed."""
    try:
        birth.sendall(json.dumps(told).encode())
    except OSError:
        os._exit(1) if "pid" in told else None


def become(asked: Asked) -> None:
    """Run as `python -m MODULE ARGS` would. The exit code propagates as `SystemExit`."""
    for number, default in _DEFAULTS.items():
        signal.signal(number, default)
    os.environ.update(asked.environ)
    call_oneself("-m", *asked.program)
    module, *sys.argv[1:] = asked.program
    spec, code = _loaded[_ROOTS.get(module, module)]
    main = sys.modules["__main__"] = importlib.util.module_from_spec(spec)
    main.__name__ = "__main__"
    sys.argv[0] = str(spec.origin)
    exec(code, vars(main))  # noqa: S102  # as `runpy` does


def call_oneself(*words: str) -> None:
    """Set the command line shown by `ps`, which users and tools use to identify processes."""
    fields = Path("/proc/self/stat").read_text(errors="replace").rpartition(")")[2].split()
    start, end = int(fields[45]), int(fields[46])  # arg_start and arg_end in `man 5 proc`
    command = "\0".join((Path(sys.executable).name, *words)).encode(errors="replace")
    room = end - start
    if start and room > 0:
        ctypes.memmove(start, command[: room - 1].ljust(room, b"\0"), room)


if __name__ == "__main__":
    sys.exit(main())
