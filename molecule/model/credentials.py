"""Validate secret references: a credential name, `env:NAME` or `file:PATH`."""

import re
from typing import Final

ELSEWHERE: Final = ("env:", "file:")
"""Prefixes of secrets that each node reads locally. Any other reference is a credential name."""
NAME_LENGTH_MAX: Final = 64
_FORM: Final = r"[a-z][a-z0-9]*(?:[._-][a-z0-9]+)*"
_NAME: Final = re.compile(_FORM, re.ASCII)
REFERENCE: Final = f"^((env|file):.+|{_FORM})$"
"""A regular expression that matches all three forms, for validation in editors."""


def is_name(text: str) -> bool:
    """Return True if `text` is a valid credential name, such as `crm-token`."""
    return len(text) <= NAME_LENGTH_MAX and _NAME.fullmatch(text) is not None


def is_reference(text: str) -> bool:
    """Return True if `text` is a credential name or an `env:` or `file:` reference."""
    return text.startswith(ELSEWHERE) or is_name(text)
