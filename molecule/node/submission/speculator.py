"""Run a pure or read-only process in a local worker before its submission is committed.

The ordinary path commits the submission, assigns it, runs it and commits the result. A pure process
can run first, because discarding its result leaves no trace. One command then carries both the
submission and the result, and the state machine decides whether to use that result. A
read-only run that needs more than this command continues as the execution's first attempt.

The same trip to the worker checks the input, and builds the response that a listener declares.

Invariant: whatever happens to the run, the submission is still proposed.
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import Protocol

from molecule.cluster.handlers.executions import submission_commands
from molecule.cluster.rules.scheduling import placement, speculation
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.state.records.listener import Listener
from molecule.config import Limits
from molecule.model.errors import Unavailable
from molecule.model.naming.ids import NodeId
from molecule.model.runtime.versions import version_traits
from molecule.node.agent.service import Agent
from molecule.node.clocks.cluster_clock import boottime_us
from molecule.node.submission.backoffs import Backoffs
from molecule.node.submission.results import NOT_RUN, Speculation
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w


class Worker(Protocol):
    """The stream to one worker."""

    worker: str

    async def request(self, request: w.WorkerRequest, /) -> w.WorkerReply:
        """Send a request and return the reply. Raises `Unavailable` if the worker dies first."""
        ...


class Speculator:
    """Runs eligible submissions on this node's shared workers."""

    def __init__(
        self,
        *,
        node: str,
        state: Callable[[], ClusterState],
        agent: Agent,
        least_busy: Callable[[], Worker | None],
        limits: Limits,
        on_run: Callable[[str], None] = lambda _outcome: None,
    ) -> None:
        self._node = NodeId(node)
        self._state = state
        self._agent = agent
        self._least_busy = least_busy
        self._limits = limits
        self._on_run = on_run
        self._running = 0
        self._backoffs, self._group_backoffs = Backoffs(), Backoffs()

    async def run(
        self,
        submission: c.SubmitExecution,
        version: Version,
        wait_ms: int,
        listener: Listener | None,
    ) -> Speculation:
        """Run a submission whose input is still unchecked, unless it needs the ordinary path."""
        state, environment = self._state(), submission.environment
        if not speculation.is_eligible(version, submission, state) or not submission.input.inline:
            return NOT_RUN
        # A target must not see the reads of a submission that is going to be refused.
        if not version.is_pure and (
            wait_ms <= self._limits.speculative_read_ms_max
            or not submission_commands.is_new_and_admitted(state, submission, version)
        ):
            return NOT_RUN
        name = (environment, version.process)
        if self._backoffs.should_skip(name, version) or not self._may_start(
            state, version, submission
        ):
            return NOT_RUN
        worker = self._least_busy()
        if worker is None:
            self._agent.request_worker()
            return NOT_RUN
        self._agent.core.pool.record_caller(now_us=boottime_us())
        is_checked = listener is not None and listener.checked
        request = w.WorkerRequest(
            stamps_input=is_checked or version.tracked,
            is_listener_request=is_checked,
            listens=listener is not None and version_traits.DECLARES_RESPONSES in version.traits,
        )
        order = request.speculate if version.is_pure else request.speculate_read
        digest = _fill_order(order, state, submission, version)
        order.input, order.trace = submission.input.inline, submission.trace
        within_ms = min(wait_ms, self._limits.speculative_run_ms_max)
        reply = await self._ask(worker, request, within_ms)
        if reply.is_declined:
            return Speculation(stamps=reply.stamps)
        is_completed = reply.HasField("completed")
        self._backoffs.record(name, version, is_completed=is_completed)
        if not (is_completed or reply.running_since_ms):
            self._on_run("abandoned")
            return Speculation(stamps=reply.stamps)
        for stamp in reply.stamps:
            submission.input.inline = stamp.input or submission.input.inline
            submission.track.update(stamp.track)
        submission.hint.node, submission.hint.incarnation = self._node, self._agent.core.incarnation
        if not is_completed:
            self._on_run("continued")
            self._agent.core.pool.reserve(submission.execution, worker.worker)
            submission.running_since_ms = reply.running_since_ms
            return Speculation(c.Command(version=1, submit_execution=submission))
        self._on_run("completed")
        command = c.Command(version=1, submit_completed=reply.completed)
        completed = command.submit_completed
        completed.environment_digest = digest
        completed.submission.CopyFrom(submission)
        return Speculation(command, response=reply.response if reply.HasField("response") else None)

    async def run_group(
        self, submissions: Sequence[c.SubmitExecution], version: Version, listener: Listener
    ) -> list[Speculation]:
        """Run the new requests of one listener together. Those that do not finish are not run."""
        state, first, runs = self._state(), submissions[0], [NOT_RUN] * len(submissions)
        name, worker = (first.environment, version.process), self._least_busy()
        if worker is None or not speculation.is_eligible(version, first, state):
            return runs
        if not self._may_start(state, version, first) or self._group_backoffs.should_skip(
            name, version
        ):
            return runs
        new = {
            at: one for at, one in enumerate(submissions) if one.idempotency_key not in state.keys
        }
        # The limits are the same for the whole group, and the commit checks each request.
        if not new or not submission_commands.is_new_and_admitted(state, new[min(new)], version):
            return runs
        self._agent.core.pool.record_caller(now_us=boottime_us())
        request = w.WorkerRequest(is_listener_request=listener.checked)
        digest = _fill_order(request.shared.order, state, first, version)
        for one in new.values():
            request.shared.requests.add(
                execution=one.execution, input=one.input.inline, trace=one.trace
            )
        reply = await self._ask(worker, request, self._limits.speculative_run_ms_max)
        self._group_backoffs.record_group(name, version, reply)
        for at, result in zip(new, reply.shared, strict=False):
            if not result.HasField("end"):
                continue
            self._on_run("completed")
            command = c.Command(version=1)
            completed = command.submit_completed
            completed.environment_digest, completed.started_at_ms = digest, reply.shared_at_ms
            completed.end.CopyFrom(result.end)
            (submission := completed.submission).CopyFrom(submissions[at])
            if version.tracked:
                submission.track.update(result.track)
            if converted := result.input:
                submission.input.inline = converted
            submission.hint.node, submission.hint.incarnation = (
                self._node,
                self._agent.core.incarnation,
            )
            runs[at] = Speculation(
                command, response=result.response if result.HasField("response") else None
            )
        return runs

    def _may_start(
        self, state: ClusterState, version: Version, submission: c.SubmitExecution
    ) -> bool:
        """Return whether the submission could be assigned to this node and start now."""
        node, agent = state.nodes.get(self._node), self._agent.core
        return (
            node is not None
            and version_traits.MAY_BLOCK not in version.traits
            and self._running < node.slots_free
            and agent.lease_until_us > boottime_us()
            and not agent.draining.is_on
            and not placement.immediate_start_blocker(state, version, submission, node)
        )

    async def _ask(self, worker: Worker, request: w.WorkerRequest, within_ms: int) -> w.WorkerReply:
        """Return the worker's reply, which is empty if the worker is slow or dies."""
        self._running += 1
        try:
            async with asyncio.timeout(within_ms / 1_000):
                return await worker.request(request)
        except TimeoutError, Unavailable:
            return w.WorkerReply()
        finally:
            self._running -= 1


def _fill_order(
    order: w.RunExecution, state: ClusterState, submission: c.SubmitExecution, version: Version
) -> str:
    """Describe a first attempt without its input, and return the digest of its settings."""
    environment = submission.environment
    order.rules, order.batches = state.rules_version, not version.is_pure
    order.execution, order.attempt = submission.execution, 1
    order.environment, order.process, order.version = environment, version.process, version.id
    order.environment_digest = digest = state.environments[environment].digest
    order.cluster_time_ms = state.time_ms
    return digest
