"""The frame for stored documents that are streamed into a `foreach`; see `frames.py`."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from molecule.component.streaming_split import START, Cursor
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.document_lists import DocumentList, Parents
from molecule.model.naming.ids import DocumentId

if TYPE_CHECKING:
    from molecule.engine.state.frames import Sequence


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
    batch_start: Cursor | None = None
    is_last: bool = False
    emitted: int = 0
    outputs: DocumentList = field(default_factory=DocumentList)
    inner: "Sequence | None" = None
    parents: Parents = field(default_factory=Parents)
    failing: Failure | None = None
    detached: set[DocumentId] = field(default_factory=set)
    lost: set[DocumentId] = field(default_factory=set)
    is_copy: bool = False
    started_at_ms: int = 0
