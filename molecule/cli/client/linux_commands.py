"""Refuse the commands that run a node, or work on its files, on a system other than Linux.

The check precedes parsing, because importing some of these commands already needs Linux.
"""

import sys
from collections.abc import Sequence
from typing import Final

from molecule.cli.client.failures import ExitCode, Failure

COMMANDS: Final = (
    *("up", "down", "serve", "demo", "chaos", "server", "pod", "singer"),
    *("cluster create", "cluster join", "cluster preflight", "cluster inspect"),
    *("cluster restore", "cluster recover", "cluster verify-backup", "cluster wrap-key"),
    *("standby rejoin", "standby import"),
)


def unavailable() -> Sequence[str]:
    """Return the commands that cannot run on this system."""
    return () if sys.platform == "linux" else COMMANDS


def check(tokens: Sequence[str]) -> None:
    """Raise `Failure` if the command line names a command that cannot run on this system."""
    # The parser also accepts underscores, and a help flag before the command.
    words = [token.replace("_", "-") for token in tokens if not token.startswith("-")]
    for command in (" ".join(words[:1]), " ".join(words[:2])):
        if command in unavailable():
            raise Failure(
                f"molecule {command} needs Linux",
                why="it runs a node or works with a node's files, and nodes run only on Linux",
                hint=(
                    "run it on a Linux machine, or on Windows inside WSL 2\n"
                    "or start a cluster with Docker Compose, in a checkout: docker compose up\n"
                    "or use an existing cluster: molecule login --url URL --ca FILE"
                ),
                code=ExitCode.WRONG_USAGE,
            )
