"""The interface through which a sync reads and writes one type of record in one application.

A connector class offers it with the attribute `sync_side`. A side makes no decisions, and never
sends a write twice.
"""

import copy
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple, Protocol, Self

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.spec import Field
from molecule.component.sync.field_rules import NO_TRAITS, FieldTraits
from molecule.expression.names import Names
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.sync.links import RecordId, Values, WriteKind


class SyncRecord(NamedTuple):
    """A record as JSON values. `version` is whatever the side needs for a conditional write."""

    id: RecordId
    values: Values
    version: Any = None


class SyncPage(NamedTuple):
    """One page of a list."""

    records: Sequence[SyncRecord]
    next: Any = None
    """The position of the next page, or None on the last."""
    cursor: Any = None
    """On the last page, the JSON value from which the next poll lists changes, if it can.

    It must cover edits that were made while the pages were read. Listing too much is harmless.
    """
    removed: Sequence[RecordId] = ()
    """The IDs that the application reports as deleted. Each is still confirmed with `get`."""
    warning: str = ""
    """On the first page, a doubt about the list that a deployment shows. It quotes no value."""
    total: int | None = None
    """The number of records in the whole list, if the application states it."""
    may_be_capped: bool = False
    """Whether this is the only page, and the application may have cut it off without a sign."""
    may_be_filtered: bool = False
    """On the last page, whether the list is known to be whole, but may exclude readable records."""
    is_assumed_whole: bool = False
    """Whether this is the only page, and only the declaration says that it has all records."""


class WholeRecord(NamedTuple):
    """The values of a record and its lines, including those that the mapping does not use."""

    values: Values
    unread: Sequence[str] = ()
    """The fields that could not be read. A field of stored children is named like `lines[].tax`."""


class SyncWrite(NamedTuple):
    """A write. An update has only the changed `values`, and must leave other fields as they are.

    Under the name of stored children, `values` has a sequence of `LineWrite`. An update may have
    nothing else. Deleting a record also deletes its lines.
    """

    kind: WriteKind
    values: Values
    current: SyncRecord | None = None
    """The record as it was just read. If possible, write only if it is still the same."""


class LineWrite(NamedTuple):
    """A write of one line of a record's stored children. An update has only the changed values."""

    kind: WriteKind
    values: Values
    current: Values | None = None
    """For an update or a deletion, the line as the record that was just read presents it."""


class Written(NamedTuple):
    """The result of a write whose response lacks the stored values, which the sync then reads.

    A create without an `id` is found by its match fields.
    """

    id: RecordId | None = None


@dataclass(frozen=True, slots=True)
class Stale:
    """The result of a conditional write that did nothing, because the record changed or is gone."""

    error: StepError | None = None
    """The response, if the application may also send it for an invalid value, as some do with 412.

    The sync reads the record and writes again. If that keeps failing although the record is
    unchanged, the record is refused with this error.
    """


class PartlyWritten(NamedTuple):
    """The result of a write with lines, of which some parts have taken effect and others have not.

    The sync reads the record again, and must not take the missing parts for a user's edits.
    """

    id: RecordId | None
    """As in `Written`. After a deletion, the record is gone but some lines remain."""
    error: StepError | None = None
    """Why a part failed, with the class `transient.unknown` if it may still take effect.

    It is None if the remaining parts can be tried at once, as after a `Stale` line.
    """


WriteResult = SyncRecord | Written | PartlyWritten | Stale | StepError
"""The outcome of one write."""


class SendRequest(Protocol):
    """Sends one request within its connection's limits, and counts it for the execution."""

    async def __call__[T](
        self, perform: Callable[[Any, CallContext], Awaitable[T]], *, is_write: bool = False
    ) -> T:
        """Call `perform` with the connection's client, as `Operation.perform` is called.

        Each call has its own effect key and timeout. A read may be retried. Raises `StepError`,
        which for a write has the class `transient.unknown` if it may have taken effect.
        """
        ...


@dataclass(frozen=True, slots=True)
class SideFields:
    """The fields of a side that a sync uses. A dot in a written name may select a nested field."""

    read: frozenset[str] | None
    """The top-level fields that the mapping reads, or None if it may read any."""
    written: frozenset[str]
    matched: tuple[str, ...]
    """The fields that `find` receives. It is empty if a match value is computed on this side."""
    kinds: frozenset[WriteKind]
    """The kinds of write that the side may receive."""
    children: tuple[StoredChildren, ...] = ()
    """The lists that the side keeps outside the record. Only a side with `child_settings` has any.

    Their names are not among `written`. A name in `read` means the list, not a field of the record.
    """


@dataclass(frozen=True, slots=True)
class StoredChildren:
    """A list of lines that a side keeps outside their record, such as in a child table.

    Every record that the side returns has all its lines under `name`, as a list of maps in no
    particular order. If the side cannot read them all, `get` returns an error, and `list_page` and
    `find` raise it or leave out `name`.
    """

    name: str
    config: Config
    """The settings that `SyncSide.child_settings` declares."""
    fields: SideFields
    """The fields of one line. `matched` is the key of a line within its record."""


class SyncSide(ABC):
    """One type of record in one application.

    The constructor runs at deployment, does no I/O, and raises `InvalidConfig` for bad settings.
    """

    settings: ClassVar[Mapping[str, Field]] = {}
    child_settings: ClassVar[Mapping[str, Field]] = {}
    """The settings of `StoredChildren`. If it is empty, children can only be nested."""
    identity: str = ""
    """The collection and key in which IDs are valid. If it changes, records are matched again."""
    stable_identity: str = ""
    """If set, records are matched again only if this changes too. It omits selected fields."""
    former_identities: tuple[str, ...] = ()
    """The values of `identity` with which earlier releases have stored links to these records."""
    collection: str = ""
    """The `identity` without a filter, if it has one. A new filter keeps deleted copies deleted."""
    change_field: str = ""
    """The field with a time or an integer that rises with each change. It reveals a restore."""
    can_hide: bool = False
    """Whether a record can count as deleted and still exist, as in a trash. See `hidden`."""
    has_whole_records: bool = False
    """Whether `whole` returns the fields outside `SideFields.read`. If not, an undo warns."""
    batch_size: int = 25
    """The most IDs, matches or writes that one call receives."""
    can_find: bool = False
    """Whether `find` works for the matched fields. If not, the sync searches the whole list."""
    may_skip_find: bool = False
    """Whether `find` costs a request for each match, and finds only records that are listed."""
    finds_late: bool = False
    """Whether `find` uses an index that can lack a new record, which the whole list has."""
    finds_partly: bool = False
    """Whether `find` and the list can each lack a record that the other has, so both are read."""
    has_unique_match: bool = False
    """Whether the application guarantees that no two records have the same match values."""
    lists_current: bool = False
    """Whether `list_page` and `find` return exactly what `get` would, unlike a search index."""
    settle_ms: int = 30_000
    """The longest time after which a write with a lost response can still become visible."""
    field_traits: Mapping[str, FieldTraits] = NO_TRAITS
    """What the side knows about its fields. It is read after `field_names` has returned.

    A field of stored children is named like `lines[].price`.
    """
    create_batch_size: int | None = None
    """The new records that one request takes. If it is set, a call may exceed `batch_size`."""
    send: SendRequest
    names: Names

    def __init__(self, config: Config, fields: SideFields) -> None:
        self.config, self.fields = config, fields

    def for_run(self, send: SendRequest, names: Names) -> Self:
        """Return a copy that can send requests, and may keep state during one run."""
        side = copy.copy(self)
        side.send, side.names = send, names
        return side

    @classmethod
    def names_fields(cls, settings: Collection[str]) -> bool:
        """Return whether a side that has these settings implements `field_names`."""
        del settings
        return cls.field_names is not SyncSide.field_names

    async def field_names(self) -> Collection[str] | None:
        """Return the top-level fields that records have, or None if that is unknown."""
        return None

    async def count(self) -> int | None:
        """Ask for the length of the whole list, if its pages state none. A comparison checks it."""
        return None

    @abstractmethod
    async def list_page(self, cursor: Any, position: Any) -> SyncPage:
        """List the changes since `cursor`, or all records if it is None.

        `position` is None for the first page. Raises `StepError` for a response that is not a list.
        """

    @abstractmethod
    async def get(self, ids: Sequence[RecordId]) -> Sequence[SyncRecord | StepError | None]:
        """Return the current record of each ID, or the error that concerns only that ID.

        Return None only if the application confirms that the record does not exist.
        """

    async def hidden(self, ids: Sequence[RecordId]) -> Collection[RecordId]:
        """With `can_hide`, return the IDs whose records exist although `get` finds nothing."""
        del ids
        return ()

    async def finish_deletion(self, record_id: RecordId) -> Written | PartlyWritten:
        """Delete the lines that an interrupted deletion has left behind. Their record is gone."""
        del record_id
        return Written()

    async def cascading_fields(self) -> Collection[str]:
        """Return the references by which a record is known to be deleted with its parent."""
        return ()

    async def whole(self, records: Sequence[SyncRecord]) -> Sequence[WholeRecord]:
        """Add the unread fields to records, so that the history of a deletion has them."""
        return [WholeRecord(one.values) for one in records]

    async def assigned_fields(self) -> Collection[str] | None:
        """Return the fields of `whole` that the application fills in a new record or line.

        An undo then sends all others, even if they are null. None means that they are unknown.
        """
        return None

    async def find(self, matches: Sequence[Values]) -> Sequence[SyncRecord]:
        """Return every record that has the values of any match. Further records are ignored."""
        del matches
        raise InvalidConfig(f"{type(self).__name__} sets `can_find`, so it must implement `find`")

    @abstractmethod
    async def write(self, writes: Sequence[SyncWrite]) -> Sequence[WriteResult]:
        """Apply writes of one kind to different records, and return the result of each.

        Return a record only if it holds the values that this write has stored. An error must have
        the class `transient.unknown` if the write may have taken effect. Raising an error leaves
        the outcome of all writes unknown.
        """
