"""Build the lists that span all sites, yielding to the event loop between sites."""

import asyncio
import heapq
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import partial
from itertools import islice
from typing import Any, Final

from molecule.cluster.state.records.alert import PAGE
from molecule.hybrid.monitoring import site_views
from molecule.hybrid.monitoring.site_views import Site
from molecule.model.runtime.execution_states import PARKED, ExecutionState
from molecule.node.operation_handlers import View
from molecule.node.queries.list_pages import page_bounds

_PAGE_SIZE: Final = 100
_MERGED_AT_ONCE: Final = 200
_URGENCY: Final[Mapping[str, int]] = {**dict.fromkeys(PARKED, 0), ExecutionState.FAILED: 1}


@dataclass(frozen=True, slots=True)
class Listing:
    """A list in the reports, with the order and the view of its items."""

    field: str
    sort_key: Callable[[Site, View], tuple[Any, ...]]
    view: Callable[[Site, View], View]


EXECUTIONS: Final = Listing(
    "executions",
    lambda site, row: (_URGENCY.get(row["state"], 2), site.ago_ms(row["changed_at_ms"])),
    site_views.execution_view,
)
ALERTS: Final = Listing(
    "alerts",
    lambda site, row: (row["severity"] != PAGE, site.ago_ms(row["began_at_ms"])),
    site_views.alert_view,
)
USAGE: Final = Listing(
    "processes",
    lambda site, row: (site.name, row["environment"], row["process"]),
    site_views.row_view,
)


async def list_across(
    sites: Sequence[Site],
    listing: Listing,
    query: Mapping[str, str],
    visible_at: Callable[[Site], AbstractContextManager[object]] = nullcontext,
) -> View:
    """Return a page of the matching items of all sites. `visible_at` limits a site's items."""
    start, end = page_bounds(query, default_limit=_PAGE_SIZE)
    runs, subtotals, count = [], [], 0
    for site in sites:
        with visible_at(site):
            rows = _matching(site.visible(listing.field), query)
        rows.sort(key=partial(listing.sort_key, site))
        runs.append(_with_site(site, rows))
        count += len(rows)
        if listing is USAGE:
            subtotals.append(site_views.total(rows))
        await asyncio.sleep(0)
    merged = heapq.merge(*runs, key=lambda pair: listing.sort_key(*pair))
    items = []
    for position, (site, row) in enumerate(islice(merged, end)):
        if position >= start:
            items.append(listing.view(site, row))
        if position % _MERGED_AT_ONCE == 0:
            await asyncio.sleep(0)
    return {
        "items": items,
        "next": str(end) if end < count else None,
        "stale_sites": [
            site.name
            for site in sites
            if site.is_stale and site.link["state"] != "awaiting_enrolment"
        ],
        **({"totals": site_views.total(subtotals)} if listing is USAGE else {}),
    }


def _with_site(site: Site, rows: list[View]) -> Iterator[tuple[Site, View]]:
    return ((site, row) for row in rows)


def _matching(rows: list[View], query: Mapping[str, str]) -> list[View]:
    for field in ("environment", "process"):
        if wanted := query.get(field):
            rows = [row for row in rows if row.get("labels", row).get(field) == wanted]
    if states := query.get("state"):
        rows = [row for row in rows if row["state"] in states.split(",")]
    return rows
