"""List and remove the second factors of local and LDAP users."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from molecule.access import policy
from molecule.access.policy import ActorKind
from molecule.model.errors import Conflict, Forbidden, NotFound, Unauthenticated
from molecule.model.operations.access import identity
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access.identity.records import (
    LDAP,
    LOCAL,
    SECOND_FACTORS,
    SESSIONS,
    USERS,
    Account,
    SecondFactor,
)
from molecule.node.access.identity.second_factors import SecondFactors, second_factor_deletions
from molecule.node.access.identity.session_store import SessionStore
from molecule.node.access.identity.token_resolver import IdentityDirectory
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.request_guard import current_caller
from molecule.node.access.roles.validation import scope_of
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.wire.v1 import commands_pb2 as c


@dataclass(frozen=True)
class SecondFactorApi:
    """Handles the operations on enrolled second factors. Users always see their own."""

    records: RecordStore
    sessions: SessionStore
    directory: IdentityDirectory
    factors: SecondFactors
    security: SecuritySettings

    @handles_read(identity.LIST_SECOND_FACTORS)
    async def page(self, _name: str, _query: Mapping[str, str]) -> View:
        """List the second factors that the caller may see."""
        actor = current_caller()
        sees_all = policy.allows(actor, "user.list")
        views = (_view(key, factor) for key, factor in self.records.all(SECOND_FACTORS).items())
        items = [view for view in views if sees_all or actor.subject == f"user:{view['user']}"]
        return {"items": items, "next": None}

    @handles_action(identity.RESET_SECOND_FACTOR)
    async def reset(self, call: ActionCall[NoArguments]) -> View:
        """Remove a user's second factor, and end their sessions."""
        name = call.name.lower()
        account, factor = self._find(name)
        for right in self.directory.user_actor(name, factor.groups).rights:
            for permission in right.permissions:
                policy.require(call.actor, permission, scope_of(right))
        changes = second_factor_deletions(account)
        changes += map(SESSIONS.delete, self.sessions.ids_of(name))
        return await self._remove(call, account, factor, changes)

    @handles_action(identity.TURN_OFF_SECOND_FACTOR)
    async def turn_off(self, call: ActionCall[identity.TurnOffArguments]) -> View:
        """Remove the caller's own second factor, given one of its codes."""
        if call.actor.kind is not ActorKind.USER:
            raise Forbidden("only a signed-in user can turn off their second factor")
        if self.security.requires_totp:
            raise Conflict("this cluster requires a second factor, so you can only replace it")
        account, factor = self._find(call.actor.name)
        version = self.records.version(SECOND_FACTORS, account.key)
        try:
            await self.factors.check(account, call.arguments["code"], within_s=call.within_s)
        except Unauthenticated as error:
            # Status 401 would make a client discard its session.
            raise Forbidden(error.message) from None
        changes = second_factor_deletions(account, expected=version)
        return await self._remove(call, account, factor, changes)

    def _find(self, name: str) -> tuple[Account, SecondFactor]:
        account = Account(name, LOCAL if self.records.version(USERS, name) else LDAP)
        factor = self.records.get(SECOND_FACTORS, account.key)
        if factor is None:
            raise NotFound(f"{name} has no second factor; see `molecule totp list`")
        return account, factor

    async def _remove(
        self,
        call: ActionCall[Any],
        account: Account,
        factor: SecondFactor,
        changes: Sequence[c.AccessChange],
    ) -> View:
        await self.records.commit(call.actor, changes, within_s=call.within_s)
        await call.wait_until_visible()
        return {**_view(account.key, factor), "state": "reset", "recovery_codes_left": 0}


def _view(key: str, factor: SecondFactor) -> View:
    provider, _, user = key.partition(":")
    return {
        "user": user,
        "provider": provider,
        "state": "active",
        "enrolled_at_ms": factor.enrolled_at_ms,
        "recovery_codes_left": len(factor.recovery_digests),
    }
