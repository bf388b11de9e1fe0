"""The codes that `accept_warnings` can list.

Process files name the codes, so a removed one needs an entry in `removed_settings.py`.
"""

from enum import StrEnum, auto


class WarningCode(StrEnum):
    """A possible wrong result. `docs/reference/strict-environments.md` explains each one."""

    # Every environment refuses these as a `Question`.
    BLOCKING_RECORD = auto()
    DROPPED_CHANGE = auto()
    EARLY_BOOKMARK = auto()
    FORGOTTEN_KEYS = auto()
    MISSING_ONCE_PER = auto()
    MISSING_SOURCE_VERSION = auto()
    OVERTAKEN_WRITE = auto()
    OVERWRITTEN_VARIABLE = auto()
    REVERSED_REQUEST = auto()
    SHARED_EFFECT_KEY = auto()
    SHARED_ONCE_PER = auto()
    SHARED_PREFIX = auto()
    STALE_RECORD = auto()

    # Only a strict environment refuses this warning.
    SHARED_TABLE = auto()

    # A run reports these warnings.
    UNCHECKED_ROW_COUNT = auto()
    UNMATCHED_KEYS = auto()
