"""Identify the git commit under test."""

import subprocess
from pathlib import Path


def current_commit() -> str:
    """Return the current commit, with `-dirty` if modified; empty outside a repository."""
    result = subprocess.run(
        ["git", "describe", "--always", "--dirty", "--abbrev=40", "--exclude=*"],
        cwd=Path(__file__).parent,
        capture_output=True,
        text=True,
        check=False,
    )
    return result.stdout.strip()


def abbreviate(description: str) -> str:
    """Abbreviate a commit to 12 digits for display, noting uncommitted changes."""
    digits, _, mark = description.partition("-")
    return f"{digits[:12] or 'unknown'}{' and changes' if mark else ''}"
