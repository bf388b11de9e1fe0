"""The roles that every cluster has."""

from collections.abc import Mapping
from typing import Final

from molecule.access.grants import Role

BUILT_IN_ROLES: Final[Mapping[str, Role]] = {
    role.name: role for role in (Role("admin", ("*",), "Do everything."),)
}
