"""Keep the metrics of sites and of the hub link current while this node leads."""

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from molecule.cluster.state.records.alert import PAGE
from molecule.hybrid.deployment import held_triggers
from molecule.hybrid.deployment.rollout_views import halted_environments, site_states
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.monitoring import site_views
from molecule.hybrid.monitoring.leader_queries import LeaderQueries
from molecule.hybrid.monitoring.site_views import Site
from molecule.hybrid.orders import views as order_views
from molecule.hybrid.records import SITES
from molecule.model.errors import MoleculeError
from molecule.model.hybrid.link_call_types import HUB
from molecule.telemetry.metrics.label_cardinality import Labels, SnapshotGauge
from molecule.telemetry.metrics.site_metrics import SiteMetrics, SiteValues

_EVERY_S: Final = 2.0
_LINK_STATES: Final = ("awaiting_enrolment", "connected", "offline", "refused")


async def export_sites(context: HybridContext, queries: LeaderQueries) -> None:
    """Update a hub's metrics until cancelled, and then remove them."""
    metrics = context.metrics.sites
    held: dict[Labels, float] = {}
    try:
        while True:
            sites = await queries.sites(list(context.records.all(SITES)))
            with contextlib.suppress(MoleculeError):  # The last values outlast a failed call.
                held = {
                    (site, environment): 1
                    for site, states in (await site_states(context)).items()
                    for environment, state in states.items()
                    if state == "held"
                }
            held = {key: 1.0 for key in held if key[0] != HUB}
            held |= {(HUB, name): 1 for name, _ in held_triggers.at_hub(context.state())}
            values = await measure(metrics, sites, halted_environments(context))
            dropped: dict[Labels, float] = {**order_views.dropped_counts(context)}
            metrics.update_hub(
                {**values, metrics.triggers_held: held, metrics.orders_dropped: dropped}
            )
            await asyncio.sleep(_EVERY_S)
    finally:
        metrics.update_hub({})


async def export_hub_link(context: HybridContext) -> None:
    """Update a site's metric until cancelled, and then remove it."""
    link_up = context.metrics.sites.hub_link_up
    try:
        while True:
            link_up.replace({(): HUB in context.calls.links})
            await asyncio.sleep(_EVERY_S)
    finally:
        link_up.replace({})


async def measure(metrics: SiteMetrics, sites: Sequence[Site], halted: Iterable[str]) -> SiteValues:
    """Return the value of every series of a hub."""
    values: dict[SnapshotGauge, dict[Labels, float]] = defaultdict(dict)
    values[metrics.rollout_halted] = {(environment,): 1 for environment in halted}
    values[metrics.sites] = {(state,): 0 for state in _LINK_STATES}
    for site in sites:
        values[metrics.sites][site.link["state"],] += 1
        if site.link["state"] != "awaiting_enrolment":
            for metric, labels, value in _samples(metrics, site):
                values[metric][site.name, *labels] = value
        await asyncio.sleep(0)
    return values


def _samples(metrics: SiteMetrics, site: Site) -> Iterator[tuple[SnapshotGauge, Labels, float]]:
    link, summary = site.link, site_views.summary(site)
    yield metrics.link_up, (), link["state"] == "connected"
    yield metrics.link_bytes, ("sent",), link["sent_bytes"]
    yield metrics.link_bytes, ("received",), link["received_bytes"]
    yield metrics.reconnects, (), link["reconnects"]
    if link["refusal"]:
        yield metrics.refused, (link["refusal"],), 1
    if link["certificate_expires_at_ms"]:
        yield metrics.certificate_expiry_s, (), link["certificate_expires_at_ms"] / 1000
    if site.report_age_ms is not None:
        yield metrics.report_age_s, (), site.report_age_ms / 1000
        for state in ("running", "pending", "parked", "completed", "failed"):
            yield metrics.executions, (state,), summary["counts"][state]
    if not site.is_stale:
        unsilenced = sum(not alert["silenced"] for alert in site.reported("alerts"))
        yield metrics.alerts, (PAGE,), summary["alerts_critical"]
        yield metrics.alerts, ("ticket",), unsilenced - summary["alerts_critical"]
