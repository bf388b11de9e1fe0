"""Refuse names that this system would store as another file, before any file is written."""

import re
import sys
import unicodedata
from collections.abc import Iterable
from typing import Final

from molecule.cli.client.failures import Failure

_INVALID_ON_WINDOWS: Final = re.compile(
    r'[<>:"\\|?*\x00-\x1f]|[ .](/|$)|(^|/)(con|prn|aux|nul|com[1-9]|lpt[1-9]) *(\.|/|$)',
    re.IGNORECASE,
)


def problem(names: Iterable[str], platform: str) -> str:
    """Return why these relative paths, written with slashes, cannot all be stored, or ""."""
    seen: dict[str, str] = {}
    for name in names if platform != "linux" else ():
        if platform == "win32" and _INVALID_ON_WINDOWS.search(name):
            return f"Windows does not allow the file name {name}"
        if (other := seen.setdefault(unicodedata.normalize("NFC", name).lower(), name)) != name:
            return f"{other} and {name} would be one file, because this system ignores case"
    return ""


def check(names: Iterable[str]) -> None:
    """Raise `Failure` unless this system can store each of these paths as a file of its own."""
    if why := problem(names, sys.platform):
        hint = "rename it at its source, or run the command on Linux"
        raise Failure("nothing was written", why=why, hint=hint)
