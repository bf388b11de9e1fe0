"""Positions in the binary log."""

from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple, TypedDict

from molecule.connectors.sql.cdc.position import Position, parse_lsn
from molecule.connectors.sql.cdc.session import setup_error
from molecule.connectors.sql.cdc.slot import START_AGAIN
from molecule.model.errors import StepError

FIRST_OFFSET: Final = 4
OFFSET_MAX: Final = 0xFFFFFFFF
_GTID_FIELDS: Final = ("mark", "planned_mark", "seen", "skipped", "skipped_until_lsn")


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


class Mark(TypedDict):
    """An address in terms that are valid on every server of a replication topology."""

    executed: str
    """The GTID set of the whole transactions before the address."""
    current: str
    """The GTID of the transaction that the address divides, if any."""
    counts: dict[str, int]
    """The number of that transaction's changes before the address, by table."""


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
    mark: Mark | None = None
    """The equivalent of `address`, if the server has GTIDs."""
    planned_mark: Mark | None = None
    """The equivalent of `planned_end`."""
    seen: str = ""
    """The GTID set whose changes the snapshot may have shown."""
    skipped: str = ""
    """The GTID set that was submitted from a former server, which ordered its log differently."""
    skipped_until_lsn: int = 0

    @property
    def location(self) -> Location:
        """The start of the first transaction that is not completely submitted."""
        return Location(self.file, self.lsn & OFFSET_MAX, self.origin)

    @property
    def address(self) -> Address:
        """The address of the first change that is not submitted."""
        return self.lsn, self.event, self.row


def split_gtids(stored: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Split a position into its stored fields, and those about GTIDs."""
    known = {name: value for name, value in stored.items() if name not in _GTID_FIELDS}
    return known, {name: stored[name] for name in _GTID_FIELDS if stored.get(name)}


def failover_error(reason: str) -> StepError:
    """Return the error for a new server on which the capture cannot continue."""
    return setup_error(
        f"the server was replaced, and the new one cannot continue the capture, because {reason}; "
        f"{START_AGAIN}",
        "log_lost",
    )


def expired_error(file: str, fix: str) -> StepError:
    """Return the error for a log file that the server has deleted."""
    return setup_error(
        f"the binary log file {file} has expired or was purged, so changes may be missing; "
        f"{START_AGAIN}, and {fix} to prevent this",
        "log_lost",
    )


def replaced_error(location: Location) -> StepError:
    """Return the error for a location that is not part of the server's log."""
    return setup_error(
        f"the server's binary log does not continue the one that was read up to {location}: the "
        f"server was replaced, restored or failed over, or its log was reset; {START_AGAIN}",
        "log_lost",
    )
