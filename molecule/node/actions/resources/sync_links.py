"""Remove the links of record types that no deployed sync declares any more."""

import secrets
from collections.abc import Callable
from dataclasses import dataclass

from molecule.cluster.rules.data import sync_pages
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.model.errors import Conflict
from molecule.model.operations import syncs
from molecule.model.sync.link_layout import Summary
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.replication import rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.sync_links_pb2 import PruneLinks


@dataclass(frozen=True, slots=True)
class SyncLinkActions:
    """Changes links without an execution, which a removed process cannot have."""

    state: Callable[[], ClusterState]
    forwarder: Forwarder

    @handles_action(syncs.PRUNE_SYNC)
    async def _prune(self, call: ActionCall[syncs.PruneArguments]) -> View:
        environment, _, process = call.name.partition("/")
        state, records = self.state(), {}
        for name, head in list(sync_pages.heads(state, environment, process)):
            if not sync_pages.is_declared(state, name):
                records[name.record] = sum(Summary.decode(head.summary).counts.values())
                if not call.arguments.get("plan"):
                    await self._remove(name, call.within_s)
        await call.wait_until_visible()
        return {"records": records}

    async def _remove(self, name: sync_pages.RecordType, within_s: float) -> None:
        # If the type is deployed again halfway, this summary makes its first run finish the job.
        summary = Summary(salt=secrets.token_hex(16), is_clearing=True).encode()
        prune = PruneLinks(**name._asdict(), summary=summary)
        while True:
            commands = [c.Command(version=1, prune_links=prune)]
            result = await self.forwarder.propose_with_retry(commands, within_s=within_s)
            if result.outcomes == (Rejected("sync_busy"),):
                raise Conflict(
                    f"the links of {name.record} are in use by a deployed version or an open "
                    "execution; let the execution end, and try again"
                )
            if rejections.require_applied(result).facts.get("answer") != "more":
                return
