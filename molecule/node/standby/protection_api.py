"""Turn protected mode on and off.

Invariant: an operator is warned whenever the standby may believe in a protection that has ended,
because a promotion would then trust a log that lacks some intents.
"""

import contextlib
from collections.abc import Callable
from dataclasses import dataclass

from molecule.cluster.rules import standby_protection
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import Conflict, MoleculeError
from molecule.model.operations.administration.standby import SET_PROTECTION, ProtectionArguments
from molecule.node.leader.standby_barrier import AskStandby
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w


@dataclass(frozen=True, kw_only=True)
class ProtectionApi:
    """Handles `standby protect`."""

    state: Callable[[], ClusterState]
    has_standby: Callable[[], bool]
    ask_standby: AskStandby
    forwarder: Forwarder

    @handles_action(SET_PROTECTION)
    async def _set_protection(self, call: ActionCall[ProtectionArguments]) -> View:
        is_reachable = await self._has_log()
        mode = next_mode(
            standby_protection.mode(self.state()),
            call.arguments["mode"],
            has_standby=self.has_standby(),
            is_reachable=is_reachable,
            force=call.arguments.get("force", False),
        )
        actor = protobuf_conversion.actor_to_wire(call.actor)
        change = c.SetStandbyProtection(mode=mode, actor=actor, reason=call.reason)
        commands = [c.Command(version=1, set_standby_protection=change)]
        rejections.require_applied(
            await self.forwarder.propose_with_retry(
                commands, within_s=call.within_s, repeat_unknown=False
            )
        )
        await call.wait_until_visible()
        is_known = not self.has_standby()
        with contextlib.suppress(MoleculeError):
            is_known = is_known or (is_reachable and await self._has_log())
        return {"protection": mode, "standby_informed": is_known}

    async def _has_log(self) -> bool:
        return self.has_standby() and (await self.ask_standby(w.StandbyAsk())).stored


def next_mode(
    current: str, wanted: str, *, has_standby: bool, is_reachable: bool, force: bool
) -> str:
    """Return the mode to commit, or raise `Conflict` if the change is not safe."""
    if is_reachable or wanted == current:
        return wanted
    if wanted == "on":
        cause = (
            "a majority of the standby's replicas is unreachable or behind; see `molecule standby "
            "status`"
            if has_standby
            else "the cluster has no standby; join a node with another `location` first"
        )
        raise Conflict(f"protected mode would stop every `once` effect, because {cause}")
    if force:
        return "suspended"
    if current == "on":
        raise Conflict(
            "protected mode stays on, because the standby is unreachable and may have been "
            "promoted; make sure that it was not, then repeat the command with --force"
        )
    return wanted
