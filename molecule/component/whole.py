"""Pack a list of documents into a single value, and unpack it again.

An operation receives one document at a time. An operation declared with `per: list` receives a
single document whose value is the whole packed list.
"""

from collections.abc import Iterable
from typing import Any

from molecule.model.document import Document
from molecule.model.ids import DocumentId


def joined(documents: Iterable[Document]) -> list[dict[str, Any]]:
    """Return the values and properties of `documents` as one document value."""
    return [{"value": one.value, "properties": one.properties} for one in documents]


def separated(whole: Document) -> list[Document]:
    """Return the documents packed in `packed`, each with a new ID."""
    return [
        Document(DocumentId(f"{whole.id}.{place}"), one["value"], properties=one["properties"])
        for place, one in enumerate(whole.value)
    ]
