"""Carry out `molecule standby promote` on the standby replica that receives it."""

import asyncio
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import promotion_views
from molecule.config import NodeConfig
from molecule.model.errors import Conflict, MoleculeError, OutcomeUnknown
from molecule.model.operations.administration.standby import (
    PROMOTE_STANDBY,
    PromoteStandbyArguments,
)
from molecule.node.actions import change_reason
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.replica_locator import ReplicaLocator
from molecule.node.operation_handlers import ActionCall, CatchUp, View, handles_action
from molecule.node.replication import protobuf_conversion
from molecule.node.standby import promotion_plan
from molecule.raft.model.configuration import Configuration
from molecule.raft.protocol import takeover
from molecule.raft.runtime.driver import RaftDriver
from molecule.rpc.standby_recovery_client import RecoveryClient
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import standby_recovery_pb2 as wire

_log = structlog.get_logger()

_POLL_S: Final = 0.05


@dataclass(frozen=True, kw_only=True)
class StandbyPromoter:
    """Coordinates a promotion. Any standby replica can finish one that was interrupted."""

    config: NodeConfig
    driver: RaftDriver
    state: Callable[[], ClusterState]
    client: RecoveryClient
    documents: ReplicaLocator
    _running: asyncio.Lock = field(default_factory=asyncio.Lock)

    @handles_action(PROMOTE_STANDBY, catch_up=CatchUp.SKIP)
    async def _handle_promote(self, call: ActionCall[PromoteStandbyArguments]) -> View:
        request = c.PromoteStandby(
            location=self.config.location,
            unprotected=bool(call.arguments.get("unprotected")),
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=change_reason.read(call.arguments, self.config.limits),
        )
        async with self._running:
            if not self._has_taken_over():
                await self._promote(request)
        try:
            async with asyncio.timeout(call.within_s):
                report = await self._report_when_active()
        except TimeoutError:
            raise _unfinished("the new voters have not elected a leader yet") from None
        if request.unprotected and report["protected"]:
            raise Conflict(
                "the standby was already promoted in protected mode, so effects are not verified: "
                "pause the processes that may repeat one"
            )
        return report

    def _has_taken_over(self) -> bool:
        """Return whether this node became a voter in a promotion, and has had no standby since."""
        members = self.driver.configuration
        is_alone = members.is_voter(self.config.id) and not members.standby_ids
        return is_alone and self.driver.takeover_status().has_promised

    async def _promote(self, request: c.PromoteStandby) -> None:
        me, members = self.config.id, self.driver.configuration
        if me not in members.standby_ids:
            raise self._not_standby_error(members)
        # Ask the primary first. While it is silent, the standby stops counting on its leader.
        reports = await self.client.inspect(self._addresses(members, members.voter_ids))
        reports |= await self.client.inspect(self._addresses(members, members.standby_ids))
        plan = promotion_plan.check(members, reports, unprotected=request.unprotected)
        if plan is None:
            return
        _log.warning("standby_promotion_started", replicas=plan.replicas, term=plan.term)
        replies = await self.client.promise(
            self._addresses(members, plan.replicas),
            wire.PromiseRequest(generation=plan.generation, term=plan.term),
        )
        if len(replies) < plan.quorum or me not in replies:
            absent = ", ".join(node for node in plan.replicas if node not in replies)
            raise _unfinished(f"{absent} did not confirm it")
        writer = takeover.most_advanced(
            takeover.Promise(reply.last_term, reply.last_index, node)
            for node, reply in replies.items()
        ).node
        request.at_ms, request.last_contact_ms = wall_ms(), plan.last_contact_ms
        order = wire.TakeOverRequest(
            term=plan.term,
            configuration=takeover.configuration_after(members, replies).encode(),
            entry=promotion_plan.entry(request, members, replies),
        )
        try:
            await self.client.take_over(writer, members.addresses[writer], order)
        except MoleculeError as error:
            raise _unfinished(error.message) from error

    def _not_standby_error(self, members: Configuration) -> MoleculeError:
        me, leader = self.config.id, self.driver.takeover_status().leader
        if leader:
            return promotion_plan.healthy_primary_error(leader)
        if not members.is_voter(me):
            return Conflict(f"{me} has never caught up as a standby replica: use another node")
        standby = ", ".join(members.standby_ids)
        advice = f"send the command to {standby}" if standby else "this cluster has no standby"
        return Conflict(f"{me} is not a standby replica: {advice}")

    def _addresses(self, members: Configuration, nodes: Iterable[str]) -> dict[str, str]:
        return {node: members.addresses[node] for node in nodes}

    async def _report_when_active(self) -> View:
        while True:
            state, leader = self.state(), self.driver.takeover_status().leader
            promotion = state.generation.promotion
            is_active = state.locations.active == self.config.location and state.leader == leader
            if promotion is not None and is_active and self._has_taken_over():
                break
            await asyncio.sleep(_POLL_S)
        lacked = [reply.digests for reply in (await self.documents.query()).missing.values()]
        missing = frozenset.intersection(*lacked) if lacked else frozenset()
        return {
            **promotion_views.report(self.state(), promotion, missing),
            "leader": leader,
            "voters": list(self.driver.configuration.voter_ids),
        }


def _unfinished(cause: str) -> OutcomeUnknown:
    return OutcomeUnknown(f"the promotion is not finished, because {cause}: repeat the command")
