"""Pack a list of documents into a single value, and unpack it again.

An operation receives one document at a time. An operation declared with `per: list` receives a
single document whose value is the whole packed list.
"""

from collections.abc import Iterable
from typing import Any

from molecule.model.codec import binary_properties
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.model.types.field_types import (
    NO_TYPES,
)


def pack_documents(documents: Iterable[Document]) -> list[dict[str, Any]]:
    """Return the values, properties and types of `documents` as one document value."""
    return [
        {
            "value": document.value,
            "properties": binary_properties.with_names(document.properties),
        }
        | ({"types": document.types} if document.types else {})
        for document in documents
    ]


def packed_id(first_id: str, step_path: str) -> DocumentId:
    """Return the id of the document that holds a step's list, given that of its first document."""
    return DocumentId(f"{first_id}.all:{step_path.replace('/', ':')}")


def unpack_documents(packed: Document) -> list[Document]:
    """Return the documents packed in `packed`, each with a new ID."""
    return [
        Document(
            DocumentId(f"{packed.id}.{index}"),
            item["value"],
            properties=binary_properties.with_tags(item["properties"]),
            types=item.get("types", NO_TYPES),
        )
        for index, item in enumerate(packed.value)
    ]
