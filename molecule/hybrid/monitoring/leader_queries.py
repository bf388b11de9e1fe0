"""Answer the reads about sites on the leader, which alone knows the links and the reports."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any, Final

from molecule.access import policy
from molecule.access.policy import Actor
from molecule.hybrid.deployment import held_triggers, site_policy
from molecule.hybrid.deployment.rollout_views import site_deployments, site_states
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.status import LinkStatus
from molecule.hybrid.monitoring import site_lists, site_views
from molecule.hybrid.monitoring.report_builder import policy_of
from molecule.hybrid.monitoring.report_store import ReportStore
from molecule.hybrid.monitoring.site_views import Site
from molecule.hybrid.moves import dropped_sites
from molecule.hybrid.orders import views as order_views
from molecule.hybrid.records import SITES
from molecule.model import errors
from molecule.model.codec import lossless_json
from molecule.model.errors import NotFound
from molecule.model.hybrid.link_call_types import HUB, BinaryMessage, LinkMessage, LinkMethod
from molecule.model.operations.hybrid import sites as site_operations
from molecule.node.access import visibility
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import View
from molecule.node.queries.cluster_status import cluster_role
from molecule.node.queries.list_pages import page_bounds

_LABEL: Final = "label."
_LISTINGS: Final = {
    site_operations.LIST_SITE_EXECUTIONS.name: site_lists.EXECUTIONS,
    site_operations.LIST_SITE_ALERTS.name: site_lists.ALERTS,
    site_operations.LIST_SITE_USAGE.name: site_lists.USAGE,
}


class LeaderRead(LinkMessage):
    """A read that a voter has authorized. The caller's rights limit what the leader returns."""

    operation: str
    name: str
    query: dict[str, str]
    caller: Actor
    permission: str

    def may_see(self, site: str, labels: Mapping[str, str]) -> bool:
        """Return whether the caller may see anything at a site."""
        return policy.allows_somewhere(policy.at_site(self.caller, site, labels), self.permission)

    def visible_at(self, site: Site) -> AbstractContextManager[None]:
        """Limit what is visible to the caller's rights at a site."""
        caller = policy.at_site(self.caller, site.name, site.labels)
        return visibility.limited_to(caller, self.permission)


READ_SITES: Final = LinkMethod("monitoring.read", LeaderRead, BinaryMessage)


class LeaderQueries:
    """Combines the site records, the link states and the reports."""

    def __init__(self, context: HybridContext, reports: ReportStore) -> None:
        self._context, self._reports = context, reports

    async def serve(self, _voter: str, read: LeaderRead) -> BinaryMessage:
        """Return the view that a voter asks for, as JSON."""
        with visibility.limited_to(read.caller, read.permission):
            return BinaryMessage(body=lossless_json.dumps(await self.view(read)))

    async def view(self, read: LeaderRead) -> View:
        """Return the view for a read."""
        if read.operation == site_operations.LIST_SITES.name:
            return await self._list_sites(read)
        if read.operation == site_operations.GET_SITE.name:
            (site,) = await self.sites(self._select(read, {"site": read.name}))
            deployments = await site_deployments(self._context, site.name)
            with read.visible_at(site):
                visible = list(site_views.visible_deployments(deployments))
                detail = site_views.detail(site)
                detail["dropped"] = dropped_sites.views(self._context.records, site=site.name)
                orders = order_views.by_site(self._context).get(site.name, [])
                detail["orders"] = order_views.visible(orders)
            states = {each["environment"]: each["state"] for each in visible}
            return {**detail, "deployment_states": states, "deployments": visible}
        sites = await self.sites(self._select(read, read.query))
        return await site_lists.list_across(
            sites, _LISTINGS[read.operation], read.query, read.visible_at
        )

    def role(self) -> str:
        """Return this cluster's role, which every voter knows."""
        return cluster_role(self._context.config, self._context.state())

    async def sites(self, names: Sequence[str]) -> list[Site]:
        """Return what is known about these sites. A new leader first decodes each report."""
        records, sites = self._context.records.all(SITES), []
        for name in filter(records.__contains__, names):
            record, received, now_ms = records[name], self._reports.latest(name), wall_ms()
            status = self._context.link_states.get(name)
            link = link_view(status, is_enrolled=bool(record.enrolment), now_ms=now_ms)
            if received is not None and not link["certificate_expires_at_ms"]:
                link["certificate_expires_at_ms"] = received.certificate_expires_at_ms
            sites.append(
                Site(name=name, labels=record.labels, link=link, received=received, now_ms=now_ms)
            )
            await asyncio.sleep(0)
        return sites

    async def _list_sites(self, read: LeaderRead) -> View:
        query, sees_cluster = read.query, policy.allows_somewhere(read.caller, read.permission)
        names = self._select(read, query)
        start, end = page_bounds(query, default_limit=len(names))
        items, deployed = [], await site_states(self._context) if names else {}
        orders = order_views.by_site(self._context)
        for site in await self.sites(names[start:end]):
            states = deployed.get(site.name, {}).items()
            with read.visible_at(site):
                visible = {name: state for name, state in states if visibility.includes(name)}
                own = order_views.visible(orders.get(site.name, []))
                summary = site_views.summary(site)
                items.append({**summary, "deployment_states": visible, "orders": own})
            await asyncio.sleep(0)
        attached = self._context.records.all(ATTACHMENTS)
        unsettled = {each["environment"] for each in dropped_sites.views(self._context.records)}
        if self.role() == "hub":
            unsettled |= {name for name, _ in held_triggers.at_hub(self._context.state())}
        return {
            "role": self.role(),
            "uplink": self._uplink_view() if sees_cluster else None,
            "attached_environments": sorted(filter(visibility.includes, attached)),
            "detached_environments": sorted(filter(visibility.includes, unsettled - set(attached))),
            "items": items,
            "next": str(end) if end < len(names) else None,
        }

    def _uplink_view(self) -> View | None:
        uplink = self._context.uplink()
        if uplink is None:
            return None
        state, residency = self._context.state(), self._context.residency
        security = self._context.config.security
        return {
            "site": uplink.site,
            "link": link_view(
                self._context.link_states.get(HUB), is_enrolled=True, now_ms=wall_ms()
            ),
            "policy": policy_of(self._context.residency.settings).model_dump(mode="json"),
            "trust": site_policy.trust(state, residency, security),
            "open_environments": list(
                filter(
                    visibility.includes, site_policy.open_environments(state, residency, security)
                )
            ),
            "blocked_changes": [
                {
                    "environment": environment,
                    "state": "held" if problem.is_temporary else "refused",
                    "error_code": problem.code,
                    "error": problem.message,
                }
                for environment, problem in sorted(self._context.blocked_changes.items())
                if visibility.includes(environment)
            ],
        }

    def _select(self, read: LeaderRead, query: Mapping[str, str]) -> list[str]:
        """Return the names of the sites that match the `site` and `label.NAME` parameters."""
        records, wanted = self._context.records.all(SITES), query.get("site")
        if wanted and not read.may_see(wanted, records[wanted].labels if wanted in records else {}):
            raise policy.denial(read.caller, read.permission, f"at site {wanted}")
        if wanted and wanted not in records:
            is_hub = self.role() == "hub"
            hint = "see `molecule site list`" if is_hub else "this cluster is not a hub"
            raise NotFound(f"there is no site {wanted}: {hint}")
        labels = {
            name.removeprefix(_LABEL): value
            for name, value in query.items()
            if name.startswith(_LABEL)
        }
        names = (
            [wanted]
            if wanted
            else [name for name, site in records.items() if read.may_see(name, site.labels)]
        )
        return [name for name in names if labels.items() <= records[name].labels.items()]


_REFUSALS: Final = frozenset(
    error.code
    for error in (
        errors.IncompatibleRelease,
        errors.SiteCertificateExpired,
        errors.SiteCloned,
        errors.SiteRestored,
        errors.SiteRevoked,
    )
)
_REFUSAL_MS: Final = 300_000
"""A refused cluster keeps dialling, so an older refusal means that it has been stopped."""


def link_view(status: LinkStatus, *, is_enrolled: bool, now_ms: int) -> dict[str, Any]:
    """Return the view. A connected site has a refusal while a copy of it is dialling too."""
    is_refused = status.error_code in _REFUSALS and now_ms - (status.error_at_ms or 0) < _REFUSAL_MS
    if status.connected:
        state = "connected"
    elif is_enrolled:
        state = "refused" if is_refused else "offline"
    else:
        state = "awaiting_enrolment"
    return {
        "state": state,
        "refusal": status.error_code if is_refused else "",
        "reason": status.error if is_refused or not status.connected else "",
        "since_ms": status.since_ms or 0,
        "address": status.remote_address,
        "software": status.version,
        "certificate_expires_at_ms": status.certificate_expires_at_ms or 0,
        "sent_bytes": status.sent_bytes,
        "received_bytes": status.received_bytes,
        "reconnects": status.reconnects,
    }
