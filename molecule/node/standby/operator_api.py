"""Report the status of the standby, and start a switchover."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass

from molecule.cluster.rules import standby_protection
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import Conflict, NotFound
from molecule.model.operations.administration.standby import (
    GET_STANDBY,
    SWITCH_OVER,
    SwitchoverArguments,
)
from molecule.node.access.master_key_check import VoterKeys
from molecule.node.membership import locations
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.standby import switchover_checks
from molecule.node.standby.lag import LagMonitor, ReplicaLag
from molecule.raft.model.configuration import Configuration
from molecule.wire.v1 import commands_pb2 as c


@dataclass(frozen=True, kw_only=True)
class StandbyApi:
    """Handles `standby status` and `standby switchover` on any replica."""

    state: Callable[[], ClusterState]
    configuration: Callable[[], Configuration]
    has_leader: Callable[[], bool]
    lag: LagMonitor
    keys: VoterKeys
    forwarder: Forwarder

    @handles_read(GET_STANDBY)
    async def _status(self, _name: str, _query: Mapping[str, str]) -> View:
        replicas = await self.lag.measure()
        obstacles = await self._obstacles(replicas)
        state = self.state()
        return {
            "active": self._active_location(),
            "standby": state.locations.standby,
            "voters": list(self.configuration().voter_ids),
            "replicas": [asdict(replica) for replica in replicas],
            "switchover": self._switchover_progress(),
            "switchover_obstacles": obstacles,
            "protection": standby_protection.mode(state),
            "waiting_for_standby": standby_protection.waiting(state),
        }

    @handles_action(SWITCH_OVER)
    async def _switch_over(self, call: ActionCall[SwitchoverArguments]) -> View:
        target, active = call.arguments["to"], self._active_location()
        if target == active:
            return {"to": target, "repeated": True}
        standby = self.state().locations.standby
        if standby and target != standby:
            raise NotFound(
                f"there is no location {target}: {active} is active, and {standby} is the standby"
            )
        if obstacles := await self._obstacles(await self.lag.measure()):
            raise Conflict(f"{active} stays active, because {'; '.join(obstacles)}")
        actor = protobuf_conversion.actor_to_wire(call.actor)
        start = c.StartSwitchover(to=target, actor=actor, reason=call.reason)
        commands = [c.Command(version=1, start_switchover=start)]
        rejections.require_applied(
            await self.forwarder.propose_with_retry(commands, within_s=call.within_s)
        )
        await call.wait_until_visible()
        return {"to": target, "repeated": False}

    def _active_location(self) -> str:
        state, configuration = self.state(), self.configuration()
        if configuration.standby_ids:
            return state.locations.active
        return (
            ", ".join(locations.voter_locations(state, configuration.voter_ids))
            or state.locations.active
        )

    async def _obstacles(self, replicas: Sequence[ReplicaLag]) -> list[str]:
        if not self.has_leader():
            return ["this node has no contact with a leader"]
        if reasons := switchover_checks.obstacles(self.state(), self.configuration(), replicas):
            return reasons
        # This node may itself be a standby replica, so the leader's key is compared too.
        nodes = {self.keys.me, self.state().leader, *(replica.id for replica in replicas)}
        _, problems = await self.keys.compare(sorted(nodes))
        if len(problems) == len(nodes):
            return []  # The cluster uses no master key.
        return [
            f"{node} {problem}: both locations need the same `master_key`"
            for node, problem in problems.items()
        ]

    def _switchover_progress(self) -> str:
        state = self.state()
        if not state.locations.switchover_index:
            return ""
        match locations.next_step(state, self.configuration(), leader=state.leader):
            case locations.Wait(reason):
                return reason
            case locations.Finish():
                return f"the last documents are being copied to {state.locations.active}"
            case _:
                return f"the votes are moving to {state.locations.active}"
