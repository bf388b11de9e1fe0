"""Keep the write log of a shared run, in which each attempt has one claim for all its requests."""

import asyncio
import base64
from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple, override

from molecule.model.records.write_claims import BUSY, GRANTED, split_digests
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.write_log_pb2 import (
    ClaimWrites,
    RecordVersion,
    WriteEntry,
    WritePage,
)
from molecule.worker.node_client.assignment_client import NodeCalls
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.sharing.document_ids import id_alone, request_of
from molecule.worker.write_order import write_entries
from molecule.worker.write_order.log_client import NewerEntries, WriteLogClient
from molecule.worker.write_order.write_entries import Author, Records

_PAUSES_S: Final = (0.005, 0.015, 0.04)
"""An earlier group usually ends within these. A slow write must not hold up the other requests."""


class _Write(NamedTuple):
    """The records that one step has first sent for the requests of one attempt."""

    order: w.RunExecution
    author: Author
    records: Records
    entry: WriteEntry


class SharedWrites(WriteLogClient):
    """Replaces the client of one attempt. Any newer write of a record abandons the run."""

    def __init__(self, owners: Sequence[w.RunExecution], calls: NodeCalls) -> None:
        """`owners` has the attempt of each request."""
        self._owners, self._calls = owners, calls
        self.is_exclusive = False
        self._writes: dict[str, list[_Write]] = defaultdict(list)
        self._digests: dict[int, bytes] = {}
        """The record of each request."""
        self._outcomes: dict[bytes, WriteEntry.Outcome.ValueType] = {}
        self.sending: dict[str, list[int]] = {}
        """The request of each record that a step is about to send."""

    def report(self, end: c.EndAttempt) -> None:
        """Add the writes of an attempt's requests to its end."""
        for _, author, records, entry in self._writes.get(end.execution, ()):
            by_outcome = defaultdict[WriteEntry.Outcome.ValueType, list[int]](list)
            for at, digest in enumerate(records.digests):
                by_outcome[self._outcomes.get(digest, WriteEntry.UNKNOWN)].append(at)
            entry.outcome = next(iter(by_outcome)) if len(by_outcome) == 1 else WriteEntry.REFUSED
            if entry.number:
                end.writes.ended.add(number=entry.number, outcome=entry.outcome)
            else:
                end.writes.unclaimed.append(entry)
            for outcome, indexes in by_outcome.items():
                if outcome != entry.outcome:
                    end.writes.unclaimed.append(write_entries.encode(author, records, indexes))
                    end.writes.unclaimed[-1].outcome = outcome

    @override
    async def claim(
        self, entry: WriteEntry, versions: Sequence[RecordVersion], *, wants_own_input: bool
    ) -> NewerEntries:
        if versions:
            raise Fenced
        step, numbers, writes = self._list(entry, is_claimed=True)
        word = w.Word()
        for order, _, _, own in writes:
            if own.number:
                claim = ClaimWrites(execution=order.execution, token=order.token, claim=own)
                word.commands.add(version=1, claim_writes=claim)
        if word.commands:
            await self._commit_claims(word)
        self.sending[step] = numbers
        return NewerEntries()

    async def _commit_claims(self, claims: w.Word) -> None:
        answer = await self._calls.call(w.FromWorker(word=claims))
        for pause_s in _PAUSES_S:
            if any(one.answer == BUSY for one in answer.outcomes):
                await asyncio.sleep(pause_s)
                answer = await self._calls.call(w.FromWorker(word=claims))
        if not (answer.done and all(map(_is_uncontested, answer.outcomes))):
            raise Fenced

    @override
    def start_unclaimed(self, entry: WriteEntry) -> None:
        """List the records of a process whose writes may overlap."""
        step, numbers, _ = self._list(entry, is_claimed=False)
        self.sending[step] = numbers

    def _list(self, entry: WriteEntry, *, is_claimed: bool) -> tuple[str, list[int], list[_Write]]:
        """Return an entry's step, the request of each record, and the writes that are new."""
        author, records = write_entries.decode(entry)
        records.digests = split_digests(entry.records)
        numbers = list(map(request_of, records.documents))
        records.documents = list(map(id_alone, records.documents))
        new = defaultdict[str, list[int]](list)
        for at, (number, digest) in enumerate(zip(numbers, records.digests, strict=True)):
            if number not in self._digests:
                new[self._owners[number].execution].append(at)
            if self._digests.setdefault(number, digest) != digest:
                raise Fenced
        # Each request has one record, which no other request has.
        if len(set(numbers)) < len(numbers) or len(set(self._digests.values())) < len(
            self._digests
        ):
            raise Fenced
        writes = []
        for name, indexes in new.items():
            order, own = self._owners[numbers[indexes[0]]], records.take(indexes)
            write = _Write(order, author, own, write_entries.encode(author, own))
            write.entry.is_shared = entry.is_shared
            self._writes[name].append(write)
            writes.append(write)
            if is_claimed and not order.writes_exclusively:
                # A request that continues its attempt alone takes over the claim with number 1.
                write.entry.number = len(self._writes[name])
        return author.step, numbers, writes

    @override
    def end(
        self,
        entry: WriteEntry,
        outcome: WriteEntry.Outcome.ValueType,
        written: Collection[bytes] = (),
    ) -> None:
        self._outcomes.update(dict.fromkeys(split_digests(entry.records), outcome))

    @override
    def release_held(self) -> None:
        """Do nothing, because a claim lasts until the end of its attempt."""

    @override
    def reuse_claims(self, entries: Sequence[WriteEntry]) -> list[NewerEntries]:
        return []


def _is_uncontested(outcome: w.WordOutcome) -> bool:
    if not (outcome.applied and outcome.answer == GRANTED):
        return False
    page = WritePage.FromString(base64.b64decode(outcome.value))
    return not (page.entries or page.is_truncated or page.next_page)
