"""Define the response models for dead letters."""

from pydantic import BaseModel, ConfigDict

from molecule.api.schemas.responses import ResultDocument


class _Answer(BaseModel):
    model_config = ConfigDict(defer_build=True, extra="allow")


class DeadLetterHead(_Answer):
    """A dead letter: a failed document that is stored for repair.

    `id` is `INDEX.NUMBER`, where INDEX is its log entry. `stood_at` is the step that received the
    document, and `step` is the step that failed, which may be nested in it.

    `state` is `open`, `redriven` (as the execution `redriven_as`) or `discarded`. `settled_by` is
    the user who redrove or discarded it.
    """

    id: str
    at_ms: int
    process: str
    environment: str
    execution: str
    document: str
    step: str
    error_class: str
    error_code: str
    error: str
    stood_at: str | None = None
    state: str | None = None
    redriven_as: str | None = None
    settled_at_ms: int | None = None
    settled_by: str | None = None
    reason: str | None = None


class RedrivePlan(_Answer):
    """The step at which a redrive would start (`/` is the first), or why it would be rejected."""

    refused: str
    version: str | None = None
    begins_at: str | None = None


class DeadLetter(DeadLetterHead):
    """A dead letter with its document as it was at the failure, if the caller may see it.

    `edited_documents` contains the replacement if the document was edited for a redrive.
    """

    documents: list[ResultDocument] | None = None
    edited_documents: list[ResultDocument] | None = None
    plan: RedrivePlan | None = None


class DeadLetterPage(_Answer):
    """One page of dead letters, newest first."""

    items: list[DeadLetterHead]
    next: str | None
