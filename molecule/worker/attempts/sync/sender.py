"""Perform the call of a `sync` step, and turn its end into an event for the engine.

The call has no timeout of its own. Each of its requests has the step's timeout.
"""

import itertools
import secrets
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from molecule.component.contract import Reply
from molecule.component.sync.host import SyncHost
from molecule.config import Limits
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import Event, RequestFailed, RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.engine.state.run_state import ExecutionFacts
from molecule.expression.names import Names
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey, ExecutionId
from molecule.model.sync.links import LinkStore
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.request_sender import RequestSender
from molecule.worker.attempts.sync.addresses import address_digest
from molecule.worker.attempts.sync.own_steps import OwnSteps
from molecule.worker.attempts.sync.requests import SyncRequests
from molecule.worker.attempts.sync.write_reports import WriteReports
from molecule.worker.monitoring.running_steps import RunningSteps
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.steps.step_executor import StepExecutor

_FIRST_CALL: Final = 1 << 30
"""Keeps the numbers of a sync's requests apart from those that the engine assigns."""
_AFTER_INTERRUPTION: Final = (
    "warning: an earlier attempt was interrupted, so the traces may lack its last "
    "writes, and its warnings about copied changes are lost, so review its writes with "
    "`molecule sync history`"
)


@dataclass(slots=True)
class SyncSender:
    """Performs the sync of one attempt."""

    order: w.RunExecution
    sender: RequestSender
    open_links: Callable[[], LinkStore]
    running_steps: RunningSteps
    executor: StepExecutor
    limits: Limits
    now_ms: Callable[[], int]
    report: Callable[[Event], None]
    _numbers: Iterator[int] = field(default_factory=itertools.count)
    _has_run: bool = False

    async def perform(self, item: PerformRequest, opened: OpenedProcess) -> Event:
        """Run the action that the request names."""
        scope = f"{self.order.execution}/{item.step.path}/{self.order.token}"
        keys = ((_FIRST_CALL + one, EffectKey(f"{scope}.{one}")) for one in self._numbers)
        requests = SyncRequests(self.sender, item, opened, keys, self.limits)
        writes = WriteReports(item.call, self.order.token, self.report, self.now_ms)
        is_repeat = bool(item.may_repeat or item.retry or self.order.attempt > 1 or self._has_run)
        self._has_run = True
        await self.running_steps.begin(item.call, item.step.path)
        started_ns = time.perf_counter_ns()
        result: Reply | Failure
        try:
            host = replace(
                self._host(item, opened, requests), report=writes.add, is_repeat=is_repeat
            )
            result = await item.step.component.perform(host, item.request, None)
        except StepError as error:
            result = opened.redact_failure(item.step, failures.from_error(error).at(item.step.path))
        finally:
            self.running_steps.end(item.call)
        writes.flush(is_last=True)
        spent_us = (time.perf_counter_ns() - started_ns) // 1_000
        if requests.interruption is not None:
            return replace(requests.interruption, call=item.call, at_ms=self.now_ms())
        if isinstance(result, Failure):
            # A rejected login needs a person, and so fails the execution instead.
            waits = item.waits_for_target and result.blame in (Blame.TARGET, Blame.OVERLOAD)
            failed = RequestFailed(item.call, self.now_ms(), spent_us, result, sent=True)
            return replace(failed, is_outage=waits, is_confirmed=waits)
        if self.order.may_repeat or item.retry:
            result = replace(result, detail=f"{_AFTER_INTERRUPTION}; {result.detail}")
        result, quoted = await opened.inspect_reply(item.step, result)
        return RequestPerformed(item.call, self.now_ms(), spent_us, result, tuple(quoted.items()))

    def _host(
        self, item: PerformRequest, opened: OpenedProcess, requests: SyncRequests
    ) -> SyncHost:
        def redact(message: str) -> str:
            return opened.redact_failure(item.step, Failure(ErrorClass.DATA, "", message)).message

        process, execution, now_ms = opened.process, ExecutionId(self.order.execution), self.now_ms
        facts = ExecutionFacts(execution, execution, now_ms(), 0, 0)
        return SyncHost(
            self.open_links(),
            lambda connection: partial(requests.call_side, connection),
            Names(environment=process.environment.expression_value, now_ms=now_ms()),
            now_ms,
            OwnSteps(process, facts, requests, self.executor, self.limits, now_ms).run,
            redact,
            address_of=lambda name: address_digest(process.connections[name]),
            new_seed=partial(secrets.randbits, 63),
            execution=execution,
            history_bytes_max=self.limits.sync_history_bytes_max,
            command_arguments=f"{process.definition.name} --environment {process.environment.name}",
        )
