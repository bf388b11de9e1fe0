"""The state of steps that work on batches; see `frames.py`."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from molecule.definition.process.model import StepNode
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.document_lists import DocumentList

if TYPE_CHECKING:
    from molecule.engine.state.frames import Sequence


@dataclass(slots=True, eq=False)
class Batched:
    """The frame of a pure step whose input contains batches; see `batches/local_steps.py`.

    `next` is the index of the first unfinished input, and the running call has `taken` inputs.
    """

    sequence: "Sequence"
    node: StepNode
    next: int = 0
    taken: int = 0
    outputs: DocumentList = field(default_factory=DocumentList)
    failure: Failure | None = None
    """The failure of a list step, which is being applied to each of its documents."""
    failed: Failure | None = None
    """The first failure, for the timeline."""
    started_at_ms: int = 0
    duration_us: int = 0
    detail: str = ""


@dataclass(slots=True)
class Batching:
    """The state of an operation that writes several documents at once; see `batches/writes.py`."""

    size: int = 1_024
    """The number of documents for the next request."""
    span: int = 0
    """The number of inputs in the current request, or 0 if it has a single document."""
    suspects: int = 0
    """The number of following documents among which one is known to fail."""
    prefix: int = 0
    """The number of suspects before the one that the operation has named."""
    since_failure: int = 0
    needs: int | None = None
    is_refused: bool = False
    """Whether the operation has asked for single documents."""
    removed: int = 0
    """The number of finished documents that are no longer in the step's input."""
