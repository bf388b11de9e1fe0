"""Construct the handlers for roles, grants and permission checks."""

from molecule.node.access.identity.token_resolver import IdentityDirectory
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.rights_directory import RightsDirectory
from molecule.node.access.roles.actions import RoleActions
from molecule.node.access.roles.permission_catalog import known_permissions
from molecule.node.access.roles.queries import RoleQueries
from molecule.node.access.roles.subject_rights import Subjects


def build_role_handlers(
    records: RecordStore, rights: RightsDirectory, directory: IdentityDirectory
) -> tuple[RoleQueries, RoleActions]:
    """Return the objects that handle the reads and the actions."""
    permissions, subjects = known_permissions(), Subjects(records, rights, directory)
    return (
        RoleQueries(records, rights, permissions=permissions, actor_of=subjects.actor),
        RoleActions(records, permissions=permissions, subjects=subjects),
    )
