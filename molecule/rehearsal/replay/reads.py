"""Give both versions of one execution the same stored content, key table rows and answers.

Invariant: only a read reaches a real system, only with consent, and once for both versions.
"""

import asyncio
import hashlib
import time
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.component.contract import CallContext, Reply
from molecule.component.purposes import Purpose
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import OnError
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.document import DocumentRef
from molecule.model.effect import ErrorClass
from molecule.model.errors import NotFound
from molecule.model.naming.ids import Digest, EffectKey
from molecule.model.replay_skips import NotReplayable, Skip
from molecule.rehearsal import dry_run
from molecule.rehearsal.replay.versions import Version
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.request_sender import reads_batches
from molecule.worker.attempts.runner import Services
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.steps.list_reading import ListReading
from molecule.worker.steps.long_lists import LongLists

READS_PER_S: Final = 10
BYTES_MAX: Final = 128 * 1024 * 1024
"""The content, answers and writes that both versions of one execution may hold together."""
_ANSWERS: Final = (ErrorClass.PERMANENT, ErrorClass.DATA)
_NEXT_READ_S: Final[dict[tuple[str, str | None], float]] = {}
"""When any replay in this worker may next use a connection, by environment and name."""


@dataclass(slots=True)
class SharedReads:
    """Everything that one replayed execution gets from outside."""

    services: Services
    environment: str
    readers: Mapping[Version, OpenedProcess]
    """The versions that may send reads."""
    refusal: Skip
    """The reason to report if any other version needs to."""
    recorded: dict[tuple[str, str], Reply] = field(default_factory=dict)
    """The stored responses by step and document. Only the baseline may take them."""
    interval_s: float = 1 / READS_PER_S
    """The least time between two reads of a connection."""
    sent: int = 0
    is_current: bool = False
    """Whether a step has seen today's data instead of the execution's."""
    quoted: dict[str, str] = field(default_factory=dict)
    held_bytes: int = 0
    contents: dict[str, bytes] = field(default_factory=dict)
    hidden_rows: set[tuple[str, str, str]] = field(default_factory=set)
    """The lookups that were not answered with today's row."""
    _rows: dict[tuple[str, str, str], Mapping[str, Any] | None] = field(default_factory=dict)
    _asked: Counter[bytes] = field(default_factory=Counter)
    _answers: dict[tuple[bytes, int], Reply | Failure] = field(default_factory=dict)

    def reserve(self, size_bytes: int) -> None:
        """Account for memory that is held until the comparison ends."""
        self.held_bytes += size_bytes
        if self.held_bytes > BYTES_MAX:
            raise NotReplayable(Skip.TOO_LARGE)

    async def keep(self, content: bytes) -> DocumentRef:
        """Hold content in memory, where an execution would store it in the cluster."""
        digest = Digest(hashlib.sha256(content).hexdigest())
        if digest not in self.contents:
            self.reserve(len(content))
            self.contents[digest] = content
        return DocumentRef(digest, len(content))

    async def put(self, content: bytes) -> c.DocumentRef:
        """Do the same as `keep`, as a `DocumentStore`."""
        kept = await self.keep(content)
        return c.DocumentRef(digest=kept.digest, size_bytes=kept.size_bytes)

    async def fetch(self, part: DocumentRef | c.DocumentRef) -> bytes:
        """Return content that was kept here, or that the cluster stores."""
        if (content := self.contents.get(part.digest)) is not None:
            return content
        request = w.DocumentGet(reference=c.DocumentRef(digest=part.digest))
        answer = await self.services.calls.call(w.FromWorker(document_get=request))
        if not answer.done:
            raise NotReplayable(Skip.EXPIRED if answer.code == NotFound.code else Skip.READ_FAILED)
        return answer.content

    async def row(self, table: str, by: str, key: str) -> Mapping[str, Any] | None:
        """Return the row that a key table has today."""
        name = (table, by, key)
        if name not in self._rows:
            rows = dry_run.ClusterRows(self.environment, self.services)
            self._rows[name] = await rows.read(*name)
        return self._rows[name]

    async def has_lost_key(self, table: str, *, since_ms: int) -> bool:
        """Return whether a key that the table lacks today may have existed at that time."""
        rows = dry_run.ClusterRows(self.environment, self.services)
        return await rows.removed_at_ms(table) >= since_ms

    def tables(self) -> dict[str, dict[str, Any]]:
        """Return the key table rows that were read, as a test case lists them."""
        tables: dict[str, dict[str, Any]] = {}
        for (table, by, key), row in self._rows.items():
            if row is not None and (table, by, key) not in self.hidden_rows:
                tables.setdefault(table, {})[row["key"]] = row["value"]
        return tables

    def response(self, version: Version, item: PerformRequest) -> Reply | Failure | None:
        """Return the recorded response to a write, if the execution sent the same request."""
        return self._answers.get(self._register(version, item, None))

    def _register(
        self, version: Version, item: PerformRequest, rows: Rows | None
    ) -> tuple[bytes, int]:
        """Return the key of a request's answer. Repeats are numbered, because a step may poll."""
        request = (item.request, item.upcoming) if rows is None else list(rows.values())
        step = item.step
        question = (version.operations[step.path].identity, step.on_error, request)
        digest = hashlib.sha256(repr(question).encode()).digest()
        self._asked[digest] += 1
        key = (digest, self._asked[digest])
        reply = self.recorded.pop((step.path, item.effect_key.rpartition("/")[2]), None)
        if reply and not self.is_current:  # Today's data may have led to another request.
            self._answers[key] = reply
        return key

    def start_candidate(self) -> None:
        """Serve the baseline's answers again, from the first."""
        self._asked.clear()
        self.recorded.clear()

    async def answer(
        self, version: Version, item: PerformRequest, rows: Rows | None, lists: LongLists
    ) -> Reply | Failure:
        """Return the answer to a read. Raises `NotReplayable`."""
        step, key = item.step, self._register(version, item, rows)
        if key not in self._answers:
            if (opened := self.readers.get(version)) is None:
                raise NotReplayable(self.refusal)
            with opened.in_use():
                self._answers[key] = await self._send(opened, item, rows, lists)
            self.reserve(len(repr(self._answers[key])))
        answer = self._answers[key]
        return replace(answer, step=step.path) if isinstance(answer, Failure) else answer

    async def read(self, version: Version, item: PerformRequest) -> Reply | Failure:
        """Send a short read that no other run shares. Raises `NotReplayable`."""
        with (opened := self.readers[version]).in_use():
            return await self._send(opened, item, None, None)

    async def _send(
        self,
        opened: OpenedProcess,
        item: PerformRequest,
        rows: Rows | None,
        lists: LongLists | None,
    ) -> Reply | Failure:
        step = item.step
        if self.services.overrides.get(f"{self.environment}/{step.connection}"):
            raise NotReplayable(Skip.READ_FAILED)
        # A conversion needs only its connection's key.
        if not (step.capabilities.purpose is Purpose.CONVERT and step.follows_conventions):
            interval_s = max(self.interval_s, _interval_s(opened, item))
            await _wait_for_turn((self.environment, step.connection), interval_s)
            self.sent, self.is_current = self.sent + 1, True
        reading = None
        if lists is not None and reads_batches(item):
            redactors = opened.redactors_of(step)
            reading = ListReading(lists.store, redactors, lambda *_: None)
        timeout_s = item.timeout_ms / 1_000
        # Without `exchange_baseline` and `cluster`, an operation cannot move its cursor.
        call = CallContext(
            EffectKey(f"replay-{item.effect_key}"),
            timeout_s,
            asyncio.get_running_loop().time() + timeout_s,
            self.services.lease.check,
            keep=self.keep,
            fetch=self.fetch,
            is_pure=True,
            rejects_records=step.on_error not in (OnError.FAIL, OnError.CONTINUE),
            takes_long_lists=item.earlier is not None,
            list_builder=reading.builder if reading else None,
            upcoming=item.upcoming,
        )
        try:
            result = await dry_run.send_read(opened, item, call, rows)
        finally:
            if reading is not None:
                reading.builder.close()
        if isinstance(result, Failure):
            if result.error_class not in _ANSWERS:
                is_large = result.error_class is ErrorClass.LIMIT
                raise NotReplayable(Skip.TOO_LARGE if is_large else Skip.READ_FAILED)
            return opened.redact_failure(step, result)
        if reading is not None:
            result = replace(result, types=reading.builder.types or result.types)
            self.quoted |= reading.quoted
        result, quoted = await opened.inspect_reply(step, result)
        self.quoted |= quoted
        return result


async def _wait_for_turn(connection: tuple[str, str | None], interval_s: float) -> None:
    while (wait_s := _NEXT_READ_S.get(connection, 0) - time.monotonic()) > 0:  # noqa: ASYNC110
        await asyncio.sleep(wait_s)
    _NEXT_READ_S[connection] = time.monotonic() + interval_s


def _interval_s(opened: OpenedProcess, item: PerformRequest) -> float:
    """Use at most a tenth of a rate limit, because a replay takes no permits from the cluster."""
    gates = (item.step.guard, opened.gate(item.step.connection))
    limited = (10 * gate.rate_per_ms / gate.rate_limit / 1_000 for gate in gates if gate.has_rate)
    return max(limited, default=0)
