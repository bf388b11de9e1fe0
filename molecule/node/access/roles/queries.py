"""Query roles and grants, and check whether a subject has a permission."""

from collections.abc import Callable, Collection, Mapping
from dataclasses import asdict

from molecule.access import policy
from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.access.grants import ANY, Resource, Right, Role, view_of
from molecule.access.policy import Actor
from molecule.definition.syntax.findings import did_you_mean
from molecule.model.errors import NotFound
from molecule.model.operations.access import roles as role_operations
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.request_guard import current_caller
from molecule.node.access.rights_directory import GRANTS, ROLES, RightsDirectory
from molecule.node.access.roles import change_plan, site_grants, validation
from molecule.node.operation_handlers import View, handles_read


class RoleQueries:
    """Reads roles and grants. `actor_of` returns a subject with the rights that it has now."""

    def __init__(
        self,
        records: RecordStore,
        rights: RightsDirectory,
        *,
        permissions: Collection[str],
        actor_of: Callable[[str], Actor],
    ) -> None:
        self._records, self._rights = records, rights
        self._permissions, self._actor_of = permissions, actor_of

    @handles_read(role_operations.LIST_ROLES)
    async def _roles(self, _name: str, _query: Mapping[str, str]) -> View:
        roles = self._rights.roles()
        return {"items": [_role_view(roles[name]) for name in sorted(roles)], "next": None}

    @handles_read(role_operations.GET_ROLE)
    async def _role(self, name: str, _query: Mapping[str, str]) -> View:
        roles = self._rights.roles()
        if name not in roles:
            raise NotFound(f"there is no role {name}: {did_you_mean(name, roles)}")
        allows = sorted(filter(Right(roles[name].permissions).includes, self._permissions))
        return {**_role_view(roles[name]), "allows": allows}

    @handles_read(role_operations.LIST_GRANTS)
    async def _grants(self, _name: str, query: Mapping[str, str]) -> View:
        caller, permission = current_caller(), role_operations.LIST_GRANTS.permission
        items = [
            view_of(grant)
            for grant in self._records.all(GRANTS).values()
            if query.get("subject", "") in ("", grant.subject)
            and query.get("role", "") in ("", grant.role)
            and policy.allows(caller, permission, validation.scope_of(grant))
        ]
        return {"items": items, "next": None}

    @handles_read(role_operations.EXPORT_ROLES)
    async def _export(self, _name: str, _query: Mapping[str, str]) -> View:
        grants = filter(change_plan.is_kept_in_files, self._records.all(GRANTS).values())
        return {
            "roles": [asdict(role) for role in self._records.all(ROLES).values()],
            "grants": [view_of(grant) for grant in grants],
        }

    @handles_read(role_operations.CHECK_PERMISSION)
    async def _check(self, permission: str, query: Mapping[str, str]) -> View:
        if permission not in self._permissions:
            raise validation.unknown_permission_error(permission, self._permissions)
        resource = Resource(query.get("environment", ""), query.get("process", ""))
        actor = current_caller()
        subject = query.get("as", actor.subject)
        if subject != actor.subject:
            policy.require(actor, role_operations.LIST_GRANTS.permission, resource)
            validation.check_subject(subject)
            actor = self._actor_of(subject)
        if site := query.get("site"):
            actor = site_grants.actor_at(self._records, actor, site)
        return {
            "allowed": policy.allows(actor, permission, resource),
            "subject": subject,
            "permission": permission,
            "environment": resource.environment or ANY,
            "process": resource.process or ANY,
        }


def _role_view(role: Role) -> View:
    return {**asdict(role), "built_in": role.name in BUILT_IN_ROLES}
