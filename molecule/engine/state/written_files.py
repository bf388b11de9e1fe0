"""The paths that an execution's steps have written, each with a digest of its content."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from molecule.data.lists.document_lists import DocumentList
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId

REMEMBERED_MIN: Final = 50_000
"""The number of latest writes that are always remembered. Older ones are forgotten, so that memory
and checkpoints do not grow with a streamed file.
"""


class WrittenFile(NamedTuple):
    """A file that one document writes in one step."""

    step: str
    path: str
    digest: str
    writer: str
    """The document's id, with the iteration numbers that it needs to be unique."""


class WrittenFiles:
    """The latest write of each step to each path. `listed` is the form that checkpoints store."""

    __slots__ = ("_latest", "listed")

    def __init__(self, listed: DocumentList | None = None) -> None:
        self._load(listed or DocumentList())

    def __iter__(self) -> Iterator[WrittenFile]:
        return iter(self._latest.values())

    def conflict(self, file: WrittenFile) -> WrittenFile | None:
        """Return another document's write that `file` would replace with different content."""
        earlier = self._latest.get((file.step, file.path))
        if earlier is None or earlier.digest == file.digest or earlier.writer == file.writer:
            return None
        return earlier

    def add(self, file: WrittenFile) -> None:
        """Remember a write, unless its path is already known to have this content."""
        earlier = self._latest.get((file.step, file.path))
        if earlier is not None and earlier.digest == file.digest:
            return
        if len(self.listed) >= 2 * REMEMBERED_MIN:
            self._load(DocumentList(self.listed.items[-REMEMBERED_MIN:]))
        self._latest[file.step, file.path] = file
        self.listed.append(Document(DocumentId(""), list(file), ""))

    def _load(self, listed: DocumentList) -> None:
        self.listed = listed
        files = (WrittenFile(*entry.value) for entry in listed)
        self._latest = {(file.step, file.path): file for file in files}
