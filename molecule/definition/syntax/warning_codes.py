"""The codes of the warnings about a possible wrong result, which a strict environment refuses.

Process files name the codes, so a removed one needs an entry in `removed_settings.py`.
"""

from enum import StrEnum, auto


class WarningCode(StrEnum):
    """A kind of wrong result. `docs/reference/strict-environments.md` explains each one."""

    # Repeated effects
    FORGOTTEN_KEYS = auto()
    MISSING_ONCE_PER = auto()
    REVERSED_REQUEST = auto()

    # Lost or replaced data
    BLOCKING_RECORD = auto()
    EARLY_BOOKMARK = auto()
    MISSING_SOURCE_VERSION = auto()
    OVERTAKEN_WRITE = auto()
    OVERWRITTEN_VARIABLE = auto()
    SHARED_EFFECT_KEY = auto()
    SHARED_ONCE_PER = auto()
    SHARED_PREFIX = auto()
    SHARED_TABLE = auto()
    UNCHECKED_ROW_COUNT = auto()

    # Wrong values
    REPEATED_COLUMN = auto()
    STALE_RECORD = auto()
    UNMATCHED_KEYS = auto()
