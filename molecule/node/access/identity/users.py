"""Create, change and delete local users."""

import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from molecule.access import policy
from molecule.access.grants import ANY, Grant, role_view_of
from molecule.model.errors import AlreadyExists, Conflict, Forbidden, InvalidInput, NotFound
from molecule.model.operations.access import identity
from molecule.model.operations.declaration.base import NoArguments
from molecule.node.access.identity import validation
from molecule.node.access.identity.password_check import PasswordCheck
from molecule.node.access.identity.passwords import PasswordHasher
from molecule.node.access.identity.records import LOCAL, SESSIONS, TOKENS, USERS, Account, User
from molecule.node.access.identity.second_factors import second_factor_deletions
from molecule.node.access.identity.session_store import SessionStore
from molecule.node.access.identity.tokens import grant_deletions
from molecule.node.access.last_admin import keep_an_admin
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.rights_directory import GRANTS, RightsDirectory, grant_name
from molecule.node.access.roles.subject_rights import Subjects
from molecule.node.access.roles.validation import check_delegation, scope_of
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.wire.v1 import commands_pb2 as c


class UserApi:
    """Handles the operations on local users."""

    def __init__(
        self,
        *,
        records: RecordStore,
        rights: RightsDirectory,
        sessions: SessionStore,
        hasher: PasswordHasher,
        check: PasswordCheck,
        subjects: Subjects,
        now_ms: Callable[[], int],
    ) -> None:
        self._records, self._rights, self._sessions = records, rights, sessions
        self._hasher, self._check, self._now_ms = hasher, check, now_ms
        self._subjects = subjects

    @handles_action(identity.CREATE_USER)
    async def create(self, call: ActionCall[identity.UserArguments]) -> View:
        """Create a user, and grant them a role if one is named."""
        name, arguments = call.name, call.arguments
        validation.check_name("user", name)
        if self._records.get(USERS, name) is not None:
            raise AlreadyExists(f"the user {name} already exists")
        # The creator knows the password, and so gains whatever was already granted to this name.
        self._require_rights_of(call)
        changes = self._token_deletions(name) + self._session_deletions(name)
        inherited = [
            each for each in self._records.all(GRANTS).values() if each.subject == f"user:{name}"
        ]
        if arguments["role"]:
            grant = Grant(
                f"user:{name}", arguments["role"], arguments["environment"], arguments["process"]
            )
            policy.require(call.actor, "grant.create")
            check_delegation(call.actor, grant, self._rights.roles())
            changes.append(GRANTS.put(grant_name(grant), grant))
            inherited = [each for each in inherited if each != grant]
        elif (arguments["environment"], arguments["process"]) != (ANY, ANY):
            raise InvalidInput("an environment or process limits a role; name the role too")
        if inherited and not arguments.get("keep_grants"):
            roles = ", ".join(sorted(each.role_and_scope for each in inherited))
            raise Conflict(
                f"the name {name} already has grants, which the new user would get: "
                f"{roles}. If they are meant for this user, "
                "add --keep-grants; otherwise revoke them, or choose another name"
            )
        warnings = await self._hasher.check_policy(arguments["password"], name)
        password_hash = await self._hasher.hash(arguments["password"])
        user = User(
            password_hash,
            self._now_ms(),
            _new_stamp(),
            _new_stamp(),
            meets_password_policy=not warnings,
        )
        # An enrollment may have committed while a user of this name was being deleted.
        changes += second_factor_deletions(Account(name, LOCAL))
        return {**await self._store(call, user, 0, changes), "warnings": warnings}

    @handles_read(identity.LIST_USERS)
    async def page(self, _name: str, _query: Mapping[str, str]) -> View:
        """List the local users."""
        users = self._records.all(USERS)
        return {"items": [_view(name, user) for name, user in users.items()], "next": None}

    @handles_read(identity.GET_USER)
    async def show(self, name: str, _query: Mapping[str, str]) -> View:
        """Return a user and their roles."""
        return self._details(name, self._find(name)[0])

    @handles_action(identity.SET_PASSWORD)
    async def set_password(self, call: ActionCall[identity.PasswordArguments]) -> View:
        """Change a password and end the user's sessions."""
        name, arguments = call.name, call.arguments
        is_own = call.actor.subject == f"user:{name}"
        if not is_own:
            policy.require(call.actor, "user.update")
            self._require_rights_of(call)
        user, version = self._find(name)
        current, address = arguments["current_password"], arguments["address"]
        if is_own and await self._check.verify(name, current, address) is None:
            raise Forbidden("the current password is wrong")
        warnings = await self._hasher.check_policy(arguments["password"], name)
        password_hash = await self._hasher.hash(arguments["password"])
        user = replace(
            user,
            password_hash=password_hash,
            session_stamp=_new_stamp(),
            meets_password_policy=not warnings,
        )
        view = await self._store(call, user, version, self._session_deletions(name))
        return {**view, "warnings": warnings}

    @handles_action(identity.DISABLE_USER)
    async def disable(self, call: ActionCall[NoArguments]) -> View:
        """Refuse a user's sign-ins, and end their sessions and tokens. Their grants remain."""
        user, version = self._find(call.name)
        user = replace(user, is_disabled=True, session_stamp=_new_stamp(), token_stamp=_new_stamp())
        return await self._store(call, user, version, self._lock_out(call.name))

    @handles_action(identity.ENABLE_USER)
    async def enable(self, call: ActionCall[NoArguments]) -> View:
        """Let a disabled user sign in again."""
        user, version = self._find(call.name)
        return await self._store(call, replace(user, is_disabled=False), version, ())

    @handles_action(identity.DELETE_USER)
    async def delete(self, call: ActionCall[NoArguments]) -> View:
        """Delete a user with their sessions, tokens and grants."""
        name = call.name
        user, version = self._find(name)
        changes = [
            USERS.delete(name, expected=version),
            *self._lock_out(name),
            *second_factor_deletions(Account(name, LOCAL)),
            *grant_deletions(self._records, f"user:{name}"),
        ]
        await self._records.commit(call.actor, changes, within_s=call.within_s)
        await call.wait_until_visible()
        return {**_view(name, user), "state": "deleted"}

    async def _store(
        self, call: ActionCall[Any], user: User, version: int, also: Sequence[c.AccessChange]
    ) -> View:
        changes = [USERS.put(call.name, user, expected=version), *also]
        await self._records.commit(call.actor, changes, within_s=call.within_s)
        await call.wait_until_visible()
        return self._details(call.name, user)

    def _find(self, name: str) -> tuple[User, int]:
        record = self._records.record(USERS, name)
        if record is None:
            raise NotFound(f"there is no local user {name}")
        return USERS.decode(record), record.version

    def _require_rights_of(self, call: ActionCall[Any]) -> None:
        """Refuse to set the password of a user who may do more than the caller."""
        for right in self._rights.rights_of([f"user:{call.name}"]):
            for permission in right.permissions:
                policy.require(call.actor, permission, scope_of(right))

    def _lock_out(self, name: str) -> list[c.AccessChange]:
        guard = keep_an_admin(
            self._records, can_sign_in=self._subjects.can_sign_in, without_subject=f"user:{name}"
        )
        return guard + self._session_deletions(name) + self._token_deletions(name)

    def _session_deletions(self, user: str) -> list[c.AccessChange]:
        return [SESSIONS.delete(name) for name in self._sessions.ids_of(user)]

    def _token_deletions(self, user: str) -> list[c.AccessChange]:
        changes = []
        for name, token in self._records.all(TOKENS).items():
            if token.owner == user:
                changes += [TOKENS.delete(name), *grant_deletions(self._records, f"token:{name}")]
        return changes

    def _details(self, name: str, user: User) -> View:
        roles = [
            role_view_of(grant)
            for grant in self._records.all(GRANTS).values()
            if grant.subject == f"user:{name}"
        ]
        return {**_view(name, user), "roles": roles}


def _view(name: str, user: User) -> View:
    state = "disabled" if user.is_disabled else "active"
    return {
        "user": name,
        "state": state,
        "created_at_ms": user.created_at_ms,
        "meets_password_policy": user.meets_password_policy,
    }


def _new_stamp() -> str:
    return secrets.token_hex(8)
