"""Tell generated effect keys from custom ones, which are computed from documents."""

import re
from typing import Final

_GENERATED: Final = re.compile(
    r"(e[0-9a-z]{20}[^/\s]*(/[\w.:#-]+)+/\d{1,7}([.~]\d{1,7})*)?", re.ASCII
)


def is_generated(key: str) -> bool:
    """Return whether a key is empty, or has only an execution, a step and a document's position."""
    return _GENERATED.fullmatch(key) is not None
