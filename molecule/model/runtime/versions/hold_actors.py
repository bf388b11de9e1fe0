"""The names under which a node pauses a process because of a held version."""

from typing import Final

ACTIVE_VERSION: Final = "upgrade"
"""The actor of the pause of a process whose active version is held."""
EXECUTIONS: Final = "upgrade-review"
"""The actor of the pause of a process that has unfinished executions of a held version."""


def next_command(paused_by: str, target: str) -> str:
    """Return the command with which an operator starts to end a process's pause."""
    if paused_by == f"node:{ACTIVE_VERSION}":
        return "molecule upgrade preflight, then change the lines that it names and apply the files"
    return f"molecule process resume {target}"
