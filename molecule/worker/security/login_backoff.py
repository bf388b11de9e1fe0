"""Stop logging in with a rejected credential, so that a worker does not lock its account."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.outage_waits import LoginPause
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError

_DELAYS_MINUTES: Final = (15, 30, 60)
"""The pause after each consecutive rejection. Lockout counters commonly reset after 15 minutes."""
_FIRST_LOGIN_S: Final = 5.0
"""How long other requests wait for the first. Servers delay a rejection by up to three seconds."""


class LoginBackoff:
    """The logins of one connection with one version of its settings and credentials.

    `local_secrets` returns a fingerprint of the secrets on this node, which have no version.
    """

    def __init__(
        self, local_secrets: Callable[[], object], now_s: Callable[[], float] = time.monotonic
    ) -> None:
        self._local_secrets = local_secrets
        self._now_s = now_s
        self._rejection: Failure | None = None
        self._rejected_secrets: object = None
        self._rejections = 0
        self._until_s = 0.0
        self._first_login: asyncio.Event | None = None
        self._recheck: asyncio.Future[bool | None] | None = None
        self._refused_key = ""
        """The request whose rejection one other request may follow, despite the pause."""
        self._has_allowed_other = self._is_other_trying = False
        self.has_worked = False
        """Whether a successful login has been reported to the cluster."""
        self.has_succeeded = False
        """Whether any request of this worker has succeeded, even one that reports nothing."""

    def check(self, effect_key: str = "") -> None:
        """Raise the last rejection as a `StepError`, unless this request may log in."""
        rejection = self._rejection
        if rejection is None:
            return
        if self._now_s() >= self._until_s or self._local_secrets() != self._rejected_secrets:
            self._rejection = self._first_login = None
            return
        if effect_key and self._refused_key not in ("", effect_key):
            self._rejection = self._first_login = None
            self._refused_key, self._is_other_trying = "", True
            return
        raise StepError(
            f"{rejection.message}; to avoid locking the account, logins pause for "
            f"{self._delay_minutes} minutes or until the credential is set again",
            error_class=rejection.error_class,
            error_code=rejection.code,
            login_rejected=False,
            blame=Blame.CREDENTIAL,
        )

    async def admit(self, effect_key: str = "") -> None:
        """Like `check`, but let one request try an unproven credential before all others."""
        while self._recheck is not None and not self._recheck.done():
            await asyncio.shield(self._recheck)
        self.check(effect_key)
        first_login = self._first_login
        if first_login is None:
            self._first_login = asyncio.Event()
        elif not first_login.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(first_login.wait(), _FIRST_LOGIN_S)
            first_login.set()
            await self.admit(effect_key)

    def record(self, failure: Failure | None) -> None:
        """Record the outcome of a request, which is None for a success."""
        if self._first_login is not None:
            self._first_login.set()
        if self._rejection is not None:
            return  # Requests that were already in flight neither end nor extend the pause.
        if failure is None:
            self._rejections, self._is_other_trying, self.has_succeeded = 0, False, True
        elif failure.is_login_rejected:
            self._rejection, self._rejected_secrets = failure, self._local_secrets()
            if not self._is_other_trying:
                self._rejections += 1
                self._recheck, self._has_allowed_other = None, False
            self._refused_key, self._is_other_trying = "", False
            self._until_s = self._now_s() + 60 * self._delay_minutes

    def allow_other(self, refused_key: str) -> None:
        """Let one request other than the refused one log in during the current pause."""
        if self._rejection is not None and not self._has_allowed_other:
            self._refused_key, self._has_allowed_other = refused_key, True

    def resume(self) -> None:
        """End the pause, because the target has accepted the credential for another request."""
        self._rejection, self._rejections = None, 0

    async def recheck(self, log_in: Callable[[], Awaitable[bool | None]]) -> bool | None:
        """Return the result of `log_in`, which runs once for each pause, and ends it if true."""
        if self._recheck is not None:
            return await asyncio.shield(self._recheck)
        outcome = self._recheck = asyncio.get_running_loop().create_future()
        is_accepted = None
        try:
            if is_accepted := await log_in():
                self.resume()
        finally:
            outcome.set_result(is_accepted)
        return is_accepted

    @property
    def _delay_minutes(self) -> int:
        return _pause_minutes(self._rejections)


def next_pause(earlier: LoginPause, login: str, now_ms: int) -> LoginPause:
    """Return the pause that a waiting request takes to whichever worker tries it next."""
    rejections = earlier.rejections + 1 if earlier.login == login else 1
    return LoginPause(login, now_ms + 60_000 * _pause_minutes(rejections), rejections)


def check_pause(pause: LoginPause, login: str, now_ms: int) -> None:
    """Raise `StepError` if the request's last login, on any worker, forbids another one now."""
    if login and pause.login == login and now_ms < pause.until_ms:
        raise StepError(
            "the target rejected the credential; to avoid locking the account, logins pause for "
            f"{_pause_minutes(pause.rejections)} minutes or until the credential is set again",
            error_class=ErrorClass.PERMANENT,
            error_code="credential",
            login_rejected=False,
            blame=Blame.CREDENTIAL,
        )


def _pause_minutes(rejections: int) -> int:
    return _DELAYS_MINUTES[min(rejections, len(_DELAYS_MINUTES)) - 1]
