"""Submit the snapshot and the changes of an `sql.cdc` trigger.

Each batch is committed together with the position after it. The extent of the batch is committed
first: a dead worker's submission may still commit, and its successor must then submit the same
batch under the same idempotency key. In a backlog, each commit includes the extent of the next
batch, so a batch takes one commit instead of two.

Invariant: the slot advances only to a position that the cluster has committed. A former owner can
commit nothing, so it cannot release changes that the current owner needs.
"""

from abc import ABC, abstractmethod
from contextlib import aclosing
from dataclasses import asdict, dataclass, replace
from typing import Any, Final

from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    BadRecord,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.connectors.sql.cdc.position import Batch, Position
from molecule.connectors.sql.cdc.source_protocol import ChangeSource, is_position_lost
from molecule.model.codec.payload import encode_value
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.instants import format_utc
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.trigger_offsets import SQL_CDC, slot_group
from molecule.triggers.messages import PART_BYTES, PERMANENT_REJECTIONS, key_of, to_dead_letters
from molecule.triggers.progress_store import ProgressStore

_IDLE_COMMIT_MS: Final = 30_000
_IDLE_COMMIT_BYTES: Final = 1024 * 1024
"""Without published changes, the position is committed after this much time or log."""


@dataclass(frozen=True, slots=True)
class CaptureSettings:
    """The fields of the trigger."""

    publication: str
    tables: tuple[str, ...]
    slot: str
    adopts_slot: bool
    takes_snapshot: bool
    rows_max: int
    every_s: float
    timeout_s: float


class Capture(ABC):
    """One run of the trigger. Each database has a subclass."""

    _position: Position
    """The last committed position."""

    def __init__(
        self, settings: CaptureSettings, context: TriggerContext, source: ChangeSource
    ) -> None:
        self._settings = settings
        self._context = context
        self._source = source
        group = slot_group(context.environment, context.process)
        self._store = ProgressStore(context, group, settings.slot)
        self._facts = {"name": SQL_CDC, "slot": settings.slot}

    async def run(self) -> None:
        """Run until cancelled."""
        try:
            await self._prepare()
            await self._follow()
        except StepError as error:
            if is_position_lost(error):
                since = format_utc(self._position.current_at_ms)
                self._context.report_gap(
                    f"the changes since {since} cannot be read: {error.message}"
                )
            elif error.error_code == "table_replaced":
                self._context.report_gap(error.message)
            raise
        finally:
            await self._source.close()

    @abstractmethod
    async def _prepare(self) -> None:
        """Read or create the position, and submit the rest of the snapshot."""

    async def _check_tables(self) -> None:  # noqa: B027 - optional
        """Report the changes to the set of tables that the log does not show."""

    async def _follow(self) -> None:
        source, context = self._source, self._context
        await source.open(self._position)
        while True:
            async with aclosing(source.read(context.now_ms())) as batches:
                async for batch in batches:
                    if batch.values or self._is_worth_committing(batch.after):
                        await self._submit(batch)
                    source.confirm(self._position)
            await context.wait(self._settings.every_s if source.is_caught_up else 0)
            await self._check_tables()

    def _is_worth_committing(self, position: Position) -> bool:
        return (
            position.lsn - self._position.lsn >= _IDLE_COMMIT_BYTES
            or position.current_at_ms - self._position.current_at_ms >= _IDLE_COMMIT_MS
        )

    async def _submit(self, batch: Batch) -> None:
        """Commit a batch as an execution or as dead letters, together with its position."""
        if not batch.values:
            await self._commit(batch.after)
            return
        if batch.plan != self._position:
            await self._commit(batch.plan)
        try:
            submission = self._submission(batch)
        except StepError as error:
            await self._reject(batch, error.message)
            return
        try:
            await self._store.commit(self._encode(batch.after), [submission])
        except SubmissionRefused as error:
            # The cluster may have recorded the position although it refused the submission.
            await self._commit(batch.plan)
            if error.reason_code not in PERMANENT_REJECTIONS:
                raise
            await self._reject(batch, error.message)
        self._position = batch.after

    def _submission(self, batch: Batch) -> TriggerSubmission:
        context = self._context
        properties = {TRIGGER_PROPERTY: self._facts}
        documents = tuple(
            Document(DocumentId(str(at)), value, properties=properties, types=types)
            for at, (value, types) in enumerate(zip(batch.values, batch.types, strict=True))
        )
        stamp = context.stamper.stamp(documents, now_ms=context.now_ms())
        # A key computed from a batch's first document would let batches overtake each other.
        stamp = replace(stamp, concurrency_key=SQL_CDC)
        name = f"{self._settings.slot} {batch.plan.started_at_ms} {batch.plan.batches}"
        key = key_of(context, "batch", name.encode())
        return TriggerSubmission(documents, key, stamp, content=key, names_event=True)

    async def _reject(self, batch: Batch, reason: str) -> None:
        dead_letters = [part for value in batch.values for part in self._dead_letter(value, reason)]
        await self._store.commit(self._encode(batch.after), (), dead_letters)
        self._position = batch.after

    def _dead_letter(self, value: dict[str, Any], reason: str) -> list[BadRecord]:
        location = f"{value['table']} {value['op']} {encode_value(value['key']).decode()}"
        content = encode_value(value, in_order=True)
        if len(content) > PART_BYTES:
            return to_dead_letters(location, reason, content, self._facts)
        return [BadRecord(DocumentId("0"), location, reason, value, facts=self._facts)]

    async def _commit(self, position: Position) -> None:
        await self._store.commit(self._encode(position))
        self._position = position

    def _encode(self, position: Position) -> dict[str, Any]:
        return asdict(position)
