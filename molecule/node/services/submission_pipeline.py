"""Take a submission from the gateway's request to its reply.

Every submission passes through the same stages:

1. The retry of a finished execution is filled in with that execution's process and input.
2. The caller is authenticated and authorized.
3. A volatile process runs at once. Other submissions are committed, and a pure process may run
   first. If a lagging replica may have caused a refusal, stages 2 and 3 are repeated once.
   The requests that wait at a busy listener pass stages 2 and 3 as a group. Any of them that the
   group does not accept then passes them alone.
4. The results become the reply, which waits for unfinished executions if the caller asked for that.

Invariant: once a submission may have been accepted, no error that is raised is definite.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterable, Sequence

from molecule.access.policy import ADMIN, Actor
from molecule.cluster.rules import standby_protection
from molecule.config import Limits
from molecule.model.errors import (
    InMaintenance,
    MoleculeError,
    NotFound,
    OutcomeUnknown,
    Overloaded,
    StorageFull,
    Unavailable,
)
from molecule.model.naming.ids import ExecutionId, IdempotencyKey
from molecule.model.operations.declaration.base import SUBMIT
from molecule.model.runtime import overload_error
from molecule.model.runtime.versions import version_traits
from molecule.node.access.request_guard import RequestGuard
from molecule.node.actions.repair.planning import Repairs
from molecule.node.actions.repair.retry import fill_retry
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.leader.standby_barrier import AskStandby, confirm_input
from molecule.node.queries.executions.completion_waiter import CompletionWaiter, omit_documents
from molecule.node.queries.router import QueryRouter
from molecule.node.replication.freshness import ReplicaFreshness
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.node.replication.replica import Replica
from molecule.node.submission import listener_requests
from molecule.node.submission.request_groups import RequestGroups
from molecule.node.submission.results import SubmissionResult
from molecule.node.submission.submitter import Group, Submitter
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import door_pb2 as d

_RESPONSE_MARGIN_MS = 250
"""The part of a call's deadline that is reserved for sending the response."""
_AUTHORIZING_S_MAX = 0.02
_CLIENT_BYTES_MAX = 1_024
"""The room that a request's input needs for the name of its caller."""

SubmitVolatile = Callable[[Actor, d.SubmitRequest, int], Awaitable[list[SubmissionResult] | None]]
"""A callback that runs the submissions of a volatile process, given the longest wait in ms. It
returns None if the process is durable.
"""

SubmitVolatileGroup = Callable[[Group], Awaitable[list[SubmissionResult | None] | None]]
"""The same for a group. A request without a result must run alone."""

_Accepted = tuple[list[SubmissionResult], int]
"""The results of a request, and the log index from which they are visible."""


class SubmissionPipeline:
    """Accepts the submissions that this cluster runs itself, and waits for their results."""

    def __init__(
        self,
        *,
        guard: RequestGuard,
        submitter: Submitter,
        repairs: Repairs,
        queries: QueryRouter,
        replica: Replica,
        store: StateStore,
        payloads: PayloadStore,
        barrier: ReadBarrier,
        until_applied: Callable[[int], Awaitable[None]],
        limits: Limits,
        freshness: ReplicaFreshness,
        volatile: SubmitVolatile | None = None,
        volatile_group: SubmitVolatileGroup | None = None,
        ask_standby: AskStandby | None = None,
    ) -> None:
        self._volatile_group, self._limits = volatile_group, limits
        self._groups = RequestGroups(self._accept_group)
        self._ask_standby, self._standby_wait_ms = ask_standby, limits.standby_caller_wait_ms_max
        self._guard, self._freshness, self._queries = guard, freshness, queries
        self._submitter, self._volatile = submitter, volatile
        self._replica, self._barrier, self._until_applied = replica, barrier, until_applied
        self._repairs = repairs
        self._completions = CompletionWaiter(
            replica=replica, reads=queries, store=store, payloads=payloads, limits=limits
        )
        self._results_bytes_max = limits.document_bytes_max

    async def run(self) -> None:
        """Accept groups of requests until cancelled."""
        await self._groups.run()

    async def submit(self, request: d.SubmitRequest, left_s: float) -> d.SubmitReply:
        """Accept the submissions and, if requested, wait for them to finish."""
        deadline_s = asyncio.get_running_loop().time() + left_s
        if not self._may_join_group(request):
            return await self._submit(request, deadline_s)
        with self._groups.joining(request) as group:
            return await self._submit(request, deadline_s, None if group is None else await group)

    def _may_join_group(self, request: d.SubmitRequest) -> bool:
        limits, submissions = self._limits, request.submissions
        if not request.listener or len(submissions) != 1 or request.is_over_limit:
            return False
        # A request that its group does not finish must have the time to run alone.
        if 0 < request.wait_ms <= 2 * limits.speculative_run_ms_max:
            return False
        trait, one = version_traits.SHARES_REQUESTS, submissions[0]
        return (
            bool(one.content)
            and 0 < len(one.idempotency_key) <= limits.idempotency_key_length_max
            and one.ByteSize()
            <= min(
                limits.payload_inline_bytes_max - _CLIENT_BYTES_MAX,
                limits.submission_body_bytes_max,
            )
            and listener_requests.version_with(self._replica.state, request, trait) is not None
        )

    async def _accept_group(self, requests: Sequence[d.SubmitRequest]) -> list[_Accepted | None]:
        """Accept the requests that need no decision of their own."""
        accepted: list[_Accepted | None] = [None] * len(requests)
        group = await self._authorized(requests)
        members = list(group.values())
        if len(members) < 2 or not self._freshness.is_current():
            return accepted
        results = await self._volatile_group(members) if self._volatile_group else None
        index = 0
        if results is None:
            within_s = self._barrier.within_s
            results, index = await self._submitter.submit_group(members, within_s=within_s)
        for at, result in zip(group, results, strict=True):
            if result is not None and not _may_be_stale_refusal(result):
                accepted[at] = [result], index
        return accepted

    async def _authorized(
        self, requests: Sequence[d.SubmitRequest]
    ) -> dict[int, tuple[Actor, d.SubmitRequest]]:
        """Return the requests that may stay in their group, with their callers, by position."""
        callers: dict[tuple[str, ...], Actor | None] = {}
        group: dict[int, tuple[Actor, d.SubmitRequest]] = {}
        # An unknown token may need the leader or an identity provider.
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_AUTHORIZING_S_MAX):
                for at, request in enumerate(requests):
                    sent = request.credentials
                    caller = sent.bearer, sent.certificate, sent.address, request.admitted
                    if caller not in callers:
                        callers[caller] = await self._actor_for_group(request)
                    if (actor := callers[caller]) is not None:
                        listener_requests.add_client(self._replica.state, request, actor)
                        group[at] = actor, request
        return group

    async def _actor_for_group(self, request: d.SubmitRequest) -> Actor | None:
        """Return the authorized caller, unless it is refused or its token has a quota."""
        try:
            actor = await listener_requests.submitting_actor(
                self._replica.state, request, self._guard.authenticator
            )
            self._guard.authorizer.authorize_submission(actor, request)
        except MoleculeError:
            return None
        return actor if actor.rate is None else None

    async def _submit(
        self, request: d.SubmitRequest, deadline_s: float, accepted: _Accepted | None = None
    ) -> d.SubmitReply:
        loop = asyncio.get_running_loop()
        repaired_by = ""
        if request.retry_of:
            request, repaired_by = await self._fill_in_retry(request)
        wait_ms = _clamp_wait(request.wait_ms, deadline_s - loop.time())
        if repaired_by:
            results, index = [SubmissionResult(repaired_by, repeated_key=True)], 0
        else:
            results, index = accepted or await self._accept_with_catch_up(request, wait_ms)
        if self._standby_wait_ms and index:
            await self._wait_for_standby(
                index, _clamp_wait(self._standby_wait_ms, deadline_s - loop.time())
            )
        reply, listens = d.SubmitReply(), bool(request.listener)
        # A deployment during the wait must not change the form of this response.
        shaping = listens and listener_requests.version_with(
            self._replica.state, request, version_traits.DECLARES_RESPONSES
        )
        for result in results:
            result.add_to(reply, listens=listens)
        if results[0].volatile is not None:
            _limit_result_size(reply.results, self._results_bytes_max)
        elif results[0].completed is not None:
            # The caller's next read on this node must show the execution.
            with contextlib.suppress(MoleculeError):
                await self._wait_until_applied(index, request.wait_ms, deadline_s)
        else:
            try:
                if request.wait_ms:
                    # This replica may not have applied the submissions yet. If it stays behind, the
                    # caller at least learns that they were accepted.
                    await self._wait_until_applied(index, request.wait_ms, deadline_s)
                wait_ms = _clamp_wait(request.wait_ms, deadline_s - loop.time())
                # The results are filled in place, which saves copying their documents.
                unfinished = list(reply.results)
                await self._completions.wait(unfinished, wait_ms, accepted=True, listens=listens)
            except MoleculeError as error:
                raise OutcomeUnknown(
                    "the submission was accepted, but its result cannot be read right now: "
                    f"{error.message}"
                ) from error
        if shaping:
            await self._submitter.shape_response(
                shaping, request.environment, reply.results[0], results[0].response
            )
        return reply

    async def wait_for(
        self, actor: Actor, request: d.AwaitRequest, deadline_s: float
    ) -> d.AwaitReply:
        """Wait for executions that were accepted earlier, and return their status."""
        state = self._replica.state
        ids = map(ExecutionId, request.executions)
        if not all(execution in state.executions or execution in state.ended for execution in ids):
            # It was either just accepted through another node, or never existed.
            await self._barrier.catch_up()
        reply = d.AwaitReply()
        results = [reply.results.add(execution=execution) for execution in request.executions]
        wait_ms = _clamp_wait(request.wait_ms, deadline_s - asyncio.get_running_loop().time())
        await self._completions.wait(results, wait_ms, accepted=False)
        await self._guard.payloads.filter_results(actor, results)
        return reply

    async def authenticate_caller(self, request: d.ActRequest) -> None:
        """Verify the credentials sent to a listener that uses `hmac` or `basic` authentication."""
        try:
            await self._submitter.authenticate_caller(request)
        except NotFound:
            # A deployment made through another node may not be applied here yet.
            await self._barrier.catch_up()
            await self._submitter.authenticate_caller(request)

    async def _wait_for_standby(self, index: int, wait_ms: int) -> None:
        if self._ask_standby is not None and standby_protection.holds_input(self._replica.state):
            await confirm_input(self._ask_standby, index, within_s=wait_ms / 1000)

    async def _fill_in_retry(self, request: d.SubmitRequest) -> tuple[d.SubmitRequest, str]:
        """Return the complete request, and the execution that already does its work, if any."""
        actor = await self._guard.check_executions(request.credentials, SUBMIT, [request.retry_of])
        await self._freshness.require_current(self._barrier.within_s)
        # The original execution may have just finished on another node.
        await self._barrier.catch_up()
        original = await self._queries.locator.execution(request.retry_of)
        filled, state, known = d.SubmitRequest(), self._replica.state, ""
        filled.CopyFrom(request)
        if original is not None and request.submissions:
            filled.environment, filled.process = original.environment, original.process
            given = request.submissions[0].idempotency_key
            key = listener_requests.effective_key(state, filled, actor, given)
            known = state.keys.get(IdempotencyKey(key)) or ""
        return filled, await fill_retry(self._repairs.start(), filled, known)

    async def _accept_with_catch_up(
        self, request: d.SubmitRequest, wait_ms: int
    ) -> tuple[list[SubmissionResult], int]:
        """Accept, and retry after catching up if a lagging replica may have caused a refusal.

        A deployment, or a submission with the same key, may have gone through another node and not
        be applied here yet.
        """
        first = None
        try:
            first = await self._accept(request, wait_ms)
        except MoleculeError as error:
            if not _may_be_stale_error(error):
                raise
        if first is not None and not any(map(_may_be_stale_refusal, first[0])):
            return first
        try:
            await self._barrier.catch_up()
            return await self._accept(request, wait_ms)
        except MoleculeError as error:
            # The first results still hold only if the second attempt definitely accepted nothing.
            if first is None or not error.definite:
                raise
            return first

    async def _accept(
        self, request: d.SubmitRequest, wait_ms: int
    ) -> tuple[list[SubmissionResult], int]:
        """Submit once, and return the results with the log index from which they are visible."""
        try:
            actor = await listener_requests.submitting_actor(
                self._replica.state, request, self._guard.authenticator
            )
        except Unavailable as error:
            # The caller's rights are unknown, so look for the keys in every scope.
            self._raise_if_accepted_earlier(ADMIN, request, error)
            raise
        self._guard.authorizer.authorize_submission(actor, request)
        hold_s = wait_ms / 1000 if request.wait_ms else self._barrier.within_s
        try:
            # A stale replica might start a version that has been replaced.
            await self._freshness.require_current(hold_s)
        except Unavailable as error:
            self._raise_if_accepted_earlier(actor, request, error)
            raise
        if request.listener:
            listener_requests.add_client(self._replica.state, request, actor)
        if actor.rate is None:
            return await self._start(actor, request, wait_ms)
        return await self._start_within_quota(actor, request, wait_ms)

    async def _start_within_quota(
        self, actor: Actor, request: d.SubmitRequest, wait_ms: int
    ) -> tuple[list[SubmissionResult], int]:
        """Charge the caller's token for new executions. Repeats and refusals are free."""
        quotas = self._guard.token_quotas
        count = list(listener_requests.known_keys(self._replica.state, request, actor)).count(False)
        quotas.charge(actor, count)
        try:
            results, index = await self._start(actor, request, wait_ms)
        except MoleculeError as error:
            quotas.refund(actor, count if error.definite else 0)
            raise
        quotas.refund(actor, count - sum(result.is_started for result in results))
        return results, index

    async def _start(
        self, actor: Actor, request: d.SubmitRequest, wait_ms: int
    ) -> tuple[list[SubmissionResult], int]:
        if self._volatile is not None:
            results = await self._volatile(actor, request, wait_ms)
            if results is not None:
                return results, 0
        return await self._submitter.submit(actor, request, within_s=self._barrier.within_s)

    def _raise_if_accepted_earlier(
        self, actor: Actor, request: d.SubmitRequest, error: Unavailable
    ) -> None:
        if any(listener_requests.known_keys(self._replica.state, request, actor)):
            # A definite error would tell the caller that its accepted submission never ran.
            raise OutcomeUnknown(
                "the idempotency key was accepted earlier, but its execution cannot be "
                f"confirmed: {error.message}",
                **error.facts,
            ) from None

    async def _wait_until_applied(self, index: int, wait_ms: int, deadline_s: float) -> None:
        if self._replica.state.index >= index:
            return
        left_ms = _clamp_wait(wait_ms, deadline_s - asyncio.get_running_loop().time())
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(left_ms / 1000):
                await self._until_applied(index)


def _clamp_wait(wait_ms: int, left_s: float) -> int:
    """Shorten the wait so that the response still fits within the call's deadline."""
    return min(wait_ms, max(0, int(left_s * 1000) - _RESPONSE_MARGIN_MS))


def _may_be_stale_error(error: MoleculeError) -> bool:
    """Return whether a replica that lacks a deployment or a key may have raised `error` wrongly.

    These errors are raised before anything is proposed or run.
    """
    if isinstance(error, Overloaded):
        return "quota" in error.facts or overload_error.is_shed(error)
    return isinstance(error, (NotFound, InMaintenance, StorageFull))


def _may_be_stale_refusal(result: SubmissionResult) -> bool:
    """Return whether a submission was refused only because its key is not known here."""
    refusal = result.refusal
    return isinstance(refusal, (InMaintenance, StorageFull)) or overload_error.is_shed(refusal)


def _limit_result_size(results: Iterable[d.SubmitResult], bytes_max: int) -> None:
    for result in results:
        if len(result.result) > bytes_max:
            omit_documents(result)
        bytes_max -= len(result.result)
