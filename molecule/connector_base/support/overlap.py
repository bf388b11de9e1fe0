"""Recognise the records that a source reads again, so that it delivers each change once.

A source must read some records again: those that tie with its position, those in its look-back, and
those without a value. That is its overlap. A digest of each record there shows whether it has
changed.

Invariant: a missing digest can only repeat a record, and never skip one.
"""

import hashlib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from molecule.model.codec import payload

NULL: Final = "null"
"""Stands for the cursor value of a record that has none."""
_WIDTH: Final = 16


def digests(records: Iterable[Any]) -> list[str]:
    """Return a digest of each record's content. They are stored, so the form must not change."""
    return [hashlib.sha256(one).hexdigest()[:_WIDTH] for one in payload.encode_each(records)]


def unpacked(packed: str) -> list[str]:
    """Return the digests that were joined into one string."""
    return [packed[at : at + _WIDTH] for at in range(0, len(packed), _WIDTH)]


class Overlap:
    """The digests of the previous load and of this one, joined for each cursor value.

    Equal records are counted, because a second payment may look exactly like the first.
    """

    def __init__(self, limit: int, earlier: Mapping[str, str], current: Mapping[str, str]) -> None:
        self._limit, self.earlier, self.current = limit, earlier, dict(current)
        self._unmatched: dict[str, Counter[str]] = {}
        self._length = sum(map(len, current.values()))
        self.cut: str | None = None
        """The newest value whose digests did not all fit at the last `trim`."""

    def is_new(self, value: str, digest: str) -> bool:
        """Return whether the previous load lacked a record whose value is in `earlier`."""
        if value not in self._unmatched:
            self._unmatched[value] = Counter(unpacked(self.earlier[value]))
        self._unmatched[value][digest] -= 1
        return self._unmatched[value][digest] < 0

    def unmatched(self) -> dict[str, str]:
        """Return `earlier` without the records that this load has met."""
        rest = {value: "".join(left.elements()) for value, left in self._unmatched.items()}
        return {value: packed for value, packed in {**self.earlier, **rest}.items() if packed}

    def add(self, values: Iterable[str], records: Iterable[Any]) -> None:
        """Remember records, given the cursor value of each."""
        groups = defaultdict(list)
        for value, digest in zip(values, digests(records), strict=True):
            groups[value].append(digest)
        for value, group in groups.items():
            self.current[value] = self.current.get(value, "") + "".join(group)
            self._length += len(group) * _WIDTH

    @property
    def needs_trim(self) -> bool:
        """Whether a load in progress should `trim`, which is too slow for every page."""
        return self._length > 2 * self._limit * _WIDTH

    def trim(self, rank: Callable[[str], Any], floor: Any) -> None:
        """Forget the values that rank below `floor`, and then the oldest beyond the limit.

        `rank` returns None for a value that every load reads again, such as `NULL`.
        """
        ranks = {value: rank(value) for value in self.current}
        ranked = [x for x, at in ranks.items() if at is not None and (floor is None or at >= floor)]
        ranked.sort(key=ranks.__getitem__, reverse=True)
        kept, room, self.cut = {}, self._limit * _WIDTH, None
        for value in (*ranked, *(x for x, at in ranks.items() if at is None)):
            kept[value] = self.current[value][:room]
            room -= len(kept[value])
            if len(kept[value]) < len(self.current[value]):
                self.cut = value
                break
        self.current, self._length = kept, self._limit * _WIDTH - room

    def warning(self) -> str:
        """Return a note for the timeline if the last `trim` has reached the limit."""
        if self._length < self._limit * _WIDTH:
            return ""
        return (
            f"warning: the next load may repeat unchanged records, because it can recognise only "
            f"{self._limit} of those that it reads again; shorten `lookback`, or choose a cursor "
            "with fewer equal or null values"
        )
