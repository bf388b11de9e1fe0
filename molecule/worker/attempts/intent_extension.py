"""Ask the cluster to wait longer for a `once` transfer that is making progress."""

import asyncio
from functools import partial

from molecule.engine.protocol.instructions import PerformRequest
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.concurrency_slots import under_way_ms
from molecule.worker.attempts.connection_gates import Permit
from molecule.worker.attempts.slot_extension import ExtensibleSlot
from molecule.worker.node_client import kernel_lease
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.node_client.kernel_lease import Lease


class IntentExtender:
    """Extends the intents of one attempt; `settle_ms` is the lease plus margin."""

    def __init__(
        self, assignment: AssignmentClient, order: w.RunExecution, lease: Lease, *, settle_ms: int
    ) -> None:
        self._assignment, self._order, self._lease = assignment, order, lease
        self._settle_ms = settle_ms
        self._tasks: asyncio.TaskGroup | None = None

    def start(self, tasks: asyncio.TaskGroup) -> None:
        """Allow extensions, unless a standby cluster, which may miss them, could take over."""
        if not (self._order.is_volatile or self._order.protected):
            self._tasks = tasks

    def slot(
        self, item: PerformRequest, guard: object, until_us: int, permit: Permit
    ) -> ExtensibleSlot | None:
        """Return the intent of a request that `guard` identifies to the lease, if it can grow."""
        step = item.step
        may_take_long = step.capabilities.transfers or permit.renewals
        if self._tasks is None or not (may_take_long and step.has_default_timeout):
            return None
        return ExtensibleSlot(until_us, partial(self._extend, item, guard), self._tasks)

    async def _extend(self, item: PerformRequest, guard: object) -> int:
        """Return the last moment at which a timeout may now start, or 0 if the cluster refuses."""
        leaves_ms, verify = item.timeout_ms // 2, item.step.verify
        until_us = kernel_lease.boottime_us() + leaves_ms * 1_000
        waits_ms = item.timeout_ms + (verify.after_ms if verify else 0)
        intent = c.Intent(
            effect_key=item.effect_key,
            timeout_ms=under_way_ms(leaves_ms, waits_ms, settle_ms=self._settle_ms),
        )
        command = c.RecordIntents(
            execution=self._order.execution, token=self._order.token, intents=[intent], extends=True
        )
        if not (await self._assignment.ask(c.Command(version=1, record_intents=command))).applied:
            return 0
        self._lease.begin_request(guard, deadline_us=until_us + item.timeout_ms * 1_000)
        return until_us
