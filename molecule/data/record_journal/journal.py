"""Encode the record journal: which documents have which business key, and what happened to them.

A key is recorded once, with the id of the first document that has it. All later entries name only
document ids, which compress to almost nothing. A record therefore stays traceable when a step
renames or removes its key.

A part is the length of its header in four bytes, the header as JSON, the compressed lists of its
long entries, and the key digests.
"""

import zlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import IntFlag, StrEnum
from functools import cached_property
from hashlib import blake2b
from itertools import accumulate
from typing import Any, Final

import orjson

from molecule.data.record_journal.id_lists import IdList, descends, differences, number_below
from molecule.model.errors import DamagedData

DIGEST_BYTES: Final = 8
ALL_RECORDS: Final = "all records"
"""The `system` of keys that come from the only list through which records enter the execution."""
_ERASED: Final = bytes(DIGEST_BYTES)
_VERSION: Final = 1
_LENGTH_BYTES: Final = 4
_INLINE_IDS_MAX: Final = 16
_PART_BYTES: Final = 400_000


class Kind(StrEnum):
    """The meaning of an entry for its documents."""

    KEYS = "keys"
    """`detail` is the name of the business key. `link` may name the `field` that holds it."""
    INPUT = "input"
    """They started the execution. `detail` names their file or message."""
    REDRIVEN = "redriven"
    READ = "read"
    """Their children are the rows of a source. `detail` names the file, if there is one."""
    NUMBERED = "numbered"
    """Their ids differ from their row numbers."""
    DIVERTED = "diverted"
    """They are missing from the step's output because a `try` handles their errors."""
    FILTERED = "filtered"
    COMBINED = "combined"
    """They continue in the documents `into`. Without those, they cannot be followed."""
    DELIVERED = "delivered"
    UNCONFIRMED = "unconfirmed"
    """They were sent together, and the target confirmed fewer records than that."""
    UNDONE = "undone"
    REJECTED = "rejected"
    """They became dead letters. Here and below, `detail` is the error code."""
    DROPPED = "dropped"
    CAUGHT = "caught"
    CONTINUED = "continued"


class Mark(IntFlag):
    """Further properties of an entry."""

    FINAL = 1
    """No other write follows for these documents."""
    HANDLER = 2
    """The step is in a `catch` or on a `rejected` path."""
    BY_POSITION = 4
    """The last segment of each id is a position in a combined document."""
    WHOLE = 8
    """A block failed for all its documents, of which some may already be written."""
    TARGET = 16
    COMBINES = 32
    """The ids of the step's output may all descend from its first input."""
    REMOVED = 64
    """The keys belong to records that `diff` has found missing."""
    PIECES = 128
    """The documents were split from combined ones. Their keys, if any, are no new records."""
    KEEPS_IDS = 256
    """The step's other inputs continue under their own ids, as in a `join`."""


@dataclass(slots=True)
class Heading:
    """The part of an entry that all its documents share."""

    kind: str
    step: str
    via: Sequence[str] = ()
    """The steps up to this one that give documents new ids. Other paths may reuse those ids."""
    at_ms: int = 0
    marks: int = 0
    system: str = ""
    detail: str = ""
    link: dict[str, str] | None = None
    """For a delivery inside the cluster, the effect key and the receiver."""


@dataclass(frozen=True, slots=True)
class JournalPart:
    """Consecutive entries, and the digests of the keys that they introduce."""

    content: bytes
    keys: bytes


def key_digests(name: str, values: Iterable[str]) -> bytes:
    """Return the concatenated digests of several values of one business key."""
    copy, digests = blake2b(f"{name}\0".encode(), digest_size=DIGEST_BYTES).copy, []
    last, digest = None, b""
    for value in values:
        if value != last:
            state, last = copy(), value
            state.update(value.encode("utf-8", "surrogatepass"))
            digest = state.digest()
        digests.append(digest)
    return b"".join(digests)


def key_digest(name: str, value: str) -> bytes:
    """Return the digest that stands for a business key in journals."""
    return key_digests(name, (value,))


def all_records_marker(name: str) -> bytes:
    """Return the bytes by which a query recognises a part with `ALL_RECORDS` for a business key."""
    return orjson.dumps([ALL_RECORDS, name])[1:-1]


class JournalWriter:
    """Collects entries in parts.

    Invariant: a search needs a part with keys only if the part has the wanted key.
    """

    def __init__(self) -> None:
        self.is_one_record = False
        """Whether all entries concern the record whose keys come first, and may share its part."""
        self._parts: list[JournalPart] = []
        self._headers: list[bytes] = []
        self._lists: list[bytes] = []
        self._keys: list[bytes] = []
        self._bytes = 0

    @property
    def is_long(self) -> bool:
        """Whether so many parts are waiting that they should be committed."""
        return len(self._parts) > 64

    def add(
        self,
        heading: Heading,
        ids: IdList,
        *,
        keys: bytes = b"",
        rows: Sequence[int] = (),
        into: IdList | None = None,
    ) -> None:
        """Append an entry. `keys`, `rows` and `into` are empty or have one item for each id."""
        if not ids:
            return
        is_mixed = bool(keys) != bool(self._keys) and not self.is_one_record
        if is_mixed or self._bytes > _PART_BYTES:
            self._close()
        lists: Any = [ids.encode(), differences(rows), into and [into.parent, into.encode()]]
        span: list[int] = []
        if len(ids) > _INLINE_IDS_MAX:
            self._lists.append(zlib.compress(orjson.dumps(lists), 1))
            lists, span = len(self._lists[-1]), ids.span()
            self._bytes += lists
        heading.detail = heading.detail.encode(errors="replace").decode()
        fields = [getattr(heading, name) for name in Heading.__slots__]
        self._headers.append(orjson.dumps([fields, ids.parent, span, lists, len(keys)]))
        self._bytes += len(self._headers[-1]) + len(keys)
        if keys:
            self._keys.append(keys)

    def take(self) -> tuple[JournalPart, ...]:
        """Return the parts that were written since the last call."""
        self._close()
        parts, self._parts = tuple(self._parts), []
        return parts

    def _close(self) -> None:
        if self._headers:
            header, keys = b"[%d,%b]" % (_VERSION, b",".join(self._headers)), b"".join(self._keys)
            self._parts.append(JournalPart(_joined(header, *self._lists, keys), keys))
            self._headers, self._lists, self._keys, self._bytes = [], [], [], 0


class Entry:
    """A stored entry, whose lists are decoded on demand."""

    def __init__(
        self, heading: Heading, parent: str, span: list[int], lists: Any, keys: bytes
    ) -> None:
        self.heading, self.parent, self.span = heading, parent, span
        self._stored, self.keys = lists, keys

    @cached_property
    def _lists(self) -> Any:
        stored = self._stored
        return orjson.loads(zlib.decompress(stored)) if isinstance(stored, bytes) else stored

    @cached_property
    def ids(self) -> IdList:
        """The entry's documents."""
        return IdList.decode(self.parent, self._lists[0])

    @cached_property
    def rows(self) -> list[int]:
        """The line or row number of each document, if the entry has those."""
        return list(accumulate(self._lists[1]))

    @cached_property
    def into(self) -> IdList | None:
        """The document in which each one continues."""
        return IdList.decode(*self._lists[2]) if self._lists[2] else None

    def release(self) -> None:
        """Free the decoded lists."""
        for name in ("_lists", "ids", "rows", "into"):
            self.__dict__.pop(name, None)

    def related(self, name: str) -> Sequence[int]:
        """Return the indexes of this id, its ancestors and its descendants."""
        if not descends(self.parent, name):
            if not descends(name, self.parent):
                return ()
            number = number_below(self.parent, name)
            if self.span and (number is None or not self.span[0] <= number <= self.span[1]):
                return ()
        return self.ids.related(name)

    def with_key(self, digest: bytes) -> list[str]:
        """Return the ids that have this key."""
        return [self.ids[offset // DIGEST_BYTES] for offset in _offsets(self.keys, digest)]


def entries(content: bytes) -> Iterator[Entry]:
    """Yield the entries of a part."""
    headers, offset, key_offset = _parse(content)
    for fields, parent, span, stored, key_bytes in headers:
        lists = stored
        if isinstance(stored, int):
            lists, offset = content[offset : offset + stored], offset + stored
        keys, key_offset = content[key_offset : key_offset + key_bytes], key_offset + key_bytes
        yield Entry(Heading(*fields), parent, span, lists, keys)


def keys_of(content: bytes) -> bytes:
    """Return the `keys` of a part. An erased key is all zeros."""
    return content[_parse(content)[2] :]


def without_key(content: bytes, digest: bytes, value: str = "") -> bytes:
    """Return a part without a key, and without the file names and links that contain `value`."""
    headers, offset, key_offset = _parse(content)
    keys = bytearray(content[key_offset:])
    for start in _offsets(bytes(keys), digest):
        keys[start : start + DIGEST_BYTES] = _ERASED
    for fields, *_ in headers if value else ():
        detail, link = fields[-2:]
        kept = link and {name: text for name, text in link.items() if value not in text}
        fields[-2:] = "" if value in detail else detail, kept
    return _joined(orjson.dumps([_VERSION, *headers]), content[offset:key_offset], bytes(keys))


def _joined(header: bytes, *rest: bytes) -> bytes:
    return b"".join((len(header).to_bytes(_LENGTH_BYTES), header, *rest))


def _parse(content: bytes) -> tuple[list[Any], int, int]:
    """Return the headers of a part's entries, and the offsets of its lists and its keys."""
    offset = _LENGTH_BYTES + int.from_bytes(content[:_LENGTH_BYTES])
    version, *headers = orjson.loads(content[_LENGTH_BYTES:offset])
    if version != _VERSION:
        raise DamagedData(f"a record journal has version {version}, which is not known")
    return headers, offset, len(content) - sum(header[-1] for header in headers)


def _offsets(keys: bytes, digest: bytes) -> Iterator[int]:
    offset = -1
    while (offset := keys.find(digest, offset + 1)) >= 0:
        if offset % DIGEST_BYTES == 0:
            yield offset
