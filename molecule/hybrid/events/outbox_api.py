"""Show the outboxes of this cluster, each with the reason why it is not moving."""

from collections.abc import Mapping
from typing import Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.rules.data.site_event_streams import Outbox
from molecule.cluster.views import site_outbox_views
from molecule.cluster.views.site_outbox_views import OutboxFigures
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.errors import MoleculeError
from molecule.model.hybrid import events, policy_refusals
from molecule.model.hybrid.link_call_types import LinkMessage
from molecule.model.naming.site_addresses import Target
from molecule.model.operations.hybrid.sites import LIST_OUTBOXES
from molecule.model.settings import outbound_list
from molecule.model.settings.outbound_list import Refusal
from molecule.node.access import visibility
from molecule.node.access.payloads.declared_queues import DeclaredNames
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.request_guard import current_caller
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.list_pages import page_of

_LEADER_S: Final = 2.0
_EXPLANATIONS: Final = {
    "not_connected": "this cluster is no longer connected to a hub; run `molecule site connect`",
    "no_leader": "this cluster's leader did not respond; see `molecule status`",
    "hub_offline": "the link to the hub is down; see `molecule site list`",
    "site_offline": "{site} is not connected to the hub",
    "unknown_site": "the hub has no site {site}; add it there, or purge this outbox",
    "no_process": "{site} has no process {process} with a `site` trigger in {environment}",
    "sender_refused": "the trigger of {process} at {site} does not list this sender in `from`",
    "sites_only": "{environment} runs only at sites; to run it at the hub too, attach it to `hub`",
    "inbox_full": "the inbox of {process} at {site} is full; check that its trigger is running",
    "too_large": "the next event exceeds queue_item_bytes_max at {site}; raise it there",
    "encryption_required": "the hub has no key of {site}; enrol that site again",
    "key_mismatch": (
        "the hub's key for {site} is not the one in `site.pinned_keys`; compare both with "
        "`molecule site keys` at {site} itself"
    ),
    "cannot_decrypt": "{site} cannot decrypt the events; run `molecule site keys` here and there",
    "site_changed": "{site} has enrolled again; its new key is being fetched",
    "site_replaced": (
        "the oldest events were meant for a removed site that was also named {site}; deliver or "
        "discard them with `molecule site outbox resolve`"
    ),
    "no_receipt": "{site} did not confirm the last batch; if this persists, check its log",
}


class OutboxQueries:
    """Handles the read of the outboxes, on any voter."""

    def __init__(self, context: HybridContext) -> None:
        self._context, self._queues = context, context.declared_queues()

    @handles_read(LIST_OUTBOXES)
    async def _handle_list(self, _name: str, query: Mapping[str, str]) -> View:
        state = self._context.state()
        outboxes = [
            figures
            for figures in site_outbox_views.list_outboxes(state, now_ms=wall_ms())
            if query.get("environment", "") in ("", figures.outbox.environment)
            and visibility.includes(figures.outbox.environment)
        ]
        codes = await self._error_codes([each.outbox.name for each in outboxes if each.depth])
        declared = await self._queues.names()
        views = [_view(each, codes.get(each.outbox.name, ""), declared) for each in outboxes]
        return page_of(views, query)

    async def _error_codes(self, waiting: list[str]) -> Mapping[str, str]:
        context = self._context
        if not waiting or (context.config.hub is None and context.uplink() is None):
            return dict.fromkeys(waiting, "not_connected")
        try:
            reply = await context.calls.call_leader(
                events.GET_OUTBOX_ERRORS, LinkMessage(), within_s=_LEADER_S
            )
        except MoleculeError:
            return dict.fromkeys(waiting, "no_leader")
        return {name: reply.codes.get(name, "") for name in waiting}


def _view(figures: OutboxFigures, code: str, declared: DeclaredNames) -> View:
    outbox = figures.outbox
    if not policy.allows(current_caller(), READ_PAYLOADS, Resource(outbox.environment)):
        outbox = outbox._replace(target=Target(*map(declared.target_label, outbox.target)))
    return {
        "environment": outbox.environment,
        "site": outbox.target.site,
        "target_environment": outbox.target.environment,
        "target_process": outbox.target.process,
        "depth": figures.depth,
        "size_bytes": figures.size_bytes,
        "percent_full": figures.percent_full,
        "oldest_age_ms": figures.oldest_age_ms,
        "delivered": figures.delivered,
        "missing": figures.missing,
        "missing_at_ms": figures.missing_at_ms,
        "error_code": code,
        "error": _explain(outbox, code) if code else "",
    }


def _explain(outbox: Outbox, code: str) -> str:
    site = outbox.target.site
    if code in ("site.send_to", "site.environments"):
        return policy_refusals.send_refusal(code, outbox.environment, site)
    if code == outbound_list.ERROR_CODE:
        return Refusal.of_site(site).message(outbox.environment)
    return _EXPLANATIONS.get(code, "{site} refused the events").format(**outbox.target._asdict())
