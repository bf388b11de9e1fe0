"""A single node with the handlers for erasure and retention policies."""

import orjson
import pytest

from molecule.access.policy import ADMIN
from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.node.access.records.record_store import RecordStore
from molecule.node.actions.router import ActionRouter
from molecule.node.erasure.sources import Sources
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.node.wiring.erasure import ErasureComponents
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node.one_node import ENVIRONMENT, WITHIN_S
from tests.adapters.node.retention.test_retention import RetentionFixture


class ErasureFixture(RetentionFixture):
    def __init__(self, node, folder):
        super().__init__(node, folder)
        self.records = RecordStore(lambda: node.state, node.forwarder, node.now_ms)
        barrier = ReadBarrier(self.flush, WITHIN_S)
        self.components = ErasureComponents(
            node.config,
            Sources(
                lambda: node.state,
                node.store,
                node.payloads,
                self.flush,
                self.records,
                node.documents,
            ),
            records=self.records,
            forwarder=node.forwarder,
            barrier=barrier,
            epoch=lambda: 1,
            now_ms=node.now_ms,
        )
        self._actions = ActionRouter(
            self.components.handlers, barrier=barrier, read=self.reads.read
        )

    async def act(self, operation, name=ENVIRONMENT, **arguments):
        request = d.ActRequest(action=operation.name, id=name, json=orjson.dumps(arguments))
        return await self._actions.act(ADMIN, request)

    async def finish(self, name, *, rejected=(), **fields):
        """Run an execution, with a dead letter for each value in `rejected`."""
        token = await self.node.start(name, **fields)
        letters = [c.DeadLetter(payload=c.Payload(inline=orjson.dumps(each))) for each in rejected]
        end = c.EndAttempt(execution=name, token=token, state="COMPLETED", dead_letters=letters)
        await self.node.commit_command(end_attempt=end)
        await self.flush()

    async def stored(self, *names):
        return [name for name in names if await self.node.store.history_one(name)]

    def reloaded(self):
        """Return the state that the node would have after a restart."""
        rows = [
            (table, key.decode(), value) for table, key, value in self.node.store.snapshot_rows()
        ]
        machine = StateMachine.restore(rows, index=self.node.state.index, term=1, rolling_hash=b"")
        machine.state.keyed.disk = self.node.store.keyed
        return machine


@pytest.fixture
async def site(node, tmp_path):
    fixture = ErasureFixture(node, tmp_path)
    yield fixture
    await fixture.flush()
    assert list(state_checks.violations(node.state)) == []
    assert fixture.reloaded().state_hash() == node.replica._machine.state_hash()
