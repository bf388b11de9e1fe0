"""Serve API reads as JSON, dispatching on the resource name.

Reads use this node's replica unless the caller asks for a fresh read. The response includes the age
of the replica.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Final

import orjson

from molecule.cluster import (
    alert_views,
    credential_views,
    gate_views,
    lever_views,
    retention,
    views,
    volatile_views,
)
from molecule.cluster.state import ClusterState
from molecule.config import NodeConfig
from molecule.model import execution_ids, part_ids
from molecule.model.errors import InvalidInput, NotFound, Purged
from molecule.model.ids import ExecutionId, IdempotencyKey, NodeId
from molecule.model.retention import RetentionClass, of_documents
from molecule.node import explaining, searches, trigger_health
from molecule.node.alert_actions import AlertReads
from molecule.node.approval_reads import ApprovalReads
from molecule.node.explaining import Explaining
from molecule.node.letter_reads import LetterReads
from molecule.node.lever_reads import LeverReads
from molecule.node.payloads import Payloads
from molecule.node.queue_reads import QueueReads
from molecule.node.table_reads import TableReads
from molecule.node.trigger_health import TriggerHealths
from molecule.scheduler import restarting
from molecule.scheduler.slow_start import SlowStart
from molecule.storage.state_store import StateStore

View = Mapping[str, Any]
Reader = Callable[[str, Mapping[str, str]], Awaitable[View]]
"""A function that reads one resource, given its name and the query parameters."""

_SCANNED_AT_ONCE: Final = 2_000
"""How many executions a search scans before it yields to the event loop."""

_DIGITS: Final = 19
"""A cursor number with this many digits may overflow the store's integers."""


class Reads:
    """Routes each read from the gateway service to the reader for its resource."""

    def __init__(
        self,
        *,
        config: NodeConfig,
        state: Callable[[], ClusterState],
        store: StateStore,
        payloads: Payloads,
        leader: Callable[[], str | None],
        members: Callable[[], View],
        triggers: TriggerHealths,
        age_s: Callable[[], float | None] = lambda: 0.0,
        more: Mapping[str, Reader] | None = None,
        slow_start: SlowStart | None = None,
    ) -> None:
        """Create the dispatcher. `extra_readers` adds readers from other components, by name."""
        self._age_s, self._config, self._state = age_s, config, state
        self._store, self._payloads = store, payloads
        self._leader, self._members = leader, members
        self._triggers = triggers
        most, one = config.limits.page_size_max, self._execution
        explained = Explaining(
            state=state, store=store, execution=one, limits=config.limits, leader=self._heard_leader
        )
        explained.slow_start = slow_start
        self.letters = LetterReads(
            state=state, store=store, payloads=payloads, execution=one, page_size_max=most
        )
        tables = TableReads(state=state, page_size_max=most)
        queues = QueueReads(state=state, page_size_max=most)
        self.approvals = ApprovalReads(
            state=state, store=store, payloads=payloads, page_size_max=most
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
            "why": explained.why,
            "postmortems": explained.postmortems,
            "postmortem": explained.postmortem,
            "deadletters": self.letters.page,
            "deadletter": self.letters.one,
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
            **LeverReads(state=state, processes=self._processes, page_size_max=most).resources,
            **AlertReads(state).resources,
            **(more or {}),
        }

    async def read(self, resource: str, name: str, query: Mapping[str, str]) -> View:
        """Return the resource as plain JSON. Raises `NotFound`, naming what is missing."""
        reader = self._resources.get(resource)
        if reader is None:
            raise NotFound(f"there is no resource {resource}")
        return await reader(name, query)

    def _heard_leader(self) -> str | None:
        """Return the leader, or None if no majority has confirmed it within one lease."""
        age_s = self._age_s()
        is_heard = age_s is not None and age_s * 1000 < self._config.effective_timing.lease_ms
        return self._leader() if is_heard else None

    async def _cluster(self, _name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        sides = views.conservation(state)
        members = self._members()
        voters = members["voters"]
        spare, because = restarting.may_lose(state, voters)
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
            "maintenance": lever_views.maintenance(state),
            "nodes": self._all_nodes(),
            "counts": {name.value: count for name, count in state.counts.items()},
            "totals": dict(state.totals),
            "accepted": sides["accepted"],
            "conservation": sides,
            "conservation_gap": views.conservation_gap(sides),
            "alerts": alert_views.alerts(state, also_over=False),
            "held_processes": sum(one.held is not None for one in state.deployments.values()),
            "groups": [views.group(group) for group in state.groups.values()],
        }

    async def _nodes(self, _name: str, _query: Mapping[str, str]) -> View:
        return {"items": self._all_nodes(), "next": None}

    def _all_nodes(self) -> list[View]:
        return [self._shown(view) for view in views.nodes(self._state())]

    def _shown(self, view: View) -> View:
        """Add voter status and restart safety to a node's view."""
        voters = self._members()["voters"]
        safe, because = restarting.restart(self._state(), voters, view["id"])
        told = {"safe_to_restart": safe, "restart_because": because}
        return {**view, "voter": view["id"] in voters, **told}

    async def _node(self, name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        node = state.nodes.get(NodeId(name))
        if node is None:
            raise NotFound(f"no node {name} has registered")
        return self._shown(views.node(state, node))

    async def _connections(self, _name: str, query: Mapping[str, str]) -> View:
        wanted = query.get("environment", "")
        found = gate_views.connections(self._state())
        items = [one for one in found if wanted in ("", one["environment"])]
        return {"items": items, "next": None}

    async def _credentials(self, _name: str, query: Mapping[str, str]) -> View:
        found = credential_views.credentials(self._state(), query.get("environment", ""))
        return {"items": found, "next": None}

    async def _connection(self, name: str, _query: Mapping[str, str]) -> View:
        environment, _, connection = name.partition("/")
        state = self._state()
        known = state.connections.get((environment, connection))
        if known is None:
            raise NotFound(f"no process deployed in {environment} uses the connection {connection}")
        return gate_views.connection(state, known)

    async def _processes(self, _name: str, query: Mapping[str, str]) -> View:
        wanted = query.get("environment", "")
        items = [
            view
            for view in views.deployments(self._state())
            if not wanted or view["environment"] == wanted
        ]
        return {"items": await self._with_triggers(items), "next": None}

    async def _with_triggers(self, deployments: Sequence[View]) -> list[View]:
        told = trigger_health.with_held(self._state(), deployments)
        return await self._triggers.add_to(told, self._heard_leader())

    async def _process(self, name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        versions = [
            {"version": version.id, "put_at_ms": version.put_at_ms, "actor": version.actor}
            for version in state.versions.values()
            if version.process == name
        ]
        if not versions:
            raise NotFound(f"process {name} has never been applied")
        deployments = [view for view in views.deployments(state) if view["process"] == name]
        held = [view for view in views.held_keys(state) if view["process"] == name]
        return {
            "process": name,
            "deployments": await self._with_triggers(deployments),
            "versions": versions,
            "held_keys": held,
        }

    async def _executions(self, _name: str, query: Mapping[str, str]) -> View:
        search = searches.parsed(query, page_size_max=self._config.limits.page_size_max)
        scan = searches.Scan(self._state(), search)
        # This only yields; it does not poll.
        while not scan.look(_SCANNED_AT_ONCE):  # noqa: ASYNC110
            await asyncio.sleep(0)
        items, cursor = scan.page()
        if search.looks_in_history and len(items) < search.limit and not search.key:
            page = await self._store.history(
                search.history_query,
                cursor=search.history_cursor,
                limit=search.limit - len(items),
            )
            items += [volatile_views.shown(orjson.loads(row.body)) for row in page.rows]
            cursor = searches.ended_cursor(page.cursor)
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
            return views.execution(state, execution)
        ended = await self._store.history_one(name)
        if ended is None:
            raise self._not_there(name)
        return volatile_views.shown(orjson.loads(ended.body))

    def _not_there(self, name: str) -> NotFound:
        if volatile_views.is_id(name):
            return NotFound(volatile_views.unknown(name))
        # An id generated by Molecule starts with its submission time.
        made_at_ms = execution_ids.made_at_ms(part_ids.whole_of(name) or name)
        state = self._state()
        own_ms = (one.purged_before_ms for one in state.deployments.values())
        purged_ms = max(retention.horizon_ms(state, RetentionClass.HISTORY), *own_ms, 0)
        if made_at_ms is not None and made_at_ms < purged_ms:
            return Purged(f"there is no execution {name}; if it existed, its history was purged")
        return NotFound(f"there is no execution {name}")

    def are_documents_purged(self, view: View) -> bool:
        """Return whether a finished execution's input and output documents have been purged."""
        state, ended_at_ms = self._state(), view.get("ended_at_ms") or view["changed_at_ms"]
        before_ms = retention.horizon_ms(state, of_documents(view["state"]))
        if not view.get("dead_letters"):
            own_ms = retention.own_horizon_ms(state, view["environment"], view["process"])
            before_ms = max(before_ms, own_ms)
        return bool(ended_at_ms < before_ms)

    async def _timeline(self, name: str, query: Mapping[str, str]) -> View:
        # Read one extra row to find out whether there is a next page.
        maximum = self._config.limits.page_size_max - 1
        limit = searches.page_size(query, default=maximum, maximum=maximum)
        cursor = query.get("cursor", "")
        after = (0, -1)
        if cursor:
            index, _, number = cursor.partition(".")
            if not all(text.isdecimal() and len(text) < _DIGITS for text in (index, number)):
                raise InvalidInput("cursor must be the `next` value of the previous page")
            after = (int(index), int(number))
        rows = await self._store.timeline(name, after=after, limit=limit + 1)
        if not rows and not cursor:
            await self._execution(name, {})
            if volatile_views.is_id(name):
                return {"items": await self._volatile_lines(name), "next": None}
            raise Purged(f"the timeline of {name} was purged")
        items = [explaining.line(row) for row in rows[:limit]]
        last = items[-1] if items else None
        following = f"{last['index']}.{last['number']}" if last and len(rows) > limit else None
        return {"items": items, "next": following}

    async def _volatile_lines(self, name: str) -> list[View]:
        ended = await self._store.history_one(name)
        return volatile_views.lines(orjson.loads(ended.body)) if ended is not None else []
