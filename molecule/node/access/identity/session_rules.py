"""Apply the security settings to sessions: who may have one, and when it is idle.

A session's record expires after the idle timeout, and activity rewrites it. Every node therefore
agrees on when it ends.

Invariant: a renewal uses compare-and-set, so it never revives a session that has ended.
"""

import contextlib
from collections.abc import Callable
from typing import Final

from molecule.access.policy import Actor
from molecule.model.errors import MoleculeError
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access.identity.records import LDAP, LOCAL, SESSIONS, Session
from molecule.node.access.records.record_store import RecordStore

_RENEWALS_PER_TIMEOUT: Final = 20
_RENEWAL_WAIT_S: Final = 1.0


class SessionRules:
    """Decides until when a session is valid, and records its activity."""

    def __init__(
        self,
        records: RecordStore,
        now_ms: Callable[[], int],
        security: SecuritySettings | None = None,
    ) -> None:
        self._records, self._now_ms = records, now_ms
        self.security = security or SecuritySettings()
        self._idle_ms = self.security.effective_idle_timeout_ms
        self._renewing: set[str] = set()

    def idle_deadline_ms(self, session: Session, active_at_ms: int) -> int:
        """Return when a session ends if it has no activity after `active_at_ms`."""
        if not self._idle_ms:
            return session.expires_at_ms
        return min(session.expires_at_ms, active_at_ms + self._idle_ms)

    def valid_until_ms(self, name: str, session: Session) -> int:
        """Return when a session ends, or 0 if the settings no longer allow its kind of sign-in."""
        record = self._records.record(SESSIONS, name)
        has_only_password = session.provider in (LOCAL, LDAP) and session.second_factor == "none"
        if (
            record is None
            or (has_only_password and self.security.requires_totp)
            or (session.provider == LOCAL and not self.security.local_sign_in)
        ):
            return 0
        deadline_ms = self.idle_deadline_ms(session, record.changed_at_ms)
        return min(deadline_ms, record.expires_at_ms or deadline_ms)

    def is_valid(self, name: str, session: Session) -> bool:
        """Return whether a session has not ended yet."""
        return self._now_ms() < self.valid_until_ms(name, session)

    def describe_end(self) -> str:
        """Return the message for a request whose session is not valid."""
        idle = f", was idle for {self._idle_ms / 60_000:g} min," if self._idle_ms else ""
        return f"the session has expired{idle} or was ended; sign in again"

    async def record_activity(self, name: str, actor: Actor) -> None:
        """Postpone the idle timeout, unless that was done recently."""
        record, now_ms = self._records.record(SESSIONS, name), self._now_ms()
        if record is None or name in self._renewing:
            return
        if now_ms - record.changed_at_ms < self._idle_ms / _RENEWALS_PER_TIMEOUT:
            return
        session = self._records.all(SESSIONS)[name]
        deadline_ms = self.idle_deadline_ms(session, now_ms)
        if not self._idle_ms and record.expires_at_ms == deadline_ms:
            return
        change = SESSIONS.put(name, session, expected=record.version, expires_at_ms=deadline_ms)
        self._renewing.add(name)
        try:
            with contextlib.suppress(MoleculeError):  # The next request tries again.
                await self._records.commit(actor, [change], within_s=_RENEWAL_WAIT_S)
        finally:
            self._renewing.discard(name)
