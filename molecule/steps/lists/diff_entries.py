"""Store the entries that a `diff` step compares, and find the changes between two lists of them.

The baseline of a short list is one JSON array of `[key, value, compared]`, in list order. The
baseline of a long list is `{"parts": [[digest, size], …]}`. Each part is a JSON array of `Entry`,
compressed with Zstandard, and the entries of all parts are in key order.

Without a `compare` expression, the compared part is null, or else the value with its mapped fields
spelled as in a key. A value is also unchanged if that form equals the previous value.

If the target may not hold an entry's value, the entry is *in doubt*. It then has one more item: the
kind of change to report if the next list has its key, whatever the value is. Any further items are
described in `diff_repeats.py`.

A baseline holds whole values, because digests could not show what was removed or changed.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

import orjson

from molecule.component.batches.external_sort import ExternalSort, Record
from molecule.data.lists.list_builder import Spilled
from molecule.formats.xml.names import SEQUENCE
from molecule.model.codec import payload
from molecule.model.document import DocumentRef
from molecule.model.types.exact_number import ExactNumber, is_float_result_of, shortest_single

_SINGLE_LENGTH_MAX: Final = 13
Entry = Sequence[Any]
"""A document's key, its position, and its value and compared part as encoded by `to_text`."""
KEY, POSITION, VALUE, COMPARED, DOUBT = range(5)
_ADDED_BYTES: Final = 64 * 1024
"""The size of the differences that are passed to the sort together."""


class Difference(NamedTuple):
    """The new and the previous entry of a key, of which at most one is missing."""

    new: Entry | None
    previous: Entry | None


def to_text(value: Any) -> str:
    """Encode a value for an entry."""
    return payload.encode_value(value, in_order=True).decode()


def to_texts(values: Sequence[Any]) -> list[str]:
    """Return `to_text` of each value."""
    return list(map(bytes.decode, payload.encode_each(values, in_order=True)))


def encode_part(entries: Sequence[Entry]) -> bytes:
    """Return the content of one part."""
    import cramjam

    return bytes(cramjam.zstd.compress(orjson.dumps(entries), 1))


def decode_part(content: bytes) -> list[Entry]:
    """Reverse `encode_part`."""
    import cramjam

    entries: list[Entry] = orjson.loads(bytes(cramjam.zstd.decompress(content)))
    return entries


def encode_index(parts: Iterable[DocumentRef]) -> bytes:
    """Return the baseline that consists of these parts."""
    return orjson.dumps({"parts": [[part.digest, part.size_bytes] for part in parts]})


def encode_short(entries: Iterable[Entry]) -> bytes:
    """Return the baseline of a short list."""
    ordered = sorted(entries, key=lambda entry: entry[POSITION])
    return payload.encode_value(
        [
            [key, _from_text(value), _from_text(compared), *doubt]
            for key, _, value, compared, *doubt in ordered
        ],
        in_order=True,
    )


def is_in_parts(baseline: bytes) -> bool:
    """Return whether the baseline is that of a long list."""
    return baseline.startswith(b"{")


def in_key_order(baseline: bytes, fetch: Callable[[DocumentRef], bytes]) -> Iterator[Entry]:
    """Yield the entries of a baseline in either format."""
    if is_in_parts(baseline):
        parts = (DocumentRef(*part) for part in orjson.loads(baseline)["parts"])
        return chain.from_iterable(decode_part(fetch(part)) for part in parts)
    return iter(sorted(numbered(payload.decode_value(baseline) if baseline else ())))


def numbered(short_list: Iterable[Sequence[Any]]) -> Iterator[tuple[Any, ...]]:
    """Convert the entries of a short list."""
    for position, (key, value, compared, *doubt) in enumerate(short_list):
        yield key, position, to_text(value), to_text(compared), *doubt


def differences(
    new: Iterable[Entry], previous: Iterable[Entry], compared_item: int
) -> Iterator[Difference]:
    """Yield the keys that differ, or are in doubt in one list. Both must be in key order."""
    remaining = iter(previous)
    old = next(remaining, None)
    for entry in new:
        while old is not None and old[KEY] < entry[KEY]:
            yield Difference(None, old)
            old = next(remaining, None)
        if old is None or old[KEY] != entry[KEY]:
            yield Difference(entry, None)
            continue
        if len(entry) != len(old) or (
            entry[compared_item] != old[compared_item] and has_changed(entry, old, compared_item)
        ):
            yield Difference(entry, old)
        old = next(remaining, None)
    if old is not None:
        yield from (Difference(None, entry) for entry in chain([old], remaining))


def in_output_order(
    pairs: Iterable[Difference], spill: Callable[[bytes], Spilled]
) -> Iterator[list[Difference]]:
    """Yield batches of the differences in list order, followed by the removed entries."""
    ordered, size_bytes = ExternalSort(spill), 0
    records: list[Record] = []
    for new, old in pairs:
        entry = new or old or ()
        records.append((new is None, entry[POSITION], entry[KEY], new, old))
        size_bytes += len(entry[VALUE]) + (len(old[VALUE]) if new and old else 0)
        if size_bytes > _ADDED_BYTES:
            ordered.add(records, size_bytes // len(records))
            records, size_bytes = [], 0
    ordered.add(records, size_bytes // max(len(records), 1))
    for part in ordered.parts():
        yield [Difference(new, old) for _, _, _, new, old in part]


def changes_of(pairs: Sequence[Difference]) -> Iterator[dict[str, Any]]:
    """Yield the step's output for each difference."""
    values = _values_of(new for new, _ in pairs)
    earlier = _values_of(old for _, old in pairs)
    for (new, old), value, before in zip(pairs, values, earlier, strict=True):
        if new is None:
            yield change("removed", old and old[KEY], None, before)
        elif old is None or "added" in old[DOUBT:]:
            yield change("added", new[KEY], value, None)
        else:
            yield change("changed", new[KEY], value, before)


def _values_of(entries: Iterable[Entry | None]) -> Any:
    return _from_text(f"[{','.join(entry[VALUE] if entry else 'null' for entry in entries)}]")


def change(kind: str, key: Any, value: Any, before: Any) -> dict[str, Any]:
    """Return one document value of the step's output."""
    return {"change": kind, "key": key, "value": value, "before": before}


def has_changed(new: Entry, old: Entry, compared_item: int) -> bool:
    """Compare two entries of one key."""
    before = _from_text(old[compared_item])
    forms = {new[compared_item], compared_text(new, compared_item)}
    return not any(are_equal(_from_text(one), before) for one in forms)


def compared_text(entry: Entry, compared_item: int) -> str:
    """Return the part of an entry that identifies its version."""
    text: str = entry[compared_item if entry[COMPARED] == "null" else COMPARED]
    return text


def are_equal(new: Any, old: Any) -> bool:
    """Compare by value: 2.0 equals 2, and a null field equals a missing one, but true is not 1."""
    if new == old and payload.encode_value(new) == payload.encode_value(old):
        return True
    return _have_same_value(new, old)


def _have_same_value(new: Any, old: Any) -> bool:
    if isinstance(new, dict) and isinstance(old, dict):
        # An XML element that has only gained the sequence of its children has the same content.
        names = (new.keys() - {SEQUENCE}) | old.keys()
        return all(_have_same_value(new.get(name), old.get(name)) for name in names)
    if isinstance(new, list) and isinstance(old, list):
        return len(new) == len(old) and all(map(_have_same_value, new, old))
    if new != old:
        return is_float_result_of(old, new) or _is_widened_single(old, new)
    return all(isinstance(new, kind) == isinstance(old, kind) for kind in (bool, ExactNumber))


def _is_widened_single(old: Any, new: Any) -> bool:
    """Return whether `old` is a 32-bit float with all its digits, and `new` its shortest form."""
    is_long = type(old) is float and not old.is_integer() and len(repr(old)) > _SINGLE_LENGTH_MAX
    return is_long and shortest_single(old) == new


def _from_text(text: str) -> Any:
    return payload.decode_value(text.encode())
