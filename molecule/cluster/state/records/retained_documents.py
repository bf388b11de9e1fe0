"""Reference counts of stored documents, and the finished executions that still use them."""

from dataclasses import dataclass

from molecule.model.naming.ids import Digest, ExecutionId, ProcessName
from molecule.model.runtime.retention_classes import RetentionClass


@dataclass(slots=True)
class DocumentUse:
    """The reference count of a stored document. Only the state machine changes it."""

    count: int
    size_bytes: int
    since_index: int = 0
    """Log index since which the document has been referenced continuously; 0 if it was first
    referenced under a rules version that did not record this.
    """


@dataclass(frozen=True, slots=True)
class RetainedExecution:
    """A finished execution that references stored documents until they are purged."""

    id: ExecutionId
    retention_class: RetentionClass
    ended_at_ms: int
    serial: int
    digests: tuple[Digest, ...]
    environment: str = ""
    """The environment whose storage the documents count toward; empty if it was not recorded."""
    process: str = ""
    """The process whose `retain` option also limits how long the documents are kept; empty if only
    cluster-wide retention applies.
    """

    @property
    def owner(self) -> tuple[str, ProcessName] | None:
        """The deployment whose `retain` option applies, if any."""
        return (self.environment, ProcessName(self.process)) if self.process else None
