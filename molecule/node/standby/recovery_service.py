"""Serve the calls with which replicas promote the standby and fence the former primary."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.restore import generation_row
from molecule.model.errors import Forbidden
from molecule.model.naming.ids import ExecutionId
from molecule.node.access.peer_access import PeerAccess
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.standby.fencing import Fencing
from molecule.node.standby.import_receiver import ImportReceiver
from molecule.raft.model import configuration
from molecule.raft.runtime.driver import RaftDriver
from molecule.rpc import identity
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import standby_recovery_pb2 as wire
from molecule.wire.v1.standby_recovery_pb2_grpc import StandbyRecoveryServicer
from molecule.wire.v1.write_log_pb2 import ImportRecords


@dataclass(frozen=True, kw_only=True)
class RecoveryService(StandbyRecoveryServicer):
    """Answers other replicas without a leader. Worker nodes may call none of its methods."""

    driver: RaftDriver
    state: Callable[[], ClusterState]
    store: StateStore
    access: PeerAccess
    fencing: Fencing
    imports: ImportReceiver

    async def Inspect(self, request: wire.InspectRequest, _context: Any) -> wire.ReplicaReport:  # noqa: N802
        """Describe this replica."""
        await self.access.require_member(identity.caller().name, "inspect a replica")
        known = [each for each in request.executions if await self._knows(ExecutionId(each))]
        status, age_s = self.driver.takeover_status(), self.driver.age_s()
        return wire.ReplicaReport(
            birth=status.birth,
            term=self.driver.term,
            next_generation=status.next_generation,
            configuration=self.driver.configuration.encode_with_index(),
            leader=status.leader,
            current_at_ms=0 if age_s is None else wall_ms() - int(age_s * 1000),
            linked=status.linked,
            generation=generation_row(self.state().generation),
            needs_repair=status.needs_repair,
            raft_generation=status.generation,
            known=known,
        )

    async def _knows(self, execution: ExecutionId) -> bool:
        return execution in self.state().executions or bool(await self.store.history_one(execution))

    async def Promise(self, request: wire.PromiseRequest, _context: Any) -> wire.PromiseReply:  # noqa: N802
        """Durably refuse the primary, and return the end of this replica's log."""
        self._require_member()
        promise = await self.driver.promise_takeover(request.generation, request.term)
        return wire.PromiseReply(last_term=promise.last_term, last_index=promise.last_index)

    async def TakeOver(self, request: wire.TakeOverRequest, _context: Any) -> wire.TakeOverReply:  # noqa: N802
        """Append the promotion to this replica's log."""
        self._require_member()
        members = configuration.decode(request.configuration, 0)
        await self.driver.take_over(request.term, members, request.entry)
        return wire.TakeOverReply()

    async def Fence(self, request: wire.FenceRequest, _context: Any) -> wire.FenceReply:  # noqa: N802
        """Fence this node if it belongs to an earlier generation."""
        self._require_member()
        if self.driver.is_formed and request.generation > self.driver.takeover_status().generation:
            self.fencing.fence(request.generation)
        return wire.FenceReply()

    async def ImportExecution(self, request: c.SubmitExecution, _context: Any) -> wire.ImportReply:  # noqa: N802
        """Record an execution that only the replaced primary had, unless it is already known."""
        self._require_member()
        return await self.imports.accept(identity.caller().name, request)

    async def AddRecords(self, request: ImportRecords, _context: Any) -> wire.ImportReply:  # noqa: N802
        """Add keys and logged writes that only the replaced primary had."""
        self._require_member()
        await self.imports.add_records(request)
        return wire.ImportReply()

    async def ListErasures(  # noqa: N802
        self, request: wire.ListErasuresRequest, _context: Any
    ) -> wire.ErasureList:
        """Return the erasures that an import must apply first."""
        self._require_member()
        return self.imports.erasures(request.since_ms)

    def _require_member(self) -> None:
        caller = identity.caller()
        if caller.role != identity.NODE or self.driver.configuration.member(caller.name) is None:
            raise Forbidden(f"{caller.name} is not a replica of this cluster")
