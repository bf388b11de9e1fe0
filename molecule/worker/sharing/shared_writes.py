"""Keep the write log of a shared run, in which each request has a claim and an entry of its own."""

import base64
from collections.abc import Collection, Sequence
from typing import Final, override

from molecule.model.records.write_claims import GRANTED, split_digests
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

_NUMBER: Final = 1
"""The number of an attempt's first claim. A request that then runs alone takes its claim over."""


class SharedWrites(WriteLogClient):
    """Replaces the client of one attempt. Any conflict or newer write abandons the run."""

    def __init__(self, orders: Sequence[w.RunExecution], calls: NodeCalls) -> None:
        self._orders, self._calls = orders, calls
        self.is_exclusive = False
        self._entries: dict[int, WriteEntry] = {}
        self._requests: dict[bytes, int] = {}
        """The request of each record."""

    def report(self, number: int, end: c.EndAttempt) -> None:
        """Add a request's write, if it had one, to the end of its attempt."""
        if (entry := self._entries.get(number)) is None:
            return
        if self._orders[number].writes_exclusively:
            end.writes.unclaimed.append(entry)
        else:
            end.writes.ended.add(number=_NUMBER, outcome=entry.outcome)

    @override
    async def claim(
        self, entry: WriteEntry, versions: Sequence[RecordVersion], *, wants_own_input: bool
    ) -> NewerEntries:
        author, records = write_entries.decode(entry)
        records.digests = split_digests(entry.records)
        numbers = list(map(request_of, records.documents))
        if versions or not len(set(numbers)) == len(set(records.digests)) == len(numbers):
            raise Fenced
        records.documents = list(map(id_alone, records.documents))
        word = w.Word()
        for at, (number, digest) in enumerate(zip(numbers, records.digests, strict=True)):
            if self._requests.setdefault(digest, number) != number:
                raise Fenced
            if known := self._entries.get(number):
                if known.records != digest:
                    raise Fenced
                continue
            own = self._entries[number] = write_entries.encode(author, records, (at,))
            own.number, own.is_shared = _NUMBER, records.fields[at] is None
            if not (order := self._orders[number]).writes_exclusively:
                claim = ClaimWrites(execution=order.execution, token=order.token, claim=own)
                word.commands.add(version=1, claim_writes=claim)
        if word.commands:
            answer = await self._calls.call(w.FromWorker(word=word))
            if not (answer.done and all(map(_is_uncontested, answer.outcomes))):
                raise Fenced
        return NewerEntries()

    @override
    def end(
        self,
        entry: WriteEntry,
        outcome: WriteEntry.Outcome.ValueType,
        written: Collection[bytes] = (),
    ) -> None:
        for digest in split_digests(entry.records):
            self._entries[self._requests[digest]].outcome = outcome

    @override
    def start_unclaimed(self, entry: WriteEntry) -> None:
        """Do nothing, because this is a part of a claimed request."""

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
