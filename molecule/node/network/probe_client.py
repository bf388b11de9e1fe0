"""Ask the leader to probe endpoints, or for their latest results."""

import asyncio
from collections.abc import Callable, Iterable
from typing import Literal

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.network.dependencies import Endpoint
from molecule.node.leader.connection_tests import ClusterConnectionTest
from molecule.node.network import probe_messages
from molecule.node.network.probe_messages import LeaderRequest, Results
from molecule.wire.v1 import worker_pb2 as w


class ProbeClient:
    """A voter's client for the leader's `ProbeCoordinator`."""

    def __init__(self, state: Callable[[], ClusterState], send: ClusterConnectionTest) -> None:
        self._state, self._send = state, send

    async def request(
        self,
        purpose: Literal["latest", "plan", "on_demand"],
        endpoints: Iterable[Endpoint],
        *,
        within_s: float,
    ) -> Results:
        """Return the results. No batch starts after `within_s`, so endpoints may be missing."""
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + within_s
        results: Results = {}
        for batch in probe_messages.batches(endpoints):
            if loop.time() > deadline_s:
                break
            request = LeaderRequest(purpose=purpose, endpoints=batch)
            reply = await self._send(w.TestConnection(probe=request.model_dump_json().encode()))
            results |= probe_messages.decode_results(batch, reply)
            await asyncio.sleep(0)  # On the leader, reading the latest results does not yield.
        return results
