"""Show the keys of sites, and resolve the events that were meant for a removed site."""

from bisect import bisect_left
from collections.abc import Mapping
from typing import Final

from molecule.cluster.rules.data import site_event_streams
from molecule.cluster.rules.data.site_event_streams import Outbox
from molecule.cluster.state.records.queue_item import Item
from molecule.hybrid.events import batches, known_sites
from molecule.hybrid.events.known_sites import RECIPIENTS, RELEASED
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import site_encryption
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.records import SITES
from molecule.model.errors import WrongState
from molecule.model.naming.site_addresses import Target
from molecule.model.operations.hybrid import sites
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.replication import protobuf_conversion, rejections
from molecule.wire.v1 import commands_pb2 as c

_PURGED_AT_ONCE: Final = 1_000


class RecipientApi:
    """Handles these operations on any voter."""

    def __init__(self, context: HybridContext) -> None:
        self._context, self._records = context, context.records

    @handles_read(sites.GET_SITE_KEYS)
    async def _keys(self, _name: str, _query: Mapping[str, str]) -> View:
        context, uplink = self._context, self._context.uplink()
        pinned = context.config.site.pinned_keys
        keys = {name: each.key for name, each in self._records.all(RECIPIENTS).items() if uplink}
        keys |= {name: each.encryption_key for name, each in self._records.all(SITES).items()}
        return {
            "site": uplink.site if uplink else None,
            "key": await site_encryption.own_public_key(context) if uplink else None,
            "encryption_required": True,
            "others": [
                {"site": name, "key": keys.get(name) or None, "pinned_key": pinned.get(name)}
                for name in sorted(keys.keys() | pinned.keys())
            ],
        }

    @handles_action(sites.RESOLVE_OUTBOX)
    async def _resolve(self, call: ActionCall[sites.ResolveOutboxArguments]) -> View:
        environment, _, *target = call.name.split("/")  # The name is that of the outbox's queue.
        outbox, action = Outbox(environment, Target(*target)), call.arguments["action"]
        held = self._held(outbox)
        if not held:
            raise WrongState(
                "this outbox holds no events for a removed site; see `molecule site outbox`"
            )
        if action == "deliver":
            reused_at_ms = self._records.all(RECIPIENTS)[outbox.target.site].reused_at_ms
            await commit(self._context, RELEASED.put(outbox.name, reused_at_ms), by=call.actor)
        else:
            purge = c.PurgeQueue(
                environment=environment,
                queue=outbox.target.outbox,
                through=held[-1].serial,
                items_max=_PURGED_AT_ONCE,
                actor=protobuf_conversion.actor_to_wire(call.actor),
                reason="the events were meant for a removed site",
            )
            commands, forwarder = [c.Command(version=1, purge_queue=purge)], self._context.forwarder
            for _ in range(0, len(held), _PURGED_AT_ONCE):
                result = await forwarder.propose_with_retry(commands, within_s=call.within_s)
                rejections.require_applied(result)
        return {"action": action, "events": len(held)}

    def _held(self, outbox: Outbox) -> list[Item]:
        queue = self._context.state().item_queues.get(outbox.queue)
        items = list(queue.items.values()) if queue else []
        until_ms = known_sites.held_until_ms(self._records, outbox)
        return items[: bisect_left(items, until_ms, key=_sent_at_ms)]


def _sent_at_ms(item: Item) -> int:
    return batches.sent_at_ms(site_event_streams.decode_outgoing(item).number)
