"""Read the notification routes of all environments from their settings.

Invariant: a settings change takes effect on the next read, without a restart.
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import asdict
from typing import Any

import orjson

from molecule.cluster.state import ClusterState
from molecule.model.errors import NotFound
from molecule.model.routes import Route, of_environment

View = Mapping[str, Any]


class Routes:
    """Loads and caches notification routes.

    `settings` returns an environment's settings as bytes.
    """

    def __init__(
        self, *, state: Callable[[], ClusterState], settings: Callable[[str], Awaitable[bytes]]
    ) -> None:
        self._state = state
        self._settings = settings
        self._known: dict[str, tuple[str, tuple[Route, ...]]] = {}
        """The digest of the settings last read and the routes in them, by environment."""

    @property
    def resources(self) -> dict[str, Callable[[str, Mapping[str, str]], Awaitable[View]]]:
        """The readers that the API can use, by resource name."""
        return {"routes": self.page, "route": self.one}

    async def all(self, *, unread: list[str] | None = None) -> list[Route]:
        """Return all routes, sorted by environment.

        If `unreadable` is given, an environment whose settings cannot be read is appended to it
        instead of raising an error, and its last known routes are used.
        """
        found: list[Route] = []
        for name, environment in sorted(self._state().environments.items()):
            digest, routes = self._known.get(name, ("", ()))
            if digest != environment.digest:
                try:
                    told = orjson.loads(await self._settings(name))
                    routes = tuple(of_environment(name, told.get("routes", {})))
                    self._known[name] = environment.digest, routes
                except Exception as error:
                    # The settings are corrupt, currently unavailable, or written by a newer
                    # version.
                    if unread is None:
                        raise
                    unread.append(f"{name}: {error}")
            found += routes
        return found

    async def page(self, _name: str, query: Mapping[str, str]) -> View:
        """Return all routes for the API in a single page, since there are few."""
        wanted = query.get("environment", "")
        found = [one for one in await self.all() if wanted in ("", one.environment)]
        return {"items": [self._view(one) for one in found], "next": None}

    async def one(self, name: str, _query: Mapping[str, str]) -> View:
        """Return the route named `ENVIRONMENT/ROUTE`."""
        return self._view(await self.named(name))

    async def named(self, name: str) -> Route:
        """Return the route with this key, or raise `NotFound`."""
        found = next((one for one in await self.all() if one.key == name), None)
        if found is None:
            environment, _, route = name.partition("/")
            raise NotFound(
                f"environment {environment} has no route {route}: see `molecule route list`"
            )
        return found

    def _view(self, route: Route) -> View:
        kept = self._state().steering.notices.values()
        told = asdict(route)
        told["route"], told["from"] = told.pop("name"), told.pop("sender")
        told["quiet"] = (
            dict(zip(("from", "to", "zone"), route.quiet, strict=True)) if (route.quiet) else None
        )
        last_ms = max(
            (one.told[route.key].at_ms for one in kept if route.key in one.told), default=0
        )
        return {**told, "last_told_at_ms": last_ms}
