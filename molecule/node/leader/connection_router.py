"""Run the tests and propose the verdicts that `ConnectionHealth` decides on."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Collection
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import MoleculeError
from molecule.node.leader import connection_tests
from molecule.node.leader.decisions import LeaderCore
from molecule.scheduler.connection_health import DueTest
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_PAUSE_S: Final = 0.1
_PAUSE_PER_TRIGGER_S: Final = 0.0002
"""A pass may examine every trigger, and must stay a small part of the leader's work."""
_COMMANDS_MAX: Final = 64


class ConnectionRouter:
    """The leader's task that routes work around nodes that cannot reach a connection."""

    def __init__(
        self,
        state: Callable[[], ClusterState],
        test_on: Callable[[Collection[str], w.TestConnection], Awaitable[p.TestReply]],
        propose: Callable[[list[c.Command]], Awaitable[object]],
    ) -> None:
        self._state, self._test_on, self._propose = state, test_on, propose
        self._woken = asyncio.Event()

    def wake(self) -> None:
        """Request a pass. Heartbeats do so while there is work, so no timer is needed."""
        self._woken.set()

    async def run(self, core: LeaderCore, now_ms: Callable[[], int]) -> None:
        """Run for one leadership, until cancelled."""

        async def run_test(test: DueTest, order: w.TestConnection) -> None:
            reply = await self._test_on((test.node,), order)
            result = reply.nodes[0].told if reply.nodes else w.ConnectionTested()
            core.connections.record_test(test, result, now_ms=now_ms())
            self.wake()

        async with asyncio.TaskGroup() as group:
            while True:
                await self._woken.wait()
                self._woken.clear()
                state = self._state()
                for test in core.connections.due_tests(state, now_ms=now_ms()):
                    environment, _, name = test.connection.partition("/")
                    order = connection_tests.order_for(state, environment, name, test.version)
                    order.checks_reach = True
                    group.create_task(run_test(test, order))
                if planned := core.connections.plan(state, core.triggers):
                    with contextlib.suppress(MoleculeError):
                        await self._propose([each.command for each in planned[:_COMMANDS_MAX]])
                await asyncio.sleep(
                    _PAUSE_S + (0 if planned else len(state.triggers) * _PAUSE_PER_TRIGGER_S)
                )
