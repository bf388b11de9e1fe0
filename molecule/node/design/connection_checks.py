"""Test a connection that is not deployed yet, and finish its OAuth2 authorization.

Invariant: a refresh token goes from the worker into a credential, and never into a response.
"""

from molecule.model.design_tasks import Task
from molecule.model.operations.connections import (
    AUTHORIZE_CREDENTIAL,
    CHECK_CONNECTION,
    AuthorizationArguments,
)
from molecule.model.operations.declaration.base import NoArguments
from molecule.node.actions.resources.credentials import CredentialActions, parse_name
from molecule.node.design.live_tasks import LiveTasks
from molecule.node.operation_handlers import ActionCall, View, handles_action


class ConnectionChecks:
    """Uses a connection for a caller who could deploy its settings now."""

    def __init__(self, live: LiveTasks, credentials: CredentialActions) -> None:
        self._live, self._credentials = live, credentials

    @handles_action(CHECK_CONNECTION)
    async def _check(self, call: ActionCall[NoArguments]) -> View:
        environment, _, connection = call.name.partition("/")
        return await self._live.run_on_connection(
            call.actor,
            Task.CHECK_CONNECTION,
            environment=environment,
            connection=connection,
            files=call.files,
            options={},
        )

    @handles_action(AUTHORIZE_CREDENTIAL)
    async def _authorize(self, call: ActionCall[AuthorizationArguments]) -> View:
        name = parse_name(call.name)
        redeemed = await self._live.run_on_connection(
            call.actor,
            Task.REDEEM_CODE,
            environment=name.environment,
            connection=call.arguments["connection"],
            files=call.files,
            options=call.arguments,
        )
        return await self._credentials.store(
            call.actor, name, {"value": redeemed["refresh_token"]}, within_s=call.within_s
        )
