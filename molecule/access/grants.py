"""Roles, grants, and the rights that they give."""

from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import Any, Final

ANY: Final = "*"


@dataclass(frozen=True, slots=True)
class Resource:
    """The target of a request. An empty environment means the whole cluster.

    An empty process means the whole environment, or something in it that belongs to no process.
    """

    environment: str = ""
    process: str = ""


CLUSTER: Final = Resource()


@dataclass(frozen=True, slots=True)
class Role:
    """A named set of permissions. Each may be a pattern, such as `execution.*`."""

    name: str
    permissions: tuple[str, ...]
    description: str = ""


@dataclass(frozen=True, slots=True)
class Grant:
    """A role that a subject holds for the processes of an environment that match a pattern."""

    subject: str
    """`user:NAME`, `group:NAME`, `token:NAME` or `certificate:NAME`."""
    role: str
    environment: str = ANY
    process: str = ANY
    site: str = ""
    """A site's name, or `KEY=VALUE` labels separated by commas. Empty: the hub and all sites."""

    @property
    def role_and_scope(self) -> str:
        """The grant without its subject, such as `operator (environment prod)`."""
        scope = {"environment": self.environment, "process": self.process, "site": self.site}
        limits = [f"{kind} {value}" for kind, value in scope.items() if value not in (ANY, "")]
        return f"{self.role} ({', '.join(limits)})" if limits else self.role


@dataclass(frozen=True, slots=True)
class Right:
    """A grant whose role has been resolved to its permissions."""

    permissions: tuple[str, ...]
    environment: str = ANY
    process: str = ANY
    site: str = ""
    """Invariant: a right with a site gives nothing until `policy.at_site` has resolved it."""

    def includes(self, permission: str) -> bool:
        """Return whether the right gives this permission for any resource."""
        return not self.site and _includes(self.permissions, permission)

    def covers(self, resource: Resource) -> bool:
        """Return whether all of `resource` is within the right's environment and processes."""
        return _covers(self.environment, resource.environment) and _covers(
            self.process, resource.process
        )

    def overlaps(self, environment: str) -> bool:
        """Return whether the right applies to at least a part of the environment."""
        return _covers(self.environment, environment)


def resolve(grants: Iterable[Grant], roles: Mapping[str, Role]) -> tuple[Right, ...]:
    """Return the rights that the grants give. A grant of an unknown role gives nothing."""
    return tuple(
        Right(roles[grant.role].permissions, grant.environment, grant.process, grant.site)
        for grant in grants
        if grant.role in roles
    )


def selects(selector: str, site: str, labels: Mapping[str, str]) -> bool:
    """Return whether a grant's `site` is this site's name, or lists only labels that it has."""
    return selector == site or set(selector.split(",")) <= set(map("=".join, labels.items()))


def view_of(held: Grant | Right) -> dict[str, Any]:
    """Return the fields of a grant or a right, with `site` only if it is set."""
    return {name: value for name, value in asdict(held).items() if value or name != "site"}


def role_view_of(grant: Grant) -> dict[str, Any]:
    """Return a grant's role and scope, without its subject."""
    return {name: value for name, value in view_of(grant).items() if name != "subject"}


@lru_cache(maxsize=4096)
def _includes(patterns: tuple[str, ...], permission: str) -> bool:
    return any(fnmatchcase(permission, pattern) for pattern in patterns)


def _covers(pattern: str, name: str) -> bool:
    return pattern == ANY or (bool(name) and fnmatchcase(name, pattern))
