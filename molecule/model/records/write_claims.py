"""The terms that workers and the state machine share when records are claimed for a write."""

from typing import Final

GRANTED: Final = "granted"
BUSY: Final = "busy"
FULL: Final = "full"
"""The answer if the keyed store has no room for new source versions."""
DIGEST_BYTES: Final = 8
SEARCHED_MAX: Final = 16
"""For more records, the worker searches the entries, so that the state machine need not."""
OUTDATED: Final = "outdated_write"
"""The error code of a write that may replace newer data, and that cannot be left out."""


def split_digests(packed: bytes) -> list[bytes]:
    """Return the digests of an entry's records."""
    return [packed[at : at + DIGEST_BYTES] for at in range(0, len(packed), DIGEST_BYTES)]
