"""Resolve API tokens and sessions to actors, from a replica that is recent enough."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from molecule.access import grants
from molecule.access.grants import Grant, Right
from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import NoLeader, Unauthenticated
from molecule.model.naming.bearer_secrets import SESSION_PREFIX, secret_digest, session_id
from molecule.node.access.identity import provisioned
from molecule.node.access.identity.records import SESSIONS, TOKENS, USERS, ApiToken
from molecule.node.access.identity.session_rules import SessionRules
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.rights_directory import GRANTS, ROLES, RightsDirectory
from molecule.node.replication.read_barrier import ReadBarrier

REPLICA_AGE_S_MAX: Final = 1.5
"""The oldest replica that may accept a credential, which bounds the delay of a revocation."""
_KINDS: Final = (
    tuple(kind.name for kind in (USERS, TOKENS, SESSIONS, ROLES, GRANTS)) + provisioned.KINDS
)

_Resolved = tuple[Actor, int]
"""An actor, and the time at which its credential expires."""


class IdentityDirectory:
    """Looks up the actor behind a secret, and caches it until an access record changes."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        records: RecordStore,
        rights: RightsDirectory,
        barrier: ReadBarrier,
        age_s: Callable[[], float | None],
        now_ms: Callable[[], int],
        has_single_sign_on: bool = False,
        has_ldap: bool = False,
        session_rules: SessionRules | None = None,
        on_token_used: Callable[[str], None] = lambda _name: None,
    ) -> None:
        self._on_token_used = on_token_used
        self.has_single_sign_on, self._has_ldap = has_single_sign_on or has_ldap, has_ldap
        self._session_rules = session_rules or SessionRules(records, now_ms)
        self.allows_local_sign_in = self._session_rules.security.local_sign_in
        self._state, self._records, self._rights = state, records, rights
        self._barrier, self._age_s, self._now_ms = barrier, age_s, now_ms
        self.configured_rights: Callable[[Sequence[str]], tuple[Right, ...]] = lambda _groups: ()
        """Returns the rights that the node's configuration gives to members of these groups."""
        self._actors: dict[str, _Resolved] = {}
        self._cached_from: tuple[object, object] = (None, None)
        self._token_index: tuple[Mapping[str, ApiToken], dict[str, str]] = ({}, {})
        self._catching_up = asyncio.Lock()
        self._barriers_started = self._barrier_passed = 0

    async def resolve(self, secret: str, *, is_activity: bool = True) -> Actor:
        """Return the actor of a token or session. Raises `Unauthenticated` or `NoLeader`."""
        await self.require_recent_replica()
        resolved = self._lookup(secret)
        is_session = secret.startswith(SESSION_PREFIX)
        if resolved is None or (is_session and self._now_ms() >= resolved[1]):
            await self._catch_up()  # Another node may have just created or renewed it.
            resolved = self._lookup(secret)
        if resolved is not None and resolved[0].kind is ActorKind.TOKEN:
            self._on_token_used(resolved[0].name)
        if resolved is not None and self._now_ms() < resolved[1]:
            if is_session and is_activity:
                name = session_id(secret_digest(secret))
                await self._session_rules.record_activity(name, resolved[0])
            return resolved[0]
        if is_session:
            raise Unauthenticated(self._session_rules.describe_end())
        if resolved is not None:
            raise Unauthenticated(
                f"the API token {resolved[0].name} has expired", refused_user=resolved[0].subject
            )
        raise Unauthenticated("the API token was revoked, or is not valid for this cluster")

    def user_actor(self, name: str, groups: Sequence[str] = ()) -> Actor:
        """Return a user with the rights that were granted to the user and to their groups."""
        if provisioned.is_deactivated(self._records, name):
            return Actor(ActorKind.USER, name)
        groups = provisioned.current_groups(self._records, name, groups)
        subjects = [f"user:{name}", *(f"group:{group}" for group in groups)]
        rights = self._rights.rights_of(subjects) + self.configured_rights(groups)
        return Actor(ActorKind.USER, name, tuple(groups), rights)

    def token_actor(self, name: str, token: ApiToken) -> Actor:
        """Return an API token with the rights of its scope and its grants, and with its owner."""
        scope = Grant(f"token:{name}", token.role, token.environment, token.process)
        rights = grants.resolve([scope], self._rights.roles())
        rights += self._rights.rights_of([scope.subject])
        owner = self.user_actor(token.owner, token.owner_groups) if token.owner else None
        rate = (token.rate, token.rate_per_ms) if token.rate else None
        return Actor(ActorKind.TOKEN, name, rights=rights, owner=owner, rate=rate)

    def has_password_sign_in(self) -> bool:
        """Return whether a local or LDAP user can sign in."""
        return self._has_ldap or (self.allows_local_sign_in and bool(self._records.all(USERS)))

    def has_sign_in(self) -> bool:
        """Return whether a session exists or can be started."""
        records = self._records
        return self.has_single_sign_on or bool(records.all(USERS) or records.all(SESSIONS))

    async def require_recent_replica(self) -> None:
        """Catch up if this replica might lack a revocation. Raises `NoLeader`."""
        age_s = self._age_s()
        if age_s is None or age_s > REPLICA_AGE_S_MAX:
            await self._catch_up()

    async def _catch_up(self) -> None:
        """Pass a barrier that starts after this call. Concurrent callers share one barrier."""
        needed = self._barriers_started + 1
        try:
            async with asyncio.timeout(self._barrier.within_s), self._catching_up:
                if self._barrier_passed < needed:
                    self._barriers_started += 1
                    await self._barrier.catch_up()
                    self._barrier_passed = self._barriers_started
        except (TimeoutError, NoLeader) as error:
            raise NoLeader(
                "this node cannot reach a majority of voters to check that the credential is "
                "still valid; try another node, or use the admin token",
                **(error.facts if isinstance(error, NoLeader) else {}),
            ) from None

    def _lookup(self, secret: str) -> _Resolved | None:
        access = self._state().access
        serials = [access.serials.get(kind) for kind in _KINDS]
        if self._cached_from[0] is not access or self._cached_from[1] != serials:
            self._actors, self._cached_from = {}, (access, serials)
        digest = secret_digest(secret)
        resolved = self._actors.get(digest)
        if resolved is None:
            is_session = secret.startswith(SESSION_PREFIX)
            resolved = self._session(digest) if is_session else self._token(digest)
            if resolved is not None:
                self._actors[digest] = resolved
        return resolved

    def _session(self, digest: str) -> _Resolved | None:
        session = self._records.get(SESSIONS, session_id(digest))
        if session is None or session.digest != digest:
            return None
        if provisioned.is_deactivated(self._records, session.user):
            return None
        user = self._records.get(USERS, session.user)
        if session.user_stamp != (user.session_stamp if user else ""):
            return None
        until_ms = self._session_rules.valid_until_ms(session_id(digest), session)
        return self.user_actor(session.user, session.groups), until_ms

    def _token(self, digest: str) -> _Resolved | None:
        tokens = self._records.all(TOKENS)
        if self._token_index[0] is not tokens:
            self._token_index = (tokens, {token.digest: name for name, token in tokens.items()})
        name = self._token_index[1].get(digest)
        if name is None:
            return None
        token = tokens[name]
        if token.owner:
            if provisioned.is_deactivated(self._records, token.owner):
                return None
            user = self._records.get(USERS, token.owner)
            if token.owner_stamp != (user.token_stamp if user else ""):
                return None
        return self.token_actor(name, token), token.expires_at_ms
