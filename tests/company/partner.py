"""The HTTP API that receives results and payments. Each environment has its own bearer token."""

import asyncio
import contextlib
import itertools
import secrets
import time
from collections.abc import AsyncIterator
from typing import Final

from aiohttp import web

from tests.company.checker import Checker
from tests.company.processes import EXECUTION_HEADER

_PAYMENT_S: Final = 0.5
"""The delay between a payment and its response, in which a kill leaves the payment in doubt."""


class Partner:
    def __init__(self, checker: Checker) -> None:
        self.url = ""
        self.verifications = 0
        """How often the cluster asked about a payment that was in doubt."""
        self.payment_received = asyncio.Event()
        self._checker = checker
        self._tokens: dict[str, list[str]] = {}
        self._paid: set[str] = set()
        self._payment_numbers = itertools.count(1)

    def issue_token(self, environment: str) -> str:
        self._tokens.setdefault(environment, []).append(token := secrets.token_hex(16))
        return token

    def revoke_older_tokens(self, environment: str) -> None:
        del self._tokens[environment][:-1]

    @contextlib.asynccontextmanager
    async def listening(self) -> AsyncIterator[None]:
        runner = web.ServerRunner(web.Server(self._respond, access_log=None), shutdown_timeout=1)
        await runner.setup()
        try:
            await web.TCPSite(runner, "127.0.0.1", 0).start()
            self.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
            yield
        finally:
            await runner.cleanup()

    async def _respond(self, request: web.BaseRequest) -> web.Response:
        token = request.headers.get("authorization", "").removeprefix("Bearer ")
        environment = next((name for name, valid in self._tokens.items() if token in valid), None)
        if not request.path.startswith(("/results/", "/payments/")):
            return web.json_response({})  # A connection test.
        if environment is None:
            self._checker.add_violation(f"credential: {request.path} had no valid token")
            return web.json_response({}, status=401)
        if request.method == "GET":
            self.verifications += 1
            return web.json_response({}, status=200 if request.path in self._paid else 404)
        try:
            result = await request.json()
        except ConnectionError:
            return web.json_response({}, status=400)
        if request.method == "PUT":
            delivery = f"execution {request.headers[EXECUTION_HEADER]}"
            self._checker.arrived(environment, result, delivery, now_s=time.time())
        else:
            self._paid.add(request.path)
            delivery = f"payment {next(self._payment_numbers)}"
            self._checker.arrived(environment, result, delivery, now_s=time.time())
            self.payment_received.set()
            await asyncio.sleep(_PAYMENT_S)
        return web.json_response({})
