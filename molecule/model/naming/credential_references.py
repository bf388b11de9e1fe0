"""Validate secret references: a credential name, `env:NAME`, `file:PATH` or `vault:…`."""

import re
from typing import Final

LOCAL_PREFIXES: Final = ("env:", "file:")
"""Prefixes of secrets that each node reads locally."""
NAME_LENGTH_MAX: Final = 64
_NAME_PATTERN: Final = r"[a-z][a-z0-9]*(?:[._-][a-z0-9]+)*"
_NAME: Final = re.compile(_NAME_PATTERN, re.ASCII)
VAULT_PREFIX: Final = "vault:"
_SEGMENT: Final = r"[A-Za-z0-9_-][A-Za-z0-9_.-]*"
"""One segment of a Vault path. It cannot be `..`, so a path stays below its prefix."""
_VAULT_PATTERN: Final = rf"{VAULT_PREFIX}({_SEGMENT}(?:/{_SEGMENT})*)#([^\s#]+)"
REFERENCE_PATTERN: Final = f"^((env|file):.+|{_VAULT_PATTERN}|{_NAME_PATTERN})$"
"""A regular expression that matches all forms, for validation in editors."""


def is_name(text: str) -> bool:
    """Return True if `text` is a valid credential name, such as `crm-token`."""
    return len(text) <= NAME_LENGTH_MAX and _NAME.fullmatch(text) is not None


def is_path_segment(text: str) -> bool:
    """Return True if `text` can be one segment of a Vault path."""
    return re.fullmatch(_SEGMENT, text) is not None


def parse_vault(text: str) -> tuple[str, str] | None:
    """Return the path and field of a valid `vault:PATH#FIELD` reference, or else None."""
    match = re.fullmatch(_VAULT_PATTERN, text)
    return (match[1], match[2]) if match else None


def is_reference(text: str) -> bool:
    """Return True if `text` is a credential name or an `env:`, `file:` or `vault:` reference."""
    return text.startswith(LOCAL_PREFIXES) or is_name(text) or parse_vault(text) is not None
