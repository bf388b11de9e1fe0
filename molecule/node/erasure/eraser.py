"""Erase what a search finds, and search again to confirm that it is gone."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Final, NamedTuple

from molecule.access.policy import Actor
from molecule.cluster.rules.data import record_removal
from molecule.cluster.state.command_outcome import Applied
from molecule.model.errors import Conflict
from molecule.node.erasure.batch_rewriting import add_rewritten_batches
from molecule.node.erasure.findings import Finding, Kind, Obstacle
from molecule.node.erasure.search import Search
from molecule.node.erasure.sources import Sources
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c

_FINDINGS_PER_COMMAND: Final = 200
_BYTES_PER_COMMAND: Final = 512 * 1024
_STAGES: Final = {Kind.RECORD: 1, Kind.TRACKED_KEY: 2}
"""Inputs and journals go last, because they identify the records that have lost their key."""
_PASSES_MAX: Final = 6
_CANCELLABLE: Final = (Obstacle.UNFINISHED, Obstacle.RESUMABLE)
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

    async def erase(
        self, search: Search, findings: list[Finding], actor: Actor, *, cancel: bool
    ) -> Result:
        """Erase `findings`, which `search` has just returned, and whatever it finds afterwards."""
        erased: dict[tuple[Kind, str], Finding] = {}
        cancelled: set[str] = set()
        for _ in range(_PASSES_MAX):
            due = [each for each in findings if is_due(each, cancel=cancel)]
            if not due:
                if not any(each.id in cancelled for each in findings):
                    break
                await asyncio.sleep(_STOP_S)
            cancelled.update(each.id for each in due if each.obstacle is Obstacle.UNFINISHED)
            for each in (each for each in due if each.changes):
                with suppress(Conflict):  # The next search reads the new revision.
                    await self._sources.records.commit(actor, each.changes, within_s=_COMMIT_S)
                    erased[each.kind, each.id] = each
            seen_index = search.index
            for batch in _batches(each for each in due if not each.changes):
                seen_index = await self._propose(search.subject.environment, batch, seen_index)
                if not seen_index:
                    break  # The state has changed. The next search reports how.
                for each in (each for each in batch if each.obstacle is not Obstacle.UNFINISHED):
                    erased.setdefault((each.kind, each.id), replace(each, obstacle=None))
            await self._catch_up()
            findings = await search.run()
        for each in findings:
            erased.pop((each.kind, each.id), None)
        kept = [replace(each, obstacle=each.obstacle or Obstacle.IN_USE) for each in findings]
        return Result(list(erased.values()), kept)

    async def _propose(self, environment: str, batch: Iterable[Finding], seen_index: int) -> int:
        """Return the log index at which the batch was erased, or 0 if it was rejected."""
        command = c.EraseData(environment=environment, seen_index=seen_index)
        for finding in batch:
            command.MergeFrom(finding.command)
            for content in finding.uploads:
                await self._sources.payloads.put(
                    content, execution=record_removal.upload_name(command)
                )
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
    return finding.obstacle is None or (cancel and finding.obstacle in _CANCELLABLE)


def _batches(findings: Iterable[Finding]) -> Iterator[list[Finding]]:
    """Divide the findings into commands, without separating an execution from its retries.

    The oldest executions come last, so that an interrupted erasure can still find the rest.
    """
    batch: list[Finding] = []
    size_bytes = 0
    ordered = sorted(findings, key=lambda each: (not each.family, each.family), reverse=True)
    for each in sorted(ordered, key=lambda each: _STAGES.get(each.kind, 0)):
        is_full = len(batch) >= _FINDINGS_PER_COMMAND or size_bytes >= _BYTES_PER_COMMAND
        if is_full and (not each.family or each.family != batch[-1].family):
            yield batch
            batch, size_bytes = [], 0
        batch.append(each)
        size_bytes += each.command.ByteSize()
    if batch:
        yield batch
