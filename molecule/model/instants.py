"""Parse and format timestamps, given as ISO 8601 strings or Unix milliseconds."""

from datetime import UTC, datetime
from typing import Any, Final

MS_MAX: Final = 253_402_300_799_000
"""The end of the year 9999."""


def milliseconds(value: Any) -> int | None:
    """Return `value` as Unix milliseconds, or None if it is not a valid timestamp.

    A string must include a time zone. Otherwise, nodes could interpret it differently.
    """
    if isinstance(value, bool):
        return None
    if isinstance(value, int | float):
        return int(value) if 0 <= value <= MS_MAX else None
    if not isinstance(value, str):
        return None
    try:
        parsed = datetime.fromisoformat(value)
    except ValueError:
        return None
    if parsed.tzinfo is None:
        return None
    since_ms = int(parsed.timestamp() * 1_000)
    return since_ms if 0 <= since_ms <= MS_MAX else None


def format_utc(at_ms: int) -> str:
    """Format a timestamp in UTC to the second, such as `2026-11-26T02:30:00Z`."""
    at = datetime.fromtimestamp(min(max(at_ms, 0), MS_MAX) / 1_000, UTC)
    return at.strftime("%Y-%m-%dT%H:%M:%SZ")
