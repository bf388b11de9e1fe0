"""Describe the journey of one record, and decide its outcome."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final

from molecule.data.record_journal.journal import Kind, Mark
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState

ERRORS: Final = frozenset({Kind.REJECTED, Kind.DROPPED, Kind.CAUGHT, Kind.CONTINUED})


class Outcome(StrEnum):
    """The present state of a record."""

    DELIVERED = "delivered"
    FILTERED = "filtered"
    REJECTED = "rejected"
    WAITING = "waiting"
    FAILED = "failed"
    """Its execution ended before the record had reached all its targets."""
    UNCONFIRMED = "unconfirmed"
    UNDONE = "undone"
    COMBINED = "combined"
    """It entered a step, such as `sql.transform`, whose output cannot be attributed to inputs."""
    UNWRITTEN = "unwritten"
    """Its execution completed without sending it anywhere, except perhaps in the result."""


@dataclass(slots=True)
class Origin:
    """The source of a record. `step` is empty for the execution's input."""

    execution: str
    step: str = ""
    system: str = ""
    name: str = ""
    """The file or the message."""
    row: int = 0
    """The position among the source's records, counting from 1, or 0 if it is unknown."""
    line: int = 0
    at_ms: int = 0


@dataclass(slots=True)
class Event:
    """Something that happened to a record, to `count` pieces of it, or to a document with it."""

    kind: Kind
    execution: str
    step: str
    at_ms: int
    system: str
    detail: str
    link: Mapping[str, str] | None
    marks: int
    documents: list[str]
    """The ids of the first few documents."""
    is_shared: bool
    """Whether the documents hold other records too."""
    is_piece: bool
    unresolved: set[str] = field(default_factory=set)
    """For an error, the documents that no retry or redrive has taken up again."""
    count: int = 0
    is_certain: bool = True
    """False if the documents may belong to other records of the same group."""


@dataclass(slots=True)
class Journey:
    """The history of one record."""

    document: str
    origin: Origin
    execution: str
    """The latest execution that has had the record."""
    events: list[Event] = field(default_factory=list)
    documents: list[tuple[str, str]] = field(default_factory=list)
    """Each execution that has had the record, with the record's document id there."""

    def outcome(self, states: Mapping[str, str]) -> Outcome:
        """Return the record's state, given the state of each execution."""
        events = [event for event in self.events if not event.marks & Mark.HANDLER]
        writes = [
            one for one in events if one.kind in (Kind.DELIVERED, Kind.UNCONFIRMED, Kind.UNDONE)
        ]
        if rejections := [event for event in events if _is_rejection(event, writes)]:
            is_certain = any(event.is_certain for event in rejections)
            return Outcome.REJECTED if is_certain else Outcome.UNCONFIRMED
        if writes and writes[-1].kind is Kind.UNDONE:
            return Outcome.UNDONE
        if Kind.UNCONFIRMED in {event.step: event.kind for event in writes}.values():
            return Outcome.UNCONFIRMED
        state = states.get(self.execution, "")
        if state != ExecutionState.COMPLETED and not any(map(_is_last, events)):
            return Outcome.FAILED if state in TERMINAL else Outcome.WAITING
        if writes:
            return Outcome.DELIVERED
        kinds = {event.kind for event in events}
        if Kind.FILTERED in kinds:
            return Outcome.FILTERED
        return Outcome.COMBINED if Kind.COMBINED in kinds else Outcome.UNWRITTEN


def _is_last(event: Event) -> bool:
    return bool(event.marks & Mark.FINAL) and not event.is_piece


def _is_rejection(event: Event, writes: list[Event]) -> bool:
    if not event.unresolved or (event.kind is Kind.CONTINUED and not event.marks & Mark.TARGET):
        return False
    is_written = any(_is_last(one) and one.step.startswith(f"{event.step}/") for one in writes)
    return not (event.marks & Mark.WHOLE and is_written)
