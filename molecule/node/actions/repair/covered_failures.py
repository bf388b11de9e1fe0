"""Close, on the leader, the failures whose rows a later run has read again or overwritten."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import Final

import orjson
import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.rules.executions import repairs
from molecule.model.errors import MoleculeError
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions import version_traits
from molecule.node.actions.repair import sync_failures
from molecule.node.actions.repair.planning import Planning, Repairs
from molecule.node.actions.repair.replaced_failures import ReplacedFailures
from molecule.node.actions.repair.sources import Owner, letter_id, letter_of
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.time_slices import in_slices
from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.node.operation_handlers import View
from molecule.repair import shared_source
from molecule.storage.row_types import DeadLetterQuery, DeadLetterRow, HistoryQuery
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_EVERY_S: Final = 5.0
_ITEMS_MAX: Final = 200
"""How many of a process's latest open failures, and of its dead letters, one pass examines."""
_ACTOR: Final = Actor(ActorKind.NODE, "leader")
_REASON: Final = "a later run has read its rows again"
_REPLACED: Final = "a later execution has written newer data for its record"


class CoveredFailures:
    """Examines a process after one of its runs has completed."""

    def __init__(
        self,
        epoch: Callable[[], int | None],
        propose: Callable[[Sequence[c.Command]], Awaitable[object]],
        planner: Repairs,
    ) -> None:
        self._epoch, self._propose, self._planner = epoch, propose, planner
        self._sources = planner.sources
        self._seen_index = 0
        self._replaced: dict[Owner, ReplacedFailures] = {}
        self._examined: dict[Owner, str] = {}
        """For each process, the completed run after which nothing was left to close."""

    async def run(self) -> None:
        """Close failures until cancelled."""
        while True:
            await aligned_timers.sleep(_EVERY_S)
            await self.tick()

    async def tick(self) -> None:
        """Make one pass over the processes in which a later run can deal with a failure's rows."""
        state = self._sources.state()
        if self._epoch() is None or state.index == self._seen_index:
            return
        self._seen_index = state.index
        async for owner, deployment in in_slices(list(state.deployments.items())):
            version = state.versions.get((deployment.process, deployment.version))
            reads_again = version is not None and version_traits.READS_AGAIN in version.traits
            log = state.write_logs.get(owner)
            syncs = version and any(one.startswith(version_traits.SYNCS) for one in version.traits)
            if not (reads_again or syncs or (log and log.open_failures)):
                self._replaced.pop(owner, None)
                continue
            try:
                await self._examine(owner, reads_again=reads_again)
            except MoleculeError as error:
                _log.info("failures_not_closed", process=owner[1], reason=error.message)
            # boundary: a bug here would crash each leader in turn
            except Exception:  # noqa: BLE001
                _log.exception("failures_not_closed", process=owner[1])

    async def _examine(self, owner: Owner, *, reads_again: bool) -> None:
        query = HistoryQuery(owner[1], (ExecutionState.COMPLETED.value,), owner[0])
        latest = (await self._sources.store.history(query, limit=1)).rows
        if not latest or self._examined.get(owner) == latest[0].execution:
            return
        planning, commands = self._planner.start(), []
        items, covered = [one async for one in self._open_items(owner)], []
        for item in items if reads_again else ():
            if later := await self._covering_run(planning, item):
                covered.append((item, later))
            await asyncio.sleep(0)
        if not covered:
            runs = [one for one in items if not isinstance(one, DeadLetterRow)]
            polled = await sync_failures.covered(self._sources, owner, runs)
            covered = [(one, latest[0].execution) for one in polled]
        reason = _REASON if covered else _REPLACED
        if not covered and owner in self._sources.state().write_logs:
            follower = self._replaced.setdefault(owner, ReplacedFailures(self._sources, owner))
            covered = await follower.find(items)
        for item, later in covered:
            closing = await planning.commands.closing(_ACTOR, item, covered_by=later, reason=reason)
            commands.append(c.Command(version=1, close_failure=closing))
        if commands:
            await self._propose(commands)
        else:
            self._examined[owner] = latest[0].execution

    async def _open_items(self, owner: Owner) -> AsyncIterator[View | DeadLetterRow]:
        sources, state = self._sources, self._sources.state()
        limit = min(_ITEMS_MAX, sources.page_size)
        reader = DeadLetterReader(sources.state, sources.store, sources.payloads)
        # The newest dead letters belong to the latest run, which nothing covers yet.
        letters = DeadLetterQuery(owner[1], owner[0], oldest_first=True)
        for letter in (await reader.page(letters, limit=limit, skips_resolved=True)).rows:
            if letter.execution and letter_id(letter) not in state.resolved_letters:
                yield letter
        query = HistoryQuery(
            owner[1],
            (ExecutionState.FAILED.value,),
            owner[0],
            superseded=False,
            retried=frozenset(name for name, one in state.repairs.items() if one.is_closed),
        )
        for row in (await sources.store.history(query, limit=limit)).rows:
            view = orjson.loads(row.body)
            if view["durability"] == "durable" and not repairs.is_closed(state, row.execution):
                yield view

    async def _covering_run(self, planning: Planning, item: View | DeadLetterRow) -> str:
        if not isinstance(item, DeadLetterRow):
            return shared_source.proven_successor(await planning.cases.of_run(item, None))
        view = await self._sources.view(item.execution)
        if view is None or view["id"] in self._sources.state().executions:
            return ""
        return shared_source.proven_successor(await planning.cases.of_run(view, letter_of(item)))
