"""Operations on the events between clusters."""

from molecule.model.operations.base import ReadOperation
from molecule.model.operations.scopes import Scope

LIST_OUTBOXES = ReadOperation(
    "site_outbox", permission="queue.list", scope=Scope.FILTERED, redact=False
)
