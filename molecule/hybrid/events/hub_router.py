"""On a hub's leader, describe sites to senders, and pass batches on without storing them."""

from collections.abc import Awaitable, Callable
from typing import Final

from molecule.hybrid.events import batches
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.records import REMOVED_SITES, SITES
from molecule.model.errors import LinkDown, MoleculeError
from molecule.model.hybrid.events import (
    DELIVER_ENCRYPTED,
    DELIVER_EVENTS,
    EncryptedBatch,
    EventBatch,
    EventReceipt,
    Recipient,
    RecipientQuery,
)
from molecule.model.hybrid.link_call_types import HUB, LinkMethod
from molecule.node.clocks.cluster_clock import wall_ms

_PASS_ON_S: Final = 40.0


class HubRouter:
    """Handles the calls of senders. `accept` takes a batch for the hub's own processes."""

    def __init__(
        self, context: HybridContext, accept: Callable[[EventBatch], Awaitable[EventReceipt]]
    ) -> None:
        self._context, self._accept = context, accept

    async def describe(self, _sender: str, query: RecipientQuery) -> Recipient:
        """Return a site's key, and whether a removed site had its name."""
        return self._recipient(query.site)

    async def route(self, sender: str, batch: EventBatch) -> EventReceipt:
        """Accept a batch for the hub, or pass the hub's own batch on to its site."""
        batch = batch.model_copy(update={"sender": sender})
        if batch.site == HUB:
            return await self._accept(batch)
        recipient = self._recipient(batch.site)
        if refusal := recipient.refusal or self._refusal(batch, recipient):
            return EventReceipt(refusal=refusal)
        return await self._pass_on(DELIVER_EVENTS, batch)

    async def route_encrypted(self, sender: str, batch: EncryptedBatch) -> EventReceipt:
        """Pass an encrypted batch on to its site."""
        recipient = self._recipient(batch.site)
        if recipient.refusal or batch.key != recipient.key:
            return EventReceipt(refusal=recipient.refusal or "site_changed")
        return await self._pass_on(DELIVER_ENCRYPTED, batch.model_copy(update={"sender": sender}))

    def _recipient(self, site: str) -> Recipient:
        records = self._context.records
        record = records.all(SITES).get(site)
        if record is None or not record.enrolment:
            return Recipient(refusal="site_offline" if record else "unknown_site")
        reused_at_ms = records.all(REMOVED_SITES).get(site, 0)
        return Recipient(
            key=record.encryption_key,
            reused_at_ms=reused_at_ms,
            reused_ago_ms=max(wall_ms() - reused_at_ms, 0) if reused_at_ms else 0,
        )

    def _refusal(self, batch: EventBatch, recipient: Recipient) -> str:
        if batch.sender != HUB:
            return "encryption_required"
        return "" if batch.reused_at_ms == recipient.reused_at_ms else "site_changed"

    async def _pass_on[BatchT: (EventBatch, EncryptedBatch)](
        self, method: LinkMethod[BatchT, EventReceipt], batch: BatchT
    ) -> EventReceipt:
        batches.check_size(batch)
        try:
            return await self._context.calls.call(batch.site, method, batch, within_s=_PASS_ON_S)
        except LinkDown:
            return EventReceipt(refusal="site_offline")
        except MoleculeError:
            # The site may share its error messages with the hub, but not with the sender.
            return EventReceipt(refusal="no_receipt")
