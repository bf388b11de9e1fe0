"""Decide whether an actor may perform an action.

Entry points identify the actor and call this policy. They make no authorization decisions
themselves. There are no roles: the admin token may do everything.

Invariant: anything not explicitly allowed here is denied.
"""

from dataclasses import dataclass
from enum import StrEnum
from typing import Final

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
    TRIGGER = "trigger"
    NODE = "node"
    EXECUTION = "execution"
    ANONYMOUS = "anonymous"


@dataclass(frozen=True, slots=True)
class Actor:
    """The identity behind a request. `name` is unique within its kind."""

    kind: ActorKind
    name: str


ADMIN: Final = Actor(ActorKind.TOKEN, "admin")
ANONYMOUS: Final = Actor(ActorKind.ANONYMOUS, "")

_PUBLIC_ACTIONS: Final = frozenset({Action.READ_HEALTH})
_SUBMITTERS: Final = frozenset({ActorKind.TRIGGER, ActorKind.EXECUTION})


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
