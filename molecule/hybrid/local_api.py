"""Call this node's own API for a caller that the hub has authenticated.

The requests take the same path as those from the gateway, so they are authorized, audited and
redacted in the same way.
"""

import contextlib
import secrets
from collections.abc import Iterator, Mapping
from typing import Any, Protocol

from molecule.access.policy import Actor
from molecule.model.codec import lossless_json
from molecule.model.operations.declaration.base import ActionOperation, ArgumentsT, ReadOperation
from molecule.wire.v1 import door_pb2 as d


class ApiService(Protocol):
    """The methods of `GatewayService`."""

    async def read(self, request: d.ReadRequest) -> d.ReadReply:
        """Return a resource as JSON."""
        ...

    async def act(self, request: d.ActRequest) -> d.ReadReply:
        """Carry out an action."""
        ...

    async def wait_for(self, request: d.AwaitRequest, left_s: float) -> d.AwaitReply:
        """Wait for executions to finish."""
        ...

    async def submit(self, request: d.SubmitRequest, left_s: float) -> d.SubmitReply:
        """Accept submissions."""
        ...


class LocalApi:
    """A client of the gateway service in this process."""

    service: ApiService
    """Set after construction, because the service is built from handlers that need this object."""

    def __init__(self) -> None:
        self._callers: dict[str, Actor] = {}

    async def authenticate(self, credentials: d.Credentials) -> Actor | None:
        """Return the actor of credentials from `acting_as`, or None for any others."""
        return self._callers.get(credentials.bearer)

    @contextlib.contextmanager
    def acting_as(self, actor: Actor, reason: str = "") -> Iterator[d.Credentials]:
        """Yield credentials that authenticate as `actor`, on this node and within the block."""
        bearer = f"local-{secrets.token_hex(32)}"
        self._callers[bearer] = actor
        try:
            yield d.Credentials(bearer=bearer, reason=reason)
        finally:
            del self._callers[bearer]

    async def read(
        self,
        actor: Actor,
        operation: ReadOperation,
        name: str = "",
        query: Mapping[str, str] | None = None,
    ) -> Any:
        """Return a resource as `actor` may see it."""
        with self.acting_as(actor) as credentials:
            request = d.ReadRequest(
                credentials=credentials, resource=operation.name, id=name, query=query
            )
            return lossless_json.loads_stored((await self.service.read(request)).json)

    async def act(
        self,
        actor: Actor,
        operation: ActionOperation[ArgumentsT],
        name: str,
        arguments: ArgumentsT,
        *,
        files: Mapping[str, bytes] | None = None,
        reason: str = "",
    ) -> Any:
        """Carry out an action as `actor`, and return its result."""
        with self.acting_as(actor, reason) as credentials:
            request = d.ActRequest(
                credentials=credentials,
                action=operation.name,
                id=name,
                json=lossless_json.dumps(arguments),
                files=files,
            )
            return lossless_json.loads_stored((await self.service.act(request)).json)
