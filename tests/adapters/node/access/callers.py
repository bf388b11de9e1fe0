"""Callers with chosen grants, and an HTTP client for a gateway service in the same process."""

import httpx2

from molecule.access import grants
from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.access.grants import Grant, Right
from molecule.access.policy import Actor, ActorKind
from molecule.api.application import build
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.fakes.virtual_time import VirtualTime


def user(role, environment="*", process="*", *extra: Right) -> Actor:
    rights = grants.resolve([Grant("user:anna", role, environment, process)], BUILT_IN_ROLES)
    return Actor(ActorKind.USER, "anna", rights=(*rights, *extra))


class Api:
    """The REST API in front of a gateway service. Its bearer token stands for `actor`."""

    def __init__(self, gateway: GatewayFixture) -> None:
        self.service, self.actor = gateway.service, None
        self.service._guard.authenticator.validators.append(self._authenticate)
        transport = httpx2.ASGITransport(
            app=build(self, gateway.node.limits, retry_timing=VirtualTime().retry_timing())
        )
        self._http = httpx2.AsyncClient(transport=transport, base_url="https://gateway.test")

    async def request(self, actor, method, path, body=None, **headers) -> httpx2.Response:
        """Send a request as `actor`, or without credentials if it is None."""
        self.actor = actor
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        if actor is not None:
            headers["authorization"] = "Bearer caller"
        return await self._http.request(method, path, json=body, headers=headers)

    async def _authenticate(self, credentials: d.Credentials) -> Actor | None:
        return self.actor if credentials.bearer else None

    async def submit(self, request, *, timeout_s):
        return await self.service.submit(request, timeout_s)

    async def wait_for(self, request, *, timeout_s):
        return await self.service.wait_for(request, 60.0)

    async def read(self, request, *, timeout_s):
        return await self.service.read(request)

    async def act(self, request, *, timeout_s):
        return await self.service.act(request)
