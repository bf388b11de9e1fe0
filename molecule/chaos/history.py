"""Write, read and query the history of a run: its records, in file order.

Invariant: a malformed or inconsistent file is rejected with the line number. A file that ends early
because its writer was killed is accepted and reported as incomplete.
"""

import itertools
import time
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Final, TextIO, TypeVar

from pydantic import ValidationError

from molecule.chaos.records import (
    RECORD,
    Answered,
    Closed,
    FaultBegan,
    FaultConfirmed,
    FaultEnded,
    FaultUnconfirmed,
    Header,
    Invoked,
    Outcome,
    Phase,
    PhaseBegan,
    Record,
)

FILE: Final = "history.jsonl"
LINE_CHARACTERS_MAX: Final = 2**20
"""Molecule never writes a longer line."""

_R = TypeVar("_R", bound=Record)


class BrokenHistory(Exception):
    """The file is not a valid history. Line numbers start at 1."""

    def __init__(self, line: int, why: str) -> None:
        super().__init__(f"line {line}: {why}")


@dataclass(frozen=True, slots=True)
class Operation:
    """A submission and its response, which is None if the writer was killed first."""

    invoked: Invoked
    answered: Answered | None

    @property
    def outcome(self) -> Outcome:
        """The outcome of the submission; `unknown` if no response was recorded."""
        return Outcome.UNKNOWN if self.answered is None else self.answered.outcome


@dataclass(frozen=True, slots=True)
class InjectedFault:
    """The records of one fault from injection to healing; missing records are None."""

    began: FaultBegan
    confirmed: FaultConfirmed | None
    unconfirmed: FaultUnconfirmed | None
    ended: FaultEnded | None

    @property
    def is_confirmed(self) -> bool:
        """Whether the fault's effect was observed and no record contradicts that."""
        return self.confirmed is not None and self.unconfirmed is None


class History:
    """The ordered records of a run. Construction raises `BrokenHistory` if they are invalid."""

    def __init__(self, records: Iterable[Record]) -> None:
        self.records = tuple(records)
        if not self.records or not isinstance(self.records[0], Header):
            raise BrokenHistory(1, "the header is missing")
        self.header = self.records[0]
        _validate(self.records)

    @classmethod
    def read(cls, path: Path) -> "History":
        """Read a history file; raise `BrokenHistory` for the first invalid line."""
        with path.open(encoding="utf-8", errors="replace") as file:
            return cls(_parse_records(file))

    def each(self, kind: type[_R]) -> tuple[_R, ...]:
        """Return all records of one type, in file order."""
        return tuple(record for record in self._by_kind[kind] if isinstance(record, kind))

    @cached_property
    def _by_kind(self) -> dict[type[Record], list[Record]]:
        by_kind: dict[type[Record], list[Record]] = defaultdict(list)
        for record in self.records:
            by_kind[type(record)].append(record)
        return by_kind

    @property
    def closed(self) -> Closed | None:
        """The closing record, or None if the writer never finished."""
        last = self.records[-1]
        return last if isinstance(last, Closed) else None

    @cached_property
    def operations(self) -> tuple[Operation, ...]:
        """Every submission with its response, in the order sent."""
        answers = {answer.operation: answer for answer in self.each(Answered)}
        return tuple(Operation(sent, answers.get(sent.operation)) for sent in self.each(Invoked))

    @cached_property
    def acknowledged(self) -> dict[str, set[str]]:
        """The executions acknowledged to clients, by idempotency key."""
        by_key: dict[str, set[str]] = defaultdict(set)
        for operation in self.operations:
            if operation.answered is not None and operation.outcome is Outcome.OK:
                by_key[operation.invoked.idempotency_key].add(operation.answered.execution)
        return dict(by_key)

    @cached_property
    def accepted_at_us(self) -> list[int]:
        """The sorted times at which submissions were acknowledged."""
        return sorted(
            one.answered.at_us
            for one in self.operations
            if one.answered is not None and one.outcome is Outcome.OK
        )

    @cached_property
    def faults(self) -> tuple[InjectedFault, ...]:
        """Every fault, in order of injection."""
        confirmed = {record.fault: record for record in self.each(FaultConfirmed)}
        unconfirmed = {record.fault: record for record in self.each(FaultUnconfirmed)}
        ended = {record.fault: record for record in self.each(FaultEnded)}
        return tuple(
            InjectedFault(
                began,
                confirmed.get(began.fault),
                unconfirmed.get(began.fault),
                ended.get(began.fault),
            )
            for began in self.each(FaultBegan)
        )

    def phase(self, phase: Phase) -> PhaseBegan | None:
        """Return the record that starts a phase, or None."""
        return next((began for began in self.each(PhaseBegan) if began.phase is phase), None)


class HistoryRecorder:
    """Writes a history, timestamping records with one clock and flushing each line."""

    def __init__(self, file: TextIO) -> None:
        self._file = file
        self._began_ns = time.monotonic_ns()
        self._operations = itertools.count(1)
        self._faults = itertools.count(1)
        self.records: list[Record] = []

    def now_us(self) -> int:
        """Return the microseconds since the run started, on the history's monotonic clock."""
        return (time.monotonic_ns() - self._began_ns) // 1000

    def add(self, kind: type[_R], **fields: Any) -> _R:
        """Timestamp a new record and append it to the history."""
        record = kind(at_us=self.now_us(), wall_ms=time.time_ns() // 1_000_000, **fields)
        self.records.append(record)
        self._file.write(to_line(record))
        self._file.flush()
        return record

    def next_operation(self) -> int:
        """Allocate the next request number."""
        return next(self._operations)

    def next_fault(self) -> int:
        """Allocate the next fault number."""
        return next(self._faults)

    def close(self, *, interrupted: bool) -> None:
        """Append the closing record."""
        self.add(Closed, records=len(self.records), interrupted=interrupted)


def to_line(record: Record) -> str:
    """Serialize a record as one line, including the newline."""
    return record.model_dump_json() + "\n"


def _parse_records(file: Iterable[str]) -> Iterable[Record]:
    for number, line in enumerate(file, start=1):
        if len(line) > LINE_CHARACTERS_MAX:
            raise BrokenHistory(number, f"longer than {LINE_CHARACTERS_MAX} characters")
        if not line.endswith("\n"):
            # The writer was killed in the middle of this line, so its content is unknown.
            return
        try:
            yield RECORD.validate_json(line)
        except ValidationError as error:
            first = error.errors(include_url=False, include_input=False)[0]
            location = ".".join(str(part) for part in first["loc"])
            raise BrokenHistory(number, f"{location}: {first['msg']}") from None


def _validate(records: tuple[Record, ...]) -> None:
    invoked: set[int] = set()
    answered: set[int] = set()
    began: set[int] = set()
    for line, record in enumerate(records, start=1):
        match record:
            case Header() if line > 1:
                raise BrokenHistory(line, "duplicate header")
            case Invoked(operation=operation):
                if operation in invoked:
                    raise BrokenHistory(line, f"operation {operation} was already invoked")
                invoked.add(operation)
            case Answered(operation=operation):
                if operation not in invoked or operation in answered:
                    raise BrokenHistory(
                        line, f"operation {operation} is not waiting for a response"
                    )
                if record.outcome is Outcome.OK and not record.execution:
                    raise BrokenHistory(line, "the successful response has no execution")
                answered.add(operation)
            case FaultBegan(fault=fault):
                if fault in began:
                    raise BrokenHistory(line, f"fault {fault} has already started")
                began.add(fault)
            case FaultConfirmed(fault=fault) | FaultUnconfirmed(fault=fault):
                _require_started(line, fault, began)
            case FaultEnded(fault=fault):
                _require_started(line, fault, began)
            case Closed(records=count):
                if line != len(records) or count != line - 1:
                    raise BrokenHistory(
                        line,
                        f"the closing record must be last; it counts {count} records and "
                        f"follows {line - 1}",
                    )
            case _:
                pass


def _require_started(line: int, fault: int, began: set[int]) -> None:
    if fault not in began:
        raise BrokenHistory(line, f"fault {fault} has not started")
