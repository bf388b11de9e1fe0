"""Start the processes that run users' code, parse their files or hold their keys.

Invariant: a child gets only the environment variables listed here or passed by its caller, because
the others may hold credentials.
"""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

Child = subprocess.Popen[bytes]
CLOSED_PIPE: Final = (OSError,) if sys.platform == "win32" else (BrokenPipeError,)
"""The errors of writing to a child that has ended. Windows reports an invalid argument."""
_INHERITED: Final = frozenset(
    {"SYSTEMROOT", "TEMP"} if sys.platform == "win32" else {"LD_LIBRARY_PATH", "TMPDIR"}
)


def start(
    arguments: Sequence[str],
    *,
    stdin: int = subprocess.PIPE,
    stdout: int = subprocess.PIPE,
    stderr: int = subprocess.DEVNULL,
    variables: Mapping[str, str] | None = None,
    pass_fds: Sequence[int] = (),
    is_detached: bool = False,
) -> Child:
    """Start this Python interpreter in the root folder. Raises `OSError`.

    Without `variables`, the child imports from the same paths and runs in UTC. A detached child
    survives a signal to all processes of the node.
    """
    if variables is None:
        paths = map(os.path.abspath, filter(None, sys.path))
        variables = {"PYTHONPATH": os.pathsep.join(paths), "TZ": "UTC"}
    return subprocess.Popen(  # noqa: S603 - our own interpreter
        [sys.executable, "-P", *arguments],
        stdin=stdin,
        stdout=stdout,
        stderr=stderr,
        env={**{name: os.environ[name] for name in _INHERITED if name in os.environ}, **variables},
        cwd="/",
        pass_fds=pass_fds,
        start_new_session=is_detached,
    )


def stop(child: Child) -> int:
    """Kill a child unless it has ended, close its pipes, and return its exit status."""
    with contextlib.suppress(*CLOSED_PIPE), child:
        child.kill()
    return child.wait()


@contextlib.contextmanager
def running(arguments: Sequence[str]) -> Iterator[Child]:
    """Run a child with three pipes until the block ends. Raises `OSError`."""
    child = start(arguments, stderr=subprocess.PIPE)
    try:
        yield child
    finally:
        stop(child)
