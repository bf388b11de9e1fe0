"""Fields and types that are reserved in the language but not supported in this release.

They are rejected with a specific message, so they are neither mistaken for typos nor silently
ignored.
"""

from collections.abc import Mapping
from typing import Final

_REMOVE_HINT: Final = "remove it"
_REMIND_HINT: Final = (
    "remove it, and configure reminders and escalation on the route that `notify` names"
)
STEP_FIELDS: Final[Mapping[str, Mapping[str, str]]] = {
    "approval": {
        "remind": _REMIND_HINT,
        "escalate": _REMIND_HINT,
    },
}
"""The unsupported fields of specific steps, with their hints, by step type."""
ENVIRONMENT_FIELDS: Final = {"require": _REMOVE_HINT}

FILL_IN: Final = "FILL-IN"
"""Marks a connection setting whose value an importer does not know."""
PLACEHOLDER_STEP: Final = "untranslated"
"""The step type that an importer writes for a construct that it cannot translate.

The parser rejects it, because a placeholder could otherwise be deployed by mistake.
"""
