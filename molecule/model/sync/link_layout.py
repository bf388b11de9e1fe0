"""The stored form of the links of one record type.

A voter needs more time to store a row than a worker needs to synchronize a record, so links share
rows. Each link has a position, in order of arrival, and a *page* holds consecutive positions, one
on each line. An *index row* maps IDs to positions. IDs that differ only in two final digits share
one, so sequential IDs need few rows and no row ever has to be split. The `Summary` lists the pages
that have links in each state.

These formats are stored. A new field must come last and have a default. It is left out while it
has that default, because a node fails on a field that it does not know. Set it only after the
upgrade that adds it is finalized.
"""

import hashlib
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, field, fields
from operator import attrgetter, itemgetter
from typing import Any, Final, Self

import cramjam
import orjson

from molecule.model.codec import payload
from molecule.model.sync import links
from molecule.model.sync.history import Former
from molecule.model.sync.history_layout import Head
from molecule.model.sync.trails import Trail

PAGE_LINKS: Final = 32
PAGE_PREFIX: Final = b"p"
_PLAIN: Final = b"\n"
"""Starts a row that is not compressed."""
_COMPRESSED_BYTES_MIN: Final = 256
_LINK_FIELDS: Final = attrgetter(*(one.name for one in fields(links.Link)))
_TRAIL: Final = [one.name for one in fields(links.Link)].index("trail") - len(fields(links.Link))
_STATES: Final = {state.value: state for state in links.State}
_LINE_STARTS: Final = {state: b'["%b"' % state.encode() for state in links.State}
_AGREED: Final = _LINE_STARTS[links.State.AGREED]
_TRAIL_AT: Final = len(fields(links.Link)) + _TRAIL
_DOUBT: Final = Trail._fields.index("doubt")
_START: Final = itemgetter(slice(8))
"""Returns enough of a line to identify its state."""
_BY_START: Final = {_START(start): state for state, start in _LINE_STARTS.items()}
_FINAL_DIGITS: Final = {text: text for n in range(100) for text in (f"{n}", f"{n:02}")}

_FORMER: Final = links.Intent._fields.index("former")
# The defaults of the fields that are left out while they have them.
_OPTIONAL_OF_LINK: Final = _LINK_FIELDS(links.Link([], []))[9:]
_OPTIONAL_OF_ATTENTION: Final = links.Attention()[8:]
_OPTIONAL_OF_INTENT: Final = links.Intent(0, links.WriteKind.CREATE, {}, {}, {})[8:]
_OPTIONAL_OF_STATUS: Final = dict(list(asdict(links.Status()).items())[12:])

IndexEntry = tuple[bytes, str]
"""The key of an index row, and an ID's name within it."""


@dataclass(slots=True)
class Summary:
    """The part of a record type's state that every write replaces."""

    status: links.Status = field(default_factory=links.Status)
    counts: dict[links.State, int] = field(default_factory=dict)
    pages: dict[links.State, int] = field(default_factory=dict)
    """For each state, a bit for each page that has a link in it."""
    next_position: int = 0
    salt: str = ""
    """Keeps IDs from being guessed from the keys, which are not encrypted."""
    is_clearing: bool = False
    """Whether rows of removed links may remain."""
    history: Head = field(default_factory=Head)

    def encode(self) -> bytes:
        """Return the stored form."""
        states = {k.value: [n, f"{self.pages[k]:x}"] for k, n in self.counts.items() if n}
        status = asdict(self.status)
        for name, default in _OPTIONAL_OF_STATUS.items():
            if status[name] == default:
                del status[name]
        parts = [status, states, self.next_position, self.salt, self.is_clearing]
        if self.history.end:
            parts.append(self.history.encode())
        return pack(payload.encode_value(parts))

    @classmethod
    def decode(cls, row: bytes) -> Self:
        """Reverse `encode`. An empty row is a record type without links."""
        if not row:
            return cls()
        status, states, *rest = payload.decode_value(unpack(row))
        counts = {links.State(name): count for name, (count, _) in states.items()}
        pages = {links.State(name): int(bits, 16) for name, (_, bits) in states.items()}
        rest[3:4] = map(Head.decode, rest[3:4])
        return cls(links.Status(**status), counts, pages, *rest)


def pack(content: bytes, *, may_compress: bool = True) -> bytes:
    """Return the row for some content. Compressed bytes may differ between nodes."""
    if may_compress and len(content) >= _COMPRESSED_BYTES_MIN:
        return bytes(cramjam.zstd.compress(content, 1))
    return content and _PLAIN + content


def unpack(row: bytes) -> bytes:
    """Reverse `pack`."""
    return row[1:] if row[:1] in (_PLAIN, b"") else bytes(cramjam.zstd.decompress(row))


def page_key(number: int) -> bytes:
    """Return the key of a page."""
    return b"%b%010d" % (PAGE_PREFIX, number)


def page_lines(content: bytes) -> list[bytes]:
    """Return a page's line for each position, which is empty if it has no link."""
    return content.split(b"\n") if content else [b""] * PAGE_LINKS


def page_content(lines: list[bytes]) -> bytes:
    """Reverse `page_lines`."""
    return b"\n".join(lines) if any(lines) else b""


def index_positions(content: bytes) -> dict[str, int]:
    """Return the entries of an index row."""
    return orjson.loads(content) if content else {}


def index_entries(salt: str, side: int, ids: Iterable[links.RecordId]) -> list[IndexEntry]:
    """Return where the position of each ID is stored."""
    entries, last_stem, key = [], None, b""
    for text in map(str, ids):
        name = _FINAL_DIGITS.get(text[-2:], "")
        if (stem := text.removesuffix(name)) != last_stem:
            salted = f"{salt}{side}{stem}".encode(errors="surrogatepass")
            last_stem, key = stem, b"i" + hashlib.blake2b(salted, digest_size=16).digest()
        entries.append((key, name))
    return entries


def lines_in(lines: Iterable[bytes], state: links.State | None) -> Iterable[bytes]:
    """Select the links in a state, or all links, without decoding them."""
    start = b"[" if state is None else _LINE_STARTS[state]
    return (line for line in lines if line.startswith(start))


def count_states(lines: Iterable[bytes]) -> dict[links.State, int]:
    """Count the links in each state, without decoding them."""
    return {_BY_START[start]: n for start, n in Counter(map(_START, lines)).items() if start}


def encode_link(link: links.Link) -> bytes:
    """Return a link's line. A final space marks plain JSON, which is faster to decode."""
    parts = _as_list(link)
    try:
        return orjson.dumps(parts, option=orjson.OPT_PASSTHROUGH_SUBCLASS) + b" "
    except TypeError:
        # The copy releases the encoder's buffer, which is far larger than a line.
        return payload.encode_value(parts, in_order=True) + b"\t"


def _as_list(link: links.Link) -> list[Any]:
    ids, agreed, state, attention, intent, lost, *rest = _LINK_FIELDS(link)
    if intent is not None:
        intent = [*intent[:5], intent.lost and list(map(list, intent.lost)), *intent[6:]]
        intent[_FORMER] = intent[_FORMER] and list(intent[_FORMER])
        intent = _trimmed(intent, _OPTIONAL_OF_INTENT)
    if attention is not None:
        attention = _trimmed(list(attention), _OPTIONAL_OF_ATTENTION)
    lost = lost and list(map(list, lost))
    if link.trail is not None:
        rest[_TRAIL] = link.trail.encode()
    return _trimmed([state, ids, agreed, attention, intent, lost, *rest], _OPTIONAL_OF_LINK)


def _trimmed(parts: list[Any], defaults: Sequence[Any]) -> list[Any]:
    """Remove the final parts that have their default. An empty tuple is decoded as a list."""
    for default in reversed(defaults):
        if parts[-1] != default and (default != () or parts[-1] != []):
            break
        parts.pop()
    return parts


def decode_link(line: bytes) -> links.Link:
    """Reverse `encode_link`."""
    parts = orjson.loads(line) if line.endswith(b" ") else payload.decode_value(line)
    state, ids, agreed, attention, intent, lost, cycle, approved, *rest = parts
    if attention is not None:
        message, seen, names, candidates, parents, *more = attention
        candidates, parents = tuple(map(tuple, candidates)), tuple(map(tuple, parents))
        attention = links.Attention(message, tuple(seen), tuple(names), candidates, parents, *more)
    if intent is not None:
        intent[1], intent[5] = links.WriteKind(intent[1]), _lost_values(intent[5])
        intent[_FORMER : _FORMER + 1] = (one and Former(*one) for one in intent[_FORMER:][:1])
        intent = links.Intent(*intent)
    lost, approved = _lost_values(lost), approved and links.WriteKind(approved)
    link = links.Link(ids, agreed, _STATES[state], attention, intent, lost, cycle, approved, *rest)
    link.accepted = tuple(link.accepted)
    if link.trail is not None:
        link.trail = Trail.decode(link.trail)
    return link


def decode_settled(line: bytes, side: int) -> links.Values | None:
    """Return `decode_link(line).settled(side)`, without building the link."""
    if not line.startswith(_AGREED):
        return None
    parts = orjson.loads(line) if line.endswith(b" ") else payload.decode_value(line)
    trail = parts[_TRAIL_AT] if len(parts) > _TRAIL_AT else None
    if parts[3] is not None or None in parts[1] or (trail and trail[_DOUBT:] and trail[_DOUBT]):
        return None
    agreed: links.Values = parts[2][side]
    return agreed


def _lost_values(stored: list[list[Any]]) -> tuple[links.LostValue, ...]:
    return tuple(links.LostValue(*one) for one in stored) if stored else ()
