"""The state with which the writes of one process are ordered. Its pages are in the keyed store."""

from dataclasses import dataclass, field
from typing import NamedTuple

from molecule.model.naming.ids import ExecutionId
from molecule.wire.v1.write_log_pb2 import WriteEntry

Position = tuple[int, int]
"""The cluster time and the serial at which data was accepted or read."""


class DataAge(NamedTuple):
    """The fields of the protobuf message of this name."""

    input_ms: int
    input_serial: int
    read_ms: int
    read_serial: int
    set_aside_from: str = ""
    may_overwrite: bool = False
    rank: int = 0


@dataclass(slots=True)
class Writer:
    """A running attempt."""

    is_exclusive: bool
    """Whether it writes without claims, and reports its records afterwards."""
    checkpoint: Position
    """Its assignment or latest checkpoint. Its next read sees everything that happened before."""
    last_claim: int = 0
    claims: dict[int, WriteEntry] = field(default_factory=dict)


@dataclass(slots=True)
class WriteLog:
    """The extent of a process's log, and the attempts that may be writing."""

    first_page: int = 1
    last_page: int = 0
    size_bytes: int = 0
    newest: Position = (0, 0)
    open_failures: int = 0
    """An estimate, which decides only whether writes are logged before or after they are sent."""
    failed_at_ms: int = 0
    writers: dict[ExecutionId, Writer] = field(default_factory=dict)
    unlisted: Position = (0, 0)
    """The newest data that was written without a list of its records."""
    labels: dict[str, int] = field(default_factory=dict)
    """The number of unfinished executions with each record label, and with each label scheme."""
