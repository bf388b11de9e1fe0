"""An HTTP target with three routes.

`/echo/STEP` returns the request's body with the step's name added, `/held/NAME` blocks until
released, and `/doubt/KEY` drops the connection. Arrival times use the same monotonic clock as the
injected faults.
"""

import asyncio
import time
from collections import defaultdict

from aiohttp import web

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import HOST


class Target:
    """The HTTP target, which runs inside the benchmark process."""

    def __init__(self) -> None:
        self.url = ""
        self.arrived: dict[str, list[float]] = defaultdict(list)
        """The arrival times of the calls, by name."""
        self._released: dict[str, asyncio.Event] = defaultdict(asyncio.Event)
        self._runner: web.AppRunner | None = None

    async def start(self) -> None:
        """Listen on a free port and set `url`."""
        app = web.Application()
        app.router.add_put("/echo/{step}", self._echo)
        app.router.add_post("/echo/{step}", self._echo)
        app.router.add_route("*", "/held/{name}", self._held)
        app.router.add_post("/doubt/{key}", self._doubt)
        self._runner = web.AppRunner(
            app, handler_cancellation=True, shutdown_timeout=1, access_log=None
        )
        await self._runner.setup()
        await web.TCPSite(self._runner, HOST, 0).start()
        self.url = f"http://{HOST}:{self._runner.addresses[0][1]}"

    async def stop(self) -> None:
        """Release all blocked calls and stop listening."""
        for released in self._released.values():
            released.set()
        if self._runner is not None:
            await self._runner.cleanup()

    def hold(self, name: str) -> None:
        """Block future calls with this name again."""
        self._released[name].clear()

    def release(self, name: str) -> None:
        """Let current and future calls with this name return."""
        self._released[name].set()

    async def calls(self, names: list[str], count: int, *, within_s: float) -> float:
        """Wait until each name has been called `count` times, and return the last arrival time."""

        async def look() -> bool | None:
            return True if all(len(self.arrived[name]) >= count for name in names) else None

        what = f"{count} calls for each of {len(names)} names"
        await poll_until(look, what=what, within_s=within_s, pause_s=0.005)
        return max(self.arrived[name][count - 1] for name in names)

    async def _echo(self, request: web.Request) -> web.Response:
        return web.json_response({**await request.json(), "step": request.match_info["step"]})

    async def _held(self, request: web.Request) -> web.Response:
        name = request.match_info["name"]
        self.arrived[name].append(time.monotonic())
        await self._released[name].wait()
        return web.json_response({})

    async def _doubt(self, request: web.Request) -> web.Response:
        self.arrived[request.match_info["key"]].append(time.monotonic())
        # Dropping the connection leaves the effect in doubt.
        if request.transport is not None:
            request.transport.abort()
        return web.Response()
