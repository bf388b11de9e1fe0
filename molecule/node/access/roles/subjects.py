"""Look up the current rights of a subject other than the caller."""

from molecule.access import grants
from molecule.access.grants import Grant
from molecule.access.policy import ADMIN, Actor, ActorKind
from molecule.model.errors import NotFound
from molecule.node.access.identity.directory import IdentityDirectory
from molecule.node.access.identity.records import SESSIONS, TOKENS, USERS
from molecule.node.access.record_store import RecordStore
from molecule.node.access.rights_directory import RightsDirectory


class Subjects:
    """Resolves subjects such as `user:anna` without their credentials."""

    def __init__(
        self, records: RecordStore, rights: RightsDirectory, directory: IdentityDirectory
    ) -> None:
        self._records, self._rights, self._directory = records, rights, directory

    def is_active(self, subject: str) -> bool:
        """Return False for a disabled local user."""
        kind, _, name = subject.partition(":")
        user = self._records.get(USERS, name) if kind == "user" else None
        return user is None or not user.is_disabled

    def actor(self, subject: str) -> Actor:
        """Return an actor with the subject's rights. A user has the groups of the last sign-in."""
        kind, _, name = subject.partition(":")
        if subject == ADMIN.subject:
            return ADMIN
        if not self.is_active(subject):
            return Actor(ActorKind.USER, name)
        match kind:
            case "user":
                sessions = [s for s in self._records.all(SESSIONS).values() if s.user == name]
                newest = max(sessions, key=lambda session: session.created_at_ms, default=None)
                return self._directory.user_actor(name, newest.groups if newest else ())
            case "group":
                return self._directory.user_actor("", [name])
            case "token":
                return self._token_actor(name)
        return Actor(ActorKind.CERTIFICATE, name, rights=self._rights.rights_of([subject]))

    def _token_actor(self, name: str) -> Actor:
        token = self._records.get(TOKENS, name)
        if token is None:
            raise NotFound(f"there is no API token {name}")
        scope = Grant(f"token:{name}", token.role, token.environment, token.process)
        rights = grants.resolve([scope], self._rights.roles())
        rights += self._rights.rights_of([scope.subject])
        owner = self._directory.user_actor(token.owner, token.owner_groups) if token.owner else None
        return Actor(ActorKind.TOKEN, name, rights=rights, owner=owner)
