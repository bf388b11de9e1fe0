"""The HTTP header in which a caller gives the reason for a change."""

from typing import Final
from urllib.parse import quote, unquote

NAME: Final = "molecule-reason"


def encode(reason: str) -> str:
    """Percent-encode a reason, so that any text is a valid header value."""
    return quote(reason, safe="")


def decode(value: str) -> str:
    """Decode a header value, which may contain percent-encoded or raw UTF-8."""
    # HTTP servers decode header bytes as Latin-1.
    return unquote(value.encode("latin-1", "replace").decode(errors="replace"))
