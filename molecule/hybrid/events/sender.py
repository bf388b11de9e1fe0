"""Forward the events in this cluster's outboxes, on the leader.

Each outbox has its own task and one batch in flight, so its events arrive in order and a stuck
outbox does not delay another.
"""

import asyncio
from collections import defaultdict
from typing import Final

import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.handlers.data.site_event_commands import is_on_outbound_list
from molecule.cluster.rules.data import site_event_streams
from molecule.cluster.rules.data.site_event_streams import Outbox, SendPolicy
from molecule.cluster.state.entry_changes import EntryResult
from molecule.hybrid.events import batches
from molecule.hybrid.events.delivery import Delivery
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.policy.stored_policy import STORED_POLICY
from molecule.hybrid.records import UPLINK
from molecule.model.errors import LinkDown, MoleculeError
from molecule.model.hybrid.events import OutboxErrors
from molecule.model.hybrid.link_call_types import LinkMessage
from molecule.model.settings import outbound_list
from molecule.node.access.records.record_store import RecordKind

_log = structlog.get_logger()

_POLICY: Final = RecordKind(site_event_streams.POLICY_KIND, SendPolicy)
_COMMIT_S: Final = 10.0
_SCAN_PAUSE_S: Final = 0.01
_BACKOFF_FIRST_S: Final = 0.1
_BACKOFF_MAX_S: Final = 5.0
_BATCHES_PER_SITE_MAX: Final = 4


class EventSender:
    """Empties the outboxes while this node leads a hub or a site."""

    def __init__(self, context: HybridContext, delivery: Delivery) -> None:
        self._context, self._delivery = context, delivery
        self._errors: dict[str, str] = {}
        """The code of the last failed delivery, by the name of each outbox that is not moving."""
        self._changed = asyncio.Event()
        self._serials: tuple[int, ...] = ()

    async def report_errors(self, _voter: str, _request: LinkMessage) -> OutboxErrors:
        """Return why each stuck outbox is not moving, which only the leader knows."""
        return OutboxErrors(codes=self._errors)

    async def run(self) -> None:
        """Forward events until cancelled."""
        if not self._serials:
            # Only now, so that other clusters do not pay for a listener.
            self._serials = (0, 0, 0)
            self._context.replica.add_listener(self._on_applied)
        slots: defaultdict[str, asyncio.Semaphore] = defaultdict(
            lambda: asyncio.Semaphore(_BATCHES_PER_SITE_MAX)
        )
        active: set[Outbox] = set()

        async def drain(outbox: Outbox) -> None:
            try:
                await self._drain(outbox, slots[outbox.target.site])
            finally:
                active.discard(outbox)
                self._errors.pop(outbox.name, None)

        async with asyncio.TaskGroup() as group:
            while True:
                self._changed.clear()
                await self._publish_policy()
                state = self._context.state()
                for outbox in site_event_streams.outboxes(state):
                    if outbox not in active and outbox.queue in state.item_queues:
                        active.add(outbox)
                        group.create_task(drain(outbox))
                await asyncio.sleep(_SCAN_PAUSE_S)
                await self._changed.wait()

    def _policy(self) -> SendPolicy:
        if self._context.config.hub is not None and self._context.uplink() is None:
            return site_event_streams.UNRESTRICTED
        settings = self._context.residency.settings
        return SendPolicy(settings.send_to, settings.environments)

    async def _publish_policy(self) -> None:
        """Replicate this node's settings, so that `site.send` fails alike on every node."""
        context, policy = self._context, self._policy()
        if site_event_streams.send_policy(context.state()) != policy:
            change = _POLICY.put(site_event_streams.POLICY_NAME, policy)
            actor = Actor(ActorKind.NODE, context.config.id)
            await context.records.commit(actor, [change], within_s=_COMMIT_S)

    def _on_applied(self, _result: EntryResult) -> None:
        serials = self._context.state().access.serials
        current = (
            serials.get(site_event_streams.SENT_KIND, 0),
            serials.get(UPLINK.name, 0),
            serials.get(STORED_POLICY.name, 0),
        )
        if current != self._serials:
            self._serials = current
            self._changed.set()

    async def _drain(self, outbox: Outbox, slot: asyncio.Semaphore) -> None:
        backoff_s, count = _BACKOFF_FIRST_S, batches.EVENTS_MAX
        while outbox.queue in self._context.state().item_queues:
            async with slot:
                code = self._refusal(outbox) or await self._forward(outbox, count)
            if not code:
                self._errors.pop(outbox.name, None)
                backoff_s, count = _BACKOFF_FIRST_S, min(count * 4, batches.EVENTS_MAX)
                continue
            if self._errors.get(outbox.name) != code:
                _log.info("site_events_waiting", outbox=outbox.name, reason=code)
            self._errors[outbox.name] = code
            await asyncio.sleep(backoff_s)
            # One event is enough to find out whether the problem persists.
            backoff_s, count = min(backoff_s * 2, _BACKOFF_MAX_S), 1

    def _refusal(self, outbox: Outbox) -> str:
        """Check the destination again, because it may have been forbidden since the step ran."""
        if setting := self._policy().refusal(outbox.environment, outbox.target.site):
            return setting
        return (
            "" if is_on_outbound_list(self._context.state(), outbox) else outbound_list.ERROR_CODE
        )

    async def _forward(self, outbox: Outbox, count: int) -> str:
        """Deliver one batch. Return why none of it was accepted, or '' after progress."""
        batch = batches.next_batch(self._context.state(), outbox, count)
        if batch is None:
            return ""
        try:
            receipt = await self._delivery.deliver(outbox, batch)
            command = batches.acknowledge_command(batch, receipt)
            if command is None:
                return receipt.refusal or "no_receipt"
            await self._context.forwarder.propose_with_retry([command], within_s=_COMMIT_S)
        except LinkDown:
            return "hub_offline"
        except MoleculeError as error:
            _log.debug("site_events_not_delivered", outbox=outbox.name, code=error.code)
            return "no_receipt"
        if receipt.missing:
            _log.warning("site_events_missing", outbox=outbox.name, missing=receipt.missing)
        return ""
