"""Close, on the leader, the failures whose rows a later run has read again, sent or set aside."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from itertools import batched, islice
from typing import Final

import orjson
import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.handlers.administration import bulk_commands
from molecule.cluster.rules.executions import repairs
from molecule.model.errors import MoleculeError
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions import version_traits
from molecule.node.actions.repair import sync_failures
from molecule.node.actions.repair.open_letters import LetterOwners, OpenLetters
from molecule.node.actions.repair.planning import Planning, Repairs
from molecule.node.actions.repair.repeated_records import Closure, RepeatedRecords
from molecule.node.actions.repair.replaced_failures import ReplacedFailures
from molecule.node.actions.repair.sources import Owner, letter_of
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.time_slices import in_slices
from molecule.node.operation_handlers import View
from molecule.repair import shared_source
from molecule.storage.row_types import DeadLetterRow, HistoryQuery
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_EVERY_S: Final = 5.0
_ITEMS_MAX: Final = 200
"""How many of a process's latest open failures, and of its dead letters, one pass examines."""
_COMPLETED: Final = ExecutionState.COMPLETED.value
_FAILED: Final = ExecutionState.FAILED.value
_ACTOR: Final = Actor(ActorKind.NODE, "leader")
_REASON: Final = "a later run has read its rows again"
_REPLACED: Final = "a later execution has written newer data for its record"


class CoveredFailures:
    """Examines a process after one of its runs has finished."""

    def __init__(
        self,
        epoch: Callable[[], int | None],
        propose: Callable[[Sequence[c.Command]], Awaitable[object]],
        planner: Repairs,
    ) -> None:
        self._epoch, self._propose, self._planner = epoch, propose, planner
        self._sources = planner.sources
        self._seen_index = 0
        self._owners = LetterOwners(self._sources)
        self._repeated: dict[Owner, RepeatedRecords] = {}
        self._replaced: dict[Owner, ReplacedFailures] = {}
        self._examined: dict[Owner, str] = {}
        """For each process, the run after which nothing was left to close."""

    async def run(self) -> None:
        """Close failures until cancelled."""
        while True:
            await aligned_timers.sleep(_EVERY_S)
            try:
                await self.tick()
            except MoleculeError as error:
                _log.info("failures_not_closed", reason=error.message)

    async def tick(self) -> None:
        """Make one pass over the processes in which a later run can deal with a failure's rows."""
        state = self._sources.state()
        if self._epoch() is None or state.index == self._seen_index:
            return
        # Each pass would read all the executions that a long repair has started so far.
        if any(not one.rate_count for one in bulk_commands.running(state)):
            return
        index = state.index
        self._seen_index = index if await self._owners.refresh() else 0
        async for owner, deployment in in_slices(list(state.deployments.items())):
            version = state.versions.get((deployment.process, deployment.version))
            reads_again = version is not None and version_traits.READS_AGAIN in version.traits
            log = state.write_logs.get(owner)
            syncs = version and any(one.startswith(version_traits.SYNCS) for one in version.traits)
            letters = self._owners.letters.get(owner)
            has_letters = letters is not None and (letters.by_id or letters.has_unread)
            if not (reads_again or syncs or has_letters or (log and log.open_failures)):
                self._replaced.pop(owner, None)
                continue
            try:
                await self._examine(owner, deployment.version, reads_again=reads_again)
            except MoleculeError as error:
                _log.info("failures_not_closed", process=owner[1], reason=error.message)
            # boundary: a bug here would crash each leader in turn
            except Exception:  # noqa: BLE001
                _log.exception("failures_not_closed", process=owner[1])

    async def _examine(self, owner: Owner, version: str, *, reads_again: bool) -> None:
        letters = await self._open_letters(owner)
        # A run that has failed only because of its dead letters has delivered the other records.
        states = (_COMPLETED, _FAILED) if letters else (_COMPLETED,)
        latest = await self._latest(owner, states)
        if latest is None or self._examined.get(owner) == latest["id"]:
            return
        planning, closures, is_behind = self._planner.start(), list[Closure](), False
        if letters:
            finder = self._repeated.get(owner)
            if finder is None or finder.version != version:
                finder = RepeatedRecords(self._sources, owner, letters, version)
            self._repeated[owner] = finder
            closures, is_behind = await finder.find(latest), finder.is_behind
        closures = closures or await self._covered(owner, planning, reads_again=reads_again)
        commands = []
        for item, later, reason in closures:
            closing = await planning.commands.closing(_ACTOR, item, covered_by=later, reason=reason)
            commands.append(c.Command(version=1, close_failure=closing))
        for batch in batched(commands, _ITEMS_MAX, strict=False):
            await self._propose(batch)
        if is_behind:
            self._seen_index = 0
        elif not commands:
            self._examined[owner] = latest["id"]

    async def _open_letters(self, owner: Owner) -> OpenLetters | None:
        if (letters := self._owners.letters.get(owner)) is not None:
            if letters.has_unread:
                self._examined.pop(owner, None)
            await letters.refresh()
            if letters.by_id:
                return letters
        self._repeated.pop(owner, None)
        return None

    async def _latest(self, owner: Owner, states: tuple[str, ...]) -> View | None:
        page = await self._sources.store.history(HistoryQuery(owner[1], states, owner[0]), limit=1)
        return next((orjson.loads(row.body) for row in page.rows), None)

    async def _covered(
        self, owner: Owner, planning: Planning, *, reads_again: bool
    ) -> list[Closure]:
        items, closures = [one async for one in self._open_items(owner)], []
        by_cause: dict[object, str] = {}
        for item in items if reads_again else ():
            cause = (
                (item.execution, letter_of(item)) if isinstance(item, DeadLetterRow) else item["id"]
            )
            if cause not in by_cause:
                by_cause[cause] = await self._covering_run(planning, item)
            if later := by_cause[cause]:
                closures.append(Closure(item, later, _REASON))
            await asyncio.sleep(0)
        if not closures:
            runs = [one for one in items if not isinstance(one, DeadLetterRow)]
            polled = await sync_failures.covered(self._sources, owner, runs)
            if polled and (completed := await self._latest(owner, (_COMPLETED,))):
                closures = [Closure(one, completed["id"], _REASON) for one in polled]
        if not closures and owner in self._sources.state().write_logs:
            follower = self._replaced.setdefault(owner, ReplacedFailures(self._sources, owner))
            closures = [Closure(*one, _REPLACED) for one in await follower.find(items)]
        return closures

    async def _open_items(self, owner: Owner) -> AsyncIterator[View | DeadLetterRow]:
        sources, state = self._sources, self._sources.state()
        limit = min(_ITEMS_MAX, sources.page_size)
        if letters := self._owners.letters.get(owner):
            # The newest dead letters belong to the latest run, which nothing covers yet.
            for name in list(islice(letters.by_id, limit)):
                if row := await letters.stored(name):
                    yield row
        query = HistoryQuery(
            owner[1],
            (_FAILED,),
            owner[0],
            superseded=False,
            retried=frozenset(name for name, one in state.repairs.items() if one.is_closed),
        )
        for run in (await sources.store.history(query, limit=limit)).rows:
            view = orjson.loads(run.body)
            if view["durability"] == "durable" and not repairs.is_closed(state, run.execution):
                yield view

    async def _covering_run(self, planning: Planning, item: View | DeadLetterRow) -> str:
        if not isinstance(item, DeadLetterRow):
            return shared_source.proven_successor(await planning.cases.of_run(item, None))
        view = await self._sources.view(item.execution)
        if view is None or view["id"] in self._sources.state().executions:
            return ""
        return shared_source.proven_successor(await planning.cases.of_run(view, letter_of(item)))
