"""Find a record among the documents that were split from a combined one, or from its response."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from molecule.data.record_journal.journal import Entry


@dataclass(slots=True)
class Pieces:
    """The pieces of one group, in which the record is at `rank` among `members` records."""

    execution: str
    rank: int
    members: int
    _count: int = 0
    _at_rank: str = ""
    _have_keys: bool = False
    _with_key: list[str] = field(default_factory=list)
    _listed: set[str] = field(default_factory=set)
    """The first id of each entry, because a block that is retried lists its pieces again."""

    def add(self, entry: Entry, indexes: Sequence[int], key_name: str, digest: bytes) -> None:
        """Add the group's documents in an entry with `Mark.PIECES`."""
        if entry.heading.detail:
            if names := set(entry.with_key(digest)):
                self._with_key += filter(names.__contains__, entry.ids.take(indexes))
        elif (first := entry.ids[indexes[0]]) not in self._listed:
            self._listed.add(first)
            self._have_keys |= key_name in entry.heading.system.split(",")
            if 0 <= self.rank - self._count < len(indexes):
                self._at_rank = entry.ids[indexes[self.rank - self._count]]
            self._count += len(indexes)

    def own(self) -> list[str] | None:
        """Return the record's pieces, or None if any piece may be one of them."""
        if self.members == 1:
            return None
        if self._count == self.members and (not self._with_key or self._at_rank in self._with_key):
            return [self._at_rank]
        # A shorter list with keys reports only some records, such as the refused ones.
        is_selection = self._have_keys and self._count < self.members
        return self._with_key if self._with_key or is_selection else None
