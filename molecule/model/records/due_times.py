"""Carry the time for which a document's data has scheduled it from a wait to the later writes.

The time is a property, so it survives a checkpoint, a dead letter and a dispatch.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.model.document import Document

PROPERTY: Final = "$due"
_DUE_MS_MAX: Final = 2**62


def due_ms(properties: Mapping[str, Any]) -> int:
    """Return a document's due time, or 0 if it is as old as its input."""
    value = properties.get(PROPERTY)
    return value if type(value) is int and 0 < value < _DUE_MS_MAX else 0


def scheduled(document: Document, at_ms: int) -> Document:
    """Return the document with a due time, unless an earlier wait has given it a later one."""
    is_later = at_ms > due_ms(document.properties)
    return document.with_properties({PROPERTY: at_ms}) if is_later else document
