"""Parse the human-readable output of the FTP `LIST` command.

The format varies between servers, so only the name and type of each entry are extracted.
"""

import errno
import re
from collections.abc import Iterable
from typing import Final

_UNIX: Final = re.compile(
    r"(?P<kind>[-a-zA-Z])[-a-zA-Z]{9}[.+@]? *[0-9]*\s.*?\s[0-9]+\s+"
    r"(?:[0-9]{4}-[0-9]{2}-[0-9]{2}|[^\s0-9]\S*\s+[0-9]{1,2}\.?|[0-9]{1,2}\.?\s+[^\s0-9]\S*)\s+"
    r"(?:[0-9]{4}|[0-9]{1,2}:[0-9]{2}) (?P<name>.+)"
)
"""A line of `ls -l`, with localized dates and an optional ACL marker after the mode."""
_WINDOWS: Final = re.compile(
    r"[0-9]{1,2}[-/][0-9]{1,2}[-/][0-9]{2,4}\s+[0-9]{1,2}:[0-9]{2}\s?(?:[AP]M)?\s+"
    r"(?:(?P<kind><\w+>)\s+|[0-9.,]+ )(?P<name>.+)"
)
_FILE: Final = ("-", None)
_LINK: Final = " -> "
_SUM: Final = re.compile(r"\S+\s+[0-9]+\s*")
"""The `total 42` line, in any language."""


def entries(lines: Iterable[str]) -> list[tuple[str, bool]]:
    """Return the name of each entry and whether it is a regular file.

    Raises `OSError` if the listing has entries but none can be parsed.
    """
    found: list[tuple[str, bool]] = []
    odd = ""
    for line in lines:
        told = line.rstrip("\r\n")
        one = _UNIX.fullmatch(told) or _WINDOWS.fullmatch(told)
        if one is not None:
            name = one["name"].partition(_LINK)[0] if one["kind"] == "l" else one["name"]
            found.append((name.rpartition("/")[2], one["kind"] in _FILE))
        elif told.strip() and not _SUM.fullmatch(told):
            odd = odd or told
    if odd and not found:
        raise OSError(errno.EIO, f"the server's listing format is not recognized: {odd[:80]!a}")
    return found
