"""In-memory stored documents whose records are read in the same way as in a worker."""

from collections.abc import Mapping

from molecule.data.lists.document_lists import reference_of
from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.checkpoints import positions
from molecule.engine.checkpoints.stream_codec import RecordRange
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import ReadParts
from molecule.formats.streaming_split import PartReader, Parts
from molecule.model.document import Document, Stored
from molecule.model.errors import StepError
from molecule.model.naming.ids import Digest

_PART = 50
_CHUNK = 7


class StoredParts:
    """The parts of stored documents, by digest."""

    def __init__(self) -> None:
        self.contents: dict[str, bytes] = {}

    def keep(self, name: str, content: bytes) -> Stored:
        """Split content into small parts and return it as a stored document value."""
        found = []
        for start in range(0, len(content), _PART):
            reference = reference_of(content[start : start + _PART])
            self.contents[reference.digest] = content[start : start + _PART]
            found.append(reference)
        return Stored(name, found)

    def read(self, item: ReadParts) -> Parts | Failure:
        """Return the records that a `ReadParts` instruction requests."""
        return self.parts(item.step, item, size=item.size)

    def parts(
        self, step: StepNode, item: ReadParts | RecordRange, *, size: int = 1, until: int = 0
    ) -> Parts | Failure:
        """Read records from a cursor, reopening the document on every call."""
        content = b"".join(self.contents[part.digest] for part in item.document.value.parts)
        reader = PartReader(
            item.document,
            step.component.declared(),
            lambda at: (content[i : i + _CHUNK] for i in range(at, len(content), _CHUNK)),
            item.cursor,
        )
        try:
            return reader.take(size=size, until=until)
        except StepError as error:
            return failures.from_error(error).at(step.path)

    def unread(
        self, process: RunnableProcess, position: bytes, blobs: Mapping[Digest, bytes]
    ) -> dict[int, tuple[Document, ...]]:
        """Return the records that must be read again to resume from a position."""
        steps = {step.path: step for step in process.definition.all_steps()}
        found = {}
        for item in positions.records_to_reread(position, blobs) if position else ():
            parts = self.parts(steps[item.step], item, until=item.until)
            assert isinstance(parts, Parts)
            found[item.number] = parts.documents
        return found
