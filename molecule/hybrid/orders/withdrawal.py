"""On a hub, withdraw an order that a site has not applied. The site keeps the state that it has."""

import contextlib
from dataclasses import dataclass
from typing import Any, Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.hybrid.fanout.topology import Topology
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.orders.delivery import OrderDelivery
from molecule.hybrid.orders.records import (
    DROPPED_ORDERS,
    ORDERS,
    SITE_PAUSES,
    WITHDRAWN_PAUSES,
    Order,
    Subject,
    pause_of,
    record_name,
    site_of,
)
from molecule.model.errors import Conflict, MoleculeError, NotFound
from molecule.model.hybrid.link_call_types import LinkMessage
from molecule.model.hybrid.orders import DELETE_ORDER, OrderReference
from molecule.model.hybrid.relay import CONTROL_SITE
from molecule.model.operations.catalog import relayed_operations
from molecule.model.operations.connections import OVERRIDE_CONNECTION
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.operations.hybrid.sites import WITHDRAW_ORDER, WithdrawOrderArguments
from molecule.model.operations.processes import RESUME_PROCESS
from molecule.model.operations.tables_queues_triggers import RESUME_TRIGGER
from molecule.node.access.audit import combined_requests
from molecule.node.access.roles import site_grants
from molecule.node.operation_handlers import ActionCall, View, handles_action

_WITHDRAWAL_RULES: Final = 13


@dataclass(frozen=True, slots=True)
class OrderWithdrawal:
    """Checks the caller on any voter, and deletes the order on the leader, between deliveries."""

    context: HybridContext
    delivery: OrderDelivery

    @handles_action(WITHDRAW_ORDER)
    async def withdraw(self, call: ActionCall[WithdrawOrderArguments]) -> View:
        """Withdraw an order that the caller could have given."""
        context, site, given = self.context, call.name, call.arguments
        subject = Subject(given["environment"], given["kind"], given["name"])
        actor = site_grants.actor_at(context.records, call.actor, site)
        resource = Resource(
            subject.environment, "" if subject.noun == "connection" else subject.name
        )
        policy.require(actor, CONTROL_SITE, resource)
        await context.catch_up()
        name = record_name(site, subject)
        order = self._find(name)
        policy.require(actor, relayed_operations()[order.operation].permission, resource)
        if context.state().rules_version < _WITHDRAWAL_RULES:
            # An older leader would repeat the pause.
            raise Conflict("an order can be withdrawn only once the upgrade is finalized")
        reference = OrderReference(name=name, given_at_ms=order.given_at_ms)
        await context.calls.call_leader(DELETE_ORDER, reference)
        await context.catch_up()
        if order.is_pause and self._is_withdrawn_everywhere(subject):
            await self._lift_own_pause(call.actor, subject)
        return {"site": site, **given, "action": order.action}

    async def delete(self, _voter: str, request: OrderReference) -> LinkMessage:
        """Delete an order unless it has been delivered or replaced in the meantime."""
        name = request.name
        async with self.delivery.locks[site_of(name)]:
            order = self._find(name)
            if order.given_at_ms != request.given_at_ms:
                raise Conflict("a later order has replaced this one: check the site's orders")
            changes = [
                ORDERS.delete(name, expected=self.context.records.version(ORDERS, name)),
                DROPPED_ORDERS.delete(name),
            ]
            if order.is_pause:
                changes += (SITE_PAUSES.delete(name), WITHDRAWN_PAUSES.put(name, value=True))
            await commit(self.context, *changes)
        return LinkMessage()

    def _find(self, name: str) -> Order:
        records = self.context.records
        if order := records.get(ORDERS, name):
            return order
        if dropped := records.get(DROPPED_ORDERS, name):
            return dropped.order
        raise NotFound(
            f"no such order waits for site {site_of(name)}; if the site has already applied it, "
            "give the opposite order"
        )

    def _is_withdrawn_everywhere(self, subject: Subject) -> bool:
        topology, (environment, noun, name) = Topology(self.context), subject
        clusters = (topology.using if noun == "connection" else topology.running)(environment, name)
        withdrawn = self.context.records.all(WITHDRAWN_PAUSES)
        return all(record_name(each, subject) in withdrawn for each in clusters)

    async def _lift_own_pause(self, actor: policy.Actor, subject: Subject) -> None:
        """Delete the hub's record of a pause, which would still reach a site attached later."""
        if pause_of(self.context.state(), subject) is None:
            return
        path = f"{subject.environment}/{subject.name}"
        resumes: dict[str, tuple[ActionOperation[Any], str, dict[str, str]]] = {
            "process": (RESUME_PROCESS, subject.name, {"environment": subject.environment}),
            "trigger": (RESUME_TRIGGER, path, {}),
            "connection": (OVERRIDE_CONNECTION, path, {"lever": "resume"}),
        }
        # A caller whose grants name sites does not decide for the sites that are attached later.
        with contextlib.suppress(MoleculeError), combined_requests.already_recorded():
            await self.context.api.act(actor, *resumes[subject.noun])
