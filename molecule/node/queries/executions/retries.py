"""Find the repairs of executions, and the failed executions that they supersede."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from molecule.cluster.rules.executions.event_reruns import REDRIVE_KEY_PREFIX
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.node.operation_handlers import View
from molecule.node.queries.executions.search import Search
from molecule.repair.families import Attempt, Family
from molecule.storage.history.history_reports import Successor
from molecule.storage.state_store import StateStore
from molecule.support.sized_cache import SizedCache

RECOVERY_KEY_PREFIX: Final = "recovery/"
"""Precedes an execution's id in the idempotency key that resumes it or edits its input."""
_LARGE_FROM: Final = 50
"""A family with this many attempts is extended, instead of being built again for each question."""
_LARGE_KEPT_MAX: Final = 16


class Attempts(NamedTuple):
    """The executions that have worked on the input of one execution."""

    every: list[str]
    """All of them, including that execution and the redrives of their dead letters."""
    later: list[str]
    """The retries that came after that execution, in order of acceptance."""


@dataclass(slots=True)
class _LargeFamily:
    family: Family
    last: tuple[int, int]
    """The position of its latest attempt."""
    running: set[str]
    finished: dict[str, Successor] = field(default_factory=dict)
    """The attempts that were read from the history since it was last extended."""

    def extend(self, running: Iterable[Successor]) -> bool:
        """Add the new attempts, or return False if the family must be built again."""
        unfinished = {one.execution: one for one in running}
        seen, known = unfinished | self.finished, self.family.attempts
        new = sorted((one for name, one in seen.items() if name not in known), key=_order)
        is_same = all(known[name] == _attempt(x) for name, x in seen.items() if name in known)
        if not (is_same and self.running <= seen.keys()):
            return False
        if new and _order(new[0])[:2] <= self.last:
            return False
        for one in new:
            self.family.add(_attempt(one))
            self.last = _order(one)[:2]
        self.running, self.finished = unfinished.keys() - self.finished.keys(), {}
        return True


class RetryIndex:
    """Remembers the finished retries, so that each history row is decrypted and parsed once."""

    def __init__(self, *, state: Callable[[], ClusterState], store: StateStore) -> None:
        self._state, self._store = state, store
        self._finished: defaultdict[str, dict[str, Successor]] = defaultdict(dict)
        self._unplanned: set[str] = set()
        """The origins with a retry of which the replicated state has no record."""
        self._large = SizedCache[str, _LargeFamily](_LARGE_KEPT_MAX, count_max=_LARGE_KEPT_MAX)
        self._read_index, self._retained_from_ms = -1, 0
        self._reading = asyncio.Lock()

    async def resolve(self, search: Search) -> Search:
        """Return the search with the ids that its `superseded` and `retry_of` criteria need."""
        if search.superseded is not None:
            search = replace(search, retried=await self.superseded())
        if name := search.retry_of:
            await self._read()
            origin = next((key for key, known in self._finished.items() if name in known), name)
            search = replace(search, only=frozenset((await self.family(origin)).later(name)))
        return search

    async def superseded(self) -> frozenset[str]:
        """Return the executions whose failure is no longer open."""
        state = self._state()
        running = {origin: self._running(origin) for origin in state.retries}
        await self._read()
        names = [name for name, record in state.repairs.items() if record.is_closed]
        unplanned = (key for key, each in running.items() if not all(s.repair_of for s in each))
        for origin in self._unplanned.union(unplanned):
            chains = self._family(origin, running.get(origin, ())).chains.values()
            names += (name for chain in chains for name in chain[:-1])
        return frozenset(names)

    async def attempts(self, execution: View) -> Attempts:
        """Return the executions that share an execution's input. In doubt, one is included."""
        family = await self.family(execution["origin"])
        return Attempts(family.within(execution["id"]), family.later(execution["id"]))

    async def family(self, origin: str) -> Family:
        """Return the executions with this origin."""
        # Read unfinished executions first. One that finishes in between is then in the history.
        running = self._running(origin)
        await self._read()
        return self._family(origin, running)

    def _running(self, origin: str) -> list[Successor]:
        state = self._state()
        names = (name for name in state.retries.get(origin, ()) if name != origin)
        return [_successor(state.executions[name]) for name in names]

    def _family(self, origin: str, running: Sequence[Successor]) -> Family:
        finished = self._finished.get(origin, {})
        if (large := self._large.get(origin)) and large.extend(running):
            return large.family
        known = {one.execution: one for one in running} | finished
        ordered = sorted(known.values(), key=_order)
        family = Family(origin, map(_attempt, ordered))
        if len(ordered) >= _LARGE_FROM:
            unfinished = known.keys() - finished.keys()
            self._large.put(origin, _LargeFamily(family, _order(ordered[-1])[:2], unfinished), 1)
        return family

    async def _read(self) -> None:
        async with self._reading:
            new = await self._store.reports.successors(after_index=self._read_index)
            self._read_index = new.log_index
            for one in (*new.stored, *new.buffered):
                self._finished[one.origin][one.execution] = one
                if large := self._large.get(one.origin):
                    large.finished[one.execution] = one
                if not one.repair_of:
                    self._unplanned.add(one.origin)
            if new.retained_from_ms > self._retained_from_ms:
                self._retained_from_ms = from_ms = new.retained_from_ms
                for origin, known in list(self._finished.items()):
                    if all(one.ended_at_ms < from_ms for one in known.values()):
                        del self._finished[origin]
                        self._unplanned.discard(origin)
                        self._large.discard(origin)


def _order(one: Successor) -> tuple[int, int, Successor]:
    return one.accepted_at_ms, one.serial, one


def _successor(execution: Execution) -> Successor:
    progress = execution.progress
    return Successor(
        execution.accepted_at_ms,
        execution.id,
        execution.origin,
        execution.begins_at,
        execution.input.size_bytes,
        execution.idempotency_key,
        0,
        execution.accepted_serial,
        progress.repair_of if progress else "",
        bool(progress and progress.resumed_at),
    )


def _attempt(one: Successor) -> Attempt:
    key = one.idempotency_key
    continued = key.removeprefix(RECOVERY_KEY_PREFIX) if key.startswith(RECOVERY_KEY_PREFIX) else ""
    return Attempt(
        one.execution,
        one.repair_of or continued,
        key.startswith(REDRIVE_KEY_PREFIX),
        one.is_resumed,
        one.begins_at,
        one.input_size_bytes,
    )
