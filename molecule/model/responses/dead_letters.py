"""The responses about dead letters."""

from typing import Annotated, NotRequired, TypedDict

from molecule.model.responses.executions import ResultDocument
from molecule.model.responses.fanout import Combined, FromSite
from molecule.model.responses.next_steps import NextStep
from molecule.model.responses.sensitivity import (
    BusinessKey,
    DocumentId,
    ErrorCode,
    ErrorText,
    FilteredAs,
    Metadata,
    Note,
    Payload,
)


class DeadLetterHead(FromSite):
    """A dead letter: a failed document that is stored for repair.

    `id` is `INDEX.NUMBER`, where INDEX is its log entry. `stood_at` is the step that received the
    document, and `step` is the step that failed, which may be nested in it.

    `state` is `open`, `redriven` (as the execution `redriven_as`) or `discarded`. `settled_by` is
    the user who redrove or discarded it. `record` is the business key of its document, if known.
    """

    id: Metadata[str]
    at_ms: Metadata[int]
    process: Metadata[str]
    environment: Metadata[str]
    execution: Metadata[str]
    document: DocumentId[str]
    step: Metadata[str]
    error_class: Metadata[str]
    error_code: ErrorCode[str]
    error: ErrorText[str]
    stood_at: NotRequired[Metadata[str | None]]
    state: NotRequired[Metadata[str | None]]
    redriven_as: NotRequired[Metadata[str | None]]
    settled_at_ms: NotRequired[Metadata[int | None]]
    settled_by: NotRequired[Metadata[str | None]]
    reason: NotRequired[Note[str | None]]
    record: NotRequired[BusinessKey[str]]
    next_step: NotRequired[NextStep | None]


class RedrivePlan(TypedDict):
    """The step at which a redrive would start (`/` is the first), or why it would be rejected."""

    refused: ErrorText[str]
    version: NotRequired[Metadata[str | None]]
    begins_at: NotRequired[Metadata[str | None]]
    warning: NotRequired[Metadata[str | None]]


class DeadLetter(DeadLetterHead):
    """A dead letter with its document as it was at the failure, if the caller may see it.

    `edited_documents` contains the replacement if the document was edited for a redrive.
    """

    documents: NotRequired[Payload[list[ResultDocument] | None]]
    edited_documents: NotRequired[Payload[list[ResultDocument] | None]]
    plan: NotRequired[RedrivePlan | None]


class DeadLetterPage(Combined):
    """One page of dead letters, newest first."""

    items: Annotated[list[DeadLetterHead], FilteredAs(list[DeadLetter])]
    next: Metadata[str | None]
