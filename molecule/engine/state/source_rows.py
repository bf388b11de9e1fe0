"""The rows of a read as they were, which `operations/source_checks.py` compares with a new read."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, Self

from molecule.data.lists.document_lists import DocumentList
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Effects, Running, Scope, Sequence
from molecule.engine.state.volatile_fields import Probe
from molecule.expression.field_paths import FieldPath
from molecule.model.document import Document, is_batch

OUTAGE_MS_MIN: Final = 600_000
"""A failover or a few retries take less."""


@dataclass(slots=True, eq=False)
class SourceRows:
    """One read of an execution. Only the fields up to `tries` are checkpointed."""

    inputs: DocumentList | None
    """None if the read cannot be repeated."""
    read_at_ms: int
    """0 in a resume point, whose rows the repair compares when it starts."""
    rows: DocumentList | None = None
    """None until the response has been split into rows."""
    is_delayed: bool = False
    """Whether another attempt or a watch has read them. Work that is only slow needs no check."""
    has_waited: bool = False
    """Whether an approval, a signal or a long timer has ended since the read."""
    worked_at_ms: int = 0
    """When a request of the execution last succeeded, if one has since the read."""
    stalled_at_ms: int = 0
    """The latest time at which the execution had stood still for as long as an outage."""
    tries: dict[str, int] = field(default_factory=dict)
    """The failed tries of the new read, which every owner starts again."""
    is_idle: bool = False
    """Whether no request has succeeded since an earlier attempt ended."""
    reading: Effects | None = None
    """The frame that holds the new read while that runs. No root contains it."""
    waiting: list[Sequence | Effects] = field(default_factory=list)
    """The steps and requests that continue after the new read."""
    checked_at_ms: int = 0
    """When the latest new read ended, or 0 if a wait has ended since."""
    outdated: set[str] = field(default_factory=set)
    """The ids of the rows that it did not confirm."""
    changed: set[str] = field(default_factory=set)
    """The ids of the rows whose mark would also cover values that were not sent."""
    narrowed: set[Effects] = field(default_factory=set)
    """The bulk writes from whose input the outdated rows have been removed."""
    has_new_rows: bool = False
    problem: Failure | None = None
    """The error of that read, if it failed."""
    duration_ms: int = 0
    """How long that read took."""
    volatile: set[FieldPath] = field(default_factory=set)
    """The timestamps that have advanced in every row between two consecutive reads."""
    probe: Probe | None = None
    """Set while a further read tests whether some fields are clocks."""

    def note_time(self, now_ms: int) -> None:
        """Notice if the execution has stood still between its attempts."""
        if self.is_idle and now_ms - max(self.worked_at_ms, self.read_at_ms) >= OUTAGE_MS_MIN:
            self.stalled_at_ms = now_ms

    def read_time_ms(self, path: str, sequence: Sequence) -> int:
        """Return when the read, which may be in a loop, got the documents of a sequence."""
        while path not in sequence.read_at_ms and isinstance(block := sequence.parent, Scope):
            sequence = block.sequence
        return sequence.read_at_ms.get(path, self.read_at_ms)

    def for_resume(self) -> Self:
        """Return the state with which a repair continues, after its own comparison."""
        return type(self)(self.inputs, 0, self.rows)

    def encode(self, documents: Callable[[DocumentList], list[Any]]) -> dict[str, Any]:
        """Return the state as JSON data for a checkpoint."""
        return {
            "inputs": None if self.inputs is None else documents(self.inputs),
            "at": self.read_at_ms,
            "rows": None if self.rows is None else documents(self.rows),
            "waited": self.has_waited,
            "worked": self.worked_at_ms,
            "stalled": self.stalled_at_ms,
            "tries": list(map(list, self.tries.items())),
            # Never restored. The cluster may delete a batch to which no checkpoint refers.
            "reading": documents(DocumentList(filter(is_batch, self._being_read()))),
        }

    def _being_read(self) -> Iterator[Document]:
        if self.reading is None or (sequence := self.reading.verify) is None:
            return
        yield from sequence.documents.items
        if isinstance(frame := sequence.inner, Effects | Running):
            yield from frame.outputs.items
        if isinstance(frame, Effects) and frame.pages is not None:
            yield from frame.pages.items.items

    @classmethod
    def restore(
        cls,
        tree: Mapping[str, Any],
        documents: Callable[[list[Any]], DocumentList],
        submitted_at_ms: int,
    ) -> Self:
        """Rebuild the state from the data of `encode`."""
        return cls(
            None if tree["inputs"] is None else documents(tree["inputs"]),
            tree["at"] or submitted_at_ms,
            None if tree["rows"] is None else documents(tree["rows"]),
            is_delayed=True,
            has_waited=tree["waited"],
            worked_at_ms=tree["worked"],
            stalled_at_ms=tree["stalled"],
            tries=dict(tree["tries"]),
            is_idle=True,
        )
