"""Name an execution for a person."""

from collections.abc import Mapping
from typing import Any


def label(execution: Mapping[str, Any]) -> dict[str, str]:
    """Return an execution's file, or else its business keys, which only its first record has."""
    file = execution.get("file")
    return {"file": file} if file else dict(execution.get("track") or {})
