"""Send the single requests of a sync through the attempt's `RequestSender`.

Invariant: a write is sent again only if it certainly had no effect.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.contract import CallContext, Reply, Request
from molecule.config import Limits
from molecule.engine.operations import retries
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import (
    RequestDelayed,
    RequestFailed,
    RequestHeld,
    RequestPerformed,
)
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.http_statuses import code_of
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.effect import Blame, Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.runtime.execution_states import WaitReason
from molecule.worker.attempts import outage_detection
from molecule.worker.attempts.request_sender import RequestSender
from molecule.worker.runtime.opened_process import OpenedProcess

_RETRIES_MAX: Final = 2
_THROTTLED_RETRIES_MAX: Final = 6
_FIRST_DELAY_MS: Final = 200
_DELAY_MS_MAX: Final = 60_000
"""A longer `Retry-After` ends the call, so that the execution waits without a worker slot."""
_HELD_POLL_S: Final = 0.25


class _SideCall[T](CoreCapabilities, standard=True):
    """Presents one call of a side as an operation."""

    result: T
    takes_tagged_values = False

    def __init__(self, perform: Callable[[Any, CallContext], Awaitable[T]], effect: Effect) -> None:
        self._perform, self.effect = perform, effect
        self.facts: Mapping[str, object] = {}

    async def perform(self, client: Any, _request: Request, call: CallContext) -> Reply:
        self.facts = {}
        try:
            self.result = await self._perform(client, call)
        except StepError as error:
            self.facts = error.facts
            raise
        return Reply()


class SyncRequests:
    """Sends the requests of one call of a sync. `keys` yields a new number and key for each."""

    def __init__(
        self,
        sender: RequestSender,
        item: PerformRequest,
        opened: OpenedProcess,
        keys: Iterator[tuple[int, EffectKey]],
        limits: Limits,
    ) -> None:
        self._sender, self._item, self._opened = sender, item, opened
        self._keys, self._limits = keys, limits
        self.interruption: RequestHeld | RequestDelayed | RequestFailed | None = None
        """The event for which the whole execution must wait or move. Nothing is sent after it."""

    async def call_side[T](
        self,
        connection: str,
        perform: Callable[[Any, CallContext], Awaitable[T]],
        *,
        is_write: bool = False,
    ) -> T:
        """Implement `SendRequest` for one connection."""
        item, call = self._item, _SideCall(perform, Effect.ONCE if is_write else Effect.PURE)
        step = replace(item.step, component=call, connections=(connection,), effect=call.effect)
        request = Request(item.request.target, None)
        own = PerformRequest(0, step, request, item.effect_key, item.timeout_ms, 0)
        if isinstance(outcome := await self.send(own), Failure):
            raise as_error(outcome, call.facts)
        return call.result

    async def send(self, item: PerformRequest) -> RequestPerformed | Failure:
        """Send a request with its retries, under an effect key that no other has."""
        number, key = next(self._keys)
        item = replace(item, call=number, effect_key=key)
        if item.step.effect is Effect.IDEMPOTENT:
            # A repeat could overwrite an edit that was made after the lost response.
            item = replace(item, step=replace(item.step, effect=Effect.ONCE))
        while self.interruption is None:
            match event := await self._send_once(item):
                case RequestPerformed():
                    return event
                case RequestFailed():
                    failure = _classified(item, event)
                    if event.is_rerouted:
                        self.interruption = event
                        return replace(failure, blame=Blame.TARGET)
                    if (delay_ms := _delay_ms(item, failure)) is None:
                        return failure
                    item = replace(item, call=next(self._keys)[0], retry=item.retry + 1)
                    await asyncio.sleep(delay_ms / 1_000)
                case RequestHeld(reason=WaitReason.RATE | WaitReason.AT_ONCE):
                    # Leaving the worker would start the scan again, which might then never end.
                    await asyncio.sleep(_HELD_POLL_S)
                case RequestHeld() | RequestDelayed():
                    self.interruption = event
        message = "the sync was interrupted, and continues by itself"
        if isinstance(held := self.interruption, RequestHeld):
            message = f"the sync waits for {held.gate or 'the cluster'} ({held.reason})"
        return Failure(ErrorClass.TRANSIENT_DEFINITE, "interrupted", message, blame=Blame.TARGET)

    async def _send_once(self, item: PerformRequest) -> object:
        if self._sender.is_handing_back:
            return RequestDelayed(item.call, 0)
        if item.step.effect is Effect.ONCE:
            # The write's intent is committed in its link.
            within_ms = item.timeout_ms + 2 * self._limits.gate_wait_ms_max
            self._sender.cover(item.effect_key, within_ms=within_ms)
        return await self._sender.perform(item, self._opened)


def _classified(item: PerformRequest, event: RequestFailed) -> Failure:
    failure = retries.reclassify_unsent(event.failure, sent=event.sent)
    blame, code = outage_detection.blame_of(failure), code_of(failure)
    if failure.blame is None and code == outage_detection.UNAUTHORIZED:
        blame = Blame.CREDENTIAL
    elif failure.blame is None and code == "http_503" and not failure.after_ms:
        blame = Blame.EITHER  # Some APIs answer so for one locked record.
    is_write = item.step.effect is not Effect.PURE
    if is_write and not retries.is_certainly_not_done(failure, sent=event.sent):
        failure = replace(failure, error_class=ErrorClass.TRANSIENT_UNKNOWN)
    return replace(failure, blame=blame)


def _delay_ms(item: PerformRequest, failure: Failure) -> int | None:
    is_safe = failure.error_class is ErrorClass.TRANSIENT_DEFINITE or (
        failure.error_class is ErrorClass.TRANSIENT_UNKNOWN and item.step.effect is Effect.PURE
    )
    retries_max = _THROTTLED_RETRIES_MAX if failure.blame is Blame.OVERLOAD else _RETRIES_MAX
    if not is_safe or item.retry >= retries_max or failure.after_ms > _DELAY_MS_MAX:
        return None
    return max(_FIRST_DELAY_MS << item.retry, failure.after_ms)


def as_error(failure: Failure, facts: Mapping[str, object]) -> StepError:
    """Return a redacted failure as an error, with the other `facts` of its original."""
    error = StepError(failure.message, error_class=failure.error_class, error_code=failure.code)
    error.facts = {**facts, "retry_after_ms": failure.after_ms}
    if failure.response:
        error.facts = {**error.facts, "response": failures.decode_response(failure.response)}
    return error.blaming(failure.blame)
