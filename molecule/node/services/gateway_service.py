"""The service that the gateway calls for submissions, reads and actions.

The service is thin: it authenticates the caller, calls one handler and translates the result.

Invariant: a stale replica serves only diagnostic operations and the reads that ask for it, and each
such read is marked with `stale_view`.
"""

import asyncio
import contextlib
import math
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Mapping
from typing import Any

import orjson

from molecule.access.policy import Actor
from molecule.hybrid.local_api import ApiService
from molecule.hybrid.relay.hub_relay import HubRelay
from molecule.model.codec import lossless_json
from molecule.model.errors import MoleculeError, NotFound, OutcomeUnknown, Unavailable
from molecule.model.operations.administration.cluster import GET_ATTENTION
from molecule.model.operations.declaration.base import SIGNED_IN, Operation
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.gateway import (
    AUTHENTICATE_LISTENER_REQUEST,
    GET_CHANGE_FEED,
    GET_HEALTH,
    GET_METRICS,
    LIST_LISTENERS,
    RECORD_LISTENER_REFUSAL,
)
from molecule.model.responses.administration.cluster import StaleView
from molecule.model.runtime.execution_states import ACTIVE
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import submissions
from molecule.node.access.payloads import reveals
from molecule.node.access.request_guard import RequestGuard
from molecule.node.actions.executions.bulk_runner import BulkRunner
from molecule.node.actions.router import ActionRouter
from molecule.node.attention.reader import AttentionReader
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.monitoring.scrape_cache import ScrapeCache
from molecule.node.notifications.notifier import Notifier
from molecule.node.operation_handlers import View
from molecule.node.queries.change_feed import ChangeFeed
from molecule.node.queries.deployed.listener_table import ListenerTable
from molecule.node.queries.router import QueryRouter
from molecule.node.replication.freshness import ReplicaFreshness
from molecule.node.replication.replica import Replica
from molecule.node.services.submission_pipeline import SubmissionPipeline
from molecule.node.submission.listener_health import ListenerHealth
from molecule.telemetry.metrics.exposition import MetricsFormat
from molecule.wire.v1 import door_pb2 as d

Metrics = Callable[[MetricsFormat], bytes]
"""A callback that renders all metrics of this process. It is called in a thread."""

Health = Callable[[], Mapping[str, Any]]


class GatewayService:
    """Serves the gateway's requests on the node's unix socket."""

    def __init__(
        self,
        *,
        guard: RequestGuard,
        pipeline: SubmissionPipeline,
        actions: ActionRouter,
        queries: QueryRouter,
        replica: Replica,
        freshness: ReplicaFreshness,
        health: Health,
        metrics: Metrics,
        notifier: Notifier | None = None,
        bulk_runner: BulkRunner | None = None,
        background: Iterable[Callable[[], Coroutine[Any, Any, None]]] = (),
        relay: HubRelay | None = None,
        listener_health: ListenerHealth | None = None,
    ) -> None:
        self._listener_health = listener_health
        self._background, self._relay, self._pipeline = background, relay, pipeline
        self.entry: ApiService = self
        """Receives the gateway's requests. On a hub, it routes them to this service or to sites."""
        self._actions, self._barrier, self._queries = actions, actions.barrier, queries
        self._guard, self._authenticator, self._freshness = guard, guard.authenticator, freshness
        self._health, self._scrapes, self._replica = health, ScrapeCache(metrics), replica
        self.notifier, self._bulk_runner = notifier, bulk_runner
        self._change_feed = ChangeFeed(state=lambda: replica.state)
        replica.add_listener(self._change_feed.observe)
        self._listeners = ListenerTable(lambda: replica.state)
        replica.add_listener(self._listeners.observe)

    async def run(self) -> None:
        """Run the background tasks and, on the leader, process bulk actions and notifications."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._pipeline.run())
            for run in self._background:
                group.create_task(run())
            if self._bulk_runner is not None:
                group.create_task(self._bulk_runner.run())
                group.create_task(self._bulk_runner.covered.run())
            if self._listener_health is not None:
                group.create_task(self._listener_health.run())
            if self.notifier is not None:
                group.create_task(self.notifier.run())

    async def flush_audit_log(self) -> None:
        """Commit the buffered audit records before the node stops. The wait is bounded."""
        if self._guard.auditor is not None:
            await self._guard.auditor.writer.flush_before_stop()

    async def submit(self, request: d.SubmitRequest, left_s: float) -> d.SubmitReply:
        """Accept the submissions and, if requested, wait for them to finish."""
        # The pipeline refuses on a stale replica, because the error depends on the caller's keys.
        async with self._freshness.release_if_stale(self._interrupted_submission):
            return await self._submit(request, left_s)

    def _interrupted_submission(self, error: Unavailable) -> OutcomeUnknown:
        return OutcomeUnknown(
            f"{self._freshness.stale_reason()}, and the submission may have been accepted; send it "
            "to another node with the same idempotency key",
            **error.facts,
        )

    @contextlib.asynccontextmanager
    async def _while_current(self) -> AsyncIterator[None]:
        """Run a block that changes nothing, for as long as the replica is current."""
        await self._freshness.require_current(self._barrier.within_s)
        async with self._freshness.release_if_stale():
            yield

    async def _submit(self, request: d.SubmitRequest, left_s: float) -> d.SubmitReply:
        if request.credentials.site and self._relay is not None:
            if request.listener:
                return await self._relay.listeners.submit(request, left_s)
            return await self._relay.submit(request)
        health = self._listener_health if request.listener else None
        try:
            reply = await self._guard.audit_submission(
                request, lambda: self._pipeline.submit(request, left_s)
            )
        except MoleculeError as error:
            if health is not None:
                health.record_error(request, error)
            raise
        if health is not None:
            health.record_reply(request, reply)
        await self._guard.filter_submission(request, reply)
        return reply

    async def wait_for(self, request: d.AwaitRequest, left_s: float) -> d.AwaitReply:
        """Wait for executions to finish, and return their status when the wait ends."""
        if request.credentials.site and self._relay is not None:
            async with self._while_current():
                return await self._relay.wait(request)
        deadline_s = asyncio.get_running_loop().time() + left_s
        call = ApiCall(submissions.WAIT, ",".join(request.executions), {}, request.credentials)
        async with self._while_current(), self._guard.audited(call) as audited:
            audited.actor = await self._authenticator.authenticate(request.credentials)
            await self._guard.authorizer.authorize_executions(
                audited.actor, call.operation.permission, request.executions
            )
            reply = await self._pipeline.wait_for(audited.actor, request, deadline_s)
            if not self._freshness.is_current() and any(
                result.state in ACTIVE for result in reply.results
            ):
                raise self._freshness.stale_error()
            audited.revealed = reveals.in_results(request, reply.results)
            return reply

    async def read(self, request: d.ReadRequest) -> d.ReadReply:
        """Return a resource as JSON."""
        if request.resource == GET_ATTENTION.name:
            return await self._attention(request)
        if request.credentials.site and self._relay is not None:
            async with self._while_current():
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
                if not self._freshness.is_current():
                    raise self._freshness.stale_error()
                leader = self._health().get("leader", "")
                feed = self._change_feed.view(index=self._replica.state.index, leader=leader)
                return d.ReadReply(json=orjson.dumps(feed))
            case LIST_LISTENERS.name:
                # Unauthenticated: the gateway needs the listeners to decide how to authenticate a
                # caller.
                if request.fresh:
                    await self._catch_up()
                table = self._listeners.read(
                    request.query.get("revision", ""), has_sign_in=self._authenticator.has_sign_in()
                )
                return d.ReadReply(json=table)
        operation = self._queries.operation(request.resource)
        call = ApiCall(operation, request.id, dict(request.query), request.credentials)
        reply = d.ReadReply()
        stale_view = self._stale_view() if self._allows_stale(operation, request) else None
        async with contextlib.nullcontext() if stale_view else self._while_current():
            view = await self._guard.run(call, lambda _actor: self._read(request, reply))
        reply.json = lossless_json.dumps({**view, "stale_view": stale_view} if stale_view else view)
        return reply

    async def _attention(self, request: d.ReadRequest) -> d.ReadReply:
        # This cluster makes the account of a site too, and relays only the reads of its sources.
        credentials = d.Credentials()
        credentials.CopyFrom(request.credentials)
        credentials.site = ""
        call = ApiCall(GET_ATTENTION, "", {}, credentials)
        view = await self._guard.run(call, AttentionReader(self.entry.read, request).account)
        return d.ReadReply(json=lossless_json.dumps(view), age_ms=self._age_ms())

    def _allows_stale(self, operation: Operation, request: d.ReadRequest) -> bool:
        if operation.diagnostic:
            return True
        if not request.allow_stale or self._freshness.is_catching_up():
            return False
        return self._replica.state.time_ms > 0

    def _stale_view(self) -> StaleView | None:
        if self._freshness.is_current():
            return None
        return {
            "node": self._freshness.node,
            "age_ms": self._age_ms() if self._replica.state.time_ms else None,
            "reason": self._freshness.stale_reason(),
        }

    async def _catch_up(self) -> None:
        async with self._while_current():
            await self._barrier.catch_up()

    async def _read(self, request: d.ReadRequest, reply: d.ReadReply) -> View:
        """Return a resource, and set the age of the data in `reply`."""
        if request.fresh:
            await self._catch_up()
        # Take the age before the read, so that it is an upper bound.
        age_ms = 0 if request.fresh else self._age_ms()
        query = dict(request.query)
        try:
            view = await self._queries.read_resource(request.resource, request.id, query)
        except NotFound:
            if request.fresh:
                raise
            # Another node may have just created it, and callers should see one consistent cluster.
            await self._catch_up()
            age_ms = 0
            view = await self._queries.read_resource(request.resource, request.id, query)
        if query.get("key") and not view.get("items", True) and not request.fresh:
            # Callers search by key to learn whether a submission whose response was lost was
            # accepted.
            await self._catch_up()
            view = await self._queries.read_resource(request.resource, request.id, query)
        reply.age_ms = age_ms
        return view

    def _age_ms(self) -> int:
        """Return an upper bound on how stale this node's replica is, in milliseconds.

        If no leader has been heard from yet, return the age of the last applied entry.
        """
        age_s = self._freshness.age_s()
        if age_s is not None and math.isfinite(age_s):
            return int(age_s * 1000)
        return max(0, wall_ms() - self._replica.state.time_ms)

    async def act(self, request: d.ActRequest) -> d.ReadReply:
        """Carry out an action and return what it changed."""
        handler = self._actions.handlers.get(request.action)
        operation = (
            handler.operation
            if handler
            else Operation(request.action, permission=SIGNED_IN, runs=Local.GATEWAY)
        )
        started = asyncio.Event()

        def interrupted(error: Unavailable) -> MoleculeError:
            if not started.is_set():
                return error
            return OutcomeUnknown(
                f"{self._freshness.stale_reason()}, and the request may have taken effect; check "
                "through another node before you retry it",
                **error.facts,
            )

        if operation.diagnostic:
            return await self._act(operation, request, started)
        await self._freshness.require_current(self._barrier.within_s)
        async with self._freshness.release_if_stale(interrupted):
            return await self._act(operation, request, started)

    async def _act(
        self, operation: Operation, request: d.ActRequest, started: asyncio.Event
    ) -> d.ReadReply:
        """Carry out an action, and set `started` before anything can change."""
        if request.credentials.site and self._relay is not None:
            started.set()
            return await self._relay.act(request)
        if request.action == AUTHENTICATE_LISTENER_REQUEST.name:
            # The gateway's own admission check, made before it processes a caller's request body.
            try:
                async with self._guard.audited(submissions.listener_call(request)):
                    await self._pipeline.authenticate_caller(request)
            except MoleculeError as error:
                if self._listener_health is not None:
                    self._listener_health.record_failed_check(request, error)
                raise
            return d.ReadReply()
        if request.action == RECORD_LISTENER_REFUSAL.name:
            if self._listener_health is not None:
                self._listener_health.record_gateway_refusal(request)
            return d.ReadReply()

        async def handle(actor: Actor) -> View:
            started.set()
            return await self._actions.act(actor, request)

        arguments = lossless_json.loads_stored(request.json) if request.json else {}
        call = ApiCall(operation, request.id, arguments, request.credentials)
        view = await self._guard.run(call, handle)
        return d.ReadReply(json=lossless_json.dumps(view))
