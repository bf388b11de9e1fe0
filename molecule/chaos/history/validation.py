"""Reject records that do not form a consistent history, with the number of the first bad line.

Invariant: no checker mistakes a partial run for a complete one. `molecule chaos run` may be killed
while it writes, so its history may end early and is then reported as incomplete. The harness writes
its file after the run, so there an early end is damage.
"""

from molecule.chaos.history.external_records import Publish
from molecule.chaos.history.header import Header
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.records import (
    Answered,
    Cancel,
    ClientRequest,
    Closed,
    FaultBegan,
    FaultConfirmed,
    FaultEnded,
    FaultUnconfirmed,
    Invoked,
    Outcome,
    Phase,
    PhaseBegan,
    Read,
    Repair,
    Show,
    Submit,
    Swap,
    Write,
)


class BrokenHistory(Exception):
    """The file is not a valid history. `line` starts at 1."""

    def __init__(self, line: int, why: str) -> None:
        super().__init__(f"line {line}: {why}")
        self.line = line
        self.why = why


def validate(records: tuple[Record, ...]) -> Header:
    """Return the header of numbered records; raise `BrokenHistory` if they are inconsistent."""
    header = _header(records)
    _check_closed(records, may_end_early=not header.is_from_harness)
    _check_operations(records, may_end_early=not header.is_from_harness)
    _check_faults(records)
    _check_phases(records)
    return header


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


def _check_closed(records: tuple[Record, ...], *, may_end_early: bool) -> None:
    for record in records[:-1]:
        if isinstance(record, Closed):
            raise BrokenHistory(record.line + 1, "this record follows the closing record")
    last = records[-1]
    if not isinstance(last, Closed):
        if may_end_early:
            return
        raise BrokenHistory(last.line, "the history ends without a closing record")
    if last.records != len(records) - 1:
        raise BrokenHistory(
            last.line,
            f"the closing record counts {last.records} records but follows {len(records) - 1}",
        )


def _check_operations(records: tuple[Record, ...], *, may_end_early: bool) -> None:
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
        if operation not in answered and not may_end_early:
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
        case Publish() | Repair() | Read() | Write():
            return ""


def _check_faults(records: tuple[Record, ...]) -> None:
    began: dict[int, FaultBegan] = {}
    ended: set[int] = set()
    for record in records:
        if isinstance(record, FaultBegan):
            if record.fault in began:
                raise BrokenHistory(record.line, f"fault {record.fault} has already started")
            began[record.fault] = record
        elif isinstance(record, FaultUnconfirmed) and record.fault not in began:
            raise BrokenHistory(record.line, f"fault {record.fault} has not started")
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
