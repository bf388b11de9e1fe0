"""The declaration of what an operation writes, by which writes are ordered and repaired."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple, Protocol, runtime_checkable

from molecule.component.contract import Reply, Request
from molecule.model.effect import WriteKind


class WrittenRecord(NamedTuple):
    """A record that a request overwrites or deletes."""

    key: str
    fields: tuple[str, ...] | None = ()
    """The fields that it sets. Empty means the whole record. Use None for an unknown part, and for
    a conditional write, whose refusal may be what keeps later steps from running.
    """
    values: tuple[object, ...] = ()
    """The value of each field, if known. Two writes of an equal value do not conflict."""


class ListItems(Protocol):
    """Handles the records of a request one by one, by their indexes in `Writes.records`."""

    def positions(self, body: Any) -> Sequence[int]:
        """Return the position of each record in its document, or none if that is not a list."""
        ...

    def without(self, body: Any, edits: Mapping[int, frozenset[str] | None]) -> Any:
        """Return the body without these fields, or records for None. Return None if it is empty."""
        ...

    def unwritten(self, body: Any, reply: Reply) -> set[int]:
        """Return the records that a successful request has not written."""
        ...


@dataclass(frozen=True, slots=True)
class Writes:
    """The value of an operation's attribute `writes`. Without one, its kind is `UNKNOWN`."""

    kind: WriteKind
    targets: tuple[str, ...] = ()
    """The tables or the like, each in one canonical spelling. Empty means any on the connection."""
    records: Callable[[Request], Iterable[WrittenRecord]] | None = None
    """Names the records of a request. Without it, any two requests may concern the same record."""
    key: tuple[str, ...] = ()
    """The fields that identify a record, if the configuration names them."""
    by_row: bool = False
    """True if a document that holds a list is written as one record per element."""
    is_private: bool = False
    """True if no two executions write the same record."""
    consumes: bool = False
    """True if the operation may remove what the process has read, such as an input file."""
    key_sources: tuple[object, ...] = ()
    """The expressions, or the names of the document's fields, that make up a record's key."""
    is_partial: bool = False
    """True if `records` may be unable to say which fields a request replaces."""
    is_tabular: bool = False
    """True if a request's body is a row or a list of rows, and rows and columns may be left out."""
    without_fields: Callable[[Any, frozenset[str]], Any] | None = None
    """Returns the body of a request for one record without these of its `fields`."""
    skipped_result: tuple[object, ...] = ()
    """The values of the reply to a request that is left out. Without them, `output` needs it."""
    stored_keys: Callable[[Any, Sequence[Mapping[str, Any]]], Awaitable[list[str]]] | None = None
    """Given a client and keys of a table, returns equal strings for those that name one row."""
    key_kind: str = ""
    """Which key names the records, if the target has several, such as an id and a number."""
    items: ListItems | None = None
    """Set if the records of a request can be left out, and can fail, one by one."""
    hides_keys: bool = False
    """True if a request may overwrite records that it cannot name. Executions then take turns."""
    ordering_key: object = None
    """The expression or template by which the target keeps messages in the order of arrival."""
    ordered_within: tuple[object, ...] = ()
    """The templates that name a message's destination. Each destination has its own order."""
    version_column: str = ""
    """The column of each row by which the target itself leaves out an older source version."""
    remembers_deletes: bool = False
    """True if the cluster must also keep those versions, because a deleted row has none."""
    sets_values: bool = False
    """True if a statement of an `UNKNOWN` kind evidently replaces stored values."""
    adds_nothing: bool = False
    """True if a later run may make the same write again, although a request is not resent."""
    is_queued: bool = False
    """True if a queue or a broker keeps the message for receivers that handle it later."""
    only_creates: bool = False
    """True if a second write of a record fails, so that nothing can be added to it later."""


APPENDS: Final = Writes(WriteKind.APPEND)
SENDS: Final = Writes(WriteKind.SEND)
UNDECLARED: Final = Writes(WriteKind.UNKNOWN)
HIDES_KEYS: Final = Writes(WriteKind.UNKNOWN, hides_keys=True)


@runtime_checkable
class DeclaresWrites(Protocol):
    """An operation that declares what it writes."""

    @property
    def writes(self) -> Writes:
        """The declaration for this configuration."""
        ...


def declared_by(operation: object) -> Writes:
    """Return the declaration of an operation."""
    # An extension may have used the attribute's name for something else.
    declared: object = operation.writes if isinstance(operation, DeclaresWrites) else None
    return declared if isinstance(declared, Writes) else UNDECLARED


def sends_in_order(key: object, *destination: object) -> Writes:
    """Return the declaration of a message with an optional ordering key."""
    return Writes(WriteKind.SEND, ordering_key=key, ordered_within=destination, is_queued=True)


def named_by(field: str, *, is_whole: bool = True) -> Callable[[Request], Iterable[WrittenRecord]]:
    """Return `Writes.records` for requests whose body names one record in this field."""
    return lambda request: [WrittenRecord(request.body[field], () if is_whole else None)]
