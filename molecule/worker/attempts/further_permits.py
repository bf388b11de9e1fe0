"""Take a rate-limit permit for each further request of one call.

Invariant: a wait starts the call's timeouts again if they can be extended, so a call whose requests
need longer than its timeout at this rate still ends.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Final, Self

from molecule.component.contract import Timeouts
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from molecule.model.runtime.execution_states import WaitReason
from molecule.worker.attempts.connection_gates import (
    UNLIMITED_PERMIT,
    Permit,
    PermitExpired,
    SendGuard,
)

_PAUSE_S: Final = 0.25


@dataclass(frozen=True, slots=True)
class FurtherPermits:
    """Implements `Permits`. The first request uses the permit with which the call was admitted."""

    guard: SendGuard
    first: Permit
    timeouts: Timeouts | None
    deadline: float
    keep: Callable[[], Awaitable[None]] | None = None

    def while_holding(self, keep: Callable[[], Awaitable[None]]) -> Self:
        """Return the permits for a call that cannot simply start again."""
        return replace(self, keep=keep)

    async def send[T](self, request: Callable[[], Awaitable[T]]) -> T:
        """Wait for a permit and perform one request. Raises `StepError` if none comes in time."""
        needs_permit = self.guard.is_permit_used
        while True:
            if needs_permit:
                self.guard.renew(await self._next_permit())
            try:
                return await request()
            except PermitExpired:
                if not (self.guard.sent or self.keep):
                    raise  # The call waits outside its worker, and starts again.
                needs_permit = True

    async def _next_permit(self) -> Permit:
        permit = UNLIMITED_PERMIT
        for renew in self.first.renewals:
            permit = permit.intersect(await self._wait(renew))
        return permit

    async def _wait(self, renew: Callable[[], Awaitable[Permit | WaitReason]]) -> Permit:
        # The margin lets this error, which is definite, come before the call's timeout.
        deadline = None if self.timeouts else self.deadline - _PAUSE_S
        try:
            async with asyncio.timeout_at(deadline):
                while True:
                    await self._stay_alive()
                    if isinstance(answer := await renew(), Permit):
                        return answer
                    if answer is not WaitReason.RATE:
                        raise _not_sent(f"the connection has stopped admitting requests ({answer})")
                    await asyncio.sleep(_PAUSE_S)
        except TimeoutError:
            raise _not_sent(
                "the `rate` allows too few requests within this step's `timeout`; remove or raise "
                "the `timeout`"
            ) from None

    async def _stay_alive(self) -> None:
        if self.keep is not None:
            await self.keep()
        elif self.timeouts is not None:
            self.timeouts.restart()


def _not_sent(problem: str) -> StepError:
    error = StepError(problem, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="rate_limited")
    return error.blaming(Blame.OVERLOAD)
