"""Answer a search for the records with a business key."""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Final

from molecule.data.record_journal.journal import key_digest
from molecule.model.errors import InvalidInput
from molecule.model.operations.executions import TRACE_RECORDS
from molecule.model.responses.data_movement.records import RecordJourney, RecordTrace
from molecule.model.runtime.versions.version_traits import TRACKS
from molecule.node.access import visibility
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.executions.lookup import readable_processes
from molecule.node.queries.executions.search import Search, parse_search
from molecule.node.queries.records.journal_matches import EXECUTIONS_MAX
from molecule.node.queries.records.tracer import Tracer, TraceSources

_DEFAULT_LIMIT: Final = "20"
_LIMIT_MAX: Final = 200


class RecordSearch:
    """Searches this cluster. On a hub, the gateway adds the results of the sites."""

    def __init__(self, sources: TraceSources, *, is_hub: bool, page_size_max: int) -> None:
        self._sources, self._is_hub = sources, is_hub
        self._limit_max = min(page_size_max, _LIMIT_MAX)

    @handles_read(TRACE_RECORDS)
    async def _trace(self, _name: str, query: Mapping[str, str]) -> View:
        search = parse_search({"limit": _DEFAULT_LIMIT, **query}, page_size_max=self._limit_max)
        if len(search.track) > 1:
            raise InvalidInput("a trace takes one key, such as track.order=4711", field="track")
        state = self._sources.state()
        scopes = (visibility.deployments(state), readable_processes(state))
        if limited := [scope for scope in scopes if scope is not None]:
            search = replace(search, within=limited[0].intersection(*limited))
        items, is_truncated = await self._journeys(search) if search.track else ([], False)
        trace: RecordTrace = {
            "items": items[: search.limit],
            "truncated": is_truncated or len(items) > search.limit,
            "tracked_keys": self._tracked_keys(search),
            "sites_not_searched": [],
        }
        if self._is_hub and search.track:
            trace["sites_searched"] = []
        return dict(trace)

    async def _journeys(self, search: Search) -> tuple[list[RecordJourney], bool]:
        """Return the journeys, newest first, and whether some executions were left out."""
        sources, digest = self._sources, key_digest(*search.track[0])
        tracer = Tracer(sources, digest, search.within, search.limit + 1)
        # An execution that has not started has only the keys with which it was accepted.
        accepted = await sources.executions.search(replace(search, limit=self._limit_max))
        matches = await tracer.holders()
        # A redrive of an earlier release has the keys of its execution's first document.
        stamped = {one["origin"]: one for one in accepted["items"] if not one.get("begins_at")}
        members = {origin: name for name, origin in matches}
        items = await tracer.set_aside(partial(_is_in_scope, search))
        journeys = {"": items}
        for origin in sorted({*members, *stamped}, reverse=True):
            execution = stamped.get(origin) or await tracer.execution(members[origin])
            if execution and _is_in_scope(search, execution["environment"], execution["process"]):
                journeys[origin] = await tracer.by_key(origin)
                if not journeys[origin] and origin in stamped:
                    journeys[origin] = [await tracer.by_state(execution, is_alone=False)]
                first = (own for name, own in journeys.items() if name not in tracer.continuations)
                if len(items := [one for own in first for one in own]) > search.limit:
                    break
        has_more = len(accepted["items"]) == self._limit_max and bool(accepted["next"])
        return items, has_more or len(matches) == EXECUTIONS_MAX

    def _tracked_keys(self, search: Search) -> list[str]:
        state = self._sources.state()
        traits = {
            trait
            for name, deployment in state.deployments.items()
            if _is_in_scope(search, *name)
            and (version := state.versions.get((deployment.process, deployment.version)))
            for trait in version.traits
        }
        return sorted(trait.removeprefix(TRACKS) for trait in traits if trait.startswith(TRACKS))


def _is_in_scope(search: Search, environment: str, process: str) -> bool:
    return (
        search.environment in ("", environment)
        and search.process in ("", process)
        and (search.within is None or f"{environment}/{process}" in search.within)
    )
