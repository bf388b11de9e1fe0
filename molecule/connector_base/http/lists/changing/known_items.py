"""Recognize the items that a reader has output, whether or not their ID is declared."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final, Self

from molecule.connector_base.http.lists import recent_items
from molecule.connector_base.http.lists.record_progress import id_of

_ID: Final = re.compile(r"_?(uu|gu)?id", re.IGNORECASE)
_KEY: Final = re.compile(r".*(id|key|code|number|no|sku|name)", re.IGNORECASE)


@dataclass(slots=True)
class KnownItems:
    """The packed digests of the latest items, in the order of their output."""

    fields: list[str]
    """The fields that tell a page's items apart. Others, such as a signed URL, may be volatile."""
    is_id: bool
    """Whether an item with known `fields` is a repeat, whatever its other values are."""
    contents: str = ""
    ids: str = ""
    count: int = 0

    @classmethod
    def of(cls, first_page: Sequence[Any], key: Sequence[str], *, keeps_versions: bool) -> Self:
        """Use the declared `key`, or else a field that differs in all items of the first page."""
        if key:
            return cls(list(key), not keeps_versions)
        names = list(first_page[0]) if isinstance(first_page[0], dict) else []
        names.sort(key=lambda one: (not _ID.fullmatch(str(one)), not _KEY.fullmatch(str(one))))
        name = next((str(one) for one in names if _is_unique(first_page, str(one))), "")
        return cls([name] if name else [], bool(_ID.fullmatch(name)) and not keeps_versions)

    @property
    def forgotten(self) -> int:
        """The number of items that can no longer be recognized."""
        return self.count - recent_items.length(self.contents)

    def names(self, items: Sequence[Any]) -> list[str]:
        """Return a digest of each item that stays the same if the item is edited."""
        keys = [[id_of(one, name) for name in self.fields] for one in items]
        pairs = zip(keys, items, strict=True)
        names = recent_items.digests([key if key and None not in key else x for key, x in pairs])
        self.is_id &= len(set(names)) == len(names)
        return names

    def add(self, items: Sequence[Any], limit: int = recent_items.ITEMS_MAX) -> None:
        """Remember items that are output."""
        self.contents = recent_items.remember(self.contents, recent_items.digests(items), limit)
        self.ids = recent_items.remember(self.ids, self.names(items), limit) if self.is_id else ""
        self.count += len(items)

    def unchanged(self, items: Sequence[Any]) -> dict[int, int]:
        """Map the index of each known, unedited item to the number of items output before it.

        Only these show where a page lies, because an edit may move a record to the list's end.
        """
        found = recent_items.indexes(self.contents, recent_items.digests(items))
        return {at: self.forgotten + index for at, index in found.items()}

    def repeats(self, items: Sequence[Any]) -> set[int]:
        """Return the indexes of the items that must not be output again."""
        names = self.names(items)
        edited = recent_items.positions(self.ids, names) if self.is_id else ()
        return {*recent_items.positions(self.contents, recent_items.digests(items)), *edited}


def _is_unique(items: Sequence[Any], name: str) -> bool:
    values = [id_of(one, name) for one in items]
    return None not in values and len(set(recent_items.digests(values))) == len(values)
