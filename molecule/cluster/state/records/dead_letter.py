"""The in-memory record of a dead letter; its document and error are stored in a row.

`dead_letter_resolution.py` resolves and purges dead letters.
"""

from dataclasses import dataclass
from typing import Final

from molecule.cluster.state.execution import NO_PAYLOAD, PayloadSummary
from molecule.model.naming.ids import Digest, ExecutionId

NO_EXECUTION: Final = ExecutionId("")


@dataclass(frozen=True, slots=True)
class DeadLetterRecord:
    """A resolved dead letter, an open one that references stored documents, or a batch."""

    digests: tuple[Digest, ...] = ()
    settled_at_ms: int = 0
    settled_index: int = 0
    """Log index of the command that resolved the dead letter; 0 while it is open."""
    serial: int = 0
    """Position in the order of resolution."""
    execution: ExecutionId = NO_EXECUTION
    """The execution created by the redrive; empty if the dead letter is open or discarded."""
    body_digest: bytes = b""
    """Fingerprint of the redrive request. A later request with a different body is rejected."""
    actor: str = ""
    reason: str = ""
    edit: PayloadSummary = NO_PAYLOAD
    """The edited document used for the redrive, if it differs from the one that failed."""
    environment: str = ""
    process: str = ""
    """The process of a resolved dead letter; empty if it is unknown."""
    members: int = 0
    """For a batch of dead letters, a bit for the offset of each member that is not purged."""

    def has_member(self, offset: int) -> bool:
        """Return whether this is a batch whose member at `offset` is not purged."""
        return bool(self.members >> offset & 1)

    @property
    def is_resolved(self) -> bool:
        """True once the dead letter has been redriven or discarded."""
        return self.settled_index > 0
