"""Serve the recording target: a mock bank that the built-in process pays over HTTP.

Invariant: the target applies every request and never deduplicates, so each repeat is counted. A
payment is in the history before its sender or a `verify` step can learn of it.
"""

import asyncio
import contextlib
import secrets
import socket
from collections.abc import AsyncIterator
from typing import Final

from aiohttp import web

from molecule.chaos.history.external_records import EffectQueried
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import EffectSeen

_RESPONSE_DELAY_S: Final = 0.2
"""The delay between a payment and its response, in which a fault leaves the payment in doubt."""


class RecordingTarget:
    """Listens from its creation until it is closed, and responds while it is `serving`.

    Raises `OSError` if this machine cannot listen on the address.
    """

    def __init__(self, host: str, port: int = 0) -> None:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        self._listener = socket.create_server((host, port), family=family)
        port = self._listener.getsockname()[1]
        self.address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        # Requests of scanners and of earlier runs then cannot count as payments.
        self._prefix = f"/{secrets.token_hex(8)}"
        self.url = f"http://{self.address}{self._prefix}"
        self._paid: set[tuple[str, str]] = set()

    def close(self) -> None:
        """Stop listening."""
        self._listener.close()

    @contextlib.asynccontextmanager
    async def serving(self, recorder: HistoryRecorder) -> AsyncIterator[None]:
        """Record each payment, and each question about one, in the history."""

        async def pay(request: web.Request) -> web.Response:
            step, about = request.match_info["step"], request.match_info["about"]
            key = request.headers.get("Idempotency-Key", "")
            recorder.add(
                EffectSeen,
                target=self.address,
                effect_key=key,
                origin=key.split("/")[0],
                step=step,
                digest="",
                applied=True,
                about=about,
            )
            self._paid.add((step, about))
            await asyncio.sleep(_RESPONSE_DELAY_S)
            return web.json_response({})

        async def look_up(request: web.Request) -> web.Response:
            step, about = request.match_info["step"], request.match_info["about"]
            found = (step, about) in self._paid
            recorder.add(EffectQueried, step=step, about=about, found=found)
            return web.json_response({}, status=200 if found else 404)

        async def greet(_request: web.Request) -> web.Response:
            return web.json_response({})

        app = web.Application()
        app.router.add_post(f"{self._prefix}/{{step}}/{{about}}", pay)
        app.router.add_get(f"{self._prefix}/{{step}}/{{about}}", look_up)
        for path in (self._prefix, f"{self._prefix}/"):
            app.router.add_get(path, greet)
        runner = web.AppRunner(app, access_log=None, shutdown_timeout=1)
        await runner.setup()
        try:
            await web.SockSite(runner, self._listener.dup()).start()
            yield
        finally:
            await runner.cleanup()
