"""Send one batch to its receiver, encrypted if the hub only passes it on.

Invariant: no reply of the hub makes a site send a batch for another site unencrypted.
"""

import time
from dataclasses import dataclass
from typing import Final

from molecule.cluster.rules.data.site_event_streams import Outbox
from molecule.hybrid.events import batches, known_sites
from molecule.hybrid.events.hub_router import HubRouter
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import site_encryption
from molecule.hybrid.records import SITES
from molecule.model.errors import LinkDown
from molecule.model.hybrid.events import (
    DELIVER_ENCRYPTED,
    DELIVER_EVENTS,
    GET_RECIPIENT,
    EncryptedBatch,
    EventBatch,
    EventReceipt,
    Recipient,
    RecipientQuery,
)
from molecule.model.hybrid.link_call_types import HUB

_DELIVER_S: Final = 45.0
_CACHE_S: Final = 60.0


@dataclass(slots=True)
class _Route:
    recipient: Recipient
    expires_at_s: float


class Delivery:
    """Delivers batches on the leader, and caches what the hub reports about each receiver."""

    def __init__(self, context: HybridContext, router: HubRouter) -> None:
        self._context, self._router = context, router
        self._routes: dict[str, _Route] = {}

    async def deliver(self, outbox: Outbox, batch: EventBatch) -> EventReceipt:
        """Return the receipt for the oldest events of an outbox. Raises `MoleculeError`."""
        site = batch.site
        if site == HUB:
            return await self._send_to_hub(batch)
        route = self._routes.get(site)
        if route is None or route.expires_at_s <= time.monotonic():
            route = self._routes[site] = await self._look_up(site)
        if route.recipient.refusal:
            receipt = EventReceipt(refusal=route.recipient.refusal)
        elif batches.sent_at_ms(batch.events[0].number) < known_sites.held_until_ms(
            self._context.records, outbox
        ):
            receipt = EventReceipt(refusal="site_replaced")
        else:
            addressed = batch.model_copy(update={"reused_at_ms": route.recipient.reused_at_ms})
            receipt = await self._send(addressed, route.recipient)
        if receipt.refusal:
            self._routes.pop(site, None)
        if batches.sent_at_ms(batch.after) < known_sites.replaced_at_ms(
            self._context.records, site
        ):
            # The earlier events went to the removed site, so the new one has not lost them.
            return receipt.model_copy(update={"missing": 0})
        return receipt

    def _is_hub_of(self, site: str) -> bool:
        context = self._context
        # A hub can itself be a site of another hub, which then gets the events for other names.
        return context.config.hub is not None and (
            context.uplink() is None or site in context.records.all(SITES)
        )

    async def _look_up(self, site: str) -> _Route:
        query = RecipientQuery(site=site)
        if self._is_hub_of(site):
            recipient = await self._router.describe(HUB, query)
        else:
            recipient = await self._context.calls.call(HUB, GET_RECIPIENT, query)
        if recipient.key:
            await known_sites.remember(self._context, site, recipient)
        return _Route(recipient, time.monotonic() + _CACHE_S)

    async def _send(self, batch: EventBatch, recipient: Recipient) -> EventReceipt:
        pinned = self._context.config.site.pinned_keys.get(batch.site)
        if pinned and recipient.key and pinned != recipient.key:
            return EventReceipt(refusal="key_mismatch")
        if self._is_hub_of(batch.site):
            return await self._router.route(HUB, batch)
        if not recipient.key:
            return EventReceipt(refusal="encryption_required")
        return await self._send_encrypted(batch, recipient.key)

    async def _send_encrypted(self, batch: EventBatch, key: str) -> EventReceipt:
        uplink = self._context.uplink()
        if uplink is None:
            raise LinkDown("this cluster is no longer a site")
        content, purpose = (
            batch.model_dump_json().encode(),
            batches.purpose(uplink.site, batch.site),
        )
        try:
            body = site_encryption.encrypt(key, content, purpose)
        except ValueError:  # The key is not a usable point.
            return EventReceipt(refusal="cannot_decrypt")
        message = EncryptedBatch(site=batch.site, key=key, body=body)
        return await self._context.calls.call(HUB, DELIVER_ENCRYPTED, message, within_s=_DELIVER_S)

    async def _send_to_hub(self, batch: EventBatch) -> EventReceipt:
        if self._is_hub_of(batch.site):
            return await self._router.route(HUB, batch)
        return await self._context.calls.call(HUB, DELIVER_EVENTS, batch, within_s=_DELIVER_S)
