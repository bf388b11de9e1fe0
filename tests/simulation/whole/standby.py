"""The standby components of a simulated node process: protected mode and promotion.

These are the product's components over simulated calls. This module makes no decisions.
"""

import asyncio
from collections.abc import Callable
from functools import partial
from types import SimpleNamespace
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.errors import Conflict, OutcomeUnknown
from molecule.node.leader import standby_barrier
from molecule.node.leader.standby_barrier import StandbyBarrier
from molecule.node.standby.promotion import StandbyPromoter
from molecule.node.standby.recovery_service import RecoveryService
from molecule.rpc import identity
from molecule.rpc.standby_recovery_client import RecoveryClient
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import standby_recovery_pb2 as r
from molecule.wire.v1 import worker_pb2 as w
from tests.simulation.whole.calls import Calls

_WITHIN_S = 2.0
_MESSAGES: dict[str, Any] = {
    "AwaitStandby": (w.StandbyAsk, w.StandbyAnswer),
    "Inspect": (r.InspectRequest, r.ReplicaReport),
    "Promise": (r.PromiseRequest, r.PromiseReply),
    "TakeOver": (r.TakeOverRequest, r.TakeOverReply),
}


class Standby(RecoveryClient):
    """The standby components of one incarnation, and their client for calls to other nodes."""

    def __init__(
        self,
        name: str,
        location: str,
        *,
        driver: Any,
        state: Callable[[], ClusterState],
        barrier: StandbyBarrier,
        calls: Calls,
        limits: Limits,
    ) -> None:
        super().__init__(None, within_s=_WITHIN_S)
        self._name, self._location, self._calls = name, location, calls
        self.barrier = barrier
        within_s = (limits.standby_wait_ms_max + limits.read_index_ms_max) / 1000
        self.ask = standby_barrier.at_leader(
            lambda: driver.leader_id,
            partial(self._send, "AwaitStandby", timeout=within_s),
            (name, barrier),
        )
        self._service = RecoveryService(
            driver=driver,
            state=state,
            store=None,
            access=SimpleNamespace(require_member=_allow),
            fencing=None,
            imports=None,
        )
        self._promoter = StandbyPromoter(
            config=SimpleNamespace(id=name, location=location, limits=limits),
            driver=driver,
            state=state,
            client=self,
            documents=None,
        )
        calls.answers |= {method: partial(self._answer, method) for method in _MESSAGES}

    async def promote(self) -> None:
        """Do what `molecule standby promote` does before it waits for the new leader.

        Add `--unprotected` if the refusal says so.
        """
        request = c.PromoteStandby(location=self._location)
        try:
            await self._promoter._promote(request)
        except Conflict as refusal:
            if "promote with --unprotected" not in refusal.message:
                raise
            request.unprotected = True
            await self._promoter._promote(request)

    async def _call(self, node: str, address: str, call: Any) -> Any:
        methods = {method: partial(self._send, method, node) for method in _MESSAGES}
        return await call(SimpleNamespace(**methods))

    async def _send(self, method: str, node: str, request: Any, **options: float) -> Any:
        content = request.SerializeToString()
        try:
            async with asyncio.timeout(options["timeout"]):
                if node == self._name:
                    reply = await self._answer(method, node, content)
                else:
                    reply = await self._calls.ask(node, method, content)
        except TimeoutError:
            raise OutcomeUnknown(f"the node {node} did not answer in time") from None
        return _MESSAGES[method][1].FromString(reply)

    async def _answer(self, method: str, peer: str, content: bytes) -> bytes:
        request = _MESSAGES[method][0].FromString(content)
        if isinstance(request, w.StandbyAsk):
            return (await self.barrier.ask(request)).SerializeToString()
        identity.set_caller(SimpleNamespace(role=identity.NODE, name=peer))
        return (await getattr(self._service, method)(request, None)).SerializeToString()


async def _allow(*_: object) -> None:
    """Allow the call, because every simulated node is a replica."""
