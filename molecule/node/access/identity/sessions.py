"""Sign out, describe the caller, and list and revoke sessions."""

from collections.abc import Mapping

from molecule.access import policy
from molecule.access.grants import Grant, role_view_of, view_of
from molecule.access.policy import Actor, ActorKind
from molecule.model.errors import NotFound
from molecule.model.operations.access import identity
from molecule.model.operations.declaration.base import NoArguments
from molecule.node.access.identity.records import SESSIONS, TOKENS, Session
from molecule.node.access.identity.session_store import SessionStore, session_view
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.request_guard import current_caller
from molecule.node.access.rights_directory import GRANTS
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read


class SessionApi:
    """Handles the operations on sessions. Users always see and revoke their own."""

    def __init__(self, records: RecordStore, store: SessionStore) -> None:
        self._records, self._store = records, store

    @handles_read(identity.WHO_AM_I)
    async def who_am_i(self, _name: str, _query: Mapping[str, str]) -> View:
        """Describe the caller and their roles."""
        actor = current_caller()
        subjects = {actor.subject, *(f"group:{group}" for group in actor.groups)}
        scopes = [
            (grant.role, grant.environment, grant.process, grant.site)
            for grant in self._records.all(GRANTS).values()
            if grant.subject in subjects
        ]
        if actor.kind is ActorKind.TOKEN and (token := self._records.get(TOKENS, actor.name)):
            scopes.append((token.role, token.environment, token.process, ""))
        if policy.allows(actor, "*"):
            scopes.append(("admin", "*", "*", ""))
        return {
            "subject": actor.subject,
            "kind": actor.kind.value,
            "name": actor.name,
            "groups": list(actor.groups),
            "owner": actor.owner.subject if actor.owner else None,
            "roles": [role_view_of(Grant("", *scope)) for scope in sorted(set(scopes))],
            "rights": [view_of(right) for right in actor.rights],
            "owner_rights": actor.owner and [view_of(right) for right in actor.owner.rights],
        }

    @handles_read(identity.LIST_SESSIONS)
    async def page(self, _name: str, query: Mapping[str, str]) -> View:
        """List the unexpired sessions that the caller may see."""
        actor = current_caller()
        sees_all = policy.allows(actor, "session.list")
        items = [
            session_view(name, session)
            for name, session in self._records.all(SESSIONS).items()
            if (sees_all or _belongs_to(actor, session))
            and query.get("user", session.user) == session.user
            and self._store.rules.is_valid(name, session)
        ]
        return {"items": items, "next": None}

    @handles_action(identity.SIGN_OUT)
    @handles_action(identity.REVOKE_SESSION)
    async def revoke(self, call: ActionCall[NoArguments]) -> View:
        """End a session."""
        session = self._records.get(SESSIONS, call.name)
        if session is None or not _belongs_to(call.actor, session):
            policy.require(call.actor, "session.revoke")
        if session is None:
            raise NotFound(f"there is no session {call.name}")
        await self._records.commit(call.actor, [SESSIONS.delete(call.name)], within_s=call.within_s)
        await call.wait_until_visible()
        return session_view(call.name, session)


def _belongs_to(actor: Actor, session: Session) -> bool:
    return actor.subject == f"user:{session.user}"
