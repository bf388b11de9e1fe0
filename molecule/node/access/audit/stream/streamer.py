"""Send the audit log to a SIEM from the leader, and report the progress on every voter.

Invariant: the replicated cursor passes a record only after the receiver has it. A new leader
continues at the cursor, so it may repeat a batch but never skips one.
"""

import asyncio
import hashlib
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, replace
from typing import Final

import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.encoding import audit_chain
from molecule.model.errors import MoleculeError
from molecule.model.operations.access import audit
from molecule.node.access.audit.stream.otlp_sink import OtlpSink
from molecule.node.access.audit.stream.sink import DeliveryFailed, Record, Sink
from molecule.node.access.audit.stream.syslog_sink import SyslogSink
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.clocks import aligned_timers
from molecule.node.operation_handlers import View, handles_read
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.storage.state_store import StateStore

_log = structlog.get_logger()

_POLL_S: Final = 1.0
_RETRY_MS_MAX: Final = 15_000
_PROBE_EVERY_MS: Final = 30_000
_STALLED_MS: Final = 60_000
_BATCH_RECORDS: Final = 1_000
_BATCH_BYTES: Final = 512 * 1024
_ERROR_LENGTH_MAX: Final = 500


@dataclass(frozen=True, slots=True)
class Cursor:
    """The progress of one destination. `delivered` is the sequence number of its last record."""

    delivered: int = 0
    delivered_at_ms: int = 0
    error: str = ""
    failing_since_ms: int = 0


CURSORS: Final = RecordKind("audit_cursor", Cursor)


class AuditStreamer:
    """The audit stream of one voter. Without `audit_stream`, it only reports that it is off."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        records: RecordStore,
        barrier: ReadBarrier,
        epoch: Callable[[], int | None],
        now_ms: Callable[[], int],
        export: Callable[[int, str], None],
    ) -> None:
        """Create a streamer; `export` receives the backlog and the current error."""
        self._node, self._settings = config.id, config.audit_stream
        self._state, self._store, self._records = state, store, records
        self._barrier, self._epoch, self._now_ms, self._export = barrier, epoch, now_ms, export
        self._url = self._settings.url if self._settings else ""
        self._name = hashlib.sha256(self._url.encode()).hexdigest()[:32]
        self._sink: Sink | None = None
        if self._settings is not None:
            kind = SyslogSink if self._settings.is_syslog else OtlpSink
            self._sink = kind(self._settings, config.cluster)
        self._attempted_at_ms = self._backoff_ms = 0
        self._waiting: tuple[int, int] | None = None
        """The cursor's position while records are pending, and when this node first saw that."""

    async def run(self) -> None:
        """Deliver records while this node is the leader, until cancelled."""
        while self._sink is not None:
            await aligned_timers.sleep(_POLL_S)
            try:
                while self._is_due():
                    await self.deliver_batch()
                    if self._pending() < _BATCH_RECORDS:
                        break
                    self.update_metrics()
            except MoleculeError as error:
                _log.info("audit_cursor_not_committed", reason=error.message)
            # boundary: a bug here would crash each leader in turn
            except Exception:  # noqa: BLE001
                _log.exception("audit_stream_failed")
            self.update_metrics()

    async def deliver_batch(self) -> None:
        """Send the next records, and commit the new cursor or the error."""
        if self._sink is None:
            return
        before, version = self._cursor(), self._records.version(CURSORS, self._name)
        self._backoff_ms = min(2 * self._backoff_ms or 1_000, _RETRY_MS_MAX)
        try:
            records = await self._next_records()
            await self._sink.deliver(records)
        except DeliveryFailed as failure:
            error = f"{self._node} cannot deliver to {self._url}: {failure}"[:_ERROR_LENGTH_MAX]
            since_ms = before.failing_since_ms or self._now_ms()
            after = replace(before, error=error, failing_since_ms=since_ms)
            if after != before:
                _log.error("audit_stream_failed", reason=error)
        else:
            after = Cursor(before.delivered, before.delivered_at_ms)
            if records:
                after = Cursor(records[-1]["sequence"], self._now_ms())
        finally:
            self._attempted_at_ms = self._now_ms()
        if after != before or not version:
            # The version keeps a replaced leader from overwriting its successor's progress.
            change = CURSORS.put(self._name, after, expected=version)
            actor = Actor(ActorKind.NODE, self._node)
            await self._records.commit(actor, [change], within_s=self._barrier.within_s)
            await self._barrier.catch_up()
        if not after.error:
            self._backoff_ms = 0

    def delivered(self) -> int:
        """Return the last record that the stream no longer needs."""
        chain = self._state().audit
        return max(self._cursor().delivered, chain.expired) if self._sink else chain.last

    def update_metrics(self) -> None:
        """Export the backlog, and whether delivery is failing."""
        if not self._pending():
            self._waiting = None
        elif self._waiting is None or self._waiting[0] != self.delivered():
            self._waiting = (self.delivered(), self._now_ms())
        self._export(self._pending(), self._error())

    @handles_read(audit.GET_AUDIT_STREAM)
    async def status(self, _name: str, _query: Mapping[str, str]) -> View:
        """Return the destination in this node's settings, and the cluster's progress for it."""
        error = self._error()
        state = "streaming" if self._records.version(CURSORS, self._name) else "starting"
        return {
            "state": "off" if self._sink is None else "failing" if error else state,
            "url": self._url,
            "encrypted": self._settings is not None and self._settings.is_encrypted,
            "pending": self._pending(),
            **asdict(replace(self._cursor(), error=error)),
        }

    def _error(self) -> str:
        position, since_ms = self._waiting or (-1, 0)
        is_stalled = position == self.delivered() and self._now_ms() - since_ms > _STALLED_MS
        if (error := self._cursor().error) or not is_stalled:
            return error
        return (
            "no record was delivered for over a minute; check that the cluster has a leader, and "
            "that every voter has the same audit_stream settings"
        )

    def _is_due(self) -> bool:
        if self._epoch() is None:
            return False
        pause_ms = self._backoff_ms or (0 if self._pending() else _PROBE_EVERY_MS)
        # The difference is negative if the clock was set back.
        return not 0 <= self._now_ms() - self._attempted_at_ms < pause_ms

    def _cursor(self) -> Cursor:
        return self._records.all(CURSORS).get(self._name) or Cursor()

    def _pending(self) -> int:
        return self._state().audit.last - self.delivered()

    async def _next_records(self) -> list[Record]:
        first = self.delivered() + 1
        sequences = range(first, first + min(self._pending(), _BATCH_RECORDS))
        rows = await self._store.audit_records(first, sequences.stop - 1)
        return await asyncio.to_thread(_decode_batch, rows, sequences)


def _decode_batch(rows: Mapping[int, bytes], sequences: range) -> list[Record]:
    """Return the records up to the size limit or the first damaged one, which is never skipped."""
    records: list[Record] = []
    size_bytes = 0
    for sequence in sequences:
        record = audit_chain.decode(rows.get(sequence, b""))
        is_intact = record.get("hash") == audit_chain.record_hash(record)
        if not is_intact or record.get("sequence") != sequence or size_bytes >= _BATCH_BYTES:
            break
        records.append(record)
        size_bytes += len(rows[sequence])
    if sequences and not records:
        raise DeliveryFailed(
            f"this node's copy of record {sequences.start} is altered or missing; run "
            "`molecule audit verify`, and replace the node"
        )
    return records
