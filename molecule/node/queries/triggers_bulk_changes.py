"""Query triggers, bulk actions and the change history (`cluster changes`)."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.lifecycle.deadline_breaches import schedule_group_id
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.operator_controls import BulkAction, ChangeRecord
from molecule.cluster.views import override_views
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.operations.administration.cluster import LIST_CHANGES
from molecule.model.operations.dead_letters import (
    GET_BULK_ACTION,
    LIST_BULK_ACTIONS,
    LIST_BULK_ITEMS,
)
from molecule.model.operations.tables_queues_triggers import GET_TRIGGER, LIST_TRIGGERS
from molecule.model.runtime.bulk_actions import DONE, REPAIRING_ACTIONS, RepairResult
from molecule.node.access import visibility
from molecule.node.access.payloads.declared_queues import UNDECLARED, DeclaredNames
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.request_guard import current_caller
from molecule.node.access.resource_locator import ResourceLocator
from molecule.node.clocks.time_slices import in_slices
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.executions import search as execution_search
from molecule.node.queries.list_pages import page_of
from molecule.node.queries.repair_results import Budget, RepairResults

Read = Callable[[Mapping[str, str]], Awaitable[View]]

_TRIGGER_STATES: Final = (
    *("running", "listening", "starting", "throttled", "failing", "waiting"),
    *("paused", "held", "off", "at_sites", "unknown"),
)


class OperatorControlQueries:
    """Reads triggers, bulk actions and the change history.

    Triggers are named `ENVIRONMENT/PROCESS`. `processes` reads the deployments that have one.
    """

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        locator: ResourceLocator,
        processes: Read,
        record_name: Callable[[str], Awaitable[str]],
        execution: Callable[[str, Mapping[str, str]], Awaitable[View]],
        has_left_out_all: Callable[[str], Awaitable[bool]],
        page_size_max: int,
    ) -> None:
        self._state = state
        self._locator = locator
        self._processes = processes
        self._record_name = record_name
        self._results = RepairResults(state, execution, has_left_out_all)
        self._page_size_max = page_size_max

    @handles_read(LIST_TRIGGERS)
    async def _triggers(self, _name: str, query: Mapping[str, str]) -> View:
        page = await (self._in_states(query) if query.get("state") else self._processes(query))
        triggers = [_trigger_view(self._state(), each) async for each in in_slices(page["items"])]
        return {"items": triggers, "next": page["next"]}

    async def _in_states(self, query: Mapping[str, str]) -> View:
        states = {state.strip().lower() for state in query["state"].split(",")}
        if unknown := states.difference(_TRIGGER_STATES):
            valid = ", ".join(_TRIGGER_STATES)
            message = f"state: unknown state {min(unknown)!r} (valid states: {valid})"
            raise InvalidInput(message, field="state")
        filters = {name: text for name, text in query.items() if name not in ("limit", "cursor")}
        deployments = (await self._processes(filters))["items"]
        return page_of([each for each in deployments if each["trigger_state"] in states], query)

    @handles_read(GET_TRIGGER)
    async def _trigger(self, name: str, _query: Mapping[str, str]) -> View:
        environment, _, process = name.partition("/")
        query = {"environment": environment, "process": process}
        for trigger in (await self._triggers("", query))["items"]:
            if trigger["process"] == process:
                return dict(trigger)
        raise NotFound(f"no process {process} with a trigger is deployed in {environment}")

    @handles_read(LIST_BULK_ACTIONS)
    async def _bulks(self, _name: str, _query: Mapping[str, str]) -> View:
        bulks = list(reversed(self._state().controls.bulks.values()))
        budget = Budget()
        items = [await self._view(bulk, budget) for bulk in bulks if await self._is_visible(bulk)]
        return {"items": items, "next": None}

    async def _view(self, bulk: BulkAction, budget: Budget) -> View:
        view = override_views.bulk_view(bulk)
        if bulk.action not in REPAIRING_ACTIONS:
            return view
        return {**view, "results": await self._results.count(bulk, budget)}

    async def _is_visible(self, bulk: BulkAction) -> bool:
        return not visibility.is_limited() or all(
            visibility.includes(item.environment, item.process)
            for item in await self._locator.bulk_items(bulk)
        )

    @handles_read(GET_BULK_ACTION)
    async def _bulk(self, name: str, _query: Mapping[str, str]) -> View:
        return await self._view(self._find(name), Budget())

    def _find(self, name: str) -> BulkAction:
        bulk = self._state().controls.bulks.get(name)
        if bulk is None:
            raise NotFound(f"bulk action {name} does not exist or is no longer retained")
        return bulk

    @handles_read(LIST_BULK_ITEMS)
    async def _items(self, name: str, query: Mapping[str, str]) -> View:
        bulk = self._find(name)
        after = (
            execution_search.int_parameter(query, "cursor", default=0) if query.get("cursor") else 0
        )
        limit = execution_search.page_size(query, default=100, maximum=self._page_size_max)
        page, following = override_views.list_bulk_items(bulk, after=after, limit=limit)
        for item in page:
            is_owed = item["detail"] and item["outcome"] != DONE
            is_repair = item["outcome"] == DONE and bulk.action in REPAIRING_ACTIONS
            if is_repair and (result := await self._results.of_execution(item["execution"])):
                item["result"] = result.value
                is_owed = result in (RepairResult.FAILED_AGAIN, RepairResult.WAITING)
            if is_owed and (record := await self._record_name(item["item"])):
                item["record"] = record
        return {"items": page, "next": following}

    @handles_read(LIST_CHANGES)
    async def _changes(self, _name: str, query: Mapping[str, str]) -> View:
        state = self._state()
        limit = execution_search.page_size(query, default=100, maximum=self._page_size_max)
        index, _, number = (query.get("cursor") or "0.0").partition(".")
        if not index.isdecimal() or not number.isdecimal():
            # Ignoring an invalid cursor would return the first page forever.
            raise InvalidInput(
                "cursor must be the `next` value of the previous page", field="cursor"
            )
        declared = await self._locator.declared_queues()

        def is_visible(entry: ChangeRecord) -> bool:
            is_match = query.get("subject", "") in _visible_subject(entry.subject, declared)
            return is_match and _is_in_scope(entry)

        changes = override_views.list_changes(
            state, filters=query, limit=limit + 1, is_visible=is_visible
        )
        page = [
            {**change, "subject": _visible_subject(change["subject"], declared)}
            for change in changes[:limit]
        ]
        return {
            "items": page,
            "next": page[-1]["id"] if len(changes) > limit else None,
            "complete_since_ms": override_views.complete_since_ms(state),
        }


def _visible_subject(subject: str, declared: DeclaredNames) -> str:
    """Return the subject of a change, without a queue name that the caller may not read."""
    head, _, queue = subject.partition("/")
    label, _, environment = head.partition(" ")
    if label != "queue" or queue in declared:
        return subject
    may_read = policy.allows(current_caller(), READ_PAYLOADS, Resource(environment))
    return subject if may_read else f"{head}/{UNDECLARED}"


def _trigger_view(state: ClusterState, deployment: View) -> View:
    trigger_fields = {
        name.removeprefix("trigger_"): value
        for name, value in deployment.items()
        if name.startswith("trigger_")
    }
    identity = {
        name: deployment[name] for name in ("environment", "process", "version", "listener")
    }
    progress = state.groups.get(
        schedule_group_id((deployment["environment"], deployment["process"]))
    )
    schedule = {
        "schedule": progress.name if progress else "",
        "next_at_ms": progress.next_ms if progress else 0,
    }
    version = state.versions.get((deployment["process"], deployment["version"]))
    auth = version.listener.auth if version and version.listener else ""
    return {**identity, **trigger_fields, **schedule, "listener_auth": auth}


_INFRASTRUCTURE_KINDS: Final = frozenset(
    {"drain", "leader", "maintenance", "membership", "node", "upgrade"}
)
_PROCESS_KINDS: Final = frozenset({"deployment", "log_level", "rollback"})
_PROCESS_LABELS: Final = frozenset({"key of", "process", "trigger"})


def _is_in_scope(entry: ChangeRecord) -> bool:
    """Return whether the entry concerns the nodes, or a visible environment or process.

    A subject has the form `[LABEL ]ENVIRONMENT/NAME`, or is the name of an environment or a node.
    """
    if not visibility.is_limited() or entry.kind in _INFRASTRUCTURE_KINDS:
        return True
    if entry.kind == "settings":
        return visibility.includes(entry.subject)
    head, slash, name = entry.subject.partition("/")
    label, _, environment = head.rpartition(" ")
    is_process = entry.kind in _PROCESS_KINDS or label in _PROCESS_LABELS
    return bool(slash) and visibility.includes(environment, name if is_process else "")
