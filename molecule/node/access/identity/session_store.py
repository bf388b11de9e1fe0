"""Create the sessions of local users and of users of an identity provider."""

import secrets
from collections.abc import Callable, Sequence
from typing import Final

from molecule.access.policy import Actor, ActorKind
from molecule.model.errors import Forbidden
from molecule.model.naming.bearer_secrets import (
    SECRET_BYTES,
    SESSION_PREFIX,
    secret_digest,
    session_id,
)
from molecule.node.access.identity import provisioned
from molecule.node.access.identity.records import LOCAL, SESSIONS, USERS, Session
from molecule.node.access.identity.session_rules import SessionRules
from molecule.node.access.records.record_store import RecordStore
from molecule.node.operation_handlers import View
from molecule.wire.v1 import commands_pb2 as c

SESSION_LIFETIME_MS: Final = 12 * 3_600_000
SESSIONS_PER_USER_MAX: Final = 50


class SessionStore:
    """Commits sessions, so that every node accepts them."""

    def __init__(
        self, records: RecordStore, now_ms: Callable[[], int], rules: SessionRules | None = None
    ) -> None:
        self.rules = rules or SessionRules(records, now_ms)
        self._records, self._now_ms = records, now_ms

    async def create(
        self,
        user: str,
        *,
        provider: str,
        within_s: float,
        groups: Sequence[str] = (),
        address: str = "",
        user_stamp: str = "",
        second_factor: str = "none",
        also: Sequence[c.AccessChange] = (),
        lifetime_ms: int = SESSION_LIFETIME_MS,
    ) -> View:
        """Start a session for an authenticated user, and return its secret as `token`.

        The user's oldest sessions end if there are too many. Raises `Forbidden` if an identity
        provider's user has the name of a local user, whose grants they would otherwise get.
        The changes in `also` commit together with the session.
        """
        if provider != LOCAL and self._records.get(USERS, user) is not None:
            raise Forbidden(
                f"{user} is the name of a local user; sign in with the password, or ask an "
                "administrator to delete the local user"
            )
        provisioned.require_active(self._records, user)
        secret, now_ms = SESSION_PREFIX + secrets.token_urlsafe(SECRET_BYTES), self._now_ms()
        session = Session(
            digest=secret_digest(secret),
            user=user,
            provider=provider,
            created_at_ms=now_ms,
            expires_at_ms=now_ms + lifetime_ms,
            groups=tuple(groups),
            address=address,
            user_stamp=user_stamp,
            second_factor=second_factor,
        )
        name = session_id(session.digest)
        surplus = self.ids_of(user)[SESSIONS_PER_USER_MAX - 1 :]
        changes = [SESSIONS.delete(oldest) for oldest in surplus]
        deadline_ms = self.rules.idle_deadline_ms(session, now_ms)
        changes += [*also, SESSIONS.put(name, session, expected=0, expires_at_ms=deadline_ms)]
        await self._records.commit(Actor(ActorKind.USER, user), changes, within_s=within_s)
        return {**session_view(name, session), "token": secret}

    def ids_of(self, user: str) -> list[str]:
        """Return the ids of a user's sessions, newest first."""
        sessions = self._records.all(SESSIONS)
        names = [name for name, session in sessions.items() if session.user == user]
        return sorted(names, key=lambda name: -sessions[name].created_at_ms)


def session_view(name: str, session: Session) -> View:
    """Return the public fields of a session."""
    return {
        "session": name,
        "user": session.user,
        "provider": session.provider,
        "second_factor": session.second_factor,
        "address": session.address,
        "created_at_ms": session.created_at_ms,
        "expires_at_ms": session.expires_at_ms,
    }
