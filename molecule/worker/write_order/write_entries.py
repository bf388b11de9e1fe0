"""Encode the records of a request for the write log, which holds digests and no values."""

import zlib
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from hashlib import blake2b, shake_128
from typing import Any, Final, NamedTuple

import orjson

from molecule.model.codec import lossless_json
from molecule.model.records.write_claims import DIGEST_BYTES
from molecule.model.types.loose_keys import loose_text
from molecule.wire.v1.write_log_pb2 import WriteEntry

Fields = tuple[str, ...] | None
"""As in `WrittenRecord`."""
CHILD: Final = ("",)
"""The fields of a write that adds a child to a record, and replaces nothing."""
_COMPRESSED_FROM: Final = 512


class Author(NamedTuple):
    """The step and the run that have sent a request."""

    step: str
    step_index: int
    target: str
    reading: str
    """Document ids name the same rows only within one reading of an input."""
    is_redrive: bool


@dataclass(slots=True)
class Records:
    """The records of a request, by column. Only `keys` and `rows` are not logged."""

    digests: list[bytes] = field(default_factory=list)
    documents: list[str] = field(default_factory=list)
    fields: list[Fields] = field(default_factory=list)
    spellings: list[str] = field(default_factory=list)
    """Tells apart the keys of one digest, such as `a` and `A`; see `spelled`."""
    values: list[Sequence[int]] = field(default_factory=list)
    """A checksum of each field, or of the whole record. Empty if the values are unknown."""
    keys: list[tuple[object, ...]] = field(default_factory=list)
    rows: list[tuple[int, int]] = field(default_factory=list)
    """The index of each record's document in the request, and of its row in that document."""
    versions: list[str] = field(default_factory=list)
    """The source version of each record, or "" if it is unknown. Empty if the step has none."""
    source: str = ""
    """The digest of the source record that has these versions, if it is not the written one."""

    def take(self, indexes: Sequence[int]) -> Records:
        """Return some of the records."""
        columns = (getattr(self, name) for name in self.__slots__ if name != "source")
        taken: list[Any] = [[one[at] for at in indexes] if one else [] for one in columns]
        return replace(Records(*taken), source=self.source)

    def add_keys(self, target: str, keys: list[tuple[object, ...]], *, is_loose: bool) -> None:
        """Extend the three lists that follow from the keys."""
        exact = ["\0".join(map(str, key)) for key in keys]
        loose = ["\0".join(map(loose_text, key)) for key in keys] if is_loose else exact
        self.keys += keys
        self.digests += [
            blake2b(_encode(f"{target}\0{one}"), digest_size=DIGEST_BYTES).digest() for one in loose
        ]
        self.spellings += [""] * len(keys) if exact == loose else map(_spelling, exact, loose)


def _encode(text: str) -> bytes:
    return text.encode(errors="surrogatepass")


def _spelling(exact: str, loose: str) -> str:
    return "" if exact == loose else _masked(_encode(exact), loose).hex()


def spelled(key: tuple[object, ...], spelling: str) -> tuple[str, ...]:
    """Return another request's spelling of a key. It cannot be read without knowing the key."""
    text = "\0".join(map(loose_text, key))
    if spelling:
        text = _masked(bytes.fromhex(spelling), text).decode(errors="surrogatepass")
    return tuple(text.split("\0", len(key) - 1))


def _masked(content: bytes, loose: str) -> bytes:
    mask = shake_128(_encode(loose)).digest(len(content))
    return (int.from_bytes(content) ^ int.from_bytes(mask)).to_bytes(len(content))


def checksum(value: object) -> int:
    """Return the form in which values are compared."""
    if isinstance(value, float | dict | list):
        value = _sorted(lossless_json.normalize(value))
    return zlib.crc32(value if isinstance(value, bytes) else _encode(repr(value)))


def _sorted(value: object) -> object:
    if isinstance(value, dict):
        return {name: _sorted(value[name]) for name in sorted(value)}
    return list(map(_sorted, value)) if isinstance(value, list) else value


def encode(author: Author, records: Records, only: Sequence[int] | None = None) -> WriteEntry:
    """Return the entry for all records, or for those at the indexes in `only`."""
    if only is not None:
        records = records.take(only)
    shapes = {one: at for at, one in enumerate(dict.fromkeys(records.fields))}
    details = orjson.dumps(
        [
            tuple(author),
            records.documents,
            list(shapes),
            [shapes[one] for one in records.fields] if len(shapes) > 1 else 0,
            records.spellings if any(records.spellings) else 0,
            records.values if any(records.values) else 0,
            *([records.versions] if records.versions else ()),
            *([records.source] if records.source else ()),
        ]
    )
    if len(details) >= _COMPRESSED_FROM:
        details = zlib.compress(details, 1)
    return WriteEntry(records=b"".join(records.digests), details=details)


def decode(entry: WriteEntry) -> tuple[Author, Records]:
    """Reverse `encode`, except for the digests."""
    details = entry.details if entry.details[:1] == b"[" else zlib.decompress(entry.details)
    author, documents, listed, numbers, spellings, values, *versions = orjson.loads(details)
    shapes, count = [None if one is None else tuple(one) for one in listed], len(documents)
    fields = [shapes[at] for at in numbers] if numbers else shapes * count
    records = Records([], documents, fields, spellings or [""] * count, values or [()] * count)
    records.versions = versions[0] if versions else []
    records.source = "".join(versions[1:])
    return Author(*author), records
