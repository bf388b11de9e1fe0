"""The gRPC service that the gateway calls for submissions, reads and actions.

The service is thin: it authenticates the caller, calls one handler and translates the result.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any

import orjson

from molecule.access import policy
from molecule.access.policy import Action
from molecule.cluster import listening
from molecule.config import Limits
from molecule.model.errors import (
    InMaintenance,
    MoleculeError,
    NotFound,
    OutcomeUnknown,
    StorageFull,
)
from molecule.model.ids import ExecutionId
from molecule.node import listeners
from molecule.node.acts import Acts
from molecule.node.clock import wall_ms
from molecule.node.ends import Ends, leave_out
from molecule.node.identify import Identifier
from molecule.node.notifying import Notifying
from molecule.node.payloads import Payloads
from molecule.node.replica import Replica
from molecule.node.retries import Retries
from molecule.node.scrapes import Scrapes
from molecule.node.submit import Accepted, SubmitDoor
from molecule.storage.state_store import StateStore
from molecule.telemetry.exposition import Form
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import door_pb2_grpc

_ANSWER_MS = 250
"""The part of a call's deadline that is reserved for sending the response."""

_NOT_KNOWN_HERE = (NotFound, InMaintenance, StorageFull)
"""Errors that a lagging replica may raise wrongly, because it lacks a deployment or a key."""

SubmitVolatile = Callable[[d.SubmitRequest, int], Awaitable[d.SubmitReply | None]]
"""A callback that runs volatile submissions within a wait in ms, or returns None if durable."""

Metrics = Callable[[Form], bytes]
"""A callback that renders all metrics of this process. It is called in a thread."""

Health = Callable[[], Mapping[str, Any]]


class DoorService(door_pb2_grpc.DoorServicer):
    """Serves the gateway's requests on the node's unix socket."""

    def __init__(
        self,
        *,
        identifier: Identifier,
        submit: SubmitDoor,
        acts: Acts,
        replica: Replica,
        store: StateStore,
        payloads: Payloads,
        health: Health,
        metrics: Metrics,
        until_applied: Callable[[int], Awaitable[None]],
        limits: Limits,
        notifying: Notifying | None = None,
        age_s: Callable[[], float | None] = lambda: 0.0,
        volatile: SubmitVolatile | None = None,
    ) -> None:
        reads = acts.reads
        self._acts, self._fresh, self._reads = acts, acts.fresh, reads
        self._identifier, self._age_s = identifier, age_s
        self._submit, self._volatile = submit, volatile
        self._retries = Retries(reads=reads, store=store, payloads=payloads)
        self._ends = Ends(
            replica=replica, reads=reads, store=store, payloads=payloads, limits=limits
        )
        self._health, self._scrapes, self._replica = health, Scrapes(metrics), replica
        self._results_bytes_max = limits.document_bytes_max
        self.notifying, self._until_applied = notifying, until_applied

    async def run(self) -> None:
        """Run the bulk runner and the notifier, which are active while this node leads."""
        work = self._acts.levers.work
        async with asyncio.TaskGroup() as group:
            if work is not None:
                group.create_task(work.run())
            if self.notifying is not None:
                group.create_task(self.notifying.run())

    async def submit(self, request: d.SubmitRequest, left_s: float) -> d.SubmitReply:
        """Accept the submissions and, if requested, wait for them to finish."""
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + left_s
        if request.retry_of:
            policy.check(self._identifier.actor(request.credentials.bearer), Action.SUBMIT)
            # The original execution may have just finished on another node.
            await self._fresh.catch_up()
            keys = self._replica.state.keys
            is_known = all(one.idempotency_key in keys for one in request.submissions)
            request = await self._retries.filled(request, is_known=is_known)
        volatile_ms = _cut(request.wait_ms, deadline_s - loop.time())
        found = await self._begun_or_known(request, volatile_ms)
        if isinstance(found, d.SubmitReply):
            _fit(found.results, self._results_bytes_max)
            return found
        answers, index = found
        results = [_result(answer) for answer in answers]
        try:
            if request.wait_ms:
                # This replica may not have applied the submissions yet. If it stays behind, the
                # caller at least learns that they were accepted.
                left_ms = _cut(request.wait_ms, deadline_s - loop.time())
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(left_ms / 1000):
                        await self._until_applied(index)
            left_ms = _cut(request.wait_ms, deadline_s - loop.time())
            await self._ends.wait(results, left_ms, accepted=True, listens=bool(request.listener))
        except MoleculeError as error:
            # The submissions are accepted, so no later failure is definite.
            raise OutcomeUnknown(
                "the submission was accepted, but its result cannot be read right now: "
                f"{error.message}"
            ) from error
        return d.SubmitReply(results=results)

    async def _begun_or_known(
        self, request: d.SubmitRequest, volatile_ms: int
    ) -> d.SubmitReply | tuple[list[Accepted], int]:
        """Submit, and retry after catching up if a lagging replica may have caused a rejection."""
        try:
            found = await self._begun(request, volatile_ms)
        except _NOT_KNOWN_HERE:
            # Nothing was proposed. A deployment, or a submission with the same key, may have gone
            # through another node and not be applied here yet.
            await self._fresh.catch_up()
            return await self._begun(request, volatile_ms)
        if isinstance(found, d.SubmitReply) or not any(
            isinstance(one.refusal, (InMaintenance, StorageFull)) for one in found[0]
        ):
            return found
        # Some keys are already known here, so the others may be known after catching up.
        try:
            await self._fresh.catch_up()
        except MoleculeError:
            return found
        try:
            return await self._begun(request, volatile_ms)
        except MoleculeError as error:
            if not error.definite:
                raise  # The second attempt may have been accepted.
            return found

    async def _begun(
        self, request: d.SubmitRequest, volatile_ms: int
    ) -> d.SubmitReply | tuple[list[Accepted], int]:
        """Return the results of volatile submissions, or the accepted ones and their log index."""
        if self._volatile is not None:
            ended = await self._volatile(request, volatile_ms)
            if ended is not None:
                return ended
        actor = listeners.actor(self._replica.state, request, self._identifier)
        return await self._submit.submit(actor, request, within_s=self._fresh.within_s)

    async def Await(self, request: d.AwaitRequest, context: Any) -> d.AwaitReply:  # noqa: N802
        """Wait for executions to finish, and return their status when the wait ends."""
        policy.check(self._identifier.actor(request.credentials.bearer), Action.READ)
        if any(not self._is_known(execution) for execution in request.executions):
            # It was either just accepted through another node, or never existed.
            await self._fresh.catch_up()
        results = [d.SubmitResult(execution=execution) for execution in request.executions]
        left_s = context.time_remaining()
        wait_ms = request.wait_ms if left_s is None else _cut(request.wait_ms, left_s)
        await self._ends.wait(results, wait_ms, accepted=False)
        return d.AwaitReply(results=results)

    async def Read(self, request: d.ReadRequest, _context: Any) -> d.ReadReply:  # noqa: N802
        """Return a resource as JSON."""
        match request.resource:
            case "health":
                return d.ReadReply(json=orjson.dumps(self._health()))
            case "metrics":
                text = await self._scrapes.text(Form(request.query["form"] or "text"))
                return d.ReadReply(json=orjson.dumps({"text": text.decode()}))
            case "listeners":
                # Unauthenticated: the gateway needs the listeners to decide how to authenticate a
                # caller.
                if request.fresh:
                    await self._fresh.catch_up()
                found = listening.views(self._replica.state)
                return d.ReadReply(json=orjson.dumps({"items": found}))
        policy.check(self._identifier.actor(request.credentials.bearer), Action.READ)
        if request.fresh:
            await self._fresh.catch_up()
        # Take the age before the read, so that it is an upper bound.
        age_ms = 0 if request.fresh else self._age_ms()
        if request.resource == "retention":
            view = await self._acts.retention.show()
            return d.ReadReply(json=orjson.dumps(view), age_ms=age_ms)
        query = dict(request.query)
        try:
            view = await self._reads.read(request.resource, request.id, query)
        except NotFound:
            if request.fresh:
                raise
            # Another node may have just created it, and callers should see one consistent cluster.
            await self._fresh.catch_up()
            age_ms = 0
            view = await self._reads.read(request.resource, request.id, query)
        if query.get("key") and not view.get("items", True) and not request.fresh:
            # Callers search by key to learn whether a submission whose response was lost was
            # accepted.
            await self._fresh.catch_up_if_possible()
            view = await self._reads.read(request.resource, request.id, query)
        return d.ReadReply(json=orjson.dumps(view), age_ms=age_ms)

    def _age_ms(self) -> int:
        """Return the replica's maximum age. Without leader contact, use its newest entry's time."""
        age_s = self._age_s()
        if age_s is not None:
            return int(age_s * 1000)
        return max(0, wall_ms() - self._replica.state.time_ms)

    async def Act(self, request: d.ActRequest, _context: Any) -> d.ReadReply:  # noqa: N802
        """Carry out an action and return what it changed."""
        if request.action == "admit":
            # The gateway's own admission check, made before it processes a caller's request body.
            await self._admit(request)
            return d.ReadReply()
        actor = self._identifier.actor(request.credentials.bearer)
        return d.ReadReply(json=orjson.dumps(await self._acts.act(actor, request)))

    async def _admit(self, request: d.ActRequest) -> None:
        try:
            await self._submit.admit(request)
        except NotFound:
            # A deployment made through another node may not be applied here yet.
            await self._fresh.catch_up()
            await self._submit.admit(request)

    def _is_known(self, execution: str) -> bool:
        state = self._replica.state
        name = ExecutionId(execution)
        return name in state.executions or name in state.ended


def _cut(wait_ms: int, left_s: float) -> int:
    """Shorten the wait so that the response still fits within the call's deadline."""
    return min(wait_ms, max(0, int(left_s * 1000) - _ANSWER_MS))


def _fit(results: Iterable[d.SubmitResult], bytes_max: int) -> None:
    for result in results:
        if len(result.result) > bytes_max:
            leave_out(result)
        bytes_max -= len(result.result)


def _result(answer: Accepted) -> d.SubmitResult:
    if answer.refusal is None:
        return d.SubmitResult(
            execution=answer.execution,
            repeated_key=answer.repeated_key,
            idempotency_key=answer.idempotency_key,
        )
    refused = answer.refusal
    return d.SubmitResult(
        refused_code=refused.code,
        refused_message=refused.message,
        refused_retryable=refused.retryable,
        refused_definite=refused.definite,
        refused_http=refused.http,
    )
