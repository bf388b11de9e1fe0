"""Look up executions, and follow the links to their retries, redrives and children."""

from collections import defaultdict
from typing import NamedTuple

import orjson

from molecule.cluster.rules import replay_table
from molecule.model.naming.ids import ExecutionId
from molecule.node.erasure.shared_data import paced
from molecule.node.erasure.sources import Sources
from molecule.storage.erasure_queries import dispatcher_of, predecessors


class Member(NamedTuple):
    """A top-level execution."""

    id: str
    process: str
    origin: str
    dispatcher: str
    accepted_at_ms: int
    begins_at: str = ""

    def replaces(self, other: Member) -> bool:
        """Return whether this is a later attempt at the whole input of the same family."""
        return self.accepted_at_ms > other.accepted_at_ms and not (
            self.begins_at or other.begins_at
        )


class Lineage:
    """The executions of one environment. It remembers links, which an erasure may remove."""

    def __init__(self, sources: Sources, environment: str) -> None:
        self._sources, self._environment = sources, environment
        self._queries = sources.store.erasure
        self._unindexed: defaultdict[str, set[str]] = defaultdict(set)
        """The successors of each execution that the store's index does not list."""

    def link(self, execution: str, origin: str, actor: str) -> None:
        """Remember the links of an execution that is not in the index."""
        for name in predecessors(execution, origin, actor):
            self._unindexed[name].add(execution)

    async def read_unlinked(self) -> None:
        """Read the links of the executions that finished before links were stored."""
        at_ms = replay_table.linked_since_ms(self._sources.state())
        if at_ms is not None:
            async for row in paced(
                await self._queries.unlinked_successors(self._environment, at_ms)
            ):
                self.link(*row)

    async def successors(self, name: str) -> set[str]:
        """Return the retries, redrives and dispatched children of an execution."""
        return {*self._unindexed.get(name, ()), *await self._queries.successors(name)}

    async def family(self, member: Member) -> dict[str, Member]:
        """Return the stored executions that have the same origin."""
        origin = member.origin
        names = {origin, *self._unindexed.get(origin, ()), *await self._queries.attempts(origin)}
        others = [await self.member(name) async for name in paced(sorted(names - {member.id}))]
        return {each.id: each for each in (member, *others) if each and each.origin == origin}

    async def member(self, name: str) -> Member | None:
        """Return an execution of the environment, if anything of it is stored."""
        state = self._sources.state()
        if live := state.executions.get(ExecutionId(name)):
            environment, parent = live.environment, dispatcher_of(live.actor)
            origin = live.origin or name
            member = Member(name, live.process, origin, parent, live.accepted_at_ms, live.begins_at)
        elif row := await self._sources.store.history_one(name):
            environment, view = row.environment, orjson.loads(row.body)
            origin, parent = view.get("origin") or name, dispatcher_of(view.get("actor", ""))
            begins_at = view.get("begins_at", "")
            member = Member(name, row.process, origin, parent, row.submitted_at_ms, begins_at)
        elif (ended := state.ended.get(ExecutionId(name))) and not ended.is_erased:
            environment, member = ended.environment, Member(name, ended.process, name, "", 0)
        else:
            return None
        return member if environment == self._environment else None
