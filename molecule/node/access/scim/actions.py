"""Store and delete provisioned users and groups.

Invariant: the command that deactivates a user also deletes their sessions and API tokens.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any, Final

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.codec import lossless_json
from molecule.model.errors import AlreadyExists, Conflict, InvalidInput, OutcomeUnknown
from molecule.model.operations.access import scim
from molecule.node.access.identity.provisioned import (
    GROUP_IDS,
    MEMBERSHIPS,
    SCIM_GROUPS,
    SCIM_USERS,
    USER_IDS,
    WITHHELD_GRANTS,
    ScimResource,
    fold,
    is_deactivated,
)
from molecule.node.access.identity.records import SESSIONS, TOKENS, USERS
from molecule.node.access.identity.tokens import grant_deletions
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.access.rights_directory import GRANTS, grant_name
from molecule.node.access.scim.queries import members_by_group
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger(__name__)

_WITHHELD_LISTED_MS: Final = 30 * 86_400_000
_NAME_LENGTH_MAX: Final = 255
_ATTRIBUTE_BYTES_MAX: Final = 8 * 1024
_MEMBERS_MAX: Final = 20_000
"""Replacing all members of a group must fit into one log entry."""

_Changes = Iterator[c.AccessChange]


class ScimActions:
    """Handles the changes that the SCIM endpoint has derived from a provider's requests."""

    def __init__(
        self, records: RecordStore, state: Callable[[], ClusterState], now_ms: Callable[[], int]
    ) -> None:
        self._records, self._state, self._now_ms = records, state, now_ms

    @handles_action(scim.STORE_RESOURCE)
    async def store(self, call: ActionCall[scim.StoreArguments]) -> View:
        """Create or replace a user or group."""
        arguments = call.arguments
        kind, resource_id, old = self._target(call)
        new = ScimResource(
            name=arguments["subject"].partition(":")[2],
            attributes=arguments["attributes"],
            created_at_ms=old.created_at_ms if old else self._now_ms(),
            is_disabled=arguments["disabled"],
        )
        _validate(new)
        changes = [kind.put(resource_id, new, expected=arguments["expected_version"])]
        if kind is SCIM_USERS:
            changes += self._store_user(resource_id, old, new)
        else:
            changes += self._store_group(resource_id, old, new)
            changes += self._change_members(resource_id, arguments)
        await self._records.commit(call.actor, changes, within_s=call.within_s)
        page = await call.read_back(scim.FIND_RESOURCES, call.name, must_catch_up=True)
        if not page["resources"]:
            raise OutcomeUnknown(f"{call.name} was stored, but another request has deleted it")
        return dict(page["resources"][0])

    @handles_action(scim.DELETE_RESOURCE)
    async def delete(self, call: ActionCall[scim.ChangeArguments]) -> View:
        """Delete a user or group with its memberships."""
        kind, resource_id, old = self._target(call)
        changes = [kind.delete(resource_id, expected=call.arguments["expected_version"])]
        memberships = self._records.all(MEMBERSHIPS)
        changes += (MEMBERSHIPS.delete(name) for name in memberships if resource_id in name)
        if old is not None and kind is SCIM_USERS:
            changes += self._retire_user_name(old.name)
        elif old is not None:
            changes += [GROUP_IDS.delete(fold(old.name)), *self._drop_claims(old.aliases)]
        await self._records.commit(call.actor, changes, within_s=call.within_s)
        await call.wait_until_visible()
        return {}

    def _target(
        self, call: ActionCall[Any]
    ) -> tuple[RecordKind[ScimResource], str, ScimResource | None]:
        collection, _, resource_id = call.name.partition("/")
        kind = SCIM_USERS if collection == scim.USERS else SCIM_GROUPS
        if self._records.version(kind, resource_id) != call.arguments["expected_version"]:
            raise Conflict(f"{call.name} was changed concurrently: try again")
        return kind, resource_id, self._records.get(kind, resource_id)

    def _claim_name(self, ids: RecordKind[str], name: str, resource_id: str) -> _Changes:
        key = fold(name)
        holder = self._records.get(ids, key)
        if not holder:
            yield ids.put(key, resource_id, expected=self._records.version(ids, key))
        elif holder != resource_id:
            raise AlreadyExists(f"the name {name} is taken by the resource with the id {holder}")

    def _store_user(self, user_id: str, old: ScimResource | None, new: ScimResource) -> _Changes:
        yield from self._claim_name(USER_IDS, new.name, user_id)
        if old is None or fold(old.name) != fold(new.name):
            yield from self._withhold_grants(new.name, former_name=old.name if old else "")
        if old is not None and fold(old.name) != fold(new.name):
            yield from self._retire_user_name(old.name, successor=new.name)
        # A reactivation must not revive a credential that was created during the deactivation.
        if new.is_disabled or is_deactivated(self._records, new.name):
            yield from self._revoke_credentials(new.name)

    def _withhold_grants(self, name: str, *, former_name: str) -> _Changes:
        """Take away the grants of a name, which may have been meant for an earlier person.

        Refusing the user would not do: a sign-in needs no SCIM user, and would still get them.
        """
        grants = self._records.all(GRANTS)
        own = {
            replace(grant, subject=f"user:{name}")
            for grant in grants.values()
            if fold(grant.subject) == fold(f"user:{former_name}")
        }
        for record_name, grant in grants.items():
            if fold(grant.subject) != fold(f"user:{name}") or grant in own:
                continue
            if not self._records.version(USERS, grant.subject.removeprefix("user:")):
                _log.warning("scim_grant_withheld", user=name, role=grant.role)
                yield GRANTS.delete(record_name)
                until_ms = self._now_ms() + _WITHHELD_LISTED_MS
                yield WITHHELD_GRANTS.put(record_name, grant, expires_at_ms=until_ms)

    def _retire_user_name(self, name: str, *, successor: str = "") -> _Changes:
        """Refuse a name, and leave nothing for the next user of that name to inherit."""
        yield USER_IDS.put(fold(name), "")
        yield from self._revoke_credentials(name)
        for record_name, grant in self._records.all(WITHHELD_GRANTS).items():
            if fold(grant.subject) == fold(f"user:{name}"):
                yield WITHHELD_GRANTS.delete(record_name)
        for record_name, grant in self._records.all(GRANTS).items():
            if fold(grant.subject) == fold(f"user:{name}"):
                yield GRANTS.delete(
                    record_name, expected=self._records.version(GRANTS, record_name)
                )
                if successor:
                    moved = replace(grant, subject=f"user:{successor}")
                    yield GRANTS.put(grant_name(moved), moved)

    def _revoke_credentials(self, user: str) -> _Changes:
        key = fold(user)
        for name, session in self._records.all(SESSIONS).items():
            if fold(session.user) == key:
                yield SESSIONS.delete(name)
        for name, token in self._records.all(TOKENS).items():
            if fold(token.owner) == key:
                yield TOKENS.delete(name)
                yield from grant_deletions(self._records, f"token:{name}")

    def _store_group(self, group_id: str, old: ScimResource | None, new: ScimResource) -> _Changes:
        yield from self._claim_name(GROUP_IDS, new.name, group_id)
        if old is not None and fold(old.name) != fold(new.name):
            yield GROUP_IDS.delete(fold(old.name))
        if old is not None and (former := old.aliases - new.aliases):
            yield from self._drop_claims(former)

    def _change_members(self, group_id: str, arguments: scim.StoreArguments) -> _Changes:
        added, removed = arguments["members_added"], arguments["members_removed"]
        size = len(members_by_group(self._records).get(group_id, ())) + len(added) - len(removed)
        if size > _MEMBERS_MAX:
            raise InvalidInput(f"a group can have at most {_MEMBERS_MAX:,} members; split it")
        for user_id in added:
            if self._records.version(SCIM_GROUPS, user_id):
                # Refusing a nested group would also discard the removals in the same request.
                _log.warning("scim_nested_group_ignored", group=group_id, member=user_id)
                continue
            if not self._records.version(SCIM_USERS, user_id):
                raise InvalidInput(
                    f"the member {user_id[:_NAME_LENGTH_MAX]!r} is not the id of a user; "
                    "provision the user first"
                )
            yield MEMBERSHIPS.put(f"{group_id}/{user_id}", True)
        for user_id in removed:
            yield MEMBERSHIPS.delete(f"{group_id}/{user_id}")

    def _drop_claims(self, groups: set[str]) -> _Changes:
        """Remove former group names from credentials, because SCIM no longer overrides them."""
        former = set(map(fold, groups))
        fields: dict[RecordKind[Any], str] = {SESSIONS: "groups", TOKENS: "owner_groups"}
        for kind, field in fields.items():
            for name, credential in self._records.all(kind).items():
                claimed = getattr(credential, field)
                kept = tuple(group for group in claimed if fold(group) not in former)
                if kept != claimed and (record := self._records.record(kind, name)) is not None:
                    yield kind.put(
                        name,
                        replace(credential, **{field: kept}),
                        expected=record.version,
                        expires_at_ms=record.expires_at_ms,
                    )


def _validate(resource: ScimResource) -> None:
    name = resource.name
    if not name.strip() or len(name) > _NAME_LENGTH_MAX or not name.isprintable():
        raise InvalidInput(f"a name must have 1 to {_NAME_LENGTH_MAX} printable characters")
    if len(lossless_json.dumps(resource.attributes)) > _ATTRIBUTE_BYTES_MAX:
        raise InvalidInput(
            f"the attributes of {name} exceed {_ATTRIBUTE_BYTES_MAX:,} bytes; send fewer of them"
        )
