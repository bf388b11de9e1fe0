"""The replicated record that describes a draft."""

from dataclasses import dataclass
from typing import Final

from molecule.access.grants import Resource
from molecule.node.access.records.record_store import RecordKind


@dataclass(frozen=True, slots=True)
class Draft:
    """Everything about a draft except its files and sample data."""

    id: str
    environment: str
    process: str
    base_version: str
    """The version from which the draft was started; empty for a new process."""
    revision: int
    created_by: str
    created_at_ms: int
    saved_by: str
    saved_at_ms: int

    @property
    def resource(self) -> Resource:
        """The process whose permissions apply to the draft."""
        return Resource(self.environment, self.process)


DRAFTS: Final = RecordKind("draft", Draft)
