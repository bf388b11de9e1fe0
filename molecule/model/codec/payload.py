"""The codec for every document and value that is stored, or sent between processes.

Documents are a JSON array of `{"id", "media_type", "properties", "value"}`. Values that JSON
cannot represent are escaped: bytes as `{"$bytes": base64}` and stored content as `{"$bytes":
{"name", "parts"}}`, with `batch` in place of `name` for a batch. A mapping whose only key looks
like an escape is wrapped in `{"$map": …}`.

A document with field types also has `types`, which is `true` if they equal the last ones given. A
document with tagged values has `tags`; see `type_tags.py`.

Invariant: a value's JSON is the same with and without tags. Digests, comparisons and size limits
use only the JSON.

Documents keep the order of their fields and the digits of their numbers. A digest or a stored key
uses the *canonical* form instead, with sorted keys and without trailing zeros.
"""

import base64
import binascii
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any

import orjson

from molecule.migrations import document_types
from molecule.model.codec import binary_properties, lossless_json, type_tags
from molecule.model.document import Batch, Document, DocumentRef, Stored
from molecule.model.errors import InvalidInput
from molecule.model.naming.ids import Digest, DocumentId
from molecule.model.types.field_types import NO_TYPES
from molecule.model.types.typed_values import Typed, may_hold_types

TAGS = "tags"
"""The field of an encoded document that holds the tags of its value and properties."""
_ESCAPES = ("$bytes", "$map")
_BATCH_FIELDS = ("count", "row_bytes", "start", "parent", "first")


def encode_documents(documents: Sequence[Document]) -> bytes:
    """Encode documents for `decode_documents`."""
    content, has_tags = _encode(_entries(documents), in_order=True)
    return encode_value(to_entries(documents), in_order=True) if has_tags else content


def canonical_documents(documents: Sequence[Document]) -> bytes:
    """Return the same bytes for equal documents, whatever their tags."""
    content, has_tags = _encode(_entries(documents), in_order=False)
    return without_tags(encode_value(to_entries(documents))) if has_tags else content


def canonical(content: bytes) -> bytes:
    """Return the canonical form of any payload. Bytes that are not JSON stay as they are."""
    try:
        value = lossless_json.loads_stored(content)
        return lossless_json.dumps(value, option=orjson.OPT_SORT_KEYS)
    except ValueError, TypeError:
        return content


def to_entries(documents: Sequence[Document]) -> list[dict[str, Any]]:
    """Return the objects that `encode_documents` encodes."""
    tags = [_entry_tags(one.value, one.properties) for one in documents]
    entries = _entries(
        _with_binary_names(document) if binary_properties.may_be_needed(own) else document
        for document, own in zip(documents, tags, strict=True)
    )
    return [entry | {TAGS: own} if own else entry for entry, own in zip(entries, tags, strict=True)]


def _with_binary_names(document: Document) -> Document:
    return replace(document, properties=binary_properties.with_names(document.properties))


def _entry_tags(value: Any, properties: dict[str, Any]) -> str:
    searched = value if may_hold_types(value) else None
    return type_tags.extract({"value": searched, "properties": properties})


def _entries(documents: Iterable[Document]) -> list[dict[str, Any]]:
    entries, last = [], NO_TYPES
    for document in documents:
        # A node finds the caller of a request without parsing, before what the client has sent.
        entry = {
            "id": document.id,
            "media_type": document.media_type,
            "properties": document.properties,
            "value": document.value,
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
            if TAGS in item:
                type_tags.restore(item, item[TAGS])
            name, types = DocumentId(item["id"]), item.get("types", NO_TYPES)
            if types:
                types = last = last if types is True else types
            documents.append(
                Document(name, item["value"], item["media_type"], item["properties"], types)
            )
        if binary_properties.may_be_in(payload):
            documents = [
                replace(one, properties=binary_properties.with_tags(one.properties))
                for one in documents
            ]
        if document_types.may_need_upgrade(payload):
            return tuple(map(document_types.upgraded_document, documents))
    except (LookupError, TypeError, ValueError, AttributeError) as error:
        raise InvalidInput("the payload is not a valid encoding of documents") from error
    return tuple(documents)


def decode_entry(content: bytes) -> dict[str, Any]:
    """Decode one element of encoded documents, for a caller that edits and encodes it again."""
    entry: dict[str, Any] = decode_value(content)
    type_tags.restore(entry, entry.pop(TAGS, ""))
    return entry


def encode_entry(entry: dict[str, Any]) -> bytes:
    """Reverse `decode_entry`."""
    tags = _entry_tags(entry["value"], entry["properties"])
    return encode_value(entry | {TAGS: tags} if tags else entry, in_order=True)


def entry_with_tags(text: str, tags: str) -> str:
    """Add `TAGS` to one element of encoded documents, without parsing it."""
    return f'{text[:-1]},"{TAGS}":{orjson.dumps(tags).decode()}}}' if tags else text


def without_tags(payload: bytes) -> bytes:
    """Return encoded documents as they count for a digest or a size limit."""
    if b'"tags":"[' not in payload:
        return payload
    entries = lossless_json.loads_stored(payload)
    for entry in entries:
        entry.pop(TAGS, None)
    return lossless_json.dumps(entries)


def without_types(payload: bytes) -> bytes:
    """Return encoded documents as the API shows them."""
    if not (b'"types":{' in payload or b'"tags":"[' in payload):
        return payload
    entries = lossless_json.loads_stored(payload)
    for entry in entries:
        entry.pop("types", None)
        entry.pop(TAGS, None)
    return lossless_json.dumps(entries)


def encode_typed(value: Any) -> tuple[bytes, str]:
    """Return a value's JSON and its encoded tags, for `decode_typed`."""
    content, has_tags = _encode(value, in_order=True)
    return content, type_tags.extract(value) if has_tags else ""


def decode_typed(payload: bytes, tags: str) -> Any:
    """Reverse `encode_typed`."""
    return type_tags.restore(decode_value(payload), tags)


def pack(value: Any) -> bytes:
    """Encode a value with its tags, for storage that ends with this process."""
    content, tags = encode_typed(value)
    return b"%b\n%b" % (content, tags.encode()) if tags else content


def unpack(packed: bytes) -> Any:
    """Reverse `pack`."""
    content, _, tags = packed.partition(b"\n")
    return decode_typed(content, tags.decode())


def encode_value(value: Any, *, in_order: bool = False) -> bytes:
    """Encode any document value as bytes, which are the same for equal values, as a key needs.

    For content, set `in_order`: fields then keep their order, and numbers their trailing zeros.
    """
    return _encode(value, in_order=in_order)[0]


def encode_each(values: Iterable[Any], *, in_order: bool = False) -> Iterator[bytes]:
    """Yield the result of `encode_value` for each value, with less overhead.

    Do not collect many results, because each keeps a buffer far larger than a small value.
    """
    option = orjson.OPT_PASSTHROUGH_SUBCLASS | (0 if in_order else orjson.OPT_SORT_KEYS)
    convert = lossless_json.serializable if in_order else lossless_json.comparable
    dollar = ord("$")
    for value in values:
        try:
            encoded = orjson.dumps(value, convert, option)
        except TypeError:  # Bytes need an escape.
            yield encode_value(value, in_order=in_order)
        else:
            yield encode_value(value, in_order=in_order) if dollar in encoded else encoded


def _encode(value: Any, *, in_order: bool) -> tuple[bytes, bool]:
    """Return a value's JSON, and whether it has any tag."""
    option, escapes, has_tags = 0 if in_order else orjson.OPT_SORT_KEYS, 0, False
    plain = lossless_json.serializable if in_order else lossless_json.comparable

    def convert(content: Any) -> Any:
        nonlocal escapes, has_tags
        if isinstance(content, Typed):
            has_tags = True
        elif isinstance(content, bytes | Stored):
            escapes += 1
            return _escaped(content)
        return plain(content)  # Raises the error for any other type.

    encoded = orjson.dumps(value, convert, option | orjson.OPT_PASSTHROUGH_SUBCLASS)
    if b"$" in encoded and (encoded.count(b'"$bytes"') != escapes or b'"$map"' in encoded):
        # One of the value's own keys may look like an escape. Only this slower walk wraps it.
        encoded = lossless_json.dumps(_escaped(value), option=option)
    return encoded, has_tags


def decode_value(payload: bytes) -> Any:
    """Decode the output of `encode_value`. Raises `InvalidInput` for any other bytes."""
    try:
        value = lossless_json.loads_stored(payload)
        # Walking the value takes ten times as long as parsing it and blocks the worker's event
        # loop.
        return _unescaped(value) if _may_have_escapes(payload) else value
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


def _may_have_escapes(encoded: bytes) -> bool:
    """Return False if the JSON certainly has no escape, however its key is spelled."""
    return _has_escape_key(encoded) or (b"\\" in encoded and b"\\u00" in encoded)


def _has_escape_key(encoded: bytes) -> bool:
    # Searching for one byte is many times faster than searching for several.
    return b"$" in encoded and (b'"$bytes"' in encoded or b'"$map"' in encoded)


def _escaped(value: Any) -> Any:
    if isinstance(value, bytes):
        return {"$bytes": base64.b64encode(value).decode()}
    if isinstance(value, Stored):
        parts = [[part.digest, part.size_bytes] for part in value.parts]
        if isinstance(value, Batch):
            fields = {name: getattr(value, name) for name in _BATCH_FIELDS}
            return {"$bytes": {"batch": fields, "parts": parts}}
        return {"$bytes": {"name": value.name, "parts": parts}}
    if isinstance(value, dict):
        inner = {key: _escaped(item) for key, item in value.items()}
        return {"$map": inner} if len(inner) == 1 and next(iter(inner)) in _ESCAPES else inner
    if isinstance(value, list | tuple):
        return [_escaped(item) for item in value]
    return value


def _unescaped(value: Any) -> Any:
    if isinstance(value, list):
        return [_unescaped(item) for item in value]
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
            return {name: _unescaped(item) for name, item in inner.items()}
    return {key: _unescaped(item) for key, item in value.items()}
