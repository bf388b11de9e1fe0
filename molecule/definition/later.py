"""Fields and types that are reserved in the language but not supported in this release.

They are rejected with a specific message, so they are neither mistaken for typos nor silently
ignored.
"""

from collections.abc import Mapping
from typing import Final

_LATER: Final = "remove it"
_ROLES: Final = "remove it; roles are not implemented yet, so every caller has the same permissions"
_REMIND: Final = (
    "remove it, and configure reminders and escalation on the route that `notify` names"
)
FIELDS_OF: Final[Mapping[str, Mapping[str, str]]] = {
    "approval": {"from": _ROLES, "not_from": _ROLES, "remind": _REMIND, "escalate": _REMIND},
}
"""The unsupported fields of specific steps, with their hints, by step type."""
ENVIRONMENT_FIELDS: Final = {"require": _LATER}

STEPS: Final = frozenset[str]()
TRIGGERS: Final = frozenset[str]()
