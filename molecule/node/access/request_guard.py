"""Pass every read and action through authentication and authorization."""

from collections.abc import Awaitable, Callable, Iterable
from contextvars import ContextVar
from typing import Final

from molecule.access.policy import ANONYMOUS, Actor
from molecule.model.errors import MoleculeError
from molecule.node.access import visibility
from molecule.node.access.api_call import ApiCall
from molecule.node.access.authentication import Authenticator
from molecule.node.access.authorizer import Authorizer
from molecule.node.access.payloads.payload_guard import PayloadGuard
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
        self.payloads = PayloadGuard(authorizer.locator)

    async def run(self, call: ApiCall, handle: Callable[[Actor], Awaitable[View]]) -> View:
        """Return the result of `handle` for the caller. Raises `Denied`."""
        actor = await self.authenticator.authenticate(call.credentials)
        await self.authorizer.authorize(actor, call)
        self.payloads.check_request(actor, call)
        token = _CALLER.set(actor)
        try:
            with visibility.limited_to(actor, call.operation.permission):
                view = await handle(actor)
        except MoleculeError as error:
            await self.payloads.filter_error(actor, call, error)
            raise
        finally:
            _CALLER.reset(token)
        return await self.payloads.filter_view(actor, call, view)

    async def filter_submission(self, request: d.SubmitRequest, reply: d.SubmitReply) -> None:
        """Remove from `reply` the payloads that the submitter may not read.

        A listener's response is exempt, because the process defines it for its callers.
        """
        if request.listener or not any(
            result.result or result.error or result.refused_code for result in reply.results
        ):
            return
        try:
            actor = await self.authenticator.authenticate(request.credentials)
        except MoleculeError:
            actor = ANONYMOUS  # The submission was accepted, so the reply must not be an error.
        await self.payloads.filter_submission(actor, request, reply.results)

    async def check_executions(
        self, credentials: d.Credentials, permission: str, executions: Iterable[str]
    ) -> Actor:
        """Return the caller, who has the permission for each execution. Raises `Denied`."""
        actor = await self.authenticator.authenticate(credentials)
        await self.authorizer.authorize_executions(actor, permission, executions)
        return actor
