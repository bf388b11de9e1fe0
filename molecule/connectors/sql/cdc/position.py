"""The position of an `sql.cdc` trigger, which is committed with each batch."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from molecule.connectors.sql.cdc.pgoutput import Run
from molecule.model.types.field_types import FieldTypes

BATCH_BYTES: Final = 4 * 1024 * 1024
"""A batch ends once its rows reach this size."""


@dataclass(frozen=True, slots=True)
class Position:
    """Everything that has been submitted. LSNs are positions in the write-ahead log.

    A node rejects a stored position with an unknown field, so new facts belong in the notes.

    Invariant: the slot's confirmed LSN is between `first_lsn` and `lsn`.
    """

    publication_oid: int
    started_at_ms: int
    """Distinguishes the idempotency keys of successive slots."""
    current_at_ms: int
    """All changes committed before this time have been submitted."""
    first_lsn: int = 0
    """Where the slot started; 0 while the slot is being created."""
    lsn: int = 0
    """Every transaction that committed before this LSN has been submitted."""
    partial_changes: int = 0
    """The number of submitted changes of the first transaction after `lsn`."""
    snapshot_oid: int | None = None
    """Tables with at least this OID have yet to be copied; None after the snapshot."""
    snapshot_after: list[str] | None = None
    """The key of the last submitted row of the table `snapshot_oid`."""
    batches: int = 0
    """The number of submitted batches, which identifies the next batch."""
    planned_changes: int = 0
    """The size of the next batch of changes, once that batch may have been submitted."""
    planned_key: list[str] | None = None
    """The last key of the next snapshot batch, once that batch may have been submitted."""


@dataclass(frozen=True, slots=True)
class Batch:
    """The documents of one execution, with the positions to commit before and with them."""

    values: list[dict[str, Any]]
    plan: Position
    after: Position
    types: Sequence[FieldTypes] = ()
    """The field types of each value."""
    runs: Sequence[Run] = ()
    """The changes in place of `values`, if the source was asked not to decode them."""


def format_lsn(lsn: int) -> str:
    """Format an LSN as PostgreSQL does."""
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"


def parse_lsn(text: str) -> int:
    """Parse an LSN in PostgreSQL's format, or the `FILE:OFFSET` of a binary log."""
    if ":" in text:
        number, offset = text.rpartition(".")[2].split(":")
        return int(number) << 32 | int(offset)
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)
