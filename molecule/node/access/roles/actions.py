"""Create and delete custom roles and grants."""

from collections.abc import Callable, Collection, Mapping
from dataclasses import asdict
from typing import Any, Final

from molecule.access import policy
from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.access.grants import Grant, Role, view_of
from molecule.access.policy import Actor
from molecule.model.errors import AlreadyExists, Conflict, InvalidInput, NotFound, WrongState
from molecule.model.operations.access import roles as role_operations
from molecule.model.operations.declaration.base import NoArguments
from molecule.node.access.identity.records import TOKENS
from molecule.node.access.last_admin import keep_an_admin
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.rights_directory import GRANTS, ROLES, grant_name
from molecule.node.access.roles import change_plan, site_grants, validation
from molecule.node.access.roles.change_plan import ChangePlan
from molecule.node.access.roles.subject_rights import Subjects
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.wire.v1 import commands_pb2 as c

_ATTEMPTS_MAX: Final = 8


class RoleActions:
    """Validates and commits changes to roles and grants.

    Every commit includes the guard record of `last_admin`, so each change is checked against the
    result of the previous one.
    """

    def __init__(
        self,
        records: RecordStore,
        *,
        permissions: Collection[str],
        subjects: Subjects,
    ) -> None:
        self._records, self._permissions, self._subjects = records, permissions, subjects

    @handles_action(role_operations.CREATE_ROLE)
    async def _create_role(self, call: ActionCall[role_operations.RoleArguments]) -> View:
        role = _role({**call.arguments, "name": call.name})

        def plan() -> ChangePlan:
            if self._records.get(ROLES, role.name) not in (None, role):
                raise AlreadyExists(
                    f"the role {role.name} already exists: change it with `molecule role apply`"
                )
            return ChangePlan(put_roles=[role])

        await self._commit(call, plan)
        return asdict(role)

    @handles_action(role_operations.DELETE_ROLE)
    async def _delete_role(self, call: ActionCall[NoArguments]) -> View:
        if call.name in BUILT_IN_ROLES:
            raise InvalidInput(f"{call.name} is a built-in role and cannot be deleted")
        role = self._records.get(ROLES, call.name)
        if role is None:
            raise NotFound(f"there is no role {call.name}")
        await self._commit(call, lambda: ChangePlan(deleted_roles=[role]))
        return asdict(role)

    @handles_action(role_operations.CREATE_GRANT)
    async def _grant(self, call: ActionCall[role_operations.GrantArguments]) -> View:
        grant = _authorized_grant(call)
        await self._commit(call, lambda: ChangePlan(added_grants=[grant]))
        return self._with_warnings(view_of(grant), [grant])

    @handles_action(role_operations.DELETE_GRANT)
    async def _revoke(self, call: ActionCall[role_operations.GrantArguments]) -> View:
        grant = _authorized_grant(call)
        if self._records.get(GRANTS, grant_name(grant)) is None:
            where = f" at site {grant.site}" if grant.site else ""
            raise NotFound(
                f"{grant.subject} has no grant of the role {grant.role} for environment "
                f"{grant.environment} and process {grant.process}{where}: `molecule role grants` "
                "lists the grants"
            )
        await self._commit(call, lambda: ChangePlan(revoked_grants=[grant]))
        return view_of(grant)

    @handles_action(role_operations.APPLY_ROLES)
    async def _apply(self, call: ActionCall[role_operations.ApplyRolesArguments]) -> View:
        def plan() -> ChangePlan:
            return change_plan.plan_apply(
                [_role(fields) for fields in call.arguments["roles"]],
                [Grant(**fields) for fields in call.arguments["grants"]],
                stored_roles=self._records.all(ROLES),
                stored_grants=self._records.all(GRANTS).values(),
                prune=call.arguments["prune"],
            )

        if call.arguments["plan"]:
            planned = plan()
            self._checked_changes(call.actor, planned)
        else:
            planned = await self._commit(call, plan)
        view = {
            "applied": not call.arguments["plan"],
            **asdict(planned),
            "added_grants": list(map(view_of, planned.added_grants)),
            "revoked_grants": list(map(view_of, planned.revoked_grants)),
        }
        return self._with_warnings(view, planned.added_grants)

    def _with_warnings(self, view: View, added: Collection[Grant]) -> View:
        warnings = self._subjects.warnings(grant.subject for grant in added)
        return {**view, "warnings": warnings} if warnings else view

    async def _commit(self, call: ActionCall[Any], plan: Callable[[], ChangePlan]) -> ChangePlan:
        """Commit the planned changes, planning again after a concurrent change."""
        attempts_left = _ATTEMPTS_MAX
        while True:
            planned = plan()
            changes = self._checked_changes(call.actor, planned)
            try:
                await self._records.commit(call.actor, changes, within_s=call.within_s)
            except Conflict as error:
                attempts_left -= 1
                if error.code != Conflict.code or not attempts_left:
                    raise
                await call.barrier.catch_up()
            else:
                await call.wait_until_visible()
                return planned

    def _checked_changes(self, actor: Actor, plan: ChangePlan) -> list[c.AccessChange]:
        before = {**self._records.all(ROLES), **BUILT_IN_ROLES}
        after = before | {role.name: role for role in plan.put_roles}
        for role in plan.put_roles:
            validation.check_role(role, self._permissions)
            validation.require_holding(actor, role)
        for role in plan.deleted_roles:
            self._require_unused(role, plan)
            after.pop(role.name, None)
        for grant in plan.added_grants:
            validation.check_delegation(actor, grant, after)
            site_grants.check(self._records, grant)
        for grant in plan.revoked_grants:
            if grant.role in before:
                validation.require_holding(actor, before[grant.role], validation.scope_of(grant))
        return [
            *(ROLES.put(role.name, role) for role in plan.put_roles),
            *(ROLES.delete(role.name) for role in plan.deleted_roles),
            *(GRANTS.put(grant_name(grant), grant) for grant in plan.added_grants),
            *(GRANTS.delete(grant_name(grant)) for grant in plan.revoked_grants),
            *keep_an_admin(
                self._records,
                can_sign_in=self._subjects.can_sign_in,
                without_grants=plan.revoked_grants,
                with_grants=plan.added_grants,
            ),
        ]

    def _require_unused(self, role: Role, plan: ChangePlan) -> None:
        revoked = set(plan.revoked_grants)
        for name, token in self._records.all(TOKENS).items():
            if token.role == role.name:
                raise WrongState(
                    f"the API token {name} has the role {role.name}: revoke the token first"
                )
        for grant in self._records.all(GRANTS).values():
            if grant.role == role.name and grant not in revoked:
                raise WrongState(
                    f"the role {role.name} is still granted to {grant.subject}: revoke its grants "
                    "first"
                )


def _role(fields: Mapping[str, Any]) -> Role:
    return Role(fields["name"], tuple(sorted(set(fields["permissions"]))), fields["description"])


def _authorized_grant(call: ActionCall[role_operations.GrantArguments]) -> Grant:
    grant = Grant(**call.arguments)
    policy.require(call.actor, call.operation.permission, validation.scope_of(grant))
    return grant
