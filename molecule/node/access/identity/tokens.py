"""Create, list and revoke API tokens."""

import secrets
from collections.abc import Callable, Mapping
from typing import Final

from molecule.access import policy
from molecule.access.grants import Grant
from molecule.access.policy import ADMIN, Actor, ActorKind
from molecule.model.errors import AlreadyExists, Conflict, Forbidden, NotFound
from molecule.model.naming.bearer_secrets import SECRET_BYTES, TOKEN_PREFIX, secret_digest
from molecule.model.operations.access import identity
from molecule.model.operations.declaration.base import NoArguments
from molecule.node.access.identity import validation
from molecule.node.access.identity.records import TOKENS, USERS, ApiToken
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.request_guard import current_caller
from molecule.node.access.rights_directory import GRANTS, RightsDirectory
from molecule.node.access.roles.validation import check_delegation
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.wire.v1 import commands_pb2 as c

TOKENS_PER_USER_MAX: Final = 1_000
"""Keeps one user from using up the token records, which the whole cluster shares."""
_KEEP_EXPIRED_MS: Final = 30 * 86_400_000
"""How long an expired token stays listed, so that its users learn why it stopped working."""


class TokenApi:
    """Handles the operations on API tokens. Users always see and revoke their own."""

    def __init__(
        self, records: RecordStore, rights: RightsDirectory, now_ms: Callable[[], int]
    ) -> None:
        self._records, self._rights, self._now_ms = records, rights, now_ms

    @handles_action(identity.CREATE_API_TOKEN)
    async def create(self, call: ActionCall[identity.TokenArguments]) -> View:
        """Create a token and return its secret, which cannot be read again."""
        actor, name, arguments = call.actor, call.name, call.arguments
        if actor.kind is not ActorKind.USER and actor != ADMIN:
            # Otherwise a leaked token could outlive its revocation through a token that it created.
            raise Forbidden("only a signed-in user or the admin token can create an API token")
        validation.check_name("token", name)
        scope = Grant(
            f"token:{name}", arguments["role"], arguments["environment"], arguments["process"]
        )
        check_delegation(actor, scope, self._rights.roles())
        rate = arguments.get("rate", 0)
        existing, now_ms = self._records.get(TOKENS, name), self._now_ms()
        if existing is not None and now_ms < existing.expires_at_ms:
            raise AlreadyExists(
                f"the API token {name} already exists; choose another name, or first run "
                f"`molecule token revoke {name}`"
            )
        owner = "" if actor == ADMIN else actor.name
        if owner and self._count_others(owner, name) >= TOKENS_PER_USER_MAX:
            raise Conflict(
                f"user {owner} has {TOKENS_PER_USER_MAX} API tokens, including expired ones; "
                "first remove some with `molecule token revoke`"
            )
        user = self._records.get(USERS, owner)
        secret = TOKEN_PREFIX + secrets.token_urlsafe(SECRET_BYTES)
        token = ApiToken(
            digest=secret_digest(secret),
            role=scope.role,
            environment=scope.environment,
            process=scope.process,
            created_at_ms=now_ms,
            expires_at_ms=now_ms + arguments["lifetime_ms"],
            owner=owner,
            owner_groups=actor.groups,
            owner_stamp=user.token_stamp if user else "",
            rate=rate,
            rate_per_ms=arguments["rate_per_ms"] if rate else 0,
        )
        change = TOKENS.put(
            name,
            token,
            expected=self._records.version(TOKENS, name),
            expires_at_ms=token.expires_at_ms + _KEEP_EXPIRED_MS,
        )
        # A new token must not inherit the grants of an expired token that had its name.
        changes = [change, *grant_deletions(self._records, scope.subject)]
        await self._records.commit(actor, changes, within_s=call.within_s)
        await call.wait_until_visible()
        return {"token": secret, **self._view(name, token)}

    @handles_read(identity.LIST_API_TOKENS)
    async def page(self, _name: str, _query: Mapping[str, str]) -> View:
        """List the tokens that the caller may see."""
        actor = current_caller()
        sees_all = policy.allows(actor, "token.list")
        items = [
            self._view(name, token)
            for name, token in self._records.all(TOKENS).items()
            if (sees_all or _belongs_to(actor, name, token)) and self._records.version(TOKENS, name)
        ]
        return {"items": items, "next": None}

    @handles_action(identity.REVOKE_API_TOKEN)
    async def revoke(self, call: ActionCall[NoArguments]) -> View:
        """Delete a token and its grants."""
        name, token = call.name, self._records.get(TOKENS, call.name)
        if token is None or not _belongs_to(call.actor, name, token):
            policy.require(call.actor, "token.revoke")
        if token is None:
            raise NotFound(f"there is no API token {name}")
        changes = [
            TOKENS.delete(name, expected=self._records.version(TOKENS, name)),
            *grant_deletions(self._records, f"token:{name}"),
        ]
        await self._records.commit(call.actor, changes, within_s=call.within_s)
        await call.wait_until_visible()
        return {**self._view(name, token), "state": "revoked"}

    def _count_others(self, owner: str, name: str) -> int:
        """Return how many listed tokens `owner` has besides the one called `name`."""
        return sum(
            token.owner == owner and other != name and self._records.version(TOKENS, other) > 0
            for other, token in self._records.all(TOKENS).items()
        )

    def _view(self, name: str, token: ApiToken) -> View:
        return {
            "name": name,
            "state": "active" if self._now_ms() < token.expires_at_ms else "expired",
            "role": token.role,
            "environment": token.environment,
            "process": token.process,
            "created_by": f"user:{token.owner}" if token.owner else ADMIN.subject,
            "created_at_ms": token.created_at_ms,
            "expires_at_ms": token.expires_at_ms,
            **({"rate": token.rate, "rate_per_ms": token.rate_per_ms} if token.rate else {}),
        }


def grant_deletions(records: RecordStore, subject: str) -> list[c.AccessChange]:
    """Return the changes that delete all grants of a subject."""
    granted = records.all(GRANTS)
    return [GRANTS.delete(name) for name, grant in granted.items() if grant.subject == subject]


def _belongs_to(actor: Actor, name: str, token: ApiToken) -> bool:
    return actor.subject in (f"token:{name}", f"user:{token.owner}")
