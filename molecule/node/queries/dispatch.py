"""Serve API reads as JSON, dispatching on the resource name.

Reads use this node's replica unless the caller asks for a fresh read. The response includes the age
of the replica.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Final

import orjson

from molecule.cluster.lifecycle import execution_record
from molecule.cluster.rules import retention
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import (
    alert_views,
    core_views,
    credential_views,
    gate_views,
    override_views,
    volatile_views,
)
from molecule.config import NodeConfig
from molecule.model.errors import InvalidInput, NotFound, Purged
from molecule.model.naming import execution_ids, part_ids
from molecule.model.naming.ids import ExecutionId, IdempotencyKey, NodeId
from molecule.model.runtime.retention_classes import RetentionClass, document_class
from molecule.node.actions.alerts import AlertQueries
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.leader import trigger_health
from molecule.node.leader.trigger_health import TriggerHealthClient
from molecule.node.queries import execution_search, explanations
from molecule.node.queries.approvals import ApprovalQueries
from molecule.node.queries.dead_letters import DeadLetterQueries
from molecule.node.queries.explanations import ExplanationQueries
from molecule.node.queries.operator_controls import OperatorControlQueries
from molecule.node.queries.queues import QueueQueries
from molecule.node.queries.tables import TableQueries
from molecule.scheduler import restart_safety
from molecule.scheduler.slow_start import SlowStart
from molecule.storage.state_store import StateStore

View = Mapping[str, Any]
Reader = Callable[[str, Mapping[str, str]], Awaitable[View]]
"""A function that reads one resource, given its name and the query parameters."""

_SCANNED_AT_ONCE: Final = 2_000
"""How many executions a search scans before it yields to the event loop."""

_OVERFLOW_DIGITS: Final = 19
"""A cursor number with this many digits may overflow the store's integers."""


class QueryDispatcher:
    """Routes each read from the gateway service to the reader for its resource."""

    def __init__(
        self,
        *,
        config: NodeConfig,
        state: Callable[[], ClusterState],
        store: StateStore,
        payloads: PayloadStore,
        leader: Callable[[], str | None],
        members: Callable[[], View],
        triggers: TriggerHealthClient,
        age_s: Callable[[], float | None] = lambda: 0.0,
        more: Mapping[str, Reader] | None = None,
        slow_start: SlowStart | None = None,
    ) -> None:
        """Create the dispatcher. `extra_readers` adds readers from other components, by name."""
        self._age_s, self._config, self._state = age_s, config, state
        self._store, self._payloads = store, payloads
        self._leader, self._members = leader, members
        self._triggers = triggers
        page_size_max, read_execution = config.limits.page_size_max, self._execution
        explanations = ExplanationQueries(
            state=state,
            store=store,
            execution=read_execution,
            limits=config.limits,
            leader=self._confirmed_leader,
        )
        explanations.slow_start = slow_start
        self.dead_letters = DeadLetterQueries(
            state=state,
            store=store,
            payloads=payloads,
            execution=read_execution,
            page_size_max=page_size_max,
        )
        tables = TableQueries(state=state, page_size_max=page_size_max)
        queues = QueueQueries(state=state, page_size_max=page_size_max)
        self.approvals = ApprovalQueries(
            state=state, store=store, payloads=payloads, page_size_max=page_size_max
        )
        self._resources: dict[str, Reader] = {
            "cluster": self._cluster,
            "nodes": self._nodes,
            "node": self._node,
            "processes": self._processes,
            "process": self._process,
            "executions": self._executions,
            "execution": self._execution,
            "timeline": self._timeline,
            "why": explanations.why,
            "postmortems": explanations.postmortems,
            "postmortem": explanations.postmortem,
            "deadletters": self.dead_letters.page,
            "deadletter": self.dead_letters.get,
            "connections": self._connections,
            "connection": self._connection,
            "credentials": self._credentials,
            "tables": tables.tables,
            "rows": tables.rows,
            "row": tables.row,
            "queues": queues.queues,
            "items": queues.items,
            "approvals": self.approvals.approvals,
            "approval": self.approvals.approval,
            **OperatorControlQueries(
                state=state, processes=self._processes, page_size_max=page_size_max
            ).resources,
            **AlertQueries(state).resources,
            **(more or {}),
        }

    async def read(self, resource: str, name: str, query: Mapping[str, str]) -> View:
        """Return the resource as plain JSON. Raises `NotFound`, naming what is missing."""
        reader = self._resources.get(resource)
        if reader is None:
            raise NotFound(f"there is no resource {resource}")
        return await reader(name, query)

    def _confirmed_leader(self) -> str | None:
        """Return the leader, or None if no majority has confirmed it within one lease."""
        age_s = self._age_s()
        is_recent = age_s is not None and age_s * 1000 < self._config.effective_timing.lease_ms
        return self._leader() if is_recent else None

    async def _cluster(self, _name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        sides = core_views.conservation(state)
        members = self._members()
        voters = members["voters"]
        spare, because = restart_safety.failure_tolerance(state, voters)
        return {
            "cluster": self._config.cluster,
            "leader": self._leader() or "",
            "epoch": state.epoch,
            "index": state.index,
            "time_ms": state.time_ms,
            "voters": voters,
            "learners": members["learners"],
            "may_lose_voters": spare,
            "may_lose_because": because,
            "maintenance": override_views.maintenance_view(state),
            "nodes": self._all_nodes(),
            "counts": {name.value: count for name, count in state.counts.items()},
            "totals": dict(state.totals),
            "accepted": sides["accepted"],
            "conservation": sides,
            "conservation_gap": core_views.conservation_gap(sides),
            "alerts": alert_views.list_alerts(state, include_resolved=False),
            "held_processes": sum(
                deployment.held is not None for deployment in state.deployments.values()
            ),
            "groups": [core_views.group_view(group) for group in state.groups.values()],
        }

    async def _nodes(self, _name: str, _query: Mapping[str, str]) -> View:
        return {"items": self._all_nodes(), "next": None}

    def _all_nodes(self) -> list[View]:
        return [self._with_voter_status(view) for view in core_views.list_nodes(self._state())]

    def _with_voter_status(self, view: View) -> View:
        """Add voter status and restart safety to a node's view."""
        voters = self._members()["voters"]
        safe, because = restart_safety.check_restart(self._state(), voters, view["id"])
        restart_fields = {"safe_to_restart": safe, "restart_because": because}
        return {**view, "voter": view["id"] in voters, **restart_fields}

    async def _node(self, name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        node = state.nodes.get(NodeId(name))
        if node is None:
            raise NotFound(f"no node {name} has registered")
        return self._with_voter_status(core_views.node_view(state, node))

    async def _connections(self, _name: str, query: Mapping[str, str]) -> View:
        wanted = query.get("environment", "")
        connections = gate_views.list_connections(self._state())
        items = [view for view in connections if wanted in ("", view["environment"])]
        return {"items": items, "next": None}

    async def _credentials(self, _name: str, query: Mapping[str, str]) -> View:
        credentials = credential_views.list_credentials(self._state(), query.get("environment", ""))
        return {"items": credentials, "next": None}

    async def _connection(self, name: str, _query: Mapping[str, str]) -> View:
        environment, _, connection = name.partition("/")
        state = self._state()
        connection_state = state.connections.get((environment, connection))
        if connection_state is None:
            raise NotFound(f"no process deployed in {environment} uses the connection {connection}")
        return gate_views.connection_view(state, connection_state)

    async def _processes(self, _name: str, query: Mapping[str, str]) -> View:
        wanted = query.get("environment", "")
        items = [
            view
            for view in core_views.list_deployments(self._state())
            if not wanted or view["environment"] == wanted
        ]
        return {"items": await self._with_triggers(items), "next": None}

    async def _with_triggers(self, deployments: Sequence[View]) -> list[View]:
        with_holds = trigger_health.with_restore_holds(self._state(), deployments)
        return await self._triggers.add_to(with_holds, self._confirmed_leader())

    async def _process(self, name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        versions = [
            {"version": version.id, "put_at_ms": version.put_at_ms, "actor": version.actor}
            for version in state.versions.values()
            if version.process == name
        ]
        if not versions:
            raise NotFound(f"process {name} has never been applied")
        deployments = [
            view for view in core_views.list_deployments(state) if view["process"] == name
        ]
        held = [view for view in core_views.list_held_keys(state) if view["process"] == name]
        return {
            "process": name,
            "deployments": await self._with_triggers(deployments),
            "versions": versions,
            "held_keys": held,
        }

    async def _executions(self, _name: str, query: Mapping[str, str]) -> View:
        search = execution_search.parse_search(
            query, page_size_max=self._config.limits.page_size_max
        )
        scan = execution_search.Scan(self._state(), search)
        # This only yields; it does not poll.
        while not scan.advance(_SCANNED_AT_ONCE):  # noqa: ASYNC110
            await asyncio.sleep(0)
        items, cursor = scan.page()
        if search.includes_history and len(items) < search.limit and not search.key:
            page = await self._store.history(
                search.history_query,
                cursor=search.history_cursor,
                limit=search.limit - len(items),
            )
            items += [volatile_views.strip_timeline(orjson.loads(row.body)) for row in page.rows]
            cursor = execution_search.wrap_history_cursor(page.cursor)
        if search.key:
            items, cursor = await self._by_key(search.key, items), ""
        return {"items": items, "next": cursor or None}

    async def _by_key(self, key: str, items: list[dict[str, Any]]) -> list[dict[str, Any]]:
        state = self._state()
        execution = state.keys.get(IdempotencyKey(key))
        if items or execution is None:
            return items
        ended = await self._store.history_one(execution)
        return [orjson.loads(ended.body)] if ended is not None else []

    async def _execution(self, name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        execution = state.executions.get(ExecutionId(name))
        if execution is not None:
            return execution_record.execution_view(state, execution)
        ended = await self._store.history_one(name)
        if ended is None:
            raise self._not_found_error(name)
        return volatile_views.strip_timeline(orjson.loads(ended.body))

    def _not_found_error(self, name: str) -> NotFound:
        if volatile_views.is_volatile_id(name):
            return NotFound(volatile_views.not_recorded_message(name))
        # An id generated by Molecule starts with its submission time.
        made_at_ms = execution_ids.created_at_ms(part_ids.parent_of(name) or name)
        state = self._state()
        own_ms = (deployment.purged_before_ms for deployment in state.deployments.values())
        purged_ms = max(retention.cutoff_ms(state, RetentionClass.HISTORY), *own_ms, 0)
        if made_at_ms is not None and made_at_ms < purged_ms:
            return Purged(f"there is no execution {name}; if it existed, its history was purged")
        return NotFound(f"there is no execution {name}")

    def are_documents_purged(self, view: View) -> bool:
        """Return whether a finished execution's input and output documents have been purged."""
        state, ended_at_ms = self._state(), view.get("ended_at_ms") or view["changed_at_ms"]
        before_ms = retention.cutoff_ms(state, document_class(view["state"]))
        if not view.get("dead_letters"):
            own_ms = retention.process_cutoff_ms(state, view["environment"], view["process"])
            before_ms = max(before_ms, own_ms)
        return bool(ended_at_ms < before_ms)

    async def _timeline(self, name: str, query: Mapping[str, str]) -> View:
        # Read one extra row to find out whether there is a next page.
        maximum = self._config.limits.page_size_max - 1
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
            await self._execution(name, {})
            if volatile_views.is_volatile_id(name):
                return {"items": await self._volatile_timeline(name), "next": None}
            raise Purged(f"the timeline of {name} was purged")
        items = [explanations.timeline_entry(row) for row in rows[:limit]]
        last = items[-1] if items else None
        following = f"{last['index']}.{last['number']}" if last and len(rows) > limit else None
        return {"items": items, "next": following}

    async def _volatile_timeline(self, name: str) -> list[View]:
        ended = await self._store.history_one(name)
        return volatile_views.timeline(orjson.loads(ended.body)) if ended is not None else []
