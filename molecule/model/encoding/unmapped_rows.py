"""Store with a dead letter the row from which a mapping has made its document."""

from typing import Final

from molecule.model.document import Document
from molecule.model.types.typed_values import tagged

VALUE_PROPERTY: Final = "$unmapped"
_PLACE_PROPERTY: Final = "$unmapped_place"
PROPERTIES: Final = (VALUE_PROPERTY, _PLACE_PROPERTY)


def attached(document: Document, row: Document, place: str) -> Document:
    """Return the document with its row, which is from this `Restart.place`."""
    value = tagged(row.value, row.declared)
    return document.with_properties(
        {VALUE_PROPERTY: value, _PLACE_PROPERTY: [place, row.media_type]}
    )


def place_of(document: Document) -> str | None:
    """Return the place of the document's row, or None if it has no row."""
    match document.properties:
        case {"$unmapped": _, "$unmapped_place": [str(place), str()]}:
            return place
    return None


def row_of(document: Document) -> Document:
    """Return the row of a document for which `place_of` finds one."""
    value, (_, media_type) = (document.properties[name] for name in PROPERTIES)
    return Document(document.id, None, media_type, detached(document).properties).with_typed(value)


def detached(document: Document) -> Document:
    """Return the document without its row."""
    has_row = _PLACE_PROPERTY in document.properties
    return document.with_properties({}, without=PROPERTIES) if has_row else document
