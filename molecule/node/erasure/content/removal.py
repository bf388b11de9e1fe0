"""Remove one person's records from documents, nested lists, row batches and files.

Invariant: the remaining documents keep their ids, values, properties and types. A document whose
key field names someone else is removed only on request (`is_included`).
"""

import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from typing import Any, Final

from molecule.data.record_journal.id_lists import IdList
from molecule.data.rows import row_batches
from molecule.data.rows.row_batches import Rows
from molecule.model.codec import lossless_json, payload
from molecule.model.document import Batch, Document, DocumentRef, Stored
from molecule.model.encoding import unmapped_rows
from molecule.model.encoding.rejected_row_cells import CELLS_PROPERTY
from molecule.model.naming.ids import Digest
from molecule.model.runtime.failures import error_details
from molecule.model.types.typed_objects import tagged_like
from molecule.node.documents.payload_store import digest_of
from molecule.node.erasure.content import file_rows, plain_text
from molecule.node.erasure.content.record_ids import RecordIds
from molecule.node.erasure.subject import ERASED, Subject, is_distinctive

GONE: Final = object()
"""The result for a value that is entirely the person's."""
Fetch = Callable[[Digest], bytes]
_Entry = dict[str, Any]
_NEXT_ENTRY: Final = re.compile(r"\s*[\[,]\s*(?=\{)")
_OWNING: Final = ("$parent", "fields", CELLS_PROPERTY, unmapped_rows.VALUE_PROPERTY)
"""The properties that identify a piece of a record, an unreadable row and a mapped document."""
_VARIABLES: Final = "$variables"
_QUOTES_MAX: Final = 200


class Removal:
    """One pass over some content. Its methods return their argument itself if nothing changes."""

    def __init__(
        self, subject: Subject, ids: RecordIds, fetch: Fetch, *, is_included: bool = False
    ) -> None:
        self._subject, self._ids, self._fetch = subject, ids, fetch
        self._is_included = is_included
        self._containers = ids.combined.union(*(ids.ancestry(name)[:-1] for name in ids.own))
        self._expected = 0
        """The most records of the person that the journal places inside the current document."""
        self.records: list[Any] = []
        """The values that were removed."""
        self.removed_ids: set[str] = set()
        self.quotes: set[str] = set()
        """The strings in `records` that no neighbouring record has. Error texts may quote them."""
        self.uploads: dict[Digest, bytes] = {}
        self.parts_before: set[DocumentRef] = set()
        self.parts_after: set[DocumentRef] = set()
        self.kept_count = 0
        self.has_others = False
        """Whether a key field names someone else."""
        self.has_mention = False
        self.has_changed_value = False
        self._is_inseparable = self._has_suspect = False
        self.has_binary = False

    @property
    def is_inseparable(self) -> bool:
        """Whether the content may have records of the person that could not be singled out."""
        return self._is_inseparable or (self._has_suspect and not self.records)

    def encoded(self, content: bytes) -> bytes:
        """Return encoded documents without the person's records."""
        kept, is_changed, types, written = [], False, None, None
        for text in _entry_texts(content.decode()):
            entry = payload.decode_entry(text)
            if "types" in entry:
                types = entry["types"] = types if entry["types"] is True else entry["types"]
            new = self.entry(entry)
            is_changed |= new is not entry
            if new is not GONE:
                # The entry that spelled out the types may be gone.
                is_same = new is entry and entry.get("types", written) is written
                kept.append(text if is_same else payload.encode_entry(new))
                written = entry.get("types", written)
        if not is_changed:
            return content
        content = b"[%b]" % b",".join(kept)
        self._forget_quotes_in(content)
        return content

    def entry(self, entry: _Entry) -> Any:
        """Return one encoded or sampled document without the person's records, or `GONE`."""
        value = entry["value"]
        if isinstance(value, Stored):
            self.parts_before.update(value.parts)
        new = self._batch(entry) if isinstance(value, Batch) else self._document(entry)
        if new is not GONE and isinstance(new["value"], Stored):
            self.parts_after.update(new["value"].parts)
        return new

    def _document(self, entry: _Entry) -> Any:
        name, value, ids = entry["id"], entry["value"], self._ids
        owners, names = self._subject.owners(value), ids.ancestry(name)
        has_id = not ids.own.isdisjoint(names)
        is_container = name in self._containers or not ids.combined.isdisjoint(names)
        self._expected = len(ids.own) * is_container
        is_own = not owners and (
            (has_id and ids.is_unique)
            or ((has_id or is_container) and self._is_one_record(value))
            or any(self._subject.owns(entry["properties"].get(each)) for each in _OWNING)
        )
        if is_own or (owners and owners == {self._subject.key_value}):
            new = self._take(value)
        elif not owners and (self._may_be_own(value) or self._may_be_removal(value)):
            new = self._mention(value)
        else:
            new = self.value(value)
            if self._subject.is_in_fields(new, ids.key_fields):
                new = self._mention(new)
        self.has_changed_value |= new is not value
        # Without its key, a record that may be the person's looks like any other.
        is_suspect = _has_rows(value) if name in self._containers else has_id or is_container
        if is_suspect and new is value and not (owners or self.has_others):
            self._has_suspect |= not self._is_included
            new = GONE if self._is_included else new
        if new is GONE:
            self.removed_ids.add(name)
            return GONE
        self.kept_count += 1
        return self._with_value(entry, new)

    def _may_be_own(self, record: Any) -> bool:
        """Return whether an object without a key field may have the key under another name."""
        is_possible = self._subject.is_distinctive or not self._ids.is_indexed
        return is_possible and isinstance(record, dict) and self._subject.is_field_of(record)

    def _is_nested_record(self, value: dict[str, Any]) -> bool:
        subject, names = self._subject, self._ids.key_fields
        is_flat = subject.is_distinctive and not is_table(value)
        return subject.is_field_of(value if is_flat else list(map(value.get, names)))

    def _may_be_removal(self, value: Any) -> bool:
        """Return whether a removal that the journal does not list has the key's value."""
        is_unlisted = not self._ids.lists_removals and _is_change(value) and value["value"] is None
        return is_unlisted and self._subject.is_field_of(value["before"])

    def _is_one_record(self, value: Any) -> bool:
        subject = self._subject
        is_flat = isinstance(value, dict) and not is_table(value)
        if (is_flat or _is_change(value)) and subject.is_in_fields(value, self._ids.key_fields):
            return True
        return is_flat and subject.is_distinctive and subject.is_field_of(value)

    def _with_value(self, entry: _Entry, value: Any) -> _Entry:
        properties = self._properties(entry["properties"])
        is_quoted = self._subject.is_quoted(*entry.get(error_details.FIELD, {}).values())
        if value is entry["value"] and properties is entry["properties"] and not is_quoted:
            return entry
        entry = entry | {"value": value, "properties": properties}
        if is_quoted:
            del entry[error_details.FIELD]
        return entry

    def _properties(self, old: dict[str, Any]) -> dict[str, Any]:
        """Return properties without the person. A redrive still needs the other variables."""
        packed = old.get(_VARIABLES)
        if isinstance(packed, dict) and isinstance(values := packed.get("values"), dict):
            subject = self._subject
            kept = {
                name: value
                for name, value in values.items()
                if not (
                    subject.owns({name: value})
                    or (subject.is_distinctive and value == subject.key_value)
                )
            }
            if len(kept) < len(values):
                packed = packed | {"values": tagged_like(values, kept)}
                old = tagged_like(old, old | {_VARIABLES: packed})
        return self.fields(old)

    def value(self, value: Any) -> Any:
        """Return any value without the person's records, or `GONE`."""
        if isinstance(value, list):
            return self._list(value)
        if isinstance(value, Stored | bytes | str):
            return self._content(value)
        if not isinstance(value, dict):
            return value
        if self._subject.owns(value):
            return self._take(value)
        has_owner = value.get(self._subject.key_name) is not None
        self.has_others |= has_owner
        if self._is_included and not has_owner and self._is_nested_record(value):
            return self._take(value)  # Masking only its key would leave the other fields.
        if not has_owner:
            return self.fields(value)
        is_nested = self._subject.is_in_fields(value, (self._subject.key_name,))
        return self._mention(value) if is_nested or self._subject.is_quoted(_json(value)) else value

    def fields(self, value: dict[str, Any]) -> dict[str, Any]:
        """Return an object without the person's records. The object itself is never one."""
        new = {name: self.value(item) for name, item in value.items()}
        for name in filter(self._subject.is_quoted, value):
            if new[name] is not GONE:
                decide = self._take if name == self._subject.key_value else self._mention
                new[name] = decide(new[name])
        if all(new[name] is item for name, item in value.items()):
            return value
        return tagged_like(value, {name: item for name, item in new.items() if item is not GONE})

    def _list(self, items: list[Any]) -> list[Any]:
        subject = self._subject
        unlabelled = {
            index
            for index, item in enumerate(items)
            if isinstance(item, dict) and subject.is_field_of(item) and not subject.owners(item)
        }
        own = unlabelled if self._are_own(len(unlabelled)) else ()
        new = [self._take(item) if at in own else self.value(item) for at, item in enumerate(items)]
        if all(one is other for one, other in zip(new, items, strict=True)):
            return items
        return tagged_like(items, [item for item in new if item is not GONE])

    def _are_own(self, count: int) -> bool:
        """Decide on so many records that have the value in a field of another name."""
        is_clear = self._subject.is_distinctive
        if not count or not (is_clear or self._expected or not self._ids.is_indexed):
            return False
        if self._is_included or (is_clear and count <= self._expected):
            return True
        self._is_inseparable |= bool(self._expected)
        self.has_mention |= not self._expected
        return False

    def _content(self, value: Stored | bytes | str) -> Any:
        if isinstance(value, Stored):
            return self._stored(value)
        if isinstance(value, bytes):
            return self._file(value)
        if not self._subject.is_mentioned(value):
            return value
        if not _has_rows(value):
            is_removed = self._subject.is_distinctive and self._mention(value) is GONE
            return ERASED if is_removed else value
        new = self._file(content := value.encode())
        return value if new is content else new if new is GONE else new.decode()

    def _file(self, content: bytes) -> Any:
        if content.lstrip()[:1] in (b"[", b"{"):
            with suppress(ValueError):
                new = self.value(parsed := lossless_json.loads_stored(content))
                return (
                    content if new is parsed else new if new is GONE else lossless_json.dumps(new)
                )
        rows = self._rows_to_cut([content])
        if rows is None:
            return self._inseparable(content)
        return file_rows.without(content, 0, rows) if rows else content

    def _stored(self, file: Stored) -> Any:
        rows = self._rows_to_cut(self._fetch(part.digest) for part in file.parts)
        if rows is None:
            return self._inseparable(file)
        parts, offset = [], 0
        for part in file.parts:
            if not any(row.stop > offset and row.start < offset + part.size_bytes for row in rows):
                parts.append(part)
            elif content := file_rows.without(self._fetch(part.digest), offset, rows):
                parts.append(self.store(content))
            offset += part.size_bytes
        name = self._content(file.name)
        return Stored(name, parts) if rows or name is not file.name else file

    def _rows_to_cut(self, parts: Iterable[bytes]) -> list[file_rows.Row] | None:
        """Return the person's rows in a file, or None if they cannot be separated from the rest."""
        found, is_clear = file_rows.find(parts, self._subject), self._subject.is_distinctive
        if found.is_binary and self._expected:
            return None
        if found.is_inseparable and (is_clear or self._expected):
            return None
        self.has_binary |= found.is_binary
        self.has_others |= found.has_others
        if self._are_own(len(found.unlabelled)):
            found.own += found.unlabelled
        rows = [row for row in found.own if self._take(row.value) is GONE]
        rows += (row for row in found.mentions if is_clear and self._mention(row.value) is GONE)
        return sorted(rows)

    def _batch(self, entry: _Entry) -> Any:
        batch: Batch = entry["value"]
        holder = Document(entry["id"], batch, entry["media_type"], {})
        rows = row_batches.decode(self._fetch(batch.parts[0].digest), holder)
        selected, indexes = range(batch.start, batch.start + batch.count), self._candidates(rows)
        inside = [index for index in indexes if index in selected]
        changes: dict[int, Document | None] = {}
        for index, row in zip(inside, rows.take(inside).documents() if inside else (), strict=True):
            (old,) = payload.to_entries([row])
            if (new := self._document(old)) is GONE:
                changes[index] = None
            elif new is not old:
                changes[index] = replace(row, value=new["value"], properties=new["properties"])
        self.kept_count += batch.count - len(inside)
        self.has_others |= len(inside) < batch.count and self._subject.key_name in (
            rows.names or ()
        )
        # The stored part may have the person among rows that the list no longer refers to.
        if not changes and len(inside) == len(indexes):
            return self._with_value(entry, batch)
        documents = zip(selected, row_batches.selected(rows, batch).documents(), strict=True)
        if not (kept := list(filter(None, (changes.get(at, row) for at, row in documents)))):
            return GONE
        return self._new_batch(entry, kept, has_own_properties=rows.own is not None)

    def _new_batch(
        self, entry: _Entry, documents: Sequence[Document], *, has_own_properties: bool
    ) -> _Entry:
        rows = Rows.of_documents(documents)
        part = self.store(row_batches.encode(rows))
        batch = Batch(part, rows.count, entry["value"].row_bytes, parent=rows.parent)
        if has_own_properties and rows.own is None:
            entry = entry | {"media_type": rows.media_type, "properties": rows.properties}
        return self._with_value(entry | {"id": batch.id}, batch)

    def _candidates(self, rows: Rows) -> list[int]:
        """Return the indexes of the rows that have the key's value or one of the person's ids."""
        subject, indexes = self._subject, set[int]()
        for name in self._ids.own | self._ids.combined:
            indexes.update(IdList.of_rows(rows).related(name))
        for role, _, column in rows.stored_columns():
            content = column.searchable
            if role != "ids" and subject.is_mentioned(*plain_text.texts(content)):
                cells = enumerate(column.values)
                indexes.update(at for at, cell in cells if subject.is_mentioned(_json(cell)))
        return sorted(indexes)

    def store(self, content: bytes) -> DocumentRef:
        """Return the reference that new content will have once `uploads` are stored."""
        self.uploads[digest := digest_of(content)] = content
        self._forget_quotes_in(content)
        return DocumentRef(digest, len(content))

    def _forget_quotes_in(self, content: bytes) -> None:
        for text in plain_text.texts(content) if self.quotes else ():
            self.quotes = {quote for quote in self.quotes if quote not in text}

    def _take(self, value: Any) -> Any:
        self.records.append(value)
        if len(self.quotes) < _QUOTES_MAX:
            self.quotes.update(filter(is_distinctive, _strings(value)))
        return GONE

    def _mention(self, value: Any) -> Any:
        self.has_mention |= not self._is_included
        return self._take(value) if self._is_included else value

    def _inseparable(self, value: Any) -> Any:
        self._is_inseparable |= not self._is_included
        return GONE if self._is_included else value


def is_documents(content: bytes) -> bool:
    """Return whether a payload is a list of encoded documents."""
    return content.startswith(b'[{"id":') and b'"media_type":' in content


def _entry_texts(text: str) -> Iterator[bytes]:
    """Yield the documents one at a time, so that other threads run in between."""
    decoder, end = json.JSONDecoder(parse_int=str, parse_float=str), 0
    while start := _NEXT_ENTRY.match(text, end):
        _, end = decoder.raw_decode(text, start.end())
        yield text[start.end() : end].encode()


def _json(value: Any) -> str:
    if isinstance(value, str):
        return value
    return "\n".join(plain_text.texts(payload.encode_value(value, in_order=True)))


def _is_change(value: Any) -> bool:
    """Return whether a value has the form in which `diff` outputs one record."""
    return isinstance(value, dict) and value.keys() >= {"change", "key", "value", "before"}


def _has_rows(value: Any) -> bool:
    """Return whether a value is a list or a file that could consist of records."""
    if isinstance(value, str):
        return "\n" in value or value.startswith(("[", "{", "<"))
    return isinstance(value, Stored | bytes | list) or is_table(value)


def is_table(value: Any) -> bool:
    """Return whether a value has a list of objects."""
    if isinstance(value, dict):
        return any(map(is_table, value.values()))
    return isinstance(value, list) and any(isinstance(item, dict) for item in value)


def _strings(value: Any) -> Iterable[str]:
    if isinstance(value, dict | list):
        items = value.values() if isinstance(value, dict) else value
        return chain.from_iterable(map(_strings, items))
    return [value] if isinstance(value, str) else []
