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
_FILE_KINDS: Final = ("-", None)
_LINK_ARROW: Final = " -> "
_TOTAL_LINE: Final = re.compile(r"\S+\s+[0-9]+\s*")
"""The `total 42` line, in any language."""


def parse_listing(lines: Iterable[str]) -> list[tuple[str, bool]]:
    """Return the name of each entry and whether it is a regular file.

    Raises `OSError` if the listing has entries but none can be parsed.
    """
    parsed: list[tuple[str, bool]] = []
    unrecognized = ""
    for line in lines:
        text = line.rstrip("\r\n")
        entry = _UNIX.fullmatch(text) or _WINDOWS.fullmatch(text)
        if entry is not None:
            name = (
                entry["name"].partition(_LINK_ARROW)[0] if entry["kind"] == "l" else entry["name"]
            )
            parsed.append((name.rpartition("/")[2], entry["kind"] in _FILE_KINDS))
        elif text.strip() and not _TOTAL_LINE.fullmatch(text):
            unrecognized = unrecognized or text
    if unrecognized and not parsed:
        raise OSError(
            errno.EIO, f"the server's listing format is not recognized: {unrecognized[:80]!a}"
        )
    return parsed
