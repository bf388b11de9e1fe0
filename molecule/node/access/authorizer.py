"""Decide whether an authenticated caller may make a request."""

from molecule.access import policy
from molecule.access.policy import Action, Actor, ActorKind
from molecule.model import operations
from molecule.node.access.api_call import ApiCall


class Authorizer:
    """Checks the permission that each operation declares."""

    async def authorize(self, actor: Actor, call: ApiCall) -> None:
        """Raise `Denied` unless `actor` may make the call."""
        permission = call.operation.permission
        if permission == operations.PUBLIC:
            return
        if permission == operations.SIGNED_IN and actor.kind is not ActorKind.ANONYMOUS:
            return
        if permission:
            policy.require(actor, permission)
        elif isinstance(call.operation, operations.ReadOperation):
            policy.check(actor, Action.READ)
