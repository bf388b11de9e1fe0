"""Run the part of a command that needs the server's code in a subprocess."""

import contextlib
import os
import signal
import subprocess
import sys
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from molecule.cli.client import internal_errors, output
from molecule.cli.client.failures import Failure

_LINES_MAX: Final = 2_000
_STOP_SIGNALS: Final = {
    each for each in signal.Signals if each.name in ("SIGKILL", "SIGTERM", "SIGINT", "SIGHUP")
}


def run(module: str, request: bytes, *, name: str, shows_log: bool = False) -> bytes:
    """Send `request` to a module's standard input, and return its standard output.

    If the process crashes, its traceback is saved and `Failure` is raised.
    """
    # -P keeps modules in the working directory from shadowing Molecule's imports.
    command = [sys.executable, "-P", "-X", "faulthandler", "-X", "utf8", "-m", module]
    reading, writing = os.pipe()
    with ThreadPoolExecutor(1) as pool, os.fdopen(writing, "wb") as stderr:
        log = pool.submit(_read_log, reading, is_shown=shows_log)
        completed = subprocess.run(  # noqa: S603 - our own interpreter
            command, input=request, stdout=subprocess.PIPE, stderr=stderr, check=False
        )
    code = completed.returncode
    if code == 0:
        return completed.stdout
    if -code in _STOP_SIGNALS:
        raise Failure(
            f"{name} was stopped by {signal.Signals(-code).name}",
            hint="check whether this machine ran out of memory, then retry the command",
        )
    trace = log.result()
    status = f"exit code {code}" if code > 0 else f"signal {-code}"
    # The traceback of an exception group ends with a border.
    last_line = trace.rstrip("+- \n").rpartition("\n")[2].lstrip("| ")
    raise internal_errors.from_traceback(
        f"{name} failed unexpectedly",
        why=last_line if last_line and code > 0 else status,
        trace=f"{module} ended with {status}\n{trace}",
    )


def _read_log(descriptor: int, *, is_shown: bool) -> str:
    """Return the last lines of a pipe, optionally printing its JSON log lines as they arrive."""
    lines: deque[str] = deque(maxlen=_LINES_MAX)
    with os.fdopen(descriptor, encoding="utf-8", errors="replace") as pipe:
        for line in pipe:
            lines.append(line)
            if is_shown and line.startswith("{"):
                with contextlib.suppress(OSError):
                    output.print_status(line.rstrip())
    return "".join(lines)
