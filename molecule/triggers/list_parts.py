"""Record in `$trigger` whether an execution has all the rows that its trigger found."""

from collections.abc import Sequence
from dataclasses import replace

from molecule.component.data_flow import Extent
from molecule.component.triggering import EXTENT, TRIGGER_PROPERTY, GroupRecord, TriggerSubmission
from molecule.model.document import Document
from molecule.model.types import typed_objects


class PartMarker:
    """Marks the submissions for a process that replaces rows with them."""

    def __init__(self) -> None:
        self._is_divided = False

    def mark(
        self, submissions: Sequence[TriggerSubmission], group: GroupRecord | None
    ) -> list[TriggerSubmission]:
        """Return the submissions with their extent. Several from one poll or file are parts."""
        self._is_divided |= len(submissions) > 1
        implied = Extent.PART if self._is_divided else Extent.UNKNOWN
        if group is not None and group.closed:
            self.end_list()
        return [_marked(one, one.extent or implied) for one in submissions]

    def end_list(self) -> None:
        """Note that the next submission starts a new list."""
        self._is_divided = False


def _marked(submission: TriggerSubmission, extent: Extent) -> TriggerSubmission:
    def mark(document: Document) -> Document:
        facts = document.properties.get(TRIGGER_PROPERTY, {})
        if not isinstance(facts, dict):
            return document
        facts = typed_objects.updated(facts, {EXTENT: extent.name.lower()}, {})
        return replace(document, properties={**document.properties, TRIGGER_PROPERTY: facts})

    # Without a fingerprint, a redelivery with another mark would count as different content.
    if not submission.content:
        return submission
    return replace(submission, documents=tuple(map(mark, submission.documents)))
