"""The cluster clients and value types for queues, `collect` and `diff`."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from molecule.component.approval_pause import Question
from molecule.component.contract import Reply
from molecule.model.document import Document, DocumentRef
from molecule.model.encoding.sent_changes import Changes
from molecule.model.naming.ids import EffectKey
from molecule.model.naming.site_addresses import Target
from molecule.model.records.record_keys import ChangeMarking
from molecule.model.types.field_types import FieldTypes


@dataclass(frozen=True, slots=True)
class QueuedItem:
    """An item waiting in a queue, as seen by a trigger."""

    serial: int
    value: Any
    key: str
    put_at_ms: int
    types: FieldTypes = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class TakenItems(Reply):
    """The items that an execution took from a queue."""

    is_older: bool = False
    """True if a restore may have brought the items back, so they may have been processed
    already.
    """


@dataclass(frozen=True, slots=True)
class ComparedList(Reply):
    """The changes that `diff` has found."""

    repeats: Mapping[str, Changes] = field(default_factory=dict)
    """The changes that each `once` step must not send."""
    question: Question | None = None
    """The approval that the whole output needs before it continues."""


@dataclass(frozen=True, slots=True)
class EndSubscription:
    """A trigger's subscription to the executions of a process that end in one of `states`."""

    process: str
    states: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class CollectedDocument:
    """A document added to a list that is collected across executions."""

    document: Document
    step: str
    """The path of the `collect` step."""
    key: str
    """The grouping key. Documents with the same key go into the same list."""
    count: int
    """The number of documents that completes the list; 0 if unknown."""
    is_last: bool
    """True if this document completes the list."""
    timeout_ms: int
    """The time after its first document at which the list counts as complete."""


class Queues(Protocol):
    """The cluster client used by `queue.put` and `queue.get`.

    Repeating a call with the same effect key applies it once and returns the same result. Methods
    raise `StepError` if the cluster rejects the request.
    """

    async def put_item(
        self,
        queue: str,
        value: str,
        *,
        key: str,
        delay_ms: int,
        effect_key: EffectKey,
    ) -> None:
        """Append a JSON-encoded value to a queue. It becomes available after `delay_ms`."""
        ...

    async def take_items(
        self, queue: str, *, count: int, tries: int, effect_key: EffectKey
    ) -> TakenItems:
        """Take up to `count` items. The result is empty if none are available now."""
        ...


class SiteOutbox(Protocol):
    """The cluster client used by `site.send`."""

    async def send_event(
        self, target: Target, value: str, *, key: str, effect_key: EffectKey
    ) -> None:
        """Add a JSON-encoded value to the outbox, once per effect key. Raises `StepError`.

        A target without an environment means the name of the execution's environment.
        """
        ...


class Collector(Protocol):
    """The cluster client used by the `collect` step.

    Repeating a call with the same effect key applies it once and returns the same result.
    """

    async def collect(self, added: CollectedDocument, *, effect_key: EffectKey) -> str:
        """Add a document to the list that is being collected.

        Return the ID of the execution that continues with the list; empty if there is none yet.
        """
        ...


class Comparer(Protocol):
    """The cluster client used by the `diff` step.

    Repeating a call with the same effect key applies it once and returns the same result.
    """

    def receivers(self, step: str) -> Sequence[str]:
        """Return the names of the `once` steps that get a `diff` step's changes."""
        ...

    def change_marking(self, step: str) -> ChangeMarking | None:
        """Return how a `diff` step that has compared its list marks the changes, if it does."""
        ...

    async def compare(
        self,
        step: str,
        new_set: bytes,
        *,
        effect_key: EffectKey,
        parts: Sequence[DocumentRef] = (),
        stage: str = "",
    ) -> bytes:
        """Return the step's previous set, an `UncertainBaseline`, or empty bytes if it has none.

        `new_set` replaces the previous set when the execution completes. With a `stage`, the call
        adds to the step's last comparison, and returns empty bytes.
        """
        ...

    async def keep_part(self, content: bytes) -> DocumentRef:
        """Store a part of a set."""
        ...

    async def fetch_part(self, part: DocumentRef) -> bytes:
        """Return a set or one of its parts."""
        ...
