"""Look up the current rights of a subject other than the caller."""

from collections.abc import Iterable

from molecule.access.policy import ADMIN, Actor, ActorKind
from molecule.model.errors import NotFound
from molecule.node.access.identity import provisioned
from molecule.node.access.identity.records import SESSIONS, TOKENS, USERS, Session
from molecule.node.access.identity.token_resolver import IdentityDirectory
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.rights_directory import RightsDirectory


class Subjects:
    """Resolves subjects such as `user:anna` without their credentials."""

    def __init__(
        self, records: RecordStore, rights: RightsDirectory, directory: IdentityDirectory
    ) -> None:
        self._records, self._rights, self._directory = records, rights, directory

    def can_sign_in(self, subject: str) -> bool:
        """Return whether somebody is known to be able to sign in as a user or a group's member.

        The cluster knows a user of the identity provider only while they have a session.
        """
        kind, _, name = subject.partition(":")
        if kind == "user" and provisioned.is_deactivated(self._records, name):
            return False
        if kind == "user" and (user := self._records.get(USERS, name)) is not None:
            return not user.is_disabled and self._directory.allows_local_sign_in
        return self._directory.has_single_sign_on and (
            kind == "group" or (kind == "user" and self._newest_session(name) is not None)
        )

    def warnings(self, subjects: Iterable[str]) -> list[str]:
        """Return a warning for each of these subjects that names an unknown user."""
        known = {*self._records.all(USERS)}
        known.update(session.user for session in self._records.all(SESSIONS).values())
        known.update(user.name for user in self._records.all(provisioned.SCIM_USERS).values())
        names = {name.removeprefix("user:") for name in subjects if name.startswith("user:")}
        advice = (
            "the grant applies to a single sign-on user of exactly this name"
            if self._directory.has_single_sign_on
            else "check the spelling, or run `molecule user create`"
        )
        return [f"there is no local user {name}: {advice}" for name in sorted(names - known)]

    def actor(self, subject: str) -> Actor:
        """Return an actor with the subject's rights. A user has the groups of the last sign-in."""
        kind, _, name = subject.partition(":")
        if subject == ADMIN.subject:
            return ADMIN
        match kind:
            case "user":
                user = self._records.get(USERS, name)
                if user is not None and user.is_disabled:
                    return Actor(ActorKind.USER, name)
                newest = self._newest_session(name)
                return self._directory.user_actor(name, newest.groups if newest else ())
            case "group":
                return self._directory.user_actor("", [name])
            case "token":
                token = self._records.get(TOKENS, name)
                if token is None:
                    raise NotFound(f"there is no API token {name}")
                return self._directory.token_actor(name, token)
        return Actor(ActorKind.CERTIFICATE, name, rights=self._rights.rights_of([subject]))

    def _newest_session(self, user: str) -> Session | None:
        sessions = (each for each in self._records.all(SESSIONS).values() if each.user == user)
        return max(sessions, key=lambda session: session.created_at_ms, default=None)
