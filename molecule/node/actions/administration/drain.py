"""Plan a drain, drain a node, and undrain it."""

from collections.abc import Callable
from typing import Any

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.cluster.state.command_outcome import Rejected
from molecule.config import Limits
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.model.naming.ids import NodeId
from molecule.model.operations.administration.nodes import (
    DRAIN_NODE,
    GET_NODE,
    PLAN_DRAIN,
    UNDRAIN_NODE,
    DrainArguments,
)
from molecule.model.operations.declaration.base import NoArguments, ReasonArguments
from molecule.node.actions import change_reason
from molecule.node.documents.replica_locator import ReplicaLocator, ReplicaReport
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.scheduler.explanations import drain_preview, restart_safety
from molecule.scheduler.explanations.drain_preview import DrainPlan, Move
from molecule.scheduler.stalled_voters import StalledVoters
from molecule.wire.v1 import commands_pb2 as c


class DrainActions:
    """Authorizes, validates and proposes node drains."""

    def __init__(
        self,
        *,
        forwarder: Forwarder,
        state: Callable[[], ClusterState],
        replica_locator: ReplicaLocator,
        limits: Limits,
        stalled: Callable[[], StalledVoters] = dict,
    ) -> None:
        self._stalled = stalled
        self._forwarder = forwarder
        self._state = state
        self._replica_locator = replica_locator
        self._limits = limits

    # The effect of a drain depends on the current load of the other nodes.
    @handles_action(PLAN_DRAIN)
    async def _handle_plan(self, call: ActionCall[NoArguments]) -> View:
        """Return what draining the node would do, without changing anything."""
        node = self._node(call.name)
        planned = drain_preview.plan_drain(self._state(), node)
        holdings = await self._replica_locator.query()
        return self._plan_view(node, planned, holdings)

    @handles_action(DRAIN_NODE)
    async def _handle_drain(self, call: ActionCall[DrainArguments]) -> View:
        await self.drain(call.actor, call.name, call.arguments, within_s=call.within_s)
        return await call.read_back(GET_NODE, call.name)

    async def drain(
        self, actor: Actor, name: str, fields: DrainArguments, *, within_s: float
    ) -> None:
        """Start draining the node.

        The drain is rejected if it would endanger documents or if the work has nowhere to go.
        """
        timeout_ms = self._timeout_ms(fields)
        node = self._node(name)
        if node.is_up:
            holdings, endangered = await self._replica_locator.count_at_risk_without(
                name, within_s=within_s
            )
            if endangered:
                raise Conflict(
                    _under_replicated_message(name, endangered, holdings), documents=endangered
                )
        command = c.DrainNode(
            node=name,
            timeout_ms=timeout_ms,
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )
        await self._propose(c.Command(version=1, drain_node=command), name, within_s)

    @handles_action(UNDRAIN_NODE)
    async def _handle_undrain(self, call: ActionCall[ReasonArguments]) -> View:
        """Let the node accept work again."""
        command = c.UndrainNode(
            node=call.name,
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=change_reason.read(call.arguments, self._limits),
        )
        await self._propose(c.Command(version=1, undrain_node=command), call.name, call.within_s)
        return await call.read_back(GET_NODE, call.name)

    def _node(self, name: str) -> Node:
        node = self._state().nodes.get(NodeId(name))
        if node is None:
            raise NotFound(f"no node {name} has registered")
        return node

    def _timeout_ms(self, fields: DrainArguments) -> int:
        requested_ms = fields.get("timeout_ms")
        if requested_ms is None:
            return self._limits.drain_ms_default
        if not 0 <= int(requested_ms) <= self._limits.drain_ms_max:
            raise InvalidInput(
                f"timeout must be between 0 and {self._limits.drain_ms_max} ms (drain_ms_max)"
            )
        return int(requested_ms)

    async def _propose(self, command: c.Command, name: str, within_s: float) -> None:
        result = await self._forwarder.propose_with_retry([command], within_s=within_s)
        rejections.require_applied(result, node=name)

    def _plan_view(self, node: Node, planned: DrainPlan, holdings: ReplicaReport) -> View:
        is_voter = node.id in holdings.voters
        endangered = holdings.count_at_risk_without(node.id) if is_voter else 0
        objections = []
        if planned.refusal:
            refused = rejections.rejection_error(Rejected(planned.refusal), node=node.id)
            objections.append(refused.message)
        if endangered:
            objections.append(_under_replicated_message(node.id, endangered, holdings))
        under_replicated = (
            _under_replicated_message(node.id, endangered, holdings) if endangered else ""
        )
        safe, because = restart_safety.check_restart(
            self._state(), holdings.voters, node.id, self._stalled()
        )
        limit = self._limits.drain_plan_items_max
        return {
            "node": node.id,
            "draining": node.is_draining,
            "refused": bool(objections),
            "refusals": objections,
            "safe_to_restart": safe and not endangered,
            "restart_because": under_replicated or because,
            "notes": self._notes(node, planned, holdings),
            "held": len(planned.executions),
            "moves": planned.moves,
            "waits": planned.waits,
            "documents": holdings.referenced,
            "documents_endangered": endangered,
            "executions": [_move_view(move) for move in planned.executions[:limit]],
            "triggers": [_move_view(move) for move in planned.triggers[:limit]],
        }

    def _notes(self, node: Node, planned: DrainPlan, holdings: ReplicaReport) -> list[str]:
        notes = []
        state = self._state()
        if node.witness:
            notes.append(f"{node.id} is a witness, so it has no work to move")
        elif state.leader == node.id:
            notes.append(f"{node.id} is the leader and will remain the leader until it is stopped")
        if holdings.unresponsive and holdings.referenced:
            notes.append(
                f"{', '.join(holdings.unresponsive)} did not report which documents they store"
            )
        voters = holdings.voters
        up = sum(other.is_up and other.id in voters for other in state.nodes.values())
        needed = len(holdings.voters) // 2 + 1
        if node.id in voters and node.is_up and up - 1 < needed:
            notes.append(
                f"do not stop {node.id} after it is drained: {up - 1} of {len(holdings.voters)} "
                f"voters would be left and {needed} are needed"
            )
        stuck = [move for move in planned.triggers if move.node is None]
        notes += [f"the trigger of {move.process} would wait for {move.why}" for move in stuck]
        return notes


def _move_view(move: Move) -> dict[str, Any]:
    return {
        "execution": move.execution,
        "environment": move.environment,
        "process": move.process,
        "goes_to": move.node or "",
        "why": move.why,
    }


def _under_replicated_message(name: str, endangered: int, holdings: ReplicaReport) -> str:
    message = (
        f"without {name}, {endangered} documents would be stored on less than a majority "
        "of voters; wait until the missing-documents metric is 0 on the other voters"
    )
    if holdings.unresponsive:
        message += f", and start {', '.join(voter for voter in holdings.unresponsive)}"
    return message
