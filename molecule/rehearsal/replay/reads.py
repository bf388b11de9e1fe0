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
from molecule.definition.process.model import OnError
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.document import DocumentRef
from molecule.model.effect import ErrorClass
from molecule.model.encoding.row_batches import Rows
from molecule.model.errors import NotFound
from molecule.model.naming.ids import Digest, EffectKey
from molecule.model.replay_skips import NotReplayable, Skip
from molecule.rehearsal import dry_run
from molecule.rehearsal.replay.versions import Version
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.request_sender import reads_batches
from molecule.worker.attempts.runner import Services
from molecule.worker.batches.list_reading import ListReading
from molecule.worker.batches.long_lists import LongLists
from molecule.worker.runtime.opened_process import OpenedProcess

READS_PER_S: Final = 10
BYTES_MAX: Final = 128 * 1024 * 1024
"""The content, answers and writes that both versions of one execution may hold together."""
_ANSWERS: Final = (ErrorClass.PERMANENT, ErrorClass.DATA)


class Pace:
    """Spaces out the reads of all replays in this worker."""

    def __init__(self) -> None:
        self._next_s = 0.0

    async def wait(self, interval_s: float) -> None:
        """Wait for the next turn, and keep the following one `interval_s` away."""
        now_s = time.monotonic()
        turn_s = max(now_s, self._next_s)
        self._next_s = turn_s + interval_s
        await asyncio.sleep(turn_s - now_s)


_PACE: Final = Pace()


@dataclass(slots=True)
class SharedReads:
    """Everything that one replayed execution gets from outside."""

    services: Services
    environment: str
    readers: Mapping[Version, OpenedProcess]
    """The versions that may send reads."""
    refusal: Skip
    """The reason to report if any other version needs to."""
    sent: int = 0
    is_current: bool = False
    """Whether a step has seen today's data instead of the execution's."""
    quoted: dict[str, str] = field(default_factory=dict)
    held_bytes: int = 0
    _contents: dict[str, bytes] = field(default_factory=dict)
    _rows: dict[tuple[str, str, str], Mapping[str, Any] | None] = field(default_factory=dict)
    _answers: dict[tuple[bytes, int], Reply | Failure] = field(default_factory=dict)

    def reserve(self, size_bytes: int) -> None:
        """Account for memory that is held until the comparison ends."""
        self.held_bytes += size_bytes
        if self.held_bytes > BYTES_MAX:
            raise NotReplayable(Skip.TOO_LARGE)

    async def keep(self, content: bytes) -> DocumentRef:
        """Hold content in memory, where an execution would store it in the cluster."""
        digest = Digest(hashlib.sha256(content).hexdigest())
        if digest not in self._contents:
            self.reserve(len(content))
            self._contents[digest] = content
        return DocumentRef(digest, len(content))

    async def fetch(self, part: DocumentRef | c.DocumentRef) -> bytes:
        """Return content that was kept here, or that the cluster stores."""
        if (content := self._contents.get(part.digest)) is not None:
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
            self._rows[name], self.is_current = await rows.read(*name), True
        return self._rows[name]

    async def answer(
        self,
        version: Version,
        item: PerformRequest,
        rows: Rows | None,
        lists: LongLists,
        asked: Counter[bytes],
    ) -> Reply | Failure:
        """Return the answer to a read. `asked` counts the version's requests, as it may poll."""
        request = (item.request, item.upcoming) if rows is None else list(rows.values())
        step = item.step
        question = (version.operations[step.path].identity, step.on_error, request)
        digest = hashlib.sha256(repr(question).encode()).digest()
        asked[digest] += 1
        key = (digest, asked[digest])
        if key not in self._answers:
            if (opened := self.readers.get(version)) is None:
                raise NotReplayable(self.refusal)
            with opened.in_use():
                self._answers[key] = await self._send(opened, item, rows, lists)
            self.reserve(len(repr(self._answers[key])))
        answer = self._answers[key]
        return replace(answer, step=step.path) if isinstance(answer, Failure) else answer

    async def _send(
        self, opened: OpenedProcess, item: PerformRequest, rows: Rows | None, lists: LongLists
    ) -> Reply | Failure:
        step = item.step
        if self.services.overrides.get(f"{self.environment}/{step.connection}"):
            raise NotReplayable(Skip.READ_FAILED)
        if not step.built_in_type.startswith("data."):  # These need only their connection's key.
            await _PACE.wait(_interval_s(opened, item))
            self.sent, self.is_current = self.sent + 1, True
        reading = None
        if reads_batches(item):
            redactors = opened.redactors_of(step)
            reading = ListReading(lists.store, redactors, lambda *_: None, is_rolling=False)
        timeout_s = item.timeout_ms / 1_000
        # Without `exchange_baseline` and `cluster`, an operation cannot move its cursor.
        call = CallContext(
            EffectKey(f"replay-{item.effect_key}"),
            timeout_s,
            asyncio.get_running_loop().time() + timeout_s,
            self.services.lease.check,
            keep=self.keep,
            fetch=self.fetch,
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


def _interval_s(opened: OpenedProcess, item: PerformRequest) -> float:
    """Use at most a tenth of a rate limit, because a replay takes no permits from the cluster."""
    gates = (item.step.guard, opened.gate(item.step.connection))
    limited = (10 * gate.rate_per_ms / gate.rate_limit / 1_000 for gate in gates if gate.has_rate)
    return max([1 / READS_PER_S, *limited])
