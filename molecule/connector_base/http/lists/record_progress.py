"""Follow a list whose items have IDs, so that a record on several pages counts only once."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.connector_base.http.lists import recent_items
from molecule.connector_base.http.lists.completeness import (
    Progress,
    Rules,
    Verdict,
    incomplete_list,
)
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

_FIRST_MAX: Final = 256
_ADVICE: Final = "check `first` and `id`, and sort the list by its ID"
REPEATS_ADVICE: Final = (
    "read the list again, and if that fails too, change its page size or sort it by a unique field"
)


@dataclass(slots=True)
class RecordProgress(Progress):
    """The state of one reading of a profile's list."""

    id_field: str = "id"
    keeps_versions: bool = False
    """Whether a record that comes again with other values is a further change."""
    fails_on_repeats: bool = False
    """Whether a repeated record is known to take the position of one that is on no page."""
    recent_ids: str = ""
    first_ids: str = ""
    """The list's start, which a server repeats after a first page that held everything."""
    dropped: int = 0
    dropped_at: list[int] = field(default_factory=list)
    """The positions of the repeated records among the latest page's new items."""

    def without_repeats(self, items: list[Any]) -> list[Any]:
        """Return the latest page's new items without the records that were already output."""
        dropped, self.dropped_at = set(self.dropped_at), []
        return [one for at, one in enumerate(items) if at not in dropped]

    def note_repeats(self, count: int) -> None:
        """Count records that were listed again, and left out before `advance`."""
        self.dropped += count

    def finish(self, rules: Rules) -> Verdict:
        """Also report the repeats that may have hidden a record, unless a total rules that out."""
        verdict = Progress.finish(self, rules)
        matters = self.dropped and (self.fails_on_repeats or rules.deletes)
        if verdict.problem or not matters or self.count == self.last_total:
            return verdict
        return Verdict(
            problem=f"{self.dropped:,} records were listed again and left out, and others may be "
            f"on no page; {REPEATS_ADVICE if self.fails_on_repeats else _ADVICE}"
        )

    def _remember(self, items: Sequence[Any], digests: list[str], repeats: int, known: int) -> None:
        ids = [id_of(one, self.id_field) for one in items[repeats:]]
        has_ids = None not in ids
        Progress._remember(self, items, digests, repeats, 0 if has_ids else known)  # noqa: SLF001
        if not has_ids:
            return
        keys = digests[repeats:] if self.keeps_versions else recent_items.digests(ids)
        if len(set(keys)) < len(set(digests[repeats:])):
            raise StepError(
                f"different records have the same `{self.id_field}`; check `id`",
                error_class=ErrorClass.DATA,
                error_code="duplicate_id",
            )
        earlier = set(recent_items.positions(self.recent_ids, keys))
        if not earlier.issuperset(recent_items.positions(self.first_ids, keys)):
            problem = f"page {self.pages} has the list's first records again; {_ADVICE}"
            raise incomplete_list(problem)
        new: dict[str, None] = {}
        for at, key in enumerate(keys):
            if at in earlier or key in new:
                self.dropped_at.append(at)
            else:
                new[key] = None
        self.first_ids = self.first_ids or recent_items.remember("", keys[:_FIRST_MAX])
        self.recent_ids = recent_items.remember(self.recent_ids, list(new))
        self.dropped += len(self.dropped_at)
        self.repeats += len(self.dropped_at)


def id_of(item: Any, name: str) -> Any:
    """Return an item's possibly nested ID, or None."""
    for part in (name,) if isinstance(item, dict) and name in item else name.split("."):
        item = item.get(part) if isinstance(item, dict) else None
    return None if item == "" else item
