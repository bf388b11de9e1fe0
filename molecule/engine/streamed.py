"""The frame for stored documents that are streamed into a `foreach`; see `frames.py`."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from molecule.component.parts import START, Cursor
from molecule.definition.definition import StepNode
from molecule.engine.documents import DocumentList, Parents
from molecule.engine.failures import Failure
from molecule.model.ids import DocumentId

if TYPE_CHECKING:
    from molecule.engine.frames import Sequence


@dataclass(slots=True, eq=False)
class Streamed:
    """The frame of a step that splits stored documents while the following `foreach` runs.

    `next` counts the finished inputs, and `emitted` the documents passed to the `foreach`. `inner`
    holds the records from `batch_start` to `cursor`. `batch_start` is None if `inner` holds
    something other than exactly those records. See `control/streaming.py`.
    """

    sequence: "Sequence"
    node: StepNode
    inputs: DocumentList
    scope: int
    next: int = 0
    cursor: Cursor = START
    began: Cursor | None = None
    is_last: bool = False
    told: int = 0
    handed: DocumentList = field(default_factory=DocumentList)
    inner: "Sequence | None" = None
    parents: Parents = field(default_factory=Parents)
    failing: Failure | None = None
    apart: set[DocumentId] = field(default_factory=set)
    lost: set[DocumentId] = field(default_factory=set)
    is_copy: bool = False
    started_at_ms: int = 0
