"""Query triggers, bulk actions and the change history (`cluster changes`)."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from molecule.cluster import lever_views
from molecule.cluster.state import ClusterState
from molecule.model.errors import InvalidInput, NotFound
from molecule.node import searches

View = Mapping[str, Any]
Read = Callable[[str, Mapping[str, str]], Awaitable[View]]


class LeverReads:
    """Reads triggers, bulk actions and the change history.

    Triggers are named `ENVIRONMENT/PROCESS`. `processes` reads the deployments.
    """

    def __init__(
        self, *, state: Callable[[], ClusterState], processes: Read, page_size_max: int
    ) -> None:
        self._state = state
        self._processes = processes
        self._page_size_max = page_size_max

    @property
    def resources(self) -> Mapping[str, Read]:
        """The readers that the gateway service can use, by resource name."""
        return {
            "triggers": self._triggers,
            "trigger": self._trigger,
            "bulks": self._bulks,
            "bulk": self._bulk,
            "bulk_items": self._items,
            "changes": self._changes,
        }

    async def _triggers(self, _name: str, query: Mapping[str, str]) -> View:
        page = await self._processes("", query)
        found = [_trigger(one) for one in page["items"] if one["has_trigger"]]
        return {"items": found, "next": None}

    async def _trigger(self, name: str, _query: Mapping[str, str]) -> View:
        environment, _, process = name.partition("/")
        for one in (await self._triggers("", {"environment": environment}))["items"]:
            if one["process"] == process:
                return dict(one)
        raise NotFound(f"no process {process} with a trigger is deployed in {environment}")

    async def _bulks(self, _name: str, _query: Mapping[str, str]) -> View:
        return {"items": lever_views.bulks(self._state()), "next": None}

    async def _bulk(self, name: str, _query: Mapping[str, str]) -> View:
        known = self._state().steering.bulks.get(name)
        if known is None:
            raise NotFound(f"bulk action {name} does not exist or is no longer retained")
        return lever_views.bulk(known)

    async def _items(self, name: str, query: Mapping[str, str]) -> View:
        await self._bulk(name, {})
        known = self._state().steering.bulks[name]
        after = searches.number(query, "cursor", default=0) if query.get("cursor") else 0
        limit = searches.page_size(query, default=100, maximum=self._page_size_max)
        page, following = lever_views.items(known, after=after, limit=limit)
        return {"items": page, "next": following}

    async def _changes(self, _name: str, query: Mapping[str, str]) -> View:
        state = self._state()
        limit = searches.page_size(query, default=100, maximum=self._page_size_max)
        index, _, number = (query.get("cursor") or "0.0").partition(".")
        if not index.isdecimal() or not number.isdecimal():
            # Ignoring an invalid cursor would return the first page forever.
            raise InvalidInput(
                "cursor must be the `next` value of the previous page", field="cursor"
            )
        found = lever_views.changes(state, wanted=query, limit=limit + 1)
        page = found[:limit]
        return {
            "items": page,
            "next": page[-1]["id"] if len(found) > limit else None,
            "complete_since_ms": lever_views.complete_since_ms(state),
        }


def _trigger(deployment: View) -> View:
    told = {
        name.removeprefix("trigger_"): value
        for name, value in deployment.items()
        if name.startswith("trigger_")
    }
    place = {name: deployment[name] for name in ("environment", "process", "version", "listener")}
    return {**place, **told}
