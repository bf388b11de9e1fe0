"""Match requests to listeners, using a short-lived cache of the node process's routes.

Invariant: a listener that was applied before a request arrived is always found, because a cache
miss triggers a read of everything committed by then.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass

import orjson

from molecule.api import hold
from molecule.api.door import DoorClient
from molecule.api.hold import Patience
from molecule.api.problems import MethodNotAllowed
from molecule.api.surface import nothing_happened
from molecule.config import Limits
from molecule.model import http_path
from molecule.model.errors import NotFound
from molecule.wire.v1.door_pb2 import ReadRequest


@dataclass(frozen=True, slots=True)
class Route:
    """The routing information of one listener, as returned by the node process."""

    environment: str
    process: str
    method: str
    path: str
    reply: str
    auth: str
    timeout_ms: int
    body_bytes_max: int
    checked: bool
    rate_per_ms: int = 0
    rate_limit: int = 0
    rate_each: int = 0


class Routes:
    """A gateway's cache of listener routes."""

    def __init__(self, door: DoorClient, limits: Limits, patience: Patience) -> None:
        self._door = door
        self._limits = limits
        self._patience = patience
        self._known: list[Route] = []
        self._asked_s: float | None = None
        """The time when the cached routes were requested."""
        self._fresh_s: float | None = None
        """The start of the last fresh read. The cache contains everything applied before
        that time.
        """
        self._one = asyncio.Lock()
        self._again = asyncio.Lock()

    async def find(self, method: str, parts: Sequence[str]) -> tuple[Route, dict[str, str]]:
        """Return the listener that matches the method and path segments, and the path parameters.

        Raises `NotFound` if no listener has the path, and `MethodNotAllowed` if only the method
        differs.
        """
        came_s = self._patience.now_s()
        kept_s = self._limits.listeners_kept_ms / 1000
        if self._asked_s is None:
            await self._learn(came_s)
        elif came_s - self._asked_s > kept_s:
            await self._look_again(came_s)
        found = self._match(method, parts)
        if found is None:
            await self._learn(came_s)
            found = self._match(method, parts)
        if found is not None:
            return found
        allowed = sorted({route.method for route, _ in self._fitting(parts)})
        if allowed:
            message = f"{method} is not allowed at this path; use {', '.join(allowed)}"
            raise MethodNotAllowed(message, allowed=", ".join(allowed))
        raise NotFound("no listener is deployed at this path")

    def forget(self) -> None:
        """Invalidate the cache, so that the next request reloads it."""
        self._asked_s = None

    def _match(self, method: str, parts: Sequence[str]) -> tuple[Route, dict[str, str]] | None:
        fitting = [found for found in self._fitting(parts) if found[0].method == method]
        return min(fitting, key=lambda found: http_path.precedence(found[0].path), default=None)

    def _fitting(self, parts: Sequence[str]) -> list[tuple[Route, dict[str, str]]]:
        if not parts:
            return []
        environment, *rest = parts
        matched = (
            (route, http_path.match(route.path, rest))
            for route in self._known
            if route.environment == environment
        )
        return [(route, found) for route, found in matched if found is not None]

    async def _learn(self, came_s: float) -> None:
        """Load all routes applied before `arrived_s`. This may wait for a leader."""
        # One read serves all waiters: a read that started after a request arrived is fresh enough.
        async with self._one:
            if self._fresh_s is not None and self._fresh_s > came_s:
                return
            asked_s = self._patience.now_s()
            self._known = await self._read(came_s, fresh=True)
            self._asked_s = self._fresh_s = asked_s

    async def _look_again(self, came_s: float) -> None:
        """Refresh the routes from this node's replica, without waiting behind `_load_fresh`."""
        async with self._again:
            if self._asked_s is not None and self._asked_s > came_s:
                return
            asked_s, fresh_s = self._patience.now_s(), self._fresh_s
            known = await self._read(came_s, fresh=False)
            if self._fresh_s == fresh_s:  # Otherwise, a fresh read finished meanwhile.
                self._known, self._asked_s = known, asked_s

    async def _read(self, came_s: float, *, fresh: bool) -> list[Route]:
        asked = ReadRequest(resource="listeners", fresh=fresh)
        # Time spent waiting for the lock counts towards the deadline.
        until_s = came_s + self._limits.door_wait_for_leader_ms / 1000
        asking = hold.ask(
            lambda left_s: self._door.read(asked, timeout_s=left_s),
            patience=self._patience,
            within_s=max(0.0, until_s - self._patience.now_s()),
        )
        reply = await nothing_happened(asking)
        return [Route(**item) for item in orjson.loads(reply.json)["items"]]
