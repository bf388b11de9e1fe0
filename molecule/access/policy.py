"""Decide whether an actor may perform an action.

Entry points identify the actor and call this policy. They make no authorization decisions
themselves. There are no roles: the admin token may do everything.

Invariant: anything not explicitly allowed here is denied.
"""

from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final

from molecule.access.grants import CLUSTER, Resource, Right
from molecule.model.errors import Denied, Forbidden, Unauthenticated


class Action(StrEnum):
    """An operation that an actor can request from the cluster."""

    SUBMIT = "execution.submit"
    CANCEL = "execution.cancel"
    RESOLVE = "execution.resolve"
    RELEASE = "execution.release"
    FAIL = "execution.fail"
    SIGNAL = "execution.signal"
    DECIDE = "approval.decide"
    APPLY = "process.apply"
    DRAIN = "node.drain"
    PAUSE = "process.pause"
    STEER = "connection.steer"
    STEER_TRIGGER = "trigger.steer"
    STEER_QUEUE = "queue.steer"
    MAINTAIN = "cluster.maintain"
    SETTLE = "deadletter.settle"
    EDIT_TABLE = "table.edit"
    SET_CREDENTIAL = "credential.set"
    PURGE = "retention.purge"
    HANDLE_ALERT = "alert.handle"
    BACKUP = "cluster.backup"
    MEMBERS = "cluster.members"
    READ = "read"
    READ_HEALTH = "health.read"


class ActorKind(StrEnum):
    """The source of an actor's identity."""

    TOKEN = "token"  # noqa: S105
    USER = "user"
    CERTIFICATE = "certificate"
    TRIGGER = "trigger"
    NODE = "node"
    EXECUTION = "execution"
    ANONYMOUS = "anonymous"


@dataclass(frozen=True, slots=True)
class Actor:
    """The identity behind a request. `name` is unique within its kind."""

    kind: ActorKind
    name: str
    groups: tuple[str, ...] = field(default=(), compare=False)
    rights: tuple[Right, ...] = field(default=(), compare=False)
    owner: "Actor | None" = field(default=None, compare=False)
    """The user who created this API token. The token may do only what that user may do too."""

    @property
    def subject(self) -> str:
        """The actor as grants and histories name it, such as `user:anna`."""
        return f"{self.kind.value}:{self.name}"

    @property
    def person(self) -> str:
        """The subject of the user behind this actor, for rules that need two different people."""
        return (self.owner or self).subject


ADMIN: Final = Actor(ActorKind.TOKEN, "admin", rights=(Right(("*",)),))
ANONYMOUS: Final = Actor(ActorKind.ANONYMOUS, "")

_PUBLIC_ACTIONS: Final = frozenset({Action.READ_HEALTH})
_SUBMITTERS: Final = frozenset({ActorKind.TRIGGER, ActorKind.EXECUTION})


def allows(actor: Actor, permission: str, resource: Resource = CLUSTER) -> bool:
    """Return whether `actor` has the permission for all of `resource`."""
    return any(
        right.covers(resource) and right.includes(permission) for right in actor.rights
    ) and (actor.owner is None or allows(actor.owner, permission, resource))


def require(actor: Actor, permission: str, resource: Resource = CLUSTER) -> None:
    """Raise `Denied`, naming the permission, unless `actor` has it for all of `resource`."""
    if allows(actor, permission, resource):
        return
    if actor.kind is ActorKind.ANONYMOUS:
        raise Unauthenticated(
            f"{permission} requires an API token: send it as 'Authorization: Bearer …'"
        )
    where = f"in environment {resource.environment}" if resource.environment else "on the cluster"
    if resource.process:
        where = f"for process {resource.process} {where}"
    raise Forbidden(
        f"{actor.kind.value} {actor.name} does not have the permission {permission} {where}",
        permission=permission,
    )


def check(actor: Actor, action: Action) -> None:
    """Raise `Denied` if `actor` may not perform `action`."""
    error = denial(actor, action)
    if error is not None:
        raise error


def denial(actor: Actor, action: Action) -> Denied | None:
    """Return the error to report if `actor` may not perform `action`, otherwise None."""
    if action in _PUBLIC_ACTIONS or actor == ADMIN:
        return None
    if actor.kind in _SUBMITTERS and action is Action.SUBMIT:
        return None
    if actor.kind is ActorKind.ANONYMOUS:
        return Unauthenticated(
            f"{action.value} requires an API token: send it as 'Authorization: Bearer …'"
        )
    return Forbidden(f"{actor.kind.value} {actor.name} does not have the permission {action.value}")
