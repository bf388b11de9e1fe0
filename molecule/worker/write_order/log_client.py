"""Claim records and read the write log on behalf of one attempt."""

import asyncio
import base64
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

from molecule.engine.operations.refused_records import STORE_FULL
from molecule.model.effect import ErrorClass
from molecule.model.errors import MoleculeError, StepError
from molecule.model.records.source_versions import CLAIMED_MAX
from molecule.model.records.write_claims import (
    DIGEST_BYTES,
    FULL,
    GRANTED,
    SEARCHED_MAX,
    split_digests,
)
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.write_log_pb2 import ClaimWrites, RecordVersion, WriteEntry, WritePage
from molecule.worker.node_client.assignment_client import AssignmentClient, CommandRejected
from molecule.worker.node_client.kernel_lease import Fenced

CHECK_EVERY_S = 1.0
"""How long an attempt that is busy with something else can keep others from its records."""
_SEARCHES_MAX: Final = 32
"""After this many claims, reading each page once is cheaper than a search for every request."""
_FULL: Final = (
    "source_version: the cluster has no room for the version of a new record; raise "
    "`limits.stored_keys_max`, and repair the execution"
)


@dataclass(slots=True)
class NewerEntries:
    """The logged requests that may be newer than a claim, in log order."""

    entries: dict[tuple[int, int], WriteEntry] = field(default_factory=dict)
    is_truncated: bool = False
    last_page: int = 0


class WriteLogClient:
    """Sends one command at a time, so that claims arrive in the order of their numbers."""

    def __init__(
        self,
        assignment: AssignmentClient,
        order: w.RunExecution,
        group: asyncio.TaskGroup,
        *,
        lands_within_ms_max: int,
    ) -> None:
        self._group, self._lands_within_ms_max = group, lands_within_ms_max
        self._assignment, self._order, self._reports = assignment, order, assignment.writes
        self.is_exclusive = order.writes_exclusively
        self._number = self._claims = 0
        self._unclaimed: dict[int, WriteEntry] = {}
        """The requests that are in flight without a claim."""
        self._read: dict[tuple[bool, int], NewerEntries] = {}
        """The entries of all records, by `follows_read` and `due_ms`."""
        self._held: list[tuple[WriteEntry, NewerEntries]] = []
        self._answers: dict[int, NewerEntries] = {}
        self._versions: dict[int, dict[bytes, str]] = {}
        """For each claim, the source versions that were stored before it, by record."""
        self._turn = asyncio.Lock()
        self._timer: asyncio.TimerHandle | None = None
        self._check: asyncio.Task[None] | None = None
        self._is_closed = False
        self._schedule_check()

    def on_read(self) -> None:
        """Record that the attempt has current data of its source."""
        self._reports.has_read = True
        self._read = {key: one for key, one in self._read.items() if not key[0]}

    def start_unclaimed(self, entry: WriteEntry) -> None:
        """Register a request that is sent without a claim."""
        self._number = entry.number = self._number + 1
        self._unclaimed[entry.number] = entry

    def end(
        self,
        entry: WriteEntry,
        outcome: WriteEntry.Outcome.ValueType,
        written: Collection[bytes] = (),
    ) -> None:
        """Report a request's outcome with the next command.

        A refused request gives back its source versions, except those of the `written` records.
        """
        entry.outcome = outcome
        if outcome != WriteEntry.UNKNOWN:
            entry.lands_within_ms = 0
        self._answers.pop(entry.number, None)
        if self._unclaimed.pop(entry.number, None) is None:
            ended = self._reports.ended[entry.number] = WriteEntry(
                number=entry.number, outcome=outcome, lands_within_ms=entry.lands_within_ms
            )
            claimed = self._versions.pop(entry.number, None)
            if claimed and outcome == WriteEntry.REFUSED:
                unwritten = (one for one in claimed if one not in written)
                ended.unwritten_versions.extend(islice(unwritten, CLAIMED_MAX))
        else:
            self._reports.unclaimed[entry.number] = entry
        self._schedule_check()

    def discard(self, entry: WriteEntry, outcome: WriteEntry.Outcome.ValueType) -> None:
        """End a request that another entry describes well enough. Only a claim is logged."""
        entry.outcome = outcome
        if self._unclaimed.pop(entry.number, None) is None:
            self.end(entry, outcome)

    def hold(self, entry: WriteEntry) -> None:
        """End a refused request, but keep its claim for the smaller requests that follow."""
        if (answer := self._answers.pop(entry.number, None)) is None:
            self.end(entry, WriteEntry.REFUSED)
        else:
            self._held.append((entry, answer))

    def release_held(self) -> None:
        """Give up the claims of `hold`."""
        while self._held:
            self.end(self._held.pop()[0], WriteEntry.REFUSED)

    def reuse_claims(self, entries: Sequence[WriteEntry]) -> list[NewerEntries]:
        """Start a request under the held claims. If they do not cover it, release them."""
        held = [(set(split_digests(one.records)), answer) for one, answer in self._held]
        answers = []
        for entry in entries if held else ():
            wanted = split_digests(entry.records)
            answers += [answer for own, answer in held if wanted and own.issuperset(wanted)][:1]
        if len(answers) < len(entries):
            self.release_held()
            return []
        for entry in entries:
            self.start_unclaimed(entry)
        return answers

    def stored_versions(self, entry: WriteEntry) -> Mapping[bytes, str]:
        """Return the source versions that a claim has found, by record."""
        return self._versions.get(entry.number, {})

    async def claim(
        self, entry: WriteEntry, versions: Sequence[RecordVersion], *, wants_own_input: bool
    ) -> NewerEntries | None:
        """Lock an entry's records, or return None if another request holds one.

        Raises `StepError` if the cluster cannot store the source versions.
        """
        wanted = list(versions)
        async with self._turn:
            self._number = entry.number = self._number + 1
            is_few = 0 < len(entry.records) <= SEARCHED_MAX * DIGEST_BYTES
            wants_all, result = not is_few or self._claims >= _SEARCHES_MAX, NewerEntries()
            if wants_all:
                result = self._read.setdefault((entry.follows_read, entry.due_ms), result)
            pages: list[WritePage] = []
            while not pages or pages[-1].next_page:
                command = ClaimWrites(
                    claim=WriteEntry(number=entry.number) if pages else entry,
                    wants_all=wants_all,
                    wants_own_input=wants_own_input,
                    from_page=pages[-1].next_page if pages else 0,
                    to_page=result.last_page,
                )
                if (page := await self._request(command, entry, wanted)) is None:
                    return None
                pages.append(page)
            while wanted:
                command = ClaimWrites(claim=WriteEntry(number=entry.number), skips_search=True)
                if await self._request(command, entry, wanted) is None:
                    return None
            self._claims += 1
            _add_pages(result, pages)
            self._answers[entry.number] = result
            return result

    async def _request(
        self, command: ClaimWrites, entry: WriteEntry, wanted: list[RecordVersion]
    ) -> WritePage | None:
        """Send a part of a claim, with the next versions of `wanted`, which it removes."""
        command.versions.extend(wanted[:CLAIMED_MAX])
        del wanted[:CLAIMED_MAX]
        outcome = await self._ask(command)
        if outcome.answer == GRANTED:
            page = WritePage.FromString(base64.b64decode(outcome.value))
            if page.versions:
                names = (one.record for one in command.versions)
                stored = self._versions.setdefault(entry.number, {})
                stored.update(zip(names, page.versions, strict=True))
            return page
        if entry.number in self._versions:
            self.end(entry, WriteEntry.REFUSED)
        if outcome.answer == FULL:
            raise StepError(_FULL, error_class=ErrorClass.LIMIT, error_code=STORE_FULL)
        return None

    async def _ask(self, command: ClaimWrites) -> w.WordOutcome:
        command.execution, command.token = self._order.execution, self._order.token
        command.lands_within_ms_max = self._lands_within_ms_max
        if self.is_exclusive and not command.stays_exclusive:
            self.is_exclusive = False
            command.in_flight.extend(self._unclaimed.values())
            self._unclaimed.clear()
        self._reports.fill(command.report)
        outcome = await self._assignment.ask(c.Command(version=1, claim_writes=command))
        if not outcome.applied:
            raise CommandRejected(f"{outcome.code}: {outcome.message}")
        self._reports.acknowledge(command.report)
        return outcome

    def _schedule_check(self) -> None:
        is_needed = self.is_exclusive or self._reports.ended
        if is_needed and self._timer is None and not self._is_closed:
            self._timer = asyncio.get_running_loop().call_later(CHECK_EVERY_S, self._start_check)

    def _start_check(self) -> None:
        check = self._release()
        try:
            self._check = self._group.create_task(check)
        except RuntimeError:  # The attempt is being aborted.
            check.close()

    async def _release(self) -> None:
        """Give up what other attempts may be waiting for."""
        # The attempt's next command of its own gets the same error.
        with suppress(Fenced, MoleculeError):
            async with self._turn:
                if self.is_exclusive:
                    if (await self._ask(ClaimWrites(stays_exclusive=True))).answer != GRANTED:
                        await self._ask(ClaimWrites())
                elif self._reports.ended:
                    await self._ask(ClaimWrites())
            self._timer = self._check = None
            self._schedule_check()

    async def finish(self) -> None:
        """Wait for a command in flight, which would be stale after the attempt's end."""
        self._is_closed = True
        self.release_held()
        for entry in [one for one in self._unclaimed.values() if one.lands_within_ms]:
            self.end(entry, WriteEntry.UNKNOWN)  # A drain has cancelled its request.
        if self._check is not None:
            await asyncio.wait([self._check])
        self.close()

    def close(self) -> None:
        """Send nothing more."""
        self._is_closed = True
        for pending in (self._timer, self._check):
            if pending is not None:
                pending.cancel()
        self._timer = self._check = None


def _add_pages(result: NewerEntries, pages: Sequence[WritePage]) -> None:
    result.last_page = pages[0].last_page
    for page in reversed(pages):
        result.is_truncated |= page.is_truncated
        for entry in page.entries:
            result.entries.setdefault((entry.token, entry.number), entry)
