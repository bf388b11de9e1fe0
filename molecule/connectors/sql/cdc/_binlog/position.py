"""Positions in the binary log."""

from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from molecule.connectors.sql.cdc.position import Position, parse_lsn
from molecule.connectors.sql.cdc.session import setup_error
from molecule.connectors.sql.cdc.slot import START_AGAIN
from molecule.model.errors import StepError

OFFSET_MAX: Final = 0xFFFFFFFF


class Location(NamedTuple):
    """A point between two transactions, from which the server can send its log."""

    file: str
    offset: int
    origin: str = ""
    """The file's server ID and creation time, which tell it from other files of that name."""

    def __str__(self) -> str:
        """Format the location as the `lsn` of a document."""
        return f"{self.file}:{self.offset}"

    @property
    def lsn(self) -> int:
        """The location as a number that increases along the log."""
        return parse_lsn(str(self))


Address = tuple[int, int, int]
"""A change's transaction (its LSN), its event in that transaction, and its row in that event.

Unlike a count of changes, an address does not depend on which tables are captured.
"""


@dataclass(frozen=True, slots=True)
class BinlogPosition(Position):
    """Everything before the address (`lsn`, `event`, `row`) has been submitted."""

    file: str = ""
    origin: str = ""
    event: int = 0
    row: int = 0
    planned_end: list[int] | None = None
    """The address after the next batch, once that batch may have been submitted."""
    prepared: dict[str, list[Any]] = field(default_factory=dict)
    """The location of each XA transaction that is prepared but undecided, by its ID."""
    dropped: list[str] = field(default_factory=list)
    """The captured tables that were last dropped or renamed."""
    snapshot_table: str | None = None
    """The table being copied. Tables are copied in order of name. None after the snapshot."""
    snapshot_key: list[str] | None = None
    """The definitions of the key columns that `snapshot_after` and `planned_key` refer to."""

    @property
    def location(self) -> Location:
        """The start of the first transaction that is not completely submitted."""
        return Location(self.file, self.lsn & OFFSET_MAX, self.origin)

    @property
    def address(self) -> Address:
        """The address of the first change that is not submitted."""
        return self.lsn, self.event, self.row


def expired_error(file: str) -> StepError:
    """Return the error for a log file that the server has deleted."""
    return setup_error(
        f"the binary log file {file} has expired or was purged, so changes may be missing; "
        f"{START_AGAIN}, and raise binlog_expire_logs_seconds to prevent this",
        "log_lost",
    )


def replaced_error(location: Location) -> StepError:
    """Return the error for a location that is not part of the server's log."""
    return setup_error(
        f"the server's binary log does not continue the one that was read up to {location}: the "
        f"server was replaced, restored or failed over, or its log was reset; {START_AGAIN}",
        "log_lost",
    )
