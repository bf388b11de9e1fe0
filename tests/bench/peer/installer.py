"""Run the commands that install a peer system."""

import subprocess
from pathlib import Path


class InstallFailed(Exception):
    """Raised when npm or pip is missing or fails."""


def run(*command: str | Path) -> str:
    """Run the command and return its output."""
    try:
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout
    except FileNotFoundError:
        raise InstallFailed(f"the installation needs {command[0]}, which was not found") from None
    except subprocess.CalledProcessError as error:
        shown = " ".join(map(str, command))
        raise InstallFailed(f"{shown} failed:\n{error.stderr[-2000:]}") from None
