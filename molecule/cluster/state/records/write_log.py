"""The state with which the writes of one process are ordered. Its pages are in the keyed store."""

from dataclasses import dataclass, field
from typing import Final, NamedTuple

from molecule.model.naming.ids import ExecutionId
from molecule.model.records.write_claims import DIGEST_BYTES
from molecule.wire.v1.write_log_pb2 import InterruptedWrite, WriteEntry

Position = tuple[int, int]
"""The cluster time and the serial at which data was accepted or read."""
_ANY: Final = b""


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
    """The extent of a process's log, and the attempts that may be writing.

    Only the methods may add or remove writers and claims, because they maintain `claimed`.
    """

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
    claimed: dict[bytes, int] = field(default_factory=dict)
    """The number of claims of each single record. Other claims and exclusive writers are `_ANY`."""
    interrupted: list[InterruptedWrite] = field(default_factory=list)

    def add_writer(self, execution: ExecutionId, writer: Writer) -> None:
        """Register an attempt in place of an earlier one."""
        self.remove_writer(execution)
        self.writers[execution] = writer
        self._count_writer(writer, 1)

    def remove_writer(self, execution: ExecutionId) -> Writer | None:
        """Forget an attempt, and return it with its claims."""
        if (writer := self.writers.pop(execution, None)) is not None:
            self._count_writer(writer, -1)
        return writer

    def end_exclusive(self, writer: Writer) -> None:
        """Have an exclusive attempt claim its records from now on."""
        writer.is_exclusive = False
        self._count(_ANY, -1)

    def add_claim(self, writer: Writer, number: int, claim: WriteEntry) -> None:
        """Lock the records of a request."""
        self.remove_claim(writer, number)
        writer.claims[number] = claim
        self._count(claim.records, 1)

    def remove_claim(self, writer: Writer, number: int) -> WriteEntry | None:
        """Unlock the records of a request, and return its claim."""
        if (claim := writer.claims.pop(number, None)) is not None:
            self._count(claim.records, -1)
        return claim

    def is_free(self, records: bytes) -> bool:
        """Return True if this is one record that no writer can hold. False proves nothing."""
        return len(records) == DIGEST_BYTES and not (
            _ANY in self.claimed or records in self.claimed
        )

    def _count_writer(self, writer: Writer, change: int) -> None:
        if writer.is_exclusive:
            self._count(_ANY, change)
        for claim in writer.claims.values():
            self._count(claim.records, change)

    def _count(self, records: bytes, change: int) -> None:
        key = records if len(records) == DIGEST_BYTES else _ANY
        self.claimed[key] = self.claimed.get(key, 0) + change
        if not self.claimed[key]:
            del self.claimed[key]
