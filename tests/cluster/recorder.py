"""An HTTP target that records every call and can delay its responses.

It ignores idempotency keys. `hold` blocks calls either before their effect or between the effect
and the response, the two points where a crash has different consequences. A caller that disconnects
while blocked before the effect causes no effect.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from aiohttp import web

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import HOST
from tests.ports import free_port


@dataclass
class Hold:
    """Blocks calls whose name starts with `prefix` until it is released."""

    prefix: str
    after_effect: bool
    waiting: list[str] = field(default_factory=list)
    ports: list[int] = field(default_factory=list)
    """The source port of each blocked call."""
    released: asyncio.Event = field(default_factory=asyncio.Event)

    async def reached(self, count: int = 1, *, within_s: float = 120.0) -> None:
        """Wait until `count` calls with different names are blocked."""

        async def look() -> bool | None:
            return True if len(set(self.waiting)) >= count else None

        await poll_until(
            look, what=f"{count} calls of {self.prefix} at the target", within_s=within_s
        )


@dataclass
class Slow:
    """A call that takes effect after a delay, even if its caller has disconnected."""

    seconds: float
    came: asyncio.Event = field(default_factory=asyncio.Event)
    done: asyncio.Event = field(default_factory=asyncio.Event)


class Recorder:
    """The target: `POST /told/NAME` has an effect, `GET` checks it, and `/read/NAME` only reads."""

    def __init__(self) -> None:
        self.effects: list[tuple[str, str]] = []
        """The name and effect key of every effect, in order."""
        self.effect_times: list[float] = []
        """The monotonic time of each effect, in seconds."""
        self.reads: Counter[str] = Counter()
        self.questions: Counter[str] = Counter()
        self.url = ""
        self._port = 0
        self._holds: list[Hold] = []
        self._slow: dict[str, Slow] = {}
        self._runner: web.AppRunner | None = None
        self._transports: set[asyncio.WriteTransport] = set()

    async def start(self, *, port: int = 0) -> None:
        """Listen on `port`, or on a free port, and set `url`."""
        # Choose a port that is not given to another process while the target is down.
        port = port or free_port()
        app = web.Application()
        app.add_routes(
            [
                web.post("/told/{name}", self._handle_effect),
                web.get("/told/{name}", self._handle_check),
                web.get("/read/{name}", self._read),
            ]
        )
        self._runner = web.AppRunner(app, handler_cancellation=True, shutdown_timeout=1)
        await self._runner.setup()
        self._remember_connections()
        site = web.TCPSite(self._runner, HOST, port, reuse_address=True)
        await site.start()
        self._port = self._runner.addresses[0][1]
        self.url = f"http://{HOST}:{self._port}"

    async def go_away(self) -> None:
        """Refuse every connection, until `come_back`."""
        assert self._runner is not None
        await self._runner.cleanup()
        self._runner = None

    async def come_back(self) -> None:
        """Listen on the same port again."""
        await self.start(port=self._port)

    async def stop(self) -> None:
        """Release all blocked calls and stop listening."""
        for hold in self._holds:
            hold.released.set()
        if self._runner is None:
            return
        for site in list(self._runner.sites):
            await site.stop()
        # The server registers a new connection only after a few event loop iterations, and a closed
        # connection releases its socket one iteration later.
        await _turns()
        await self._runner.cleanup()
        for transport in self._transports:
            transport.abort()
        await _turns()

    def _remember_connections(self) -> None:
        """Track all connections, because a killed caller leaves one that would never be closed."""
        server = self._runner.server if self._runner is not None else None
        assert server is not None
        made = server.connection_made

        def connection_made(handler: Any, transport: asyncio.Transport) -> None:
            self._transports.add(transport)
            made(handler, transport)

        server.connection_made = connection_made  # type: ignore[method-assign]

    @contextmanager
    def hold(self, prefix: str, *, after_effect: bool = False) -> Iterator[Hold]:
        """Block matching calls until the context exits or the hold is released."""
        hold = Hold(prefix, after_effect)
        self._holds.append(hold)
        try:
            yield hold
        finally:
            hold.released.set()
            self._holds.remove(hold)

    def slow(self, name: str, *, seconds: float) -> Slow:
        """Delay the first effect with this name."""
        self._slow[name] = Slow(seconds)
        return self._slow[name]

    def count(self, name: str) -> int:
        """Return how often the effect with this name happened."""
        return sum(recorded == name for recorded, _ in self.effects)

    def counts(self, prefix: str) -> dict[str, int]:
        """Return the effect counts of all names that start with `prefix`."""
        return dict(
            Counter(recorded for recorded, _ in self.effects if recorded.startswith(prefix))
        )

    async def _handle_effect(self, request: web.Request) -> web.Response:
        name = request.match_info["name"]
        await self._wait(request, after_effect=False)
        key = request.headers.get("Idempotency-Key", "")
        slow = self._slow.pop(name, None)
        if slow is None:
            self._note(name, key)
        else:
            # Use a timer, because this handler is cancelled when its caller disconnects.
            asyncio.get_running_loop().call_later(slow.seconds, self._note, name, key, slow.done)
            slow.came.set()
            await slow.done.wait()
        await self._wait(request, after_effect=True)
        return web.json_response({"noted": name}, status=201)

    def _note(self, name: str, key: str, done: asyncio.Event | None = None) -> None:
        self.effects.append((name, key))
        self.effect_times.append(time.monotonic())
        if done is not None:
            done.set()

    async def _handle_check(self, request: web.Request) -> web.Response:
        name = request.match_info["name"]
        self.questions[name] += 1
        known = self.count(name) > 0
        return web.json_response({"known": known}, status=200 if known else 404)

    async def _read(self, request: web.Request) -> web.Response:
        name = request.match_info["name"]
        await self._wait(request, after_effect=False)
        self.reads[name] += 1
        return web.json_response({"name": name})

    async def _wait(self, request: web.Request, *, after_effect: bool) -> None:
        name = request.match_info["name"]
        for hold in list(self._holds):
            if hold.after_effect is after_effect and name.startswith(hold.prefix):
                hold.waiting.append(name)
                assert request.transport is not None
                hold.ports.append(request.transport.get_extra_info("peername")[1])
                await hold.released.wait()


async def _turns(count: int = 5) -> None:
    """Let the event loop run its pending callbacks."""
    for _ in range(count):
        await asyncio.sleep(0)
