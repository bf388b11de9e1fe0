"""Erase what a search finds, and search again to confirm that it is gone."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator
from dataclasses import replace
from typing import Final, NamedTuple

from molecule.cluster.state.command_outcome import Applied
from molecule.node.erasure.batch_rewriting import add_rewritten_batches
from molecule.node.erasure.findings import Finding, Kind, Obstacle
from molecule.node.erasure.search import Search, Sources
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c

_FINDINGS_PER_COMMAND: Final = 200
_PASSES_MAX: Final = 6
_COMMIT_S: Final = 15.0
_STOP_S: Final = 0.5
"""The time that the worker of a cancelled execution gets to confirm that it has stopped."""


class Result(NamedTuple):
    """The data that an erasure removed, and the data that is still stored."""

    erased: list[Finding]
    kept: list[Finding]


class Eraser:
    """Proposes the commands of an erasure."""

    def __init__(
        self, sources: Sources, forwarder: Forwarder, catch_up: Callable[[], Awaitable[None]]
    ) -> None:
        self._sources, self._forwarder, self._catch_up = sources, forwarder, catch_up

    async def erase(self, search: Search, findings: list[Finding], *, cancel: bool) -> Result:
        """Erase `findings`, which `search` has just returned, and whatever it finds afterwards."""
        erased: dict[tuple[Kind, str], Finding] = {}
        cancelled: set[str] = set()
        for _ in range(_PASSES_MAX):
            due = [each for each in findings if is_due(each, cancel=cancel)]
            if not due:
                if not any(each.id in cancelled for each in findings):
                    break
                await asyncio.sleep(_STOP_S)
            cancelled.update(each.id for each in due if each.obstacle)
            seen_index = search.index
            for batch in _batches(due):
                seen_index = await self._propose(search.subject.environment, batch, seen_index)
                if not seen_index:
                    break  # The state has changed. The next search reports how.
                erased |= {(each.kind, each.id): each for each in batch if not each.obstacle}
            await self._catch_up()
            findings = await search.run()
        for each in findings:
            erased.pop((each.kind, each.id), None)
        kept = [replace(each, obstacle=each.obstacle or Obstacle.IN_USE) for each in findings]
        return Result(list(erased.values()), kept)

    async def _propose(self, environment: str, batch: Iterable[Finding], seen_index: int) -> int:
        """Return the log index at which the batch was erased, or 0 if it was rejected."""
        command = c.EraseData(environment=environment)
        for finding in batch:
            command.MergeFrom(finding.command)
        command.processes[:] = sorted(set(command.processes))
        for letter in command.letters:
            letter.seen_index = seen_index
        if self._sources.state().index < seen_index:
            await self._catch_up()  # The previous command may have rewritten the same batch.
        await add_rewritten_batches(command, self._sources)
        commands = [c.Command(version=1, erase_data=command)]
        result = await self._forwarder.propose_with_retry(commands, within_s=_COMMIT_S)
        (outcome,) = result.outcomes
        return outcome.value if isinstance(outcome, Applied) else 0


def is_due(finding: Finding, *, cancel: bool) -> bool:
    """Return whether an erasure acts on a finding."""
    return finding.obstacle is None or (cancel and finding.obstacle is Obstacle.UNFINISHED)


def _batches(findings: Iterable[Finding]) -> Iterator[list[Finding]]:
    """Divide the findings into commands, without separating an execution from its retries.

    The oldest executions come last, so that an interrupted erasure can still find the rest.
    """
    batch: list[Finding] = []
    for each in sorted(findings, key=lambda each: (not each.family, each.family), reverse=True):
        is_full = len(batch) >= _FINDINGS_PER_COMMAND
        if is_full and (not each.family or each.family != batch[-1].family):
            yield batch
            batch = []
        batch.append(each)
    if batch:
        yield batch
