"""The node of a history, which can be replaced by one that is restored from a backup."""

import contextlib
import shutil
from itertools import count

from molecule.cluster.lifecycle import transitions
from molecule.cluster.state.command_outcome import Applied
from molecule.wire.v1 import commands_pb2 as c
from tests.fakes.working_node import working_node


class Cluster:
    """Keeps the node's log. A backup is a length of that log."""

    def __init__(self, folder, limits):
        self._folder, self._limits, self._numbers = folder, limits, count()
        self._stack, self.node, self.log = contextlib.AsyncExitStack(), None, []

    async def start(self, entries=(), documents=None):
        self._home = self._folder / f"node-{next(self._numbers)}"
        self._home.mkdir()
        if documents:
            shutil.copytree(documents, self._home / "documents")
        former, self.node = (
            self.node,
            await self._stack.enter_async_context(working_node(self._home, self._limits)),
        )
        if former:
            self.node._keys = former._keys  # Callers do not use an idempotency key again.
        replica, self.log = self.node.node.replica, []
        apply = replica.apply

        def record(*entry):
            self.log.append(entry)
            return apply(*entry)

        replica.apply = record
        for entry in entries:
            record(*entry)

    async def stop(self):
        await self._stack.aclose()

    async def restore(self, backup):
        """Lose everything after a backup, and start the next generation."""
        at_ms, entries = self.node.node.at_ms + 1_000, self.log[:backup]
        await self.stop()
        await self.start(entries, self._home / "documents")
        node = self.node.node
        node.at_ms = at_ms
        generation = c.BeginGeneration(generation=at_ms, cause="restore")
        await node.commit_command(begin_generation=generation)
        node.at_ms += 1
        life = f"restored at {at_ms}"
        await node.commit_command(
            register_node=c.RegisterNode(node="n1", life=life, slots=4, voter=True)
        )

    async def release(self):
        """Release every process and its trigger, so that unknown effects are verified."""
        node = self.node.node
        executions = node.state.executions.values()
        in_flight = (transitions.in_flight_until_ms(node.state, one) for one in executions)
        node.at_ms = max(node.at_ms, max(in_flight, default=0))
        for environment, process in list(node.state.deployments):
            release = c.ReleaseProcess(
                environment=environment, process=process, assume="verify", triggers=True
            )
            outcome = await node.commit_command(release_process=release)
            assert isinstance(outcome, Applied), f"refused: the release: {outcome}"
