"""On a hub's leader, deliver the stored orders to the sites that are connected again."""

import asyncio
import contextlib
from collections import defaultdict
from dataclasses import replace
from typing import Final

import structlog

from molecule.access.policy import ActorKind
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.orders import standing
from molecule.hybrid.orders.records import (
    DROPPED_ORDERS,
    INTERRUPTIONS,
    ORDERS,
    RESTORED,
    SITE_PAUSES,
    WITHDRAWN_PAUSES,
    DroppedOrder,
    Order,
    Subject,
    site_of,
    subject_of,
)
from molecule.hybrid.records import SITES
from molecule.hybrid.routing import CallRouter
from molecule.model.codec import lossless_json
from molecule.model.errors import MoleculeError, NotFound, Unavailable
from molecule.model.hybrid.link_call_types import LinkMessage
from molecule.model.hybrid.orders import APPLY_ORDER, DelayedOperation, OrdersRequest
from molecule.model.operations.processes import PAUSE_PROCESS
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.moves.unknown_pauses import UNKNOWN_PAUSES
from molecule.node.replication.rejections import require_applied
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_RETRY_S: Final = 1.0
_BATCH: Final = 100
_AUDIT_S: Final = 8.0
_REASON_LENGTH_MAX: Final = 2048


async def send(calls: CallRouter, site: str, order: Order, *, is_repeat: bool = False) -> None:
    """Pass an order to a site, which ignores it if it has a more recent pause or resume."""
    message = DelayedOperation(
        caller=order.caller,
        operation=order.operation,
        name=order.name,
        body=lossless_json.dumps(order.arguments),
        age_ms=max(wall_ms() - order.given_at_ms, 0),
        is_repeat=is_repeat,
    )
    await calls.call(site, APPLY_ORDER, message)


class OrderDelivery:
    """Delivers each order until its site has applied, ignored or refused it."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self.locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        """Held while a site's orders are delivered."""

    async def serve(self, site: str, request: OrdersRequest) -> LinkMessage:
        """Deliver the orders of a site that has just connected."""
        context, reported = self._context, [Subject(*each) for each in request.pauses]
        unknown = standing.unknown_changes(context, site, reported)
        await self._deliver_all(site)
        await repeat_pauses(context, site)
        for start in range(0, len(unknown), _BATCH):
            await commit(context, *unknown[start : start + _BATCH])
        return LinkMessage()

    async def run(self) -> None:
        """Retry interrupted deliveries, and serve the sites that do not ask, until cancelled."""
        context = self._context
        async with asyncio.TaskGroup() as group:
            while True:
                await aligned_timers.sleep(_RETRY_S)
                await self._forget_removed_sites()
                for site in {*map(site_of, context.records.all(ORDERS))}:
                    if site in context.calls.links and not self.locks[site].locked():
                        group.create_task(self._try_to_deliver(site))

    async def _forget_removed_sites(self) -> None:
        records = self._context.records
        changes = [
            kind.delete(name)
            for kind in (ORDERS, DROPPED_ORDERS, SITE_PAUSES, WITHDRAWN_PAUSES, UNKNOWN_PAUSES)
            for name in self._context.state().access.kinds.get(kind.name, ())
            if site_of(name) not in records.all(SITES)
        ]
        if changes:
            with contextlib.suppress(MoleculeError):
                await commit(self._context, *changes)

    async def _try_to_deliver(self, site: str) -> None:
        with contextlib.suppress(MoleculeError):
            await self._deliver_all(site)

    async def _deliver_all(self, site: str) -> None:
        context = self._context
        async with self.locks[site]:
            while pending := self._pending(site):
                name = pending[0]
                order = context.records.all(ORDERS)[name]
                version = context.records.version(ORDERS, name)
                is_stale = order.is_stale(context.state().generation.restored_at_ms)
                reason = RESTORED if is_stale else await _deliver(context, name, order)
                await _audit(context, name, order, reason)
                changes = [ORDERS.delete(name, expected=version)]
                if reason is not None:
                    _log_dropped(site, order, reason)
                    changes.append(DROPPED_ORDERS.put(name, DroppedOrder(order, reason)))
                elif name in context.records.all(DROPPED_ORDERS):
                    changes.append(DROPPED_ORDERS.delete(name))
                await commit(context, *changes)

    def _pending(self, site: str) -> list[str]:
        """Return the names of a site's orders. Pauses come first, because resumes start work."""
        orders = self._context.records.all(ORDERS)
        own = (name for name in orders if site_of(name) == site)
        return sorted(own, key=lambda name: not orders[name].is_pause)


async def repeat_pauses(context: HybridContext, site: str, environment: str = "") -> None:
    """Send the hub's pauses again, because the site may have gone back in time or been detached."""
    records = context.records
    for name, order in standing.pauses(context, site, environment).items():
        if name in records.all(ORDERS) or name in records.all(DROPPED_ORDERS):
            continue
        if reason := await _deliver(context, name, order, is_repeat=True):
            _log_dropped(site, order, reason)
            await commit(context, DROPPED_ORDERS.put(name, DroppedOrder(order, reason)))


async def _deliver(
    context: HybridContext, name: str, order: Order, *, is_repeat: bool = False
) -> str | None:
    """Return why the order is dropped, or None if the site needs it no longer.

    Raise `Unavailable` if the order should be delivered again.
    """
    site = site_of(name)
    try:
        await send(context.calls, site, order, is_repeat=is_repeat)
    except Unavailable:
        raise
    except NotFound as error:
        # A process that arrives later gets the hub's own pauses, but none given with --site.
        return error.message if name in context.records.all(SITE_PAUSES) else None
    except MoleculeError as error:
        if order.operation not in INTERRUPTIONS:
            return error.message
        # A freeze or a stop needs an opt-in, and its caller is no longer there to react.
        arguments = {key: each for key, each in order.arguments.items() if key != "cancel"}
        pause = replace(order, operation=PAUSE_PROCESS.name, arguments=arguments)
        refusal = await _deliver(context, name, pause, is_repeat=is_repeat)
        return refusal or f"the site got only a pause, because {error.message}"
    if not is_repeat:
        _log.info("site_order_delivered", site=site, action=order.operation, name=order.name)
    return None


async def _audit(context: HybridContext, name: str, order: Order, reason: str | None) -> None:
    """Record how a pending order has ended. `reason` is why it was dropped."""
    subject = subject_of(name)
    event = c.AuditEvent(
        actor=f"{ActorKind.NODE}:{context.config.id}",
        action="site.deliver_order",
        operation="deliver_order",
        target=subject.name,
        environment=subject.environment,
        outcome="succeeded" if reason is None else "failed",
        error="" if reason is None else "order_dropped",
        reason=(reason or "")[:_REASON_LENGTH_MAX],
        request=order.caller.request,
        node=context.config.id,
        at_ms=wall_ms(),
        count=1,
        details={
            "site": site_of(name),
            "order": f"{order.action} {subject.noun}",
            "author": order.caller.subject,
        },
    )
    command = c.Command(version=1, append_audit=c.AppendAudit(events=[event]))
    require_applied(await context.forwarder.propose_with_retry([command], within_s=_AUDIT_S))


def _log_dropped(site: str, order: Order, reason: str) -> None:
    _log.warning(
        "site_order_dropped", site=site, action=order.operation, name=order.name, reason=reason
    )
