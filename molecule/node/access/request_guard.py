"""Pass every read and action through authentication and authorization."""

from collections.abc import Awaitable, Callable, Iterable
from contextvars import ContextVar
from typing import Final

from molecule.access.policy import ANONYMOUS, Actor
from molecule.node.access import visibility
from molecule.node.access.api_call import ApiCall
from molecule.node.access.authentication import Authenticator
from molecule.node.access.authorizer import Authorizer
from molecule.node.operation_handlers import View
from molecule.wire.v1 import door_pb2 as d

_CALLER: Final[ContextVar[Actor]] = ContextVar("caller", default=ANONYMOUS)


def current_caller() -> Actor:
    """Return the actor whose request is being handled, for read handlers that depend on it."""
    return _CALLER.get()


class RequestGuard:
    """Runs a handler only for a caller who may make the request."""

    def __init__(self, authenticator: Authenticator, authorizer: Authorizer) -> None:
        self.authenticator, self.authorizer = authenticator, authorizer

    async def run(self, call: ApiCall, handle: Callable[[Actor], Awaitable[View]]) -> View:
        """Return the result of `handle` for the caller. Raises `Denied`."""
        actor = await self.authenticator.authenticate(call.credentials)
        await self.authorizer.authorize(actor, call)
        token = _CALLER.set(actor)
        try:
            with visibility.limited_to(actor, call.operation.permission):
                return await handle(actor)
        finally:
            _CALLER.reset(token)

    async def check_executions(
        self, credentials: d.Credentials, permission: str, executions: Iterable[str]
    ) -> Actor:
        """Return the caller, who has the permission for each execution. Raises `Denied`."""
        actor = await self.authenticator.authenticate(credentials)
        await self.authorizer.authorize_executions(actor, permission, executions)
        return actor
