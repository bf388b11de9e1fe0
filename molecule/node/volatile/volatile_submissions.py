"""Accept submissions to `durability: volatile` processes, which run at once and bypass the log.

The node that receives the submission creates the execution id and picks a node to run it: itself if
possible, otherwise the least loaded voter.

Invariant: an execution is retried only if its caller has not received a response yet. It gets at
most `volatile_tries_max` attempts, all with the same id and therefore the same effect keys.
"""

import asyncio
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, Protocol

from molecule.access.policy import Actor
from molecule.cluster.handlers.executions import volatile_execution_commands
from molecule.cluster.rules.scheduling import maintenance_mode, placement, quotas, run_queues
from molecule.cluster.state.cluster_state import ClusterState, Deployment, Version
from molecule.cluster.state.entry_changes import EntryResult
from molecule.cluster.state.records.access import HUB_WAIT_KIND
from molecule.config import Limits
from molecule.model.errors import DeadlineExceeded, InvalidInput, MoleculeError, Unavailable
from molecule.model.naming.ids import NodeId, ProcessName, VersionId
from molecule.model.records import field_counts
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.settings import node_software
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.submission import listener_requests
from molecule.node.submission.backoffs import Backoffs
from molecule.node.submission.results import SubmissionResult, refused_result
from molecule.node.submission.submitter import Group, Submitter, new_execution_id
from molecule.node.volatile.history_recorder import VolatileRecorder
from molecule.node.volatile.local_runner import OnVolatileReply, VolatileHost, most_actionable_error
from molecule.node.volatile.quota_limiter import VolatileQuotaLimiter
from molecule.telemetry.metrics.volatile_metrics import VolatileMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

VOLATILE: Final = "volatile"
_FAILED: Final = ExecutionState.FAILED.value


class PeerClient(Protocol):
    """A client for running volatile executions on other nodes."""

    async def volatile(
        self,
        node: str,
        request: p.VolatileRequest,
        on_reply: OnVolatileReply,
        /,
        *,
        within_s: float,
    ) -> w.VolatileSaid:
        """Run the execution on `node`. A definite error means that it did not start."""
        ...


@dataclass(slots=True)
class _PendingSubmission:
    """A volatile submission that is being processed."""

    order: w.RunVolatile
    deadline_s: float
    """The deadline on the event loop's clock, from the caller's wait or the process timeout."""
    is_caller_deadline: bool
    submission: d.Submission
    actor: Actor
    tries: int = 0
    has_responded: bool = False
    """Whether the caller has already received a response."""
    lost_on_nodes: list[str] = field(default_factory=list)
    response: c.HttpAnswer | None = None
    """The listener's declared response, if the worker has sent it along."""


class VolatileDispatcher:
    """Admits, places and retries volatile executions. The `run` task must be active."""

    def __init__(
        self,
        *,
        node: str,
        state: Callable[[], ClusterState],
        cluster_time_ms: Callable[[], int],
        submitter: Submitter,
        host: VolatileHost,
        peers: PeerClient,
        voters: Callable[[], Sequence[str]],
        records: VolatileRecorder,
        metrics: VolatileMetrics,
        limits: Limits,
    ) -> None:
        self._node = node
        self._state = state
        self._cluster_time_ms = cluster_time_ms
        self._submitter = submitter
        self._host = host
        self._peers = peers
        self._voters = voters
        self._records = records
        self._metrics = metrics
        self._limits = limits
        self._group_backoffs = Backoffs()
        self._quotas = VolatileQuotaLimiter()
        self._calls: dict[str, set[asyncio.Timeout]] = {}
        """The calls in flight to each other node, as timeout handles that can abort the wait."""
        self._group = asyncio.TaskGroup()

    async def run(self) -> None:
        """Run the history recorder, and executions that continue after responding to a caller.

        This runs until it is cancelled.
        """
        async with self._group:
            self._group.create_task(self._records.run())
            await asyncio.Event().wait()

    def entry_applied(self, result: EntryResult) -> None:
        """Abort the calls to nodes that the applied entry declares lost."""
        nodes, now_s = self._state().nodes, asyncio.get_running_loop().time()
        for node in result.changes.nodes:
            node_state = nodes.get(node)
            if node_state is None or not node_state.is_up:
                for call_timeout in self._calls.pop(node, ()):
                    call_timeout.reschedule(now_s)

    async def submit(
        self, actor: Actor, request: d.SubmitRequest, wait_ms: int
    ) -> list[SubmissionResult] | None:
        """Run the submissions and return their results.

        If the process is not volatile, do nothing and return None.
        """
        try:
            deployment, version = self._submitter.find_deployment(request)
        except MoleculeError:
            # The durable path reports this error.
            return None
        if version.durability != VOLATILE or not self._state().runs_here(
            deployment.environment, deployment.process
        ):
            return None
        self._submitter.check_sizes(request)
        self._validate(request, wait_ms)
        if (paused := listener_requests.paused_error(self._state(), request)) is not None:
            raise paused
        pending = [
            self._prepare(item, request, deployment, version, actor=actor, wait_ms=wait_ms)
            for item in request.submissions
        ]
        if len(pending) == 1:
            result = await self._first_response(pending[0])
            return [SubmissionResult(volatile=result, response=pending[0].response)]
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self._first_response(item)) for item in pending]
        return [SubmissionResult(volatile=task.result()) for task in tasks]

    async def submit_group(self, group: Group) -> list[SubmissionResult | None] | None:
        """Run the requests of one listener together on this node, or return None if it is durable.

        A request without a result has left no trace, and must be submitted alone.
        """
        first, results = group[0][1], list[SubmissionResult | None]([None] * len(group))
        try:
            deployment, version = self._submitter.find_deployment(first)
            if version.durability != VOLATILE:
                return None
            sample = self._prepare(
                first.submissions[0],
                first,
                deployment,
                version,
                actor=group[0][0],
                wait_ms=first.wait_ms,
            )
            if not self._may_run_group(sample, first, version):
                return results
            started_ns, order = time.monotonic_ns(), sample.order
            request = _shared_request(group, order)
            reply = await self._host.run_group(request)
        except MoleculeError:
            return results
        name, took_us = (
            (order.environment, order.process),
            (time.monotonic_ns() - started_ns) // 1_000,
        )
        self._group_backoffs.record_group(name, version, reply)
        for at, (sent, shared) in enumerate(
            zip(request.shared.requests, reply.shared, strict=False)
        ):
            if not shared.HasField("end"):
                continue
            self._metrics.started(name)
            self._metrics.ended(name, "completed")
            end = shared.end
            result = d.SubmitResult(
                execution=sent.execution, state=end.state, result=end.result.inline, volatile=True
            )
            if end.HasField("answer"):
                result.answer.CopyFrom(end.answer)
            response = shared.response if shared.HasField("response") else None
            results[at] = SubmissionResult(volatile=result, response=response)
            if self._records.is_sampled(order.process, end.state):
                order.execution, order.input = sent.execution, sent.input
                own = replace(
                    sample, actor=group[at][0], submission=group[at][1].submissions[0], tries=1
                )
                report = w.VolatileSaid(
                    state=end.state,
                    node=self._node,
                    steps=end.steps,
                    sent_to=end.sent_to,
                    tally=end.tally,
                )
                self._records.keep(_history_record(own, report, took_us))
        return results

    def _may_run_group(
        self, sample: _PendingSubmission, request: d.SubmitRequest, version: Version
    ) -> bool:
        state, order = self._state(), sample.order
        self._validate(request, request.wait_ms)
        self._check_can_start(order)
        return (
            state.runs_here(order.environment, version.process)
            and listener_requests.paused_error(state, request) is None
            and quotas.quota_of(state, order.environment) is None
            and self._candidate_nodes(sample)[0] == self._node
            and not self._group_backoffs.should_skip((order.environment, order.process), version)
        )

    def _validate(self, request: d.SubmitRequest, wait_ms: int) -> None:
        name = request.process
        if not wait_ms:
            raise InvalidInput(
                f"process {name} is volatile: its results are not stored, so the caller "
                "must wait for them; add wait (REST: ?wait=10s, CLI: --wait 10s)",
                field="wait",
            )
        for submission in request.submissions:
            if submission.priority or submission.expires_in_ms or submission.expires_at_ms:
                raise InvalidInput(
                    f"process {name} is volatile: its executions start immediately, so "
                    "priority and expires have no effect; leave them out"
                )

    def _prepare(
        self,
        submission: d.Submission,
        request: d.SubmitRequest,
        deployment: Deployment,
        version: Version,
        *,
        actor: Actor,
        wait_ms: int,
    ) -> _PendingSubmission:
        within_ms = min(wait_ms, version.timeout_ms or wait_ms)
        now_ms = self._cluster_time_ms()
        listener = listener_requests.find_listener(self._state(), request)
        order = w.RunVolatile(
            execution=_new_id(),
            process=version.process,
            version=version.id,
            environment=deployment.environment,
            input=submission.input,
            origin=submission.origin,
            submitted_at_ms=now_ms,
            cluster_time_ms=now_ms,
            listens=listener is not None,
            checked=listener is not None and listener.checked,
            trace=request.credentials.trace,
        )
        ends_s = asyncio.get_running_loop().time() + within_ms / 1_000
        return _PendingSubmission(order, ends_s, within_ms == wait_ms, submission, actor)

    async def _first_response(self, pending: _PendingSubmission) -> d.SubmitResult:
        """Return the listener's response, the final result, or the reason for a rejection."""
        if not pending.order.listens:
            return await self._run_to_completion(pending, lambda _: None)
        first: asyncio.Future[d.SubmitResult] = asyncio.get_running_loop().create_future()

        def respond(result: d.SubmitResult) -> None:
            if not first.done():
                first.set_result(result)

        async def run_in_background() -> None:
            respond(
                await self._run_to_completion(
                    pending, lambda report: respond(_submit_result(pending, report))
                )
            )

        task = self._group.create_task(run_in_background())
        try:
            return await first
        except asyncio.CancelledError:
            task.cancel()
            raise

    async def _run_to_completion(
        self, pending: _PendingSubmission, on_reply: OnVolatileReply
    ) -> d.SubmitResult:
        deployment = (pending.order.environment, pending.order.process)
        started_ns = time.monotonic_ns()
        self._metrics.started(deployment)

        def forward_reply(report: w.VolatileSaid) -> None:
            pending.has_responded = True
            on_reply(report)

        try:
            order = pending.order
            with self._quotas.admit(
                self._state(), order.environment, time_ms=order.submitted_at_ms
            ):
                report = await self._run_with_retries(pending, forward_reply)
        except MoleculeError as refused:
            self._metrics.ended(deployment, "refused")
            return refused_result(refused, volatile=True)
        except asyncio.CancelledError:
            self._metrics.ended(deployment, "given_up")
            raise
        if report.refused:
            self._metrics.ended(deployment, "refused")
            invalid = InvalidInput(report.refused, **report.refused_field)
            return refused_result(invalid, volatile=True)
        if report.error_code == "timeout" and pending.is_caller_deadline:
            report.error_code = DeadlineExceeded.code
            report.error = "the caller's wait expired, so the volatile execution was stopped"
        self._metrics.ended(deployment, report.state.lower())
        self._records.add(
            _history_record(pending, report, (time.monotonic_ns() - started_ns) // 1_000)
        )
        return _submit_result(pending, report)

    # ---- placement and retries

    async def _run_with_retries(
        self, pending: _PendingSubmission, on_reply: OnVolatileReply
    ) -> w.VolatileSaid:
        """Run the execution, retrying if its worker or node is lost, and return the result."""
        while True:
            self._check_can_start(pending.order)
            report = await self._attempt(pending, on_reply)
            if not report.lost:
                return report
            pending.lost_on_nodes.append(report.node)
            cause = f"{report.lost} ({report.node})"
            if pending.has_responded:
                message = (
                    f"the execution was lost after its caller had received the response: {cause}"
                )
                return w.VolatileSaid(state=_FAILED, error_code="lost", error=message)
            if pending.tries >= self._limits.volatile_tries_max:
                limit = f"{self._limits.volatile_tries_max} times (limit: volatile_tries_max)"
                message = (
                    f"the worker or node running the execution was lost {limit}; last "
                    f"failure: {cause}"
                )
                return w.VolatileSaid(state=_FAILED, error_code="crash", error=message)
            self._metrics.retried((pending.order.environment, pending.order.process))

    def _check_can_start(self, order: w.RunVolatile) -> None:
        self._host.check_lease()
        if (closed := maintenance_mode.rejection(self._state())) is not None:
            raise rejections.rejection_error(closed)
        if self._state().access.get(HUB_WAIT_KIND, order.environment) is not None:
            raise Unavailable(
                f"volatile process {order.process} cannot start yet, because the site has just "
                "started and waits for any pause from its hub; try again in a few seconds"
            )
        if run_queues.is_paused(self._state(), order.environment, ProcessName(order.process)):
            raise Unavailable(
                f"process {order.process} is paused, and volatile executions are not queued"
            )

    async def _attempt(
        self, pending: _PendingSubmission, on_reply: OnVolatileReply
    ) -> w.VolatileSaid:
        """Make one attempt, preferring nodes that already have a ready worker."""
        refusals: list[MoleculeError] = []
        for at_once in (True, False):
            for node in self._candidate_nodes(pending):
                if self._remaining_ms(pending) <= 0:
                    raise most_actionable_error(refusals)
                try:
                    return await self._run_on_node(node, pending, on_reply, at_once=at_once)
                except Unavailable as refused:
                    refusals.append(refused)
            if not any(type(refused) is Unavailable for refused in refusals):
                break
        raise most_actionable_error(refusals)

    def _candidate_nodes(self, pending: _PendingSubmission) -> list[str]:
        """Return the capable nodes, in order: this node, then the other voters by load.

        Nodes on which an attempt of this execution was already lost come last.
        """
        state, order = self._state(), pending.order
        nodes = state.nodes
        others = [
            node
            for node in self._voters()
            if node != self._node
            and (node_state := nodes.get(NodeId(node))) is not None
            and node_state.is_schedulable
        ]
        others.sort(key=self._load)
        me = nodes.get(NodeId(self._node))
        candidates = [self._node, *others] if me is None or me.runs_work else others
        if not candidates:
            role = "standby" if me is not None and me.standby else "witness"
            raise Unavailable(f"node {self._node} is a {role}, and no other voter accepts work")
        version = state.versions[ProcessName(order.process), VersionId(order.version)]
        required = placement.requirements(state, order.environment, version)
        missing = {
            node: placement.missing_software(required, nodes[NodeId(node)]) if node in nodes else ""
            for node in candidates
        }
        if all(missing.values()):
            name = missing[candidates[0]]
            raise Unavailable(
                f"process {order.process} needs {node_software.describe(name)}, which no "
                f"available voter has: {node_software.install_hint(name)}"
            )
        capable = [node for node, name in missing.items() if not name]
        avoided = {
            name
            for name, node in nodes.items()
            if placement.avoided_connection(state, order.environment, version, node)
        }
        reaching = [node for node in capable if node not in avoided]
        return sorted(reaching or capable, key=pending.lost_on_nodes.count)

    def _load(self, node: str) -> tuple[int, str]:
        node_state = self._state().nodes.get(NodeId(node))
        held = len(node_state.held) if node_state is not None else 0
        return len(self._calls.get(node, ())) + held, node

    async def _run_on_node(
        self, node: str, pending: _PendingSubmission, on_reply: OnVolatileReply, *, at_once: bool
    ) -> w.VolatileSaid:
        """Make an attempt on `node`. Raises an error if the execution did not start."""
        order = w.RunVolatile()
        order.CopyFrom(pending.order)
        order.attempt = pending.tries + 1
        order.deadline_in_ms = max(1, self._remaining_ms(pending))
        if node == self._node:
            report = await self._host.run(order, on_reply, at_once=at_once)
        else:
            report = await self._run_on_peer(node, order, on_reply, at_once=at_once)
        pending.tries += 1
        return report

    async def _run_on_peer(
        self, node: str, order: w.RunVolatile, on_reply: OnVolatileReply, *, at_once: bool
    ) -> w.VolatileSaid:
        # Known limit: if only this node cannot reach the chosen node, the call waits until the
        # caller's deadline.
        call_timeout = asyncio.timeout(None)
        self._calls.setdefault(node, set()).add(call_timeout)
        within_s = (order.deadline_in_ms + self._limits.volatile_grace_ms) / 1_000
        request = p.VolatileRequest(run=order, at_once=at_once)
        try:
            async with call_timeout:
                return await self._peers.volatile(node, request, on_reply, within_s=within_s)
        except TimeoutError:
            return w.VolatileSaid(lost="the cluster declared the node lost", node=node)
        except DeadlineExceeded as late:
            return w.VolatileSaid(
                state=_FAILED, error_code="timeout", error=late.message, node=node
            )
        except Unavailable as refused:
            if refused.definite:
                raise
            return w.VolatileSaid(lost=refused.message, node=node)
        except MoleculeError as broken:
            return w.VolatileSaid(lost=broken.message, node=node)
        finally:
            self._calls.get(node, set()).discard(call_timeout)

    def _remaining_ms(self, pending: _PendingSubmission) -> int:
        return int((pending.deadline_s - asyncio.get_running_loop().time()) * 1_000)


def _new_id() -> str:
    return volatile_execution_commands.PREFIX + new_execution_id(wall_ms()).removeprefix("e")


def _shared_request(group: Group, sample: w.RunVolatile) -> w.WorkerRequest:
    request = w.WorkerRequest(is_listener_request=sample.checked)
    order = request.shared.order
    order.execution, order.attempt, order.is_volatile = sample.execution, 1, True
    order.environment, order.process, order.version = (
        sample.environment,
        sample.process,
        sample.version,
    )
    order.cluster_time_ms = sample.cluster_time_ms
    for _, one in group:
        content, trace = one.submissions[0].input, one.credentials.trace
        request.shared.requests.add(execution=_new_id(), input=content, trace=trace)
    return request


def _submit_result(pending: _PendingSubmission, report: w.VolatileSaid) -> d.SubmitResult:
    result = d.SubmitResult(
        execution=pending.order.execution,
        state=report.state or ExecutionState.ASSIGNED.value,
        result=report.result,
        error_code=report.error_code,
        error=report.error,
        caught_errors=report.caught_errors,
        source_warnings=field_counts.warnings(report.tally),
        volatile=True,
    )
    if report.HasField("answer"):
        result.answer.CopyFrom(report.answer)
    if report.HasField("response"):
        pending.response = report.response
    return result


def _history_record(
    pending: _PendingSubmission, report: w.VolatileSaid, took_us: int
) -> c.VolatileRecord:
    order = pending.order
    return c.VolatileRecord(
        execution=order.execution,
        environment=order.environment,
        process=order.process,
        version=order.version,
        node=report.node,
        tries=pending.tries,
        state=report.state,
        error_code=report.error_code,
        error=report.error,
        step=report.step,
        submitted_at_ms=order.submitted_at_ms,
        duration_us=took_us,
        input_size_bytes=len(order.input),
        steps=report.steps,
        sent_to=report.sent_to,
        tally=report.tally,
        caught_errors=report.caught_errors,
        idempotency_key=pending.submission.idempotency_key,
        origin=order.origin,
        actor=protobuf_conversion.actor_to_wire(pending.actor),
    )
