"""Show the orders that wait for a site, and those that did not take effect there."""

from collections import Counter, defaultdict
from collections.abc import Iterator

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.orders.records import (
    DROPPED_ORDERS,
    ORDERS,
    RESTORED,
    Order,
    site_of,
    subject_of,
)
from molecule.node.access import visibility
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import View


def by_site(context: HybridContext) -> dict[str, list[View]]:
    """Return each site's `SiteOrderShape`s, whatever the caller may see."""
    views: dict[str, list[View]] = defaultdict(list)
    for name, order, reason in _unsettled(context):
        subject = subject_of(name)
        views[site_of(name)].append(
            {
                "environment": subject.environment,
                "kind": subject.noun,
                "name": subject.name,
                "action": order.action,
                "state": "waiting" if reason is None else "dropped",
                "reason": reason or "",
                "age_ms": max(wall_ms() - order.given_at_ms, 0),
            }
        )
    return views


def visible(views: list[View]) -> list[View]:
    """Return the orders that the caller may see. A connection needs the whole environment."""
    return [
        one
        for one in views
        if visibility.includes(
            one["environment"], "" if one["kind"] == "connection" else one["name"]
        )
    ]


def dropped_counts(context: HybridContext) -> Counter[tuple[str, ...]]:
    """Return the number of dropped orders by site and environment."""
    return Counter(
        (site_of(name), subject_of(name).environment)
        for name, _, reason in _unsettled(context)
        if reason is not None
    )


def _unsettled(context: HybridContext) -> Iterator[tuple[str, Order, str | None]]:
    """Yield each record's name and order, and the reason if the order was dropped."""
    for name, dropped in sorted(context.records.all(DROPPED_ORDERS).items()):
        yield name, dropped.order, dropped.reason
    restored_at_ms = context.state().generation.restored_at_ms
    for name, order in sorted(context.records.all(ORDERS).items()):
        # Delivery drops a stale order only when its site is back, which may take days.
        yield name, order, RESTORED if order.is_stale(restored_at_ms) else None
