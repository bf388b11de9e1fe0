"""Ask the node whether a connection gate admits a request, and report the request's outcome.

This covers circuit breakers, rate limits and operator overrides; the node and the cluster decide.
A connection without any of these gets here only during an outage.

Invariant: a request is sent only while its permit is valid. The outcome of a request that was
admitted individually, such as a circuit breaker probe, is reported before anything acts on it.
"""

import asyncio
import threading
from collections.abc import Awaitable, Callable, Container
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Final

from molecule.config import Limits
from molecule.engine.operations import retries
from molecule.engine.protocol.events import (
    RequestDelayed,
    RequestFailed,
    RequestHeld,
    RequestPerformed,
)
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.effect import Effect, ErrorClass
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.settings.connection_gate_policy import GatePolicy
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import long_waits
from molecule.worker.attempts.slot_extension import ExtensibleSlot
from molecule.worker.node_client import kernel_lease
from molecule.worker.node_client.assignment_client import FENCED_CODES, NodeCalls

_SENDING: Final = threading.Lock()
"""Orders a first send, which may be in a thread, with the revocation of its guard."""
_PAUSE_S: Final = 0.1
_RETRIES_BEFORE_OUTAGE: Final = 2
"""A fault that a quick retry overcomes is not worth a test or an open circuit breaker."""
_LOGIN_REPORT_S: Final = 1.0
_TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)


class PermitExpired(BaseException):
    """The permit expired before the request was sent, and nothing was sent.

    This is not an `Exception`, so that no component mistakes it for a failure of the target system.
    """


@dataclass(frozen=True, slots=True)
class Permit:
    """The time until which a request may be sent; 0 means no limit."""

    until_boottime_us: int = 0
    slots: tuple[ExtensibleSlot, ...] = ()
    """The request's concurrency slots, if the cluster can extend them."""
    renewals: tuple[Callable[[], Awaitable[Permit | WaitReason]], ...] = ()
    """For each rate limit, asks for a further permit, and returns it or the reason to wait."""

    def intersect(self, other: Permit) -> Permit:
        """Return a permit that is valid only while both permits are."""
        bounds = [bound for bound in (self.until_boottime_us, other.until_boottime_us) if bound]
        slots, renewals = self.slots + other.slots, self.renewals + other.renewals
        return Permit(min(bounds, default=0), slots, renewals)

    def check(self) -> None:
        """Raise `PermitExpired` if the permit has expired; call immediately before sending."""
        if self.until_boottime_us and kernel_lease.boottime_us() > self.until_boottime_us:
            raise PermitExpired


UNLIMITED_PERMIT: Final = Permit()


class IntentExpired(BaseException):
    """The intent expired before the request was sent, and nothing was sent.

    This is not an `Exception`, for the same reason as `PermitExpired`.
    """


class SendGuard:
    """The check that runs immediately before a request is sent.

    It always checks the lease and the fencing token, and on the first send also the permit and the
    intent. After a redirect the request has already been sent within its permit and may have had
    its effect. `intent_until_us` is the intent's expiry, or 0 if the request needs no intent.
    """

    def __init__(
        self, check: Callable[[], None], permit: Permit, *, intent_until_us: int = 0
    ) -> None:
        self._check = check
        self._permit = permit
        self._intent_until_us = intent_until_us
        self.sent = False
        self.is_permit_used = False

    def __call__(self) -> None:
        """Run the checks; raises the error of `check`, `PermitExpired` or `IntentExpired`."""
        self._check()
        if not self.is_permit_used:
            self._permit.check()
        if not self.sent:
            with _SENDING:
                if 0 < self._intent_until_us < kernel_lease.boottime_us():
                    raise IntentExpired
                self.sent = True
        self.is_permit_used = True

    def renew(self, permit: Permit) -> None:
        """Require a new permit for the next request."""
        self._permit, self.is_permit_used = permit, False

    def revoke(self) -> bool:
        """Let the intent expire now; return True if the request was not and will not be sent."""
        with _SENDING:
            self._intent_until_us = 1
            return not self.sent


Answered = RequestPerformed | RequestFailed
NotSent = RequestHeld | RequestDelayed
Send = Callable[[Permit], Awaitable[Answered | NotSent]]


class GateClient:
    """Passes the requests of one attempt through their connection gates."""

    def __init__(
        self,
        calls: NodeCalls,
        order: w.RunExecution,
        limits: Limits,
        overrides: Container[str] = frozenset(),
    ) -> None:
        self._calls = calls
        self._overrides = overrides
        self._order = order
        self._limits = limits

    def next_report_ms(self, item: PerformRequest, event: RequestFailed) -> int | None:
        """Return the time within which a request that has waited for long is tried again."""
        return long_waits.next_report_ms(item, event, self._limits)

    def is_gated(self, gate: GatePolicy) -> bool:
        """Return True if the connection has a circuit breaker, rate limit or operator override."""
        return gate.has_breaker or gate.has_rate or self.is_restricted(gate.connection)

    def is_restricted(self, connection: str | None) -> bool:
        """Return whether the connection has an open breaker or an operator override."""
        return f"{self._order.environment}/{connection}" in self._overrides

    def suspects_outage(self, item: PerformRequest, event: RequestFailed) -> bool:
        """Return whether to check if this failure is an outage that the request must wait for."""
        if not item.waits_for_target or event.is_rerouted:
            return False
        failure = retries.reclassify_unsent(event.failure, sent=event.sent)
        return (
            item.retry >= _RETRIES_BEFORE_OUTAGE
            or (item.outage is not None and item.outage.probes > 0)
            or self.is_restricted(item.step.connection)
            # This includes a request in doubt, since the breaker keeps later ones out of doubt.
            or retries.delay_ms(item.step, failure, tries=item.retry + 1, limits=self._limits)
            is None
        )

    @property
    def is_isolated(self) -> bool:
        """Whether the attempt has a worker of its own."""
        return self._order.alone

    async def status(self, item: PerformRequest) -> w.GateAnswer:
        """Return what the cluster knows about the other calls of the request's connection."""
        try:
            async with asyncio.timeout(self._limits.gate_wait_ms_max / 1_000):
                return await self._ask(item, item.step.connections[0], only_status=True)
        except TimeoutError:
            return w.GateAnswer(has_logged_in=True)  # The request waits, and asks again.

    async def report_login(self, item: PerformRequest) -> None:
        """Record that the connection has worked. The next worker repeats a lost report."""
        if self._order.is_volatile:
            return
        report = w.GateTold(
            environment=self._order.environment, connection=item.step.connections[0], logged_in=True
        )
        with suppress(TimeoutError):
            async with asyncio.timeout(_LOGIN_REPORT_S):
                await self._calls.call(w.FromWorker(gate_told=report))

    async def open_breaker(self, item: PerformRequest, gate: GatePolicy) -> None:
        """Report an outage, which opens the connection's automatic circuit breaker."""
        await self._report(item, gate, has_failed=True, is_outage=True)

    async def send_through(
        self, item: PerformRequest, gate: GatePolicy, send: Send, *, now_ms: Callable[[], int]
    ) -> Answered | NotSent:
        """Send the request if the gate admits it, and return its outcome or `RequestHeld`."""
        reason = WaitReason.RATE if gate.has_rate else WaitReason.BREAKER
        loop = asyncio.get_running_loop()
        until_s = loop.time() + self._limits.gate_wait_ms_max / 1_000
        while loop.time() < until_s:
            try:
                async with asyncio.timeout_at(until_s):
                    answer = await self._ask(item, gate.connection)
            except TimeoutError:
                break
            if answer.held:
                reason = WaitReason(answer.held)
                break
            renewals = (partial(self._renew, item, gate),) if answer.until_boottime_us else ()
            try:
                event = await send(Permit(answer.until_boottime_us, (), renewals))
            except PermitExpired:
                continue
            if isinstance(event, NotSent) or (
                isinstance(event, RequestFailed) and event.is_rerouted
            ):
                # Nothing was learned about the target, so the admission pass is kept for the next
                # try.
                return event
            return await self._record_outcome(item, gate, answer, event)
        return RequestHeld(item.call, now_ms(), reason, gate.connection)

    async def _renew(self, item: PerformRequest, gate: GatePolicy) -> Permit | WaitReason:
        try:
            async with asyncio.timeout(self._limits.gate_wait_ms_max / 1_000):
                answer = await self._ask(item, gate.connection)
        except TimeoutError:
            return WaitReason.RATE
        return WaitReason(answer.held) if answer.held else Permit(answer.until_boottime_us)

    async def _ask(
        self, item: PerformRequest, connection: str, *, only_status: bool = False
    ) -> w.GateAnswer:
        order = self._order
        request = w.GateAsk(
            environment=order.environment,
            connection=connection,
            execution=order.execution,
            token=order.token,
            waits_for_target=item.waits_for_target,
            only_status=only_status,
        )
        while True:
            answer = await self._calls.call(w.FromWorker(gate_ask=request))
            if answer.done:
                return answer.gate
            await asyncio.sleep(_PAUSE_S)

    async def _record_outcome(
        self, item: PerformRequest, gate: GatePolicy, answer: w.GateAnswer, event: Answered
    ) -> Answered | RequestHeld:
        """Report a request's outcome to its connection gate, if the gate needs to know it.

        Returns `event`, or `RequestHeld` for a failed circuit breaker probe that is safe to repeat,
        so that the probe does not use up one of the step's tries.
        """
        if isinstance(event, RequestFailed) and event.opened_breaker == gate.connection:
            return event
        has_failed = isinstance(event, RequestFailed) and (
            event.is_outage or event.failure.error_class in _TRANSIENT
        )
        if not answer.passed and not (gate.has_breaker and has_failed):
            return event
        await self._report(item, gate, has_failed=has_failed)
        is_trial = gate.has_breaker and answer.passed
        if isinstance(event, RequestFailed) and has_failed and is_trial and not event.login_pause:
            is_certain = event.failure.error_class is ErrorClass.TRANSIENT_DEFINITE
            if is_certain or not event.sent or item.step.effect is not Effect.ONCE:
                return RequestHeld(item.call, event.at_ms, WaitReason.BREAKER, gate.connection)
        return event

    async def _report(
        self, item: PerformRequest, gate: GatePolicy, *, has_failed: bool, is_outage: bool = False
    ) -> None:
        """Resend the report until it is committed, or until the attempt has lost its assignment."""
        report = w.GateTold(
            environment=self._order.environment,
            connection=gate.connection,
            execution=self._order.execution,
            token=self._order.token,
            call=item.call,
            failed=has_failed,
            outage=is_outage,
        )
        while True:
            answer = await self._calls.call(w.FromWorker(gate_told=report))
            if answer.done or (answer.definite and answer.code in FENCED_CODES):
                return
            await asyncio.sleep(_PAUSE_S)
