"""Look for items just outside a numbered list, before its missing items are deleted.

Without a total, a list that starts a page too late or stops at an empty page looks complete.
An API that counts its offsets from 1 is recognized here too, because it would repeat an item.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from molecule.connector_base.http.lists import recent_items
from molecule.connector_base.http.lists.completeness import Progress, Rules, incomplete_list

_OPENING_ITEMS: Final = 32


class Probe(NamedTuple):
    """A position that must have no unknown items, and the problem if it has."""

    position: int
    """The distance from the first page, in pages or in items."""
    problem: str


def opening(items: Sequence[Any]) -> str:
    """Return the packed digests by which `finds_others` recognizes a list's first page."""
    return recent_items.remember("", _identities(items[:_OPENING_ITEMS]))


def plan(progress: Progress, rules: Rules, *, assumes_first: bool) -> list[Probe]:
    """Return the probes for a list that has ended."""
    is_confirmed = progress.count + rules.start == progress.last_total and not rules.ignores_totals
    if is_confirmed or not (rules.deletes and rules.is_counted):
        return []
    probes = []
    has_stopped_at_gap = not progress.is_end_announced and progress.empty_pages == 1
    if has_stopped_at_gap and (progress.largest_size or not rules.is_offset):
        problem = (
            f"page {progress.pages} is empty, but the next one has items; read the list again, or "
            "set `more: true` and `total: false` if the server filters its pages"
        )
        following = progress.offset + progress.largest_size if rules.is_offset else progress.pages
        probes.append(Probe(following, problem))
    if assumes_first:
        advice = "set `first: 0`, or `first: 1` to leave them out"
        probes.append(Probe(-1, f"page 0 has items that the pages from 1 lack; {advice}"))
    if rules.is_offset and progress.largest_size > 1 and not rules.ignores_totals:
        problem = (
            "the second offset gives other items than the first, so the parameter seems to count "
            "pages; set `by: page` with `parameter` and `first`, or else `total: false`"
        )
        probes.append(Probe(1, problem))
    return probes


def finds_others(items: Sequence[Any], first_page: str, progress: Progress) -> bool:
    """Return whether a probe has only new items.

    A server may answer a position that does not exist with its first page, its last, or all items.
    """
    return bool(items) and not (
        recent_items.positions(first_page, _identities(items))
        or recent_items.positions(progress.recent, recent_items.digests(items))
    )


def offset_marks(items: Sequence[Any]) -> dict[str, str]:
    """Return the digests of a first page by which offsets that count from 1 are recognized."""
    if not items:
        return {}
    whole, last = recent_items.digests([items, items[-1]])
    return {"whole": whole, "last": last}


def may_count_from_one(items: Sequence[Any], first_page: Mapping[str, str]) -> bool:
    """Return whether a second page starts with the last item of the first."""
    return bool(items) and recent_items.digests(items[:1]) == [first_page.get("last")]


def counts_from_one(
    items: Sequence[Any], first_page: Mapping[str, str], progress: Progress
) -> bool:
    """Return whether offset 1 has the items of offset 0. Raises `StepError` if nothing tells."""
    if offset_marks(items).get("whole") != first_page["whole"]:
        return False
    is_distinct = len(set(recent_items.digests(items))) > 1
    if not is_distinct and progress.last_total is None:
        raise incomplete_list(
            "the offsets 0 and 1 give equal items; set `first: 1` if the API counts from 1, "
            "or else `first: 0`"
        )
    return is_distinct


def _identities(items: Sequence[Any]) -> list[str]:
    # Other fields, such as a signed URL, may change with each request.
    ids = recent_items.digests([x.get("id", x) if isinstance(x, dict) else x for x in items])
    return ids if len(set(ids)) == len(ids) else recent_items.digests(items)
