"""Query active and finished executions and their timelines."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any, Final

import orjson

from molecule.cluster.lifecycle import execution_json
from molecule.cluster.rules.data import retention
from molecule.cluster.rules.executions import stored_keys
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records import retention_policy
from molecule.cluster.views import volatile_execution_views
from molecule.model.errors import InvalidInput, NotFound, Purged
from molecule.model.naming import execution_ids, part_ids
from molecule.model.naming.ids import ExecutionId, IdempotencyKey
from molecule.model.operations.executions import GET_EXECUTION, GET_TIMELINE, LIST_EXECUTIONS
from molecule.model.runtime import document_samples
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.failures import error_details
from molecule.model.runtime.retention_classes import RetentionClass, document_class
from molecule.node.access import visibility
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.request_guard import current_caller
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries import why_and_failover_reports
from molecule.node.queries.executions import search as execution_search
from molecule.node.queries.executions.retries import RetryIndex
from molecule.node.queries.executions.sorted_search import finished_view, sorted_page
from molecule.node.queries.records import journal_matches
from molecule.node.submission import listener_requests
from molecule.storage.row_types import TextSearch
from molecule.storage.state_store import StateStore

_OVERFLOW_DIGITS: Final = 19
"""A cursor number with this many digits may overflow the store's integers."""


class ExecutionQueries:
    """Reads active executions from the replica and finished executions from the store."""

    def __init__(
        self, *, state: Callable[[], ClusterState], store: StateStore, page_size_max: int
    ) -> None:
        self._state, self._store = state, store
        self._page_size_max = page_size_max
        self.retries = RetryIndex(state=state, store=store)

    @handles_read(LIST_EXECUTIONS)
    async def _executions(self, _name: str, query: Mapping[str, str]) -> View:
        state, sort = self._state(), query.get("sort", "")
        criteria = {**query, "cursor": ""} if sort else query
        search = execution_search.parse_search(criteria, page_size_max=self._page_size_max)
        search = await self.retries.resolve(replace(search, within=visibility.deployments(state)))
        if text := query.get("q", "").strip():
            readable = readable_processes(state)
            by_keys = await self._by_printed_keys(search, text, readable)
            search = by_keys or replace(search, text=TextSearch(text, readable))
        search = await journal_matches.resolve(state, self._store, search)
        if sort and not search.key:
            cursor = query.get("cursor", "")
            return await sorted_page(state, self._store.reports, search, sort=sort, cursor=cursor)
        if not search.key:
            return await self.search(search)
        pages = [await self.search(replace(search, key=key)) for key in self._stored_keys(search)]
        items = visibility.filter_views(item for page in pages for item in page["items"])
        return {"items": items, "next": None}

    async def _by_printed_keys(
        self, search: execution_search.Search, text: str, readable: frozenset[str] | None
    ) -> execution_search.Search | None:
        """Return the search for a text such as `order: 17`, if an execution has such keys."""
        state = self._state()
        keys = execution_search.printed_keys(text, journal_matches.tracked_names(state, search))
        if not keys:
            return None
        scopes = [scope for scope in (search.within, readable) if scope is not None]
        within = frozenset.intersection(*scopes) if scopes else None
        search = replace(search, track=(*search.track, *keys), within=within)
        probe = replace(search, cursor="", limit=1)
        found = await self.search(await journal_matches.resolve(state, self._store, probe))
        return search if found["items"] else None  # An error's text may have the same form.

    def _stored_keys(self, search: execution_search.Search) -> list[str]:
        """Return the forms in which the searched idempotency key is stored."""
        state = self._state()
        scoped = (
            listener_requests.limited_caller_key(environment, process, search.key)
            for environment, process in state.deployments
            if search.environment in ("", environment) and search.process in ("", process)
        )
        return [key for key in (search.key, *scoped) if key in state.keys]

    async def search(self, search: execution_search.Search) -> View:
        """Return a page of matches, the unfinished ones first."""
        scan = execution_search.Scan(self._state(), search)
        # This only yields; it does not poll.
        while not scan.advance(execution_search.SCANNED_AT_ONCE):  # noqa: ASYNC110
            await asyncio.sleep(0)
        items, cursor = scan.page()
        items = [await self._with_records(item) for item in items]
        if search.includes_history and len(items) < search.limit and not search.key:
            page = await self._store.history(
                search.history_query,
                cursor=search.history_cursor,
                limit=search.limit - len(items),
            )
            items += [finished_view(self._state(), row) for row in page.rows]
            cursor = execution_search.wrap_history_cursor(page.cursor)
        if search.key:
            items, cursor = await self._by_key(search, items), ""
        return {"items": items, "next": cursor or None}

    async def _by_key(
        self, search: execution_search.Search, items: list[dict[str, Any]]
    ) -> list[dict[str, Any]]:
        state = self._state()
        execution = state.keys.get(IdempotencyKey(search.key))
        if items or execution is None:
            return items
        ended = await self._store.history_one(execution)
        if ended is None or (search.only is not None and execution not in search.only):
            return []
        is_superseded = ended.state == "FAILED" and execution in search.retried
        view = finished_view(state, ended)
        return [view] if search.superseded in (None, is_superseded) else []

    @handles_read(GET_EXECUTION)
    async def get(self, name: str, _query: Mapping[str, str]) -> View:
        """Return one execution. Raises `NotFound`, or `Purged` if it may have been purged."""
        state = self._state()
        execution = state.executions.get(ExecutionId(name))
        if execution is not None:
            return await self._with_records(execution_json.execution_view(state, execution))
        ended = await self._store.history_one(name)
        if ended is None:
            raise self._not_found_error(name)
        return finished_view(state, ended)

    async def _with_records(self, view: dict[str, Any]) -> dict[str, Any]:
        """Add the name of its record to each effect of an execution that is in doubt."""
        if view["state"] != ExecutionState.IN_DOUBT:
            return view
        slot = document_samples.slot(error_details.DOUBT_SAMPLE_NAME)
        row = await self._store.payload(view["id"], slot)
        names = orjson.loads(row.inline) if row and row.inline else {}
        for doubt in view["doubts"]:
            if name := names.get(error_details.doubt_detail(doubt["step"], doubt["document"])):
                doubt["record"] = name
        return view

    def _not_found_error(self, name: str) -> NotFound:
        if volatile_execution_views.is_volatile_id(name):
            return NotFound(volatile_execution_views.not_recorded_message(name))
        # An id generated by Molecule starts with its submission time.
        made_at_ms = execution_ids.created_at_ms(part_ids.parent_of(name) or name)
        state = self._state()
        if (ended := stored_keys.find(state, name)) and ended.is_erased:
            return Purged(f"execution {name} was erased")
        own_ms = [deployment.purged_before_ms for deployment in state.deployments.values()]
        own_cutoffs = retention_policy.all_own_cutoffs(state.access).values()
        own_ms += (cutoffs[RetentionClass.HISTORY] for cutoffs in own_cutoffs)
        purged_ms = max(retention.cutoff_ms(state, RetentionClass.HISTORY), *own_ms, 0)
        if made_at_ms is not None and made_at_ms < purged_ms:
            return Purged(f"there is no execution {name}; if it existed, its history was purged")
        return NotFound(f"there is no execution {name}")

    def are_documents_purged(self, view: View) -> bool:
        """Return whether a finished execution's input and output documents have been purged."""
        state, ended_at_ms = self._state(), view.get("ended_at_ms") or view["changed_at_ms"]
        owner = (view["environment"], view["process"])
        before_ms = retention.cutoff_for(state, document_class(view["state"]), *owner)
        if not view.get("dead_letters"):
            own_ms = retention.process_cutoff_ms(state, *owner)
            before_ms = max(before_ms, own_ms)
        return bool(ended_at_ms < before_ms)

    @handles_read(GET_TIMELINE)
    async def timeline(self, name: str, query: Mapping[str, str]) -> View:
        """Return one page of an execution's timeline. Raises `NotFound` or `Purged`."""
        # Read one extra row to find out whether there is a next page.
        maximum = self._page_size_max - 1
        limit = execution_search.page_size(query, default=maximum, maximum=maximum)
        cursor = query.get("cursor", "")
        after = (0, -1)
        if cursor:
            index, _, number = cursor.partition(".")
            if not all(
                text.isdecimal() and len(text) < _OVERFLOW_DIGITS for text in (index, number)
            ):
                raise InvalidInput("cursor must be the `next` value of the previous page")
            after = (int(index), int(number))
        rows = await self._store.timeline(name, after=after, limit=limit + 1)
        if not rows and not cursor:
            await self.get(name, {})
            if volatile_execution_views.is_volatile_id(name):
                return {"items": await self._volatile_timeline(name), "next": None}
            raise Purged(f"the timeline of {name} was purged")
        items = [why_and_failover_reports.timeline_entry(row) for row in rows[:limit]]
        last = items[-1] if items else None
        following = f"{last['index']}.{last['number']}" if last and len(rows) > limit else None
        return {"items": items, "next": following}

    async def _volatile_timeline(self, name: str) -> list[View]:
        ended = await self._store.history_one(name)
        return (
            volatile_execution_views.timeline(orjson.loads(ended.body)) if ended is not None else []
        )


def readable_processes(state: ClusterState) -> frozenset[str] | None:
    """Return the processes whose payloads the caller may read, or None for all of them."""
    with visibility.limited_to(current_caller(), READ_PAYLOADS):
        return visibility.deployments(state)
