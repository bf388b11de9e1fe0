"""Encode documents as bytes for submissions, checkpoints and storage.

The encoding is a JSON array of `{"id", "value", "media_type", "properties"}`. Values that JSON
cannot represent are tagged: bytes as `{"$bytes": base64}` and stored content as `{"$bytes":
{"name", "parts"}}`, with `batch` in place of `name` for a batch. A mapping whose only key looks
like a tag is wrapped in `{"$map": …}`.

A document with field types also has `types`, which is `true` if they equal the last ones given.

Keys are sorted, so equal documents have equal bytes and the same digest. Checkpoint positions are
the exception: they preserve field order, which can be the column order of a file.
"""

import base64
import binascii
from collections.abc import Sequence
from typing import Any

import orjson

from molecule.data.codec import lossless_json
from molecule.data.types.field_types import NO_TYPES
from molecule.model.document import Batch, Document, DocumentRef, Stored
from molecule.model.errors import InvalidInput
from molecule.model.naming.ids import Digest, DocumentId

_TAGS = ("$bytes", "$map")
_BATCH_FIELDS = ("count", "row_bytes", "start", "parent", "first")


def encode_documents(documents: Sequence[Document], *, in_order: bool = False) -> bytes:
    """Encode documents with sorted keys, so that equal documents produce equal bytes.

    With `in_order`, keys keep their order. Use it when an execution will resume with these
    documents.
    """
    return encode_value(to_entries(documents), in_order=in_order)


def to_entries(documents: Sequence[Document]) -> list[dict[str, Any]]:
    """Return the objects that `encode_documents` encodes."""
    entries, last = [], NO_TYPES
    for document in documents:
        entry = {
            "id": document.id,
            "value": document.value,
            "media_type": document.media_type,
            "properties": document.properties,
        }
        if document.types:
            entry["types"] = document.types == last or document.types
            last = document.types
        entries.append(entry)
    return entries


def decode_documents(payload: bytes) -> tuple[Document, ...]:
    """Decode the output of `encode_documents`. Raises `InvalidInput` for any other bytes."""
    documents, last = [], NO_TYPES
    try:
        for item in decode_value(payload):
            name, types = DocumentId(item["id"]), item.get("types", NO_TYPES)
            if types:
                types = last = last if types is True else types
            documents.append(
                Document(name, item["value"], item["media_type"], item["properties"], types)
            )
    except (KeyError, TypeError) as error:
        raise InvalidInput("the payload is not a valid encoding of documents") from error
    return tuple(documents)


def without_types(payload: bytes) -> bytes:
    """Return encoded documents as the API shows them."""
    if b'"types":{' not in payload:
        return payload
    entries = lossless_json.loads_stored(payload)
    for entry in entries:
        entry.pop("types", None)
    return lossless_json.dumps(entries)


def encode_value(value: Any, *, in_order: bool = False) -> bytes:
    """Encode any document value as bytes. Keys are sorted unless `in_order` is set."""
    option, tags = 0 if in_order else orjson.OPT_SORT_KEYS, 0

    def tag(content: Any) -> Any:
        nonlocal tags
        if not isinstance(content, bytes | Stored):
            return lossless_json.serializable(content)  # Raises the error for its type.
        tags += 1
        return _add_tags(content)

    encoded = lossless_json.dumps(value, default=tag, option=option)
    if b"$" not in encoded or (encoded.count(b'"$bytes"') == tags and b'"$map"' not in encoded):
        return encoded
    # One of the value's own keys may look like a tag. Only this much slower walk escapes it.
    return lossless_json.dumps(_add_tags(value), option=option)


def decode_value(payload: bytes) -> Any:
    """Decode the output of `encode_value`. Raises `InvalidInput` for any other bytes."""
    try:
        value = lossless_json.loads_stored(payload)
        # Walking the value takes ten times as long as parsing it and blocks the worker's event
        # loop.
        return _remove_tags(value) if _may_have_tags(payload) else value
    except (orjson.JSONDecodeError, binascii.Error, ValueError) as error:
        raise InvalidInput(f"the payload is not a valid encoded value: {error}") from None


def stored_parts(payload: bytes) -> list[DocumentRef]:
    """Return the parts of the `Stored` values in encoded documents.

    Whatever keeps the payload must refer to these parts, or they are deleted.
    """
    if b'"$bytes":{' not in payload:
        return []
    values = (document.value for document in decode_documents(payload))
    return [part for value in values if isinstance(value, Stored) for part in value.parts]


def _may_have_tags(encoded: bytes) -> bool:
    """Return False if the JSON certainly has no tag key, even in escaped form."""
    return _has_tag_key(encoded) or (b"\\" in encoded and b"\\u00" in encoded)


def _has_tag_key(encoded: bytes) -> bool:
    # Searching for one byte is many times faster than searching for several.
    return b"$" in encoded and (b'"$bytes"' in encoded or b'"$map"' in encoded)


def _add_tags(value: Any) -> Any:
    if isinstance(value, bytes):
        return {"$bytes": base64.b64encode(value).decode()}
    if isinstance(value, Stored):
        parts = [[part.digest, part.size_bytes] for part in value.parts]
        if isinstance(value, Batch):
            fields = {name: getattr(value, name) for name in _BATCH_FIELDS}
            return {"$bytes": {"batch": fields, "parts": parts}}
        return {"$bytes": {"name": value.name, "parts": parts}}
    if isinstance(value, dict):
        inner = {key: _add_tags(item) for key, item in value.items()}
        return {"$map": inner} if len(inner) == 1 and next(iter(inner)) in _TAGS else inner
    if isinstance(value, list | tuple):
        return [_add_tags(item) for item in value]
    return value


def _remove_tags(value: Any) -> Any:
    if isinstance(value, list):
        return [_remove_tags(item) for item in value]
    if not isinstance(value, dict):
        return value
    if len(value) == 1:
        ((key, inner),) = value.items()
        if key == "$bytes" and isinstance(inner, dict):
            parts = (DocumentRef(Digest(digest), size) for digest, size in inner["parts"])
            if "batch" in inner:
                return Batch(next(parts), **inner["batch"])
            return Stored(inner["name"], parts)
        if key == "$bytes":
            return base64.b64decode(inner, validate=True)
        if key == "$map":
            return {name: _remove_tags(item) for name, item in inner.items()}
    return {key: _remove_tags(item) for key, item in value.items()}
