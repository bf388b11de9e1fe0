"""A `WorkingNode` whose concurrent requests run together, in this process."""

import asyncio
import contextlib
from itertools import count
from types import SimpleNamespace

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.config import Limits
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.node.leader import assignment_messages
from molecule.node.submission.speculator import Speculator
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.sharing import shared_reads
from molecule.worker.sharing.shared_attempts import SharedAttempts
from tests.adapters.node.gateway_fixture import ADMIN
from tests.adapters.node.one_node import one_node
from tests.fakes.working_node import WorkingNode


class SharingNode(WorkingNode):
    """Serves the listener `POST /job`."""

    worker = "w1"

    def __init__(self, node):
        super().__init__(node)
        self._numbers = count()
        core = SimpleNamespace(
            pool=SimpleNamespace(record_caller=lambda **_: None),
            lease_until_us=2**62,
            incarnation=node.state.nodes["n1"].incarnation,
            draining=SimpleNamespace(is_on=False),
        )
        speculator = Speculator(
            node="n1",
            state=lambda: node.state,
            agent=SimpleNamespace(core=core),
            least_busy=lambda: self,
            limits=node.limits,
        )
        self.gateway.submitter._speculate_group = speculator.run_group
        # A test has no idle listener, whose first requests would run alone.
        self.gateway.pipeline._groups._alone_max = 0

    def give_own_attempts(self):
        """Assign each request by itself, as in a backlog."""
        self.gateway.submitter._unshared_until_ms["dev", "job"] = 2**62

    async def request(self, request):
        await self._send_packages(w.ToWorker(request=request))
        services = self._services(request.shared.order)
        services.lease.until_us = 1
        return await shared_reads.run(request, services)

    async def post_all(self, values, *, wait_ms=0):
        """Send a request for each value at the same time, and return their results."""
        requests = []
        for value in values:
            facts = {"name": "job", "method": "POST", "path": {}, "query": {}, "headers": {}}
            content = payload.encode_documents(
                [Document("0", value, properties={TRIGGER_PROPERTY: facts})]
            )
            key = f"key {next(self._numbers)}"
            request = d.SubmitRequest(environment="dev", process="job", listener="POST /job")
            request.credentials.CopyFrom(ADMIN)
            request.wait_ms = wait_ms
            request.submissions.add(idempotency_key=key, input=content, content=key)
            requests.append(self.gateway.service.submit(request, 60.0))
        return [reply.results[0] for reply in await asyncio.gather(*requests)]

    async def run_assigned(self, during=lambda _attempts, _orders: None):
        """Run the assigned executions together, and return those that are left to run alone."""
        state, orders, handled = self.node.state, [], []
        running = [one for one in state.executions.values() if one.state == "ASSIGNED"]
        for execution in map(state.executions.get, list(state.nodes["n1"].held)):
            names = assignment_messages.required_payloads(state, execution)
            rows = await self.node.store.payloads(names)
            orders.append(assignment_messages.run_message(state, rows, execution))
        await self._send_packages(w.ToWorker(run=orders[0]))
        async with asyncio.TaskGroup() as group:
            attempts = SharedAttempts(self._services(orders[0]), group, id, handled.append)
            assert all(map(attempts.add, orders))
            await asyncio.sleep(0)
            during(attempts, orders)
        self.deferred = handled
        return [one.id for one in running if one.id in state.executions]


@contextlib.asynccontextmanager
async def sharing_node(folder):
    # On a busy machine, loading a driver takes longer than the default limits.
    limits = Limits(speculative_run_ms_max=14_000, speculative_read_ms_max=14_000)
    async with one_node(folder, limits) as node:
        await node.commit_command(
            register_node=c.RegisterNode(node="n1", life="2", slots=128, voter=True)
        )
        sharing = SharingNode(node)
        groups = asyncio.create_task(sharing.gateway.pipeline.run())
        await asyncio.sleep(0)
        try:
            yield sharing
        finally:
            groups.cancel()
            await asyncio.wait([groups])
            await sharing.close()
