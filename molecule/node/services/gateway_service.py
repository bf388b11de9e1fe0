"""The service that the gateway calls for submissions, reads and actions.

The service is thin: it authenticates the caller, calls one handler and translates the result.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping
from typing import Any

import orjson

from molecule.access.policy import ADMIN, Actor
from molecule.cluster.rules import listener_routes
from molecule.config import Limits
from molecule.model.encoding import lossless_json
from molecule.model.errors import (
    InMaintenance,
    MoleculeError,
    NoLeader,
    NotFound,
    OutcomeUnknown,
    Overloaded,
    StorageFull,
)
from molecule.model.naming.ids import ExecutionId
from molecule.model.operations.base import SIGNED_IN, SUBMIT, Operation
from molecule.model.operations.gateway import (
    AUTHENTICATE_LISTENER_REQUEST,
    GET_CHANGE_FEED,
    GET_HEALTH,
    GET_METRICS,
    LIST_LISTENERS,
)
from molecule.model.runtime import overload
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import submissions
from molecule.node.access.request_guard import RequestGuard
from molecule.node.actions.executions.bulk_runner import BulkRunner
from molecule.node.actions.executions.execution_retry import RetryBuilder
from molecule.node.actions.router import ActionRouter
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.hybrid.relay.hub_relay import HubRelay
from molecule.node.monitoring.scrape_cache import ScrapeCache
from molecule.node.notifications.notifier import Notifier
from molecule.node.operation_handlers import View
from molecule.node.queries.change_feed import ChangeFeed
from molecule.node.queries.executions.completion_waiter import CompletionWaiter, omit_documents
from molecule.node.queries.router import QueryRouter
from molecule.node.replication.replica import Replica
from molecule.node.submission import listener_requests
from molecule.node.submission.majority_check import MajorityCheck
from molecule.node.submission.refused_result import refused_result
from molecule.node.submission.submitter import SubmissionResult, Submitter
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.exposition import MetricsFormat
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d

_RESPONSE_MARGIN_MS = 250
"""The part of a call's deadline that is reserved for sending the response."""

_STALE_REPLICA_ERRORS = (NotFound, InMaintenance, StorageFull)
"""Errors that a lagging replica may raise wrongly, because it lacks a deployment or an idempotency
key.
"""

SubmitVolatile = Callable[[Actor, d.SubmitRequest, int], Awaitable[d.SubmitReply | None]]
"""A callback that runs the submissions of a volatile process, given the longest wait in ms. It
returns None if the process is durable.
"""

Metrics = Callable[[MetricsFormat], bytes]
"""A callback that renders all metrics of this process. It is called in a thread."""

Health = Callable[[], Mapping[str, Any]]


class GatewayService:
    """Serves the gateway's requests on the node's unix socket."""

    def __init__(
        self,
        *,
        guard: RequestGuard,
        submitter: Submitter,
        actions: ActionRouter,
        queries: QueryRouter,
        replica: Replica,
        store: StateStore,
        payloads: PayloadStore,
        health: Health,
        metrics: Metrics,
        until_applied: Callable[[int], Awaitable[None]],
        limits: Limits,
        notifier: Notifier | None = None,
        bulk_runner: BulkRunner | None = None,
        age_s: Callable[[], float | None] = lambda: 0.0,
        volatile: SubmitVolatile | None = None,
        majority: MajorityCheck | None = None,
        background: Iterable[Callable[[], Coroutine[Any, Any, None]]] = (),
        relay: HubRelay | None = None,
    ) -> None:
        self._background, self._relay = background, relay
        self._majority = majority
        self._actions, self._barrier, self._queries = actions, actions.barrier, queries
        self._guard, self._authenticator, self._age_s = guard, guard.authenticator, age_s
        self._submitter, self._volatile = submitter, volatile
        self._retries = RetryBuilder(reads=queries, store=store, payloads=payloads)
        self._completions = CompletionWaiter(
            replica=replica, reads=queries, store=store, payloads=payloads, limits=limits
        )
        self._health, self._scrapes, self._replica = health, ScrapeCache(metrics), replica
        self._results_bytes_max = limits.document_bytes_max
        self.notifier, self._until_applied = notifier, until_applied
        self._bulk_runner = bulk_runner
        self._change_feed = ChangeFeed(state=lambda: replica.state)
        replica.add_listener(self._change_feed.observe)

    async def run(self) -> None:
        """Run the background tasks and, on the leader, process bulk actions and notifications."""
        async with asyncio.TaskGroup() as group:
            for run in self._background:
                group.create_task(run())
            if self._bulk_runner is not None:
                group.create_task(self._bulk_runner.run())
            if self.notifier is not None:
                group.create_task(self.notifier.run())

    async def flush_audit_log(self) -> None:
        """Commit the buffered audit records before the node stops. The wait is bounded."""
        if self._guard.auditor is not None:
            await self._guard.auditor.writer.flush_before_stop()

    async def submit(self, request: d.SubmitRequest, left_s: float) -> d.SubmitReply:
        """Accept the submissions and, if requested, wait for them to finish."""
        if request.credentials.site and self._relay is not None:
            if request.listener:
                return await self._relay.listeners.submit(request, left_s)
            return await self._relay.submit(request)
        reply = await self._guard.audit_submission(
            request, lambda: self._submit_and_wait(request, left_s)
        )
        await self._guard.filter_submission(request, reply)
        return reply

    async def _submit_and_wait(self, request: d.SubmitRequest, left_s: float) -> d.SubmitReply:
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + left_s
        if request.retry_of:
            actor = await self._guard.check_executions(
                request.credentials, SUBMIT, [request.retry_of]
            )
            # The original execution may have just finished on another node.
            await self._barrier.catch_up()
            is_known = await self._is_repeated_retry(actor, request)
            request = await self._retries.build_request(request, is_known=is_known)
        volatile_ms = _clamp_wait(request.wait_ms, deadline_s - loop.time())
        outcome = await self._submit_with_catch_up(request, volatile_ms)
        if isinstance(outcome, d.SubmitReply):
            _limit_result_size(outcome.results, self._results_bytes_max)
            return outcome
        answers, index = outcome
        if (end := answers[0].completed) is not None:
            # The caller's next read on this node must show the execution.
            with contextlib.suppress(MoleculeError):
                await self._wait_until_applied(index, request.wait_ms, deadline_s)
            return _completed_reply(answers[0], end, listens=bool(request.listener))
        # The results are filled in place, which saves copying their documents.
        reply = d.SubmitReply(results=[_submit_result(answer) for answer in answers])
        results = list(reply.results)
        try:
            if request.wait_ms:
                # This replica may not have applied the submissions yet. If it stays behind, the
                # caller at least learns that they were accepted.
                await self._wait_until_applied(index, request.wait_ms, deadline_s)
            left_ms = _clamp_wait(request.wait_ms, deadline_s - loop.time())
            await self._completions.wait(
                results, left_ms, accepted=True, listens=bool(request.listener)
            )
        except MoleculeError as error:
            # The submissions are accepted, so no later failure is definite.
            raise OutcomeUnknown(
                "the submission was accepted, but its result cannot be read right now: "
                f"{error.message}"
            ) from error
        return reply

    async def _wait_until_applied(self, index: int, wait_ms: int, deadline_s: float) -> None:
        if self._replica.state.index >= index:
            return
        left_ms = _clamp_wait(wait_ms, deadline_s - asyncio.get_running_loop().time())
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(left_ms / 1000):
                await self._until_applied(index)

    async def _is_repeated_retry(self, actor: Actor, request: d.SubmitRequest) -> bool:
        """Return whether the idempotency keys of a retry have already been accepted."""
        original = await self._queries.locator.execution(request.retry_of)
        if original is None:
            return False
        state = self._replica.state
        target = d.SubmitRequest(environment=original.environment, process=original.process)
        return all(
            listener_requests.effective_key(state, target, actor, item.idempotency_key)
            in state.keys
            for item in request.submissions
        )

    async def _submit_with_catch_up(
        self, request: d.SubmitRequest, volatile_ms: int
    ) -> d.SubmitReply | tuple[list[SubmissionResult], int]:
        """Submit, and retry after catching up if a lagging replica may have caused a rejection."""
        try:
            outcome = await self._try_submit(request, volatile_ms)
        except (*_STALE_REPLICA_ERRORS, Overloaded) as error:
            is_early = "quota" in error.facts or overload.is_shed(error)
            if isinstance(error, Overloaded) and not is_early:
                raise
            # Nothing was proposed. A deployment, or a submission with the same key, may have gone
            # through another node and not be applied here yet.
            await self._barrier.catch_up()
            return await self._try_submit(request, volatile_ms)
        if isinstance(outcome, d.SubmitReply) or not any(
            isinstance(item.refusal, (InMaintenance, StorageFull)) or overload.is_shed(item.refusal)
            for item in outcome[0]
        ):
            return outcome
        # Some keys are already known here, so the others may be known after catching up.
        try:
            await self._barrier.catch_up()
        except MoleculeError:
            return outcome
        try:
            return await self._try_submit(request, volatile_ms)
        except MoleculeError as error:
            if not error.definite:
                raise  # The second attempt may have been accepted.
            return outcome

    async def _try_submit(
        self, request: d.SubmitRequest, volatile_ms: int
    ) -> d.SubmitReply | tuple[list[SubmissionResult], int]:
        """Submit once. For a volatile process, run the executions and return the final reply.

        For a durable process, return each submission's result and the log index from which the
        accepted executions are visible.
        """
        try:
            actor = await listener_requests.submitting_actor(
                self._replica.state, request, self._authenticator
            )
        except NoLeader as error:
            # The caller's rights are unknown, so look for the keys in every scope.
            self._raise_if_accepted_earlier(ADMIN, request, error)
            raise
        self._guard.authorizer.authorize_submission(actor, request)
        if self._volatile is not None:
            ended = await self._volatile(actor, request, volatile_ms)
            if ended is not None:
                return ended
        await self._wait_for_majority(actor, request, volatile_ms)
        return await self._submitter.submit(actor, request, within_s=self._barrier.within_s)

    async def _wait_for_majority(
        self, actor: Actor, request: d.SubmitRequest, wait_ms: int
    ) -> None:
        if self._majority is None:
            return
        try:
            await self._majority.wait(wait_ms / 1000 if request.wait_ms else self._barrier.within_s)
        except NoLeader as error:
            self._raise_if_accepted_earlier(actor, request, error)
            raise

    def _raise_if_accepted_earlier(
        self, actor: Actor, request: d.SubmitRequest, error: NoLeader
    ) -> None:
        state = self._replica.state
        if any(
            listener_requests.effective_key(state, request, actor, item.idempotency_key)
            in state.keys
            for item in request.submissions
        ):
            # A definite error would tell the caller that its accepted submission never ran.
            raise OutcomeUnknown(
                "the idempotency key was accepted earlier, but its execution cannot be "
                f"confirmed: {error.message}"
            ) from None

    async def wait_for(self, request: d.AwaitRequest, left_s: float) -> d.AwaitReply:
        """Wait for executions to finish, and return their status when the wait ends."""
        if request.credentials.site and self._relay is not None:
            return await self._relay.wait(request)
        deadline_s = asyncio.get_running_loop().time() + left_s
        call = ApiCall(submissions.WAIT, ",".join(request.executions), {}, request.credentials)
        async with self._guard.audited(call) as audited:
            audited.actor = await self._authenticator.authenticate(request.credentials)
            await self._guard.authorizer.authorize_executions(
                audited.actor, call.operation.permission, request.executions
            )
            reply = await self._wait(audited.actor, request, deadline_s)
            audited.revealed_payloads = any(result.result for result in reply.results)
            return reply

    async def _wait(self, actor: Actor, request: d.AwaitRequest, deadline_s: float) -> d.AwaitReply:
        if any(not self._is_known(execution) for execution in request.executions):
            # It was either just accepted through another node, or never existed.
            await self._barrier.catch_up()
        reply = d.AwaitReply()
        results = [reply.results.add(execution=execution) for execution in request.executions]
        wait_ms = _clamp_wait(request.wait_ms, deadline_s - asyncio.get_running_loop().time())
        await self._completions.wait(results, wait_ms, accepted=False)
        await self._guard.payloads.filter_results(actor, results)
        return reply

    async def read(self, request: d.ReadRequest) -> d.ReadReply:
        """Return a resource as JSON."""
        if request.credentials.site and self._relay is not None:
            return await self._relay.read(request)
        match request.resource:
            case GET_HEALTH.name:
                return d.ReadReply(json=orjson.dumps(self._health()))
            case GET_METRICS.name:
                if request.query.get("authorize"):
                    call = ApiCall(GET_METRICS, "", {}, request.credentials)
                    async with self._guard.audited(call) as audited:
                        audited.actor = await self._authenticator.authenticate(call.credentials)
                        await self._guard.authorizer.authorize(audited.actor, call)
                text = await self._scrapes.text(MetricsFormat(request.query["form"] or "text"))
                return d.ReadReply(json=orjson.dumps({"text": text.decode()}))
            case GET_CHANGE_FEED.name:
                leader = self._health().get("leader", "")
                feed = self._change_feed.view(index=self._replica.state.index, leader=leader)
                return d.ReadReply(json=orjson.dumps(feed))
            case LIST_LISTENERS.name:
                # Unauthenticated: the gateway needs the listeners to decide how to authenticate a
                # caller.
                if request.fresh:
                    await self._barrier.catch_up()
                listener_views = listener_routes.gateway_views(self._replica.state)
                table = {"items": listener_views, "has_sign_in": self._authenticator.has_sign_in()}
                return d.ReadReply(json=orjson.dumps(table))
        operation = self._queries.operation(request.resource)
        call = ApiCall(operation, request.id, dict(request.query), request.credentials)
        reply = d.ReadReply()
        view = await self._guard.run(call, lambda _actor: self._read(request, reply))
        reply.json = lossless_json.dumps(view)
        return reply

    async def _read(self, request: d.ReadRequest, reply: d.ReadReply) -> View:
        """Return a resource, and set the age of the data in `reply`."""
        if request.fresh:
            await self._barrier.catch_up()
        # Take the age before the read, so that it is an upper bound.
        age_ms = 0 if request.fresh else self._age_ms()
        query = dict(request.query)
        try:
            view = await self._queries.read_resource(request.resource, request.id, query)
        except NotFound:
            if request.fresh:
                raise
            # Another node may have just created it, and callers should see one consistent cluster.
            await self._barrier.catch_up()
            age_ms = 0
            view = await self._queries.read_resource(request.resource, request.id, query)
        if query.get("key") and not view.get("items", True) and not request.fresh:
            # Callers search by key to learn whether a submission whose response was lost was
            # accepted.
            await self._barrier.catch_up_if_possible()
            view = await self._queries.read_resource(request.resource, request.id, query)
        reply.age_ms = age_ms
        return view

    def _age_ms(self) -> int:
        """Return an upper bound on how stale this node's replica is, in milliseconds.

        If no leader has been heard from yet, return the age of the last applied entry.
        """
        age_s = self._age_s()
        if age_s is not None:
            return int(age_s * 1000)
        return max(0, wall_ms() - self._replica.state.time_ms)

    async def act(self, request: d.ActRequest) -> d.ReadReply:
        """Carry out an action and return what it changed."""
        if request.credentials.site and self._relay is not None:
            return await self._relay.act(request)
        if request.action == AUTHENTICATE_LISTENER_REQUEST.name:
            # The gateway's own admission check, made before it processes a caller's request body.
            async with self._guard.audited(submissions.listener_call(request)):
                await self._admit(request)
            return d.ReadReply()
        handler = self._actions.handlers.get(request.action)
        operation = (
            handler.operation if handler else Operation(request.action, permission=SIGNED_IN)
        )
        arguments = lossless_json.loads_stored(request.json) if request.json else {}
        call = ApiCall(operation, request.id, arguments, request.credentials)
        view = await self._guard.run(call, lambda actor: self._actions.act(actor, request))
        return d.ReadReply(json=lossless_json.dumps(view))

    async def _admit(self, request: d.ActRequest) -> None:
        try:
            await self._submitter.authenticate_caller(request)
        except NotFound:
            # A deployment made through another node may not be applied here yet.
            await self._barrier.catch_up()
            await self._submitter.authenticate_caller(request)

    def _is_known(self, execution: str) -> bool:
        state = self._replica.state
        name = ExecutionId(execution)
        return name in state.executions or name in state.ended


def _clamp_wait(wait_ms: int, left_s: float) -> int:
    """Shorten the wait so that the response still fits within the call's deadline."""
    return min(wait_ms, max(0, int(left_s * 1000) - _RESPONSE_MARGIN_MS))


def _limit_result_size(results: Iterable[d.SubmitResult], bytes_max: int) -> None:
    for result in results:
        if len(result.result) > bytes_max:
            omit_documents(result)
        bytes_max -= len(result.result)


def _completed_reply(
    answer: SubmissionResult, end: c.EndAttempt, *, listens: bool
) -> d.SubmitReply:
    """Return the reply for an execution that was accepted and completed by one command."""
    reply = d.SubmitReply()
    result = reply.results.add(
        execution=answer.execution,
        idempotency_key=answer.idempotency_key,
        state=ExecutionState.COMPLETED.value,
        result=end.result.inline or b"[]",
        caught_errors=end.caught_errors,
    )
    if listens and end.HasField("answer"):
        result.answer.CopyFrom(end.answer)
    return reply


def _submit_result(answer: SubmissionResult) -> d.SubmitResult:
    if answer.refusal is None:
        return d.SubmitResult(
            execution=answer.execution,
            repeated_key=answer.repeated_key,
            idempotency_key=answer.idempotency_key,
        )
    return refused_result(answer.refusal)
