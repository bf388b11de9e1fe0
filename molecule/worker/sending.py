"""Send the requests of one attempt and turn their outcomes into events.

`connection_gates.py` decides whether a connection admits a request.

Invariant: a `once` request is sent only while its intent is valid, because a later verification
waits no longer than that.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Final, Protocol

from molecule.component.contract import CallContext, Reply
from molecule.engine import failures, retries
from molecule.engine.events import Event, RequestDelayed, RequestFailed, RequestPerformed
from molecule.engine.failures import Failure
from molecule.engine.instructions import PerformRequest, PlannedIntent
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import CredentialUnavailable, MoleculeError, StepError
from molecule.model.gate import GatePolicy
from molecule.model.ids import EffectKey
from molecule.worker import components
from molecule.worker.counting import AttemptCounting
from molecule.worker.evidence import Evidence
from molecule.worker.gates import (
    FREE,
    Answered,
    GateKeeper,
    IntentOver,
    Leave,
    NotSent,
    Permit,
    PermitOver,
    Send,
)
from molecule.worker.inside import Inside
from molecule.worker.packages import Opened
from molecule.worker.places import Places

_NOT_COVERED: Final = 1
"""A time in the past, so that a `once` request without an intent is never sent."""


class Through(Protocol):
    """An admission check that a request must pass before it is sent."""

    async def __call__(
        self, item: PerformRequest, gate: GatePolicy, send: Send, *, now_ms: Callable[[], int]
    ) -> Answered | NotSent:
        """Send the request if it is admitted, and return its outcome or why it was not sent."""
        ...


class Sending:
    """Sends the requests of one attempt; `check` raises if the lease or fencing token is gone."""

    def __init__(
        self,
        gates: GateKeeper,
        places: Places,
        inside: Inside,
        progress: Evidence,
        counting: AttemptCounting,
        *,
        check: Callable[[], None],
        now_ms: Callable[[], int],
    ) -> None:
        self._gates = gates
        self._places = places
        self._inside = inside
        self._progress = progress
        self._counting = counting
        self._check = check
        self._now_ms = now_ms
        self._covered_until_us: dict[EffectKey, int] = {}
        """The time on the lease clock until which each committed intent's request may be sent."""
        self.has_left_doubt = False
        """Whether a `once` request ended with an unknown outcome and may still be in flight."""

    def announce(self, intents: Iterable[PlannedIntent], *, said_us: int) -> None:
        """Register committed intents, whose command was sent no earlier than `sent_us`."""
        for intent in intents:
            until_us = said_us + intent.leaves_within_ms * 1_000
            self._covered_until_us[intent.effect_key] = until_us

    def withdraw(self, intents: Iterable[PlannedIntent]) -> None:
        """Forget intents whose requests this attempt will not send."""
        for intent in intents:
            self._covered_until_us.pop(intent.effect_key, None)

    def is_announced(self, item: PerformRequest) -> bool:
        """Return True if the request has a committed intent, so the cluster expects its outcome."""
        return item.effect_key in self._covered_until_us

    async def perform(self, item: PerformRequest, opened: Opened) -> Event:
        """Send a request through its gates and return the resulting event."""
        gates = [item.step.guard, opened.gate(item.step.connection)]
        places = [(self._places.through, gate) for gate in gates if gate.at_once]
        # At most one gate has a rate limit. Its permit is short-lived, so it is acquired last.
        gates.sort(key=lambda gate: gate.has_rate)
        others = [(self._gates.through, gate) for gate in gates if self._gates.is_asked(gate)]
        try:
            return await self._through(item, opened, [*places, *others], FREE)
        finally:
            # Remove the entry, because a large file has more records than would fit in memory.
            self._covered_until_us.pop(item.effect_key, None)

    async def _through(
        self,
        item: PerformRequest,
        opened: Opened,
        questions: Sequence[tuple[Through, GatePolicy]],
        permit: Permit,
    ) -> Answered | NotSent:
        if not questions:
            return await self._send(item, opened, permit)
        ask, gate = questions[0]

        def send(given: Permit) -> Awaitable[Answered | NotSent]:
            return self._through(item, opened, questions[1:], permit.within(given))

        return await ask(item, gate, send, now_ms=self._now_ms)

    def _leaves_until_us(self, item: PerformRequest) -> int:
        if item.step.effect is not Effect.ONCE:
            return 0
        return self._covered_until_us.get(item.effect_key, _NOT_COVERED)

    async def _send(
        self, item: PerformRequest, opened: Opened, permit: Permit
    ) -> Answered | RequestDelayed:
        with self._counting.under_way(item):
            event = await self._sent(item, opened, permit)
        if not isinstance(event, RequestDelayed):
            self._counting.request(item, event)
        return event

    async def _sent(
        self, item: PerformRequest, opened: Opened, permit: Permit
    ) -> Answered | RequestDelayed:
        await self._progress.begin(item.call, item.step.path)
        began = time.perf_counter_ns()
        leave = Leave(self._check, permit, intent_until_us=self._leaves_until_us(item))
        found: Reply | Failure
        try:
            client = self._inside.client(item.step) or await opened.client_of(item.step)
        except StepError as error:
            found = failures.of_error(error).at(item.step.path)
        except CredentialUnavailable as error:
            found = Failure(
                ErrorClass.TRANSIENT_DEFINITE, error.code, error.message, item.step.path
            )
        except MoleculeError as error:
            found = Failure(ErrorClass.PERMANENT, error.code, error.message, item.step.path)
        except Exception as error:  # noqa: BLE001 - the boundary to foreign code
            message = f"cannot open the connection {item.step.connection}: {error}"
            found = Failure(ErrorClass.TRANSIENT_DEFINITE, "open", message, item.step.path)
        else:
            timeout_s = item.timeout_ms / 1_000
            deadline = asyncio.get_running_loop().time() + timeout_s
            keep = self._inside.keeping().keep
            trace = self._counting.trace.headers(item.effect_key, item.retry)
            call = CallContext(
                item.effect_key,
                timeout_s,
                deadline,
                leave,
                item.retry,
                keep=keep,
                trace=trace,
                may_repeat=item.may_repeat,
            )
            try:
                found = await components.perform(item, client, call)
            except PermitOver:
                self._progress.end(item.call)
                raise
            except IntentOver:
                self._progress.end(item.call)
                return RequestDelayed(item.call, self._now_ms())
        spent_us = (time.perf_counter_ns() - began) // 1_000
        self._progress.end(item.call)
        if isinstance(found, Failure):
            if item.step.effect is Effect.ONCE and not retries.is_certain(found, sent=leave.sent):
                self.has_left_doubt = True
            found = opened.credentials.redactor.failure(found)
            return RequestFailed(item.call, self._now_ms(), spent_us, found, leave.sent)
        return RequestPerformed(item.call, self._now_ms(), spent_us, found)
