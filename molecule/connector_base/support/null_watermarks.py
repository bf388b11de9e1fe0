"""Find the new and changed records whose watermark is null, which no position can cover.

Every poll reads them in the order of their keys, and compares their digests with those that were
submitted. The digests are part of every log entry, so only the records with the highest keys are
followed. The others are submitted once.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from molecule.connector_base.support.overlap import digests, unpacked

_FOLLOWED_MAX: Final = 1_000


class Found[Record](NamedTuple):
    """A record, with its key and the values in which a change shows."""

    key: Any
    content: Any
    record: Record


type Read[Record] = Callable[[Any, int], Awaitable[Sequence[Found[Record]]]]
"""Returns at most so many records after a key, or from the start if it is None."""


class NullWatermarks:
    """The part of a watch's position that covers these records."""

    def __init__(self, position: Mapping[str, Any]) -> None:
        position = position.get("nulls", {})
        self._floor: Any = position.get("floor")
        self._known = set(unpacked(position.get("known", "")))
        self._polls: int = position.get("polls", 0)

    async def skip_existing[Record](self, read: Read[Record]) -> None:
        """Count the current records as submitted."""
        while changes := await self.poll(read, _FOLLOWED_MAX):
            self._known |= _digests_in(name for _, name in changes)
            if len(changes) < _FOLLOWED_MAX:
                break

    async def poll[Record](self, read: Read[Record], at_most: int) -> list[tuple[Record, str]]:
        """Return new and changed records, each with a name that is unique to that change."""
        limit = len(self._known) + at_most
        found = await read(self._floor, limit)
        if self._floor is not None:
            first = await read(None, 1)
            if [one.key for one in first] == [one.key for one in found[:1]]:
                self._floor = None
        pairs = list(zip(found, digests(one.content for one in found), strict=True))
        if len(found) < limit:
            self._known.intersection_update(digest for _, digest in pairs)
        # The number distinguishes a change back to earlier values.
        new = [(x.record, f"{one} {self._polls}") for x, one in pairs if one not in self._known]
        for one, digest in pairs[:-_FOLLOWED_MAX]:
            if digest not in self._known or one.key is None:
                break
            self._floor = one.key
            self._known.remove(digest)
        return new[:at_most]

    def position_after(self, names: Iterable[str]) -> dict[str, Any]:
        """Return the entry to add to the watch's position once these changes are submitted."""
        taken = _digests_in(names)
        known, polls = "".join(sorted(self._known | taken)), self._polls + bool(taken)
        if not (known or polls) and self._floor is None:
            return {}
        return {"nulls": {"floor": self._floor, "known": known, "polls": polls}}

    def warning(self, watermark: str) -> str:
        """Return a warning if some of the records are no longer followed."""
        if self._floor is None:
            return ""
        return (
            f"{watermark} is null in more than {_FOLLOWED_MAX} records, so those with a key up to "
            f"{self._floor} are submitted only when it gets a value; fill it in"
        )


def _digests_in(names: Iterable[str]) -> set[str]:
    return {name.partition(" ")[0] for name in names}
