"""Write, read and query the history of a run: its records, in file order.

`records.py` defines the records, and `checks/` draws conclusions from them.

Invariant: a malformed, truncated or inconsistent file is rejected with the line number, so no
checker mistakes a partial run for a complete one.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate
from typing import Self, TextIO, TypeVar

from pydantic import ValidationError

from chaos.external_records import Publish
from chaos.history_header import Header
from chaos.record_base import Record
from chaos.records import (
    RECORD,
    Answered,
    Cancel,
    ClientRequest,
    Closed,
    Ending,
    FaultBegan,
    FaultConfirmed,
    FaultEnded,
    Invoked,
    Outcome,
    Phase,
    PhaseBegan,
    Read,
    Show,
    Submit,
    Swap,
    Timeline,
    Write,
)
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState

LINE_CHARACTERS_MAX = 4 * 2**20
"""The harness never writes a longer line."""

_R = TypeVar("_R", bound=Record)


class BrokenHistory(Exception):
    """The file is not a valid history of a complete run. `line` starts at 1."""

    def __init__(self, line: int, why: str) -> None:
        super().__init__(f"line {line}: {why}")
        self.line = line
        self.why = why


@dataclass(frozen=True, slots=True)
class Operation:
    """A client request and its response."""

    invoked: Invoked
    answered: Answered

    @property
    def ask(self) -> ClientRequest:
        """The request that the client sent."""
        return self.invoked.ask

    @property
    def is_ok(self) -> bool:
        """Whether the client received a successful response."""
        return self.answered.outcome is Outcome.OK

    @property
    def may_have_happened(self) -> bool:
        """False only if the request was definitely rejected."""
        return self.answered.outcome is not Outcome.REFUSED

    @property
    def lines(self) -> tuple[int, int]:
        """The history lines of the request and of the response."""
        return self.invoked.line, self.answered.line


@dataclass(frozen=True, slots=True)
class InjectedFault:
    """The records of one fault from injection to healing; missing records are None."""

    began: FaultBegan
    confirmed: FaultConfirmed | None
    ended: FaultEnded | None


class History:
    """Records with their line numbers. `from_records` and `read` build and validate one."""

    def __init__(self, header: Header, records: tuple[Record, ...]) -> None:
        self.header = header
        self.records = records

    @classmethod
    def from_records(cls, records: Iterable[Record]) -> Self:
        """Build a validated history from records, numbering them; raise `BrokenHistory`."""
        numbered = tuple(record.numbered(line) for line, record in enumerate(records, start=1))
        header = _header(numbered)
        _check_closed(numbered)
        _check_operations(numbered)
        _check_faults(numbered)
        _check_phases(numbered)
        return cls(header, numbered)

    def each(self, kind: type[_R]) -> tuple[_R, ...]:
        """Return all records of one type, in file order."""
        return tuple(record for record in self._by_kind[kind] if isinstance(record, kind))

    @cached_property
    def _by_kind(self) -> dict[type[Record], list[Record]]:
        by_kind: dict[type[Record], list[Record]] = defaultdict(list)
        for record in self.records:
            by_kind[type(record)].append(record)
        return by_kind

    @cached_property
    def operations(self) -> tuple[Operation, ...]:
        """Every request with its response, in the order sent."""
        answers = {answer.operation: answer for answer in self.each(Answered)}
        return tuple(Operation(sent, answers[sent.operation]) for sent in self.each(Invoked))

    @cached_property
    def submissions(self) -> tuple[tuple[Submit, Operation], ...]:
        """Every submission that was sent, including retries."""
        return tuple((one.ask, one) for one in self.operations if isinstance(one.ask, Submit))

    @cached_property
    def messages(self) -> tuple[tuple[Publish, Operation], ...]:
        """Every message that was published to a broker, including retries."""
        return tuple((one.ask, one) for one in self.operations if isinstance(one.ask, Publish))

    @cached_property
    def execution_requests(self) -> tuple[tuple[Submit | Publish, Operation], ...]:
        """Every request for an execution: submissions, and messages for a trigger."""
        return (*self.submissions, *self.messages)

    @cached_property
    def reported_terminal_states(self) -> tuple[tuple[str, ExecutionState, Operation], ...]:
        """Every response that reported the terminal state of an execution to a client."""
        reports = []
        for operation in self.operations:
            state = operation.answered.state
            if not operation.is_ok or state not in TERMINAL:
                continue
            match operation.ask:
                case Submit():
                    reports.append((operation.answered.execution, state, operation))
                case Cancel(execution=execution) | Show(execution=execution):
                    reports.append((execution, state, operation))
                case Publish() | Read() | Write() | Swap():
                    pass
        return tuple(reports)

    @cached_property
    def faults(self) -> tuple[InjectedFault, ...]:
        """Every fault, in order of injection."""
        confirmed = {record.fault: record for record in reversed(self.each(FaultConfirmed))}
        ended = {record.fault: record for record in self.each(FaultEnded)}
        return tuple(
            InjectedFault(began, confirmed.get(began.fault), ended.get(began.fault))
            for began in self.each(FaultBegan)
        )

    def has_fault_between(self, first_us: int, last_us: int) -> bool:
        """Return whether any fault was active between two instants, inclusive."""
        begins, lasts = self._fault_intervals
        index = bisect_right(begins, last_us)
        return index > 0 and lasts[index - 1] >= first_us

    @cached_property
    def _fault_intervals(self) -> tuple[list[int], list[float]]:
        """The sorted start times of the faults, and the running maximum of their end times."""
        spans = sorted(
            (fault.began.at_us, fault.ended.at_us if fault.ended else float("inf"))
            for fault in self.faults
        )
        return [began for began, _ in spans], list(accumulate((end for _, end in spans), max))

    @cached_property
    def endings(self) -> dict[str, tuple[Ending, ...]]:
        """The final state that each node reported, by execution ID."""
        by_execution: dict[str, list[Ending]] = defaultdict(list)
        for ending in self.each(Ending):
            by_execution[ending.execution].append(ending)
        return {execution: tuple(reports) for execution, reports in by_execution.items()}

    @cached_property
    def timelines(self) -> dict[str, Timeline]:
        """The first recorded timeline of each execution, by execution ID."""
        return {timeline.execution: timeline for timeline in reversed(self.each(Timeline))}

    def phase(self, phase: Phase) -> PhaseBegan | None:
        """Return the record that starts a phase, or None."""
        return next((began for began in self.each(PhaseBegan) if began.phase is phase), None)

    # Reading and writing files.

    @classmethod
    def read(cls, file: Iterable[str]) -> Self:
        """Read a history file; raise `BrokenHistory` for the first invalid line."""
        return cls.from_records(_parse_records(file))

    def write(self, file: TextIO) -> None:
        """Write the history in the format that `read` accepts."""
        file.writelines(to_line(record) for record in self.records)


def to_line(record: Record) -> str:
    """Serialize a record as one line, including the newline."""
    return record.model_dump_json() + "\n"


def _parse_records(file: Iterable[str]) -> Iterator[Record]:
    for number, line in enumerate(file, start=1):
        if len(line) > LINE_CHARACTERS_MAX:
            raise BrokenHistory(number, f"longer than {LINE_CHARACTERS_MAX} characters")
        if not line.endswith("\n"):
            raise BrokenHistory(number, "truncated: the line has no newline")
        try:
            record: Record = RECORD.validate_json(line)
        except ValidationError as error:
            raise BrokenHistory(number, _describe_error(error)) from error
        yield record


def _describe_error(error: ValidationError) -> str:
    first = error.errors(include_url=False, include_input=False)[0]
    location = ".".join(str(part) for part in first["loc"])
    return f"{location}: {first['msg']}" if location else first["msg"]


def _header(records: tuple[Record, ...]) -> Header:
    if not records:
        raise BrokenHistory(1, "the header is missing: the file is empty")
    header = records[0]
    if not isinstance(header, Header):
        raise BrokenHistory(1, "the header is missing")
    for record in records[1:]:
        if isinstance(record, Header):
            raise BrokenHistory(record.line, "duplicate header")
    return header


def _check_closed(records: tuple[Record, ...]) -> None:
    for record in records[:-1]:
        if isinstance(record, Closed):
            raise BrokenHistory(record.line + 1, "this record follows the closing record")
    last = records[-1]
    if not isinstance(last, Closed):
        raise BrokenHistory(last.line, "the history ends without a closing record")
    if last.records != len(records) - 1:
        raise BrokenHistory(
            last.line,
            f"the closing record counts {last.records} records but follows {len(records) - 1}",
        )


def _check_operations(records: tuple[Record, ...]) -> None:
    invoked: dict[int, Invoked] = {}
    answered: set[int] = set()
    for record in records:
        if isinstance(record, Invoked):
            if record.operation in invoked:
                raise BrokenHistory(
                    record.line, f"operation {record.operation} was already invoked"
                )
            invoked[record.operation] = record
        elif isinstance(record, Answered):
            sent = invoked.get(record.operation)
            if sent is None or record.operation in answered:
                raise BrokenHistory(
                    record.line, f"operation {record.operation} is not waiting for a response"
                )
            answered.add(record.operation)
            if record.at_us < sent.at_us:
                raise BrokenHistory(
                    record.line,
                    f"the response is timestamped before its request in line {sent.line}",
                )
            missing = _missing_field(sent.ask, record)
            if missing:
                raise BrokenHistory(record.line, f"the response has no {missing}")
    for operation, sent in invoked.items():
        if operation not in answered:
            raise BrokenHistory(sent.line, f"operation {operation} has no response")


def _missing_field(ask: ClientRequest, answer: Answered) -> str:
    """Return the name of a required field that a response lacks, or an empty string."""
    if answer.outcome is not Outcome.OK:
        return ""
    match ask:
        case Submit():
            return "" if answer.execution else "execution"
        case Cancel() | Show():
            return "" if answer.state is not None else "state"
        case Swap():
            return "" if answer.matched is not None else "match"
        case Publish() | Read() | Write():
            return ""


def _check_faults(records: tuple[Record, ...]) -> None:
    began: dict[int, FaultBegan] = {}
    ended: set[int] = set()
    for record in records:
        if isinstance(record, FaultBegan):
            if record.fault in began:
                raise BrokenHistory(record.line, f"fault {record.fault} has already started")
            began[record.fault] = record
        elif isinstance(record, FaultConfirmed | FaultEnded):
            start = began.get(record.fault)
            if start is None or record.fault in ended:
                raise BrokenHistory(record.line, f"fault {record.fault} is not active")
            if record.at_us < start.at_us:
                raise BrokenHistory(
                    record.line,
                    f"the record is timestamped before its fault started in line {start.line}",
                )
            if isinstance(record, FaultEnded):
                ended.add(record.fault)


def _check_phases(records: tuple[Record, ...]) -> None:
    order = list(Phase)
    reached = -1
    for record in records:
        if isinstance(record, PhaseBegan):
            if order.index(record.phase) <= reached:
                raise BrokenHistory(record.line, f"the phase {record.phase} is out of order")
            reached = order.index(record.phase)
