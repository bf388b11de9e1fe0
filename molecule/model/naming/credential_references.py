"""Validate secret references: a credential name, `env:NAME` or `file:PATH`."""

import re
from typing import Final

LOCAL_PREFIXES: Final = ("env:", "file:")
"""Prefixes of secrets that each node reads locally. Any other reference is a credential name."""
NAME_LENGTH_MAX: Final = 64
_NAME_PATTERN: Final = r"[a-z][a-z0-9]*(?:[._-][a-z0-9]+)*"
_NAME: Final = re.compile(_NAME_PATTERN, re.ASCII)
REFERENCE_PATTERN: Final = f"^((env|file):.+|{_NAME_PATTERN})$"
"""A regular expression that matches all three forms, for validation in editors."""


def is_name(text: str) -> bool:
    """Return True if `text` is a valid credential name, such as `crm-token`."""
    return len(text) <= NAME_LENGTH_MAX and _NAME.fullmatch(text) is not None


def is_reference(text: str) -> bool:
    """Return True if `text` is a credential name or an `env:` or `file:` reference."""
    return text.startswith(LOCAL_PREFIXES) or is_name(text)
