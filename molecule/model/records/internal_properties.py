"""Hide the properties with which the engine follows a record from a process's own code."""

from collections.abc import Mapping
from typing import Any, Final

from molecule.model.records.due_times import PROPERTY as DUE
from molecule.model.records.key_spellings import PROPERTY as KEY_SPELLINGS
from molecule.model.records.record_keys import PROPERTY as RECORD
from molecule.model.records.unread_rows import PROPERTY as UNREAD
from molecule.model.types import typed_objects

_INTERNAL: Final = frozenset({DUE, KEY_SPELLINGS, RECORD, UNREAD})


def visible(properties: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the properties that a script or an expression may see."""
    if _INTERNAL.isdisjoint(properties):
        return properties
    return typed_objects.updated(properties, {}, without=_INTERNAL)
