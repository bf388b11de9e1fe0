"""Define the retention classes for the data of finished executions.

Each class has its own age and size limits (see `storage_settings.Retention`). The cluster's
retention commands and the state store perform the purge.

Invariant: an unfinished execution belongs to no class.
"""

from enum import StrEnum
from typing import Final

from molecule.model.runtime.execution_states import ExecutionState


class RetentionClass(StrEnum):
    """A category of data that is purged together, oldest first, when its retention ends."""

    COMPLETED_DOCUMENTS = "completed_documents"
    """Input and result of executions that ended COMPLETED."""
    FAILED_DOCUMENTS = "failed_documents"
    """Input and result of executions that ended FAILED or CANCELLED."""
    TIMELINES = "timelines"
    HISTORY = "history"
    """The record of an execution: its outcome and business keys. Purging it purges all other data
    of the execution.
    """


DOCUMENT_CLASSES: Final = (RetentionClass.COMPLETED_DOCUMENTS, RetentionClass.FAILED_DOCUMENTS)


def document_class(state: ExecutionState | str) -> RetentionClass:
    """Return the retention class for the documents of an execution that ended in `state`."""
    if state == ExecutionState.COMPLETED:
        return RetentionClass.COMPLETED_DOCUMENTS
    return RetentionClass.FAILED_DOCUMENTS
