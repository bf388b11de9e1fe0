"""The recording target: an HTTP server outside the cluster that records every effect.

* `POST /keyed/STEP/NAME` applies each effect key once.
* `POST /plain/STEP/NAME` applies every request.
* `GET` on either path returns whether the effect was applied.
* `GET /late/STEP/NAME` responds after a long delay.
* `GET /rows/NAME` returns a list of numbered rows.

Faults can make the target slow, fail before applying an effect, or drop the response after applying
it.

Invariant: an effect is recorded before any client can observe it, and a failed call has no effect.
"""

import asyncio
import hashlib
import itertools
import random
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from aiohttp import web

from chaos.runner.socket_owners import Address
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import EffectOver, EffectSeen
from molecule.cli.local.cluster_folder import HOST

NAME = "target"
SLOW = "slow"
"""Steps with this name prefix get a delayed response, so their executions run longer."""
_SLOW_S = 0.4
SLOW_APPLY = "toilsome"
"""Steps with this name prefix take so long to apply that a check in the meantime returns "not
done".
"""
_SLOW_APPLY_S = 4.0
_LATE_S = (15.0, 20.0)
ROWS = 9


@dataclass(slots=True)
class TargetBehaviour:
    """The current behaviour of the target. Only faults change it."""

    failure_probability: float = 0.0
    """The probability that a call fails before it has an effect."""
    drop_probability: float = 0.0
    """The probability that a call has its effect and the connection closes without a response."""
    delay_s: float = 0.0
    """The delay between the effect and the response."""


ResponseHook = Callable[[web.Request], Awaitable[None]]
"""Receives a request after its effect was applied. The response waits until this returns."""


@dataclass(slots=True)
class RecordingTarget:
    """The recording target of one run."""

    recorder: HistoryRecorder
    rng: random.Random
    behaviour: TargetBehaviour = field(default_factory=TargetBehaviour)
    hits: int = 0
    """The number of calls that an injected behaviour has affected."""
    url: str = ""
    sender: Callable[[Address, Address], str] = lambda _near, _far: ""
    """Returns the node that owns the client end of a connection; empty if unknown."""
    response_hooks: list[ResponseHook] = field(default_factory=list)
    """Hooks that delay responses. Only faults change this list."""
    refusals: Counter[tuple[str, str]] = field(default_factory=Counter)
    """The number of further calls that get a permanent error, by step and name."""
    _senders: WeakKeyDictionary[asyncio.BaseTransport, str] = field(
        default_factory=WeakKeyDictionary
    )
    _arrivals: Iterator[int] = field(default_factory=lambda: itertools.count(1))
    _keys: set[str] = field(default_factory=set)
    _applied: set[str] = field(default_factory=set)
    _runner: web.AppRunner | None = None

    async def start(self) -> None:
        """Listen on a free port and set `url`."""
        app = web.Application()
        for kind in ("keyed", "plain"):
            app.router.add_post(f"/{kind}/{{step}}/{{name}}", self._handle_effect)
            app.router.add_get(f"/{kind}/{{step}}/{{name}}", self._handle_query)
        app.router.add_get("/late/{step}/{name}", self._handle_late)
        app.router.add_get("/rows/{name}", self._handle_rows)
        self._runner = web.AppRunner(app, handler_cancellation=False, shutdown_timeout=1)
        await self._runner.setup()
        await web.TCPSite(self._runner, HOST, 0).start()
        self.url = f"http://{HOST}:{self._runner.addresses[0][1]}"

    async def stop(self) -> None:
        """Stop the server."""
        if self._runner is not None:
            await self._runner.cleanup()

    async def _handle_effect(self, request: web.Request) -> web.StreamResponse:
        body = await request.read()
        behaviour = self.behaviour
        if self.rng.random() < behaviour.failure_probability:
            self.hits += 1
            headers = {"Retry-After": "0"}  # tells the caller that the request had no effect
            return web.json_response({"why": "injected failure"}, status=503, headers=headers)
        call = request.match_info["step"], request.match_info["name"]
        if self.refusals[call]:
            self.refusals[call] -= 1
            return web.json_response({"why": "refused"}, status=422)
        key = request.headers.get("Idempotency-Key", "")
        is_new = request.path.startswith("/plain/") or key not in self._keys
        self._keys.add(key)
        self.recorder.add(
            EffectSeen,
            target=NAME,
            effect_key=key,
            origin=key.split("/")[0],
            step=request.match_info["step"],
            digest=hashlib.sha256(body).hexdigest(),
            about=request.match_info["name"],
            applied=is_new,
            node=self._node(request.transport),
            arrival=(arrival := next(self._arrivals)),
        )
        if request.match_info["step"].startswith(SLOW_APPLY):
            await asyncio.sleep(_SLOW_APPLY_S)
        self._applied.add(request.path)
        if request.match_info["step"].startswith(SLOW):
            await asyncio.sleep(_SLOW_S)
        if behaviour.delay_s:
            self.hits += 1
            await asyncio.sleep(behaviour.delay_s)
        self.recorder.add(EffectOver, arrival=arrival)
        for hook in tuple(self.response_hooks):
            await hook(request)
        if self.rng.random() < behaviour.drop_probability:
            self.hits += 1
            if request.transport is not None:
                request.transport.abort()
        return web.json_response({"done": True}, status=201)

    def _node(self, transport: asyncio.BaseTransport | None) -> str:
        """Return the sending node, looked up once per connection while it is likely alive."""
        if transport is None:
            return ""
        if transport not in self._senders:
            ends = (transport.get_extra_info(end) for end in ("peername", "sockname"))
            self._senders[transport] = self.sender(*ends)
        return self._senders[transport]

    async def _handle_late(self, request: web.Request) -> web.Response:
        await asyncio.sleep(self.rng.uniform(*_LATE_S))
        return web.json_response({"seen": request.match_info["name"]})

    async def _handle_rows(self, request: web.Request) -> web.Response:
        name = request.match_info["name"]
        return web.json_response({"rows": [{"name": name, "n": n} for n in range(ROWS)]})

    async def _handle_query(self, request: web.Request) -> web.Response:
        is_applied = request.path in self._applied
        return web.json_response({"known": is_applied}, status=200 if is_applied else 404)
