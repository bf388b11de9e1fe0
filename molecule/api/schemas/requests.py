"""Define the request body models, which reject unknown fields.

Both validation and the OpenAPI document use these models.
"""

import base64
import binascii
from typing import Annotated, Any, Literal, Self

from pydantic import Field, model_validator

from molecule.api.schemas.environment_policies import AcceptanceBody
from molecule.api.schemas.merges import ChoicesBody, DraftBaseBody
from molecule.model.schemas.base_models import Body
from molecule.model.schemas.requests import (
    SHOW_DOCUMENTS,
    Name,
    Text,
    VersionText,
)
from molecule.model.settings.connection_gate_policy import RATE_LIMIT_MAX, RATE_PER_MS_MAX

Priority = Annotated[int, Field(ge=0, le=9)]


class _Input(Body):
    input: Any = Field(
        None,
        description="Value of a single input document. Without it and `documents`, it is `{}`.",
    )
    documents: list[Any] | None = Field(
        None,
        description=(
            "Values of several input documents, in order. Cannot be combined with `input`."
        ),
    )

    expires: Text = Field(
        "",
        description=(
            "Latest start time: a duration after acceptance, such as `10m`, or an "
            "ISO 8601 timestamp with a time zone. An execution that has not started "
            "by then ends as FAILED with the code `expired`."
        ),
    )

    @model_validator(mode="after")
    def _check_exclusive_fields(self) -> Self:
        if {"input", "documents"} <= self.model_fields_set:
            message = "send either input (one document) or documents (many), not both"
            raise ValueError(message)
        return self

    @property
    def values(self) -> list[Any]:
        """One value per input document. Steps need a document to run, so the default is `{}`."""
        if self.documents is not None:
            return self.documents
        return [self.input] if "input" in self.model_fields_set else [{}]


class SubmitBody(_Input):
    """A request to start one execution."""

    process: Name
    environment: Text = Field(
        "",
        description=(
            "Name of the environment. May be empty if the process is deployed in only one."
        ),
    )
    version: VersionText | None = Field(
        None, description=("Content hash of the process version. Defaults to the active version.")
    )
    priority: Priority = Field(
        0,
        description=(
            "Priority from 1 to 9, where higher runs first. 0 uses the process's priority."
        ),
    )


class DryRunBody(_Input):
    """The input of a dry run, and the mock responses that replace external calls."""

    environment: Text = Field(
        "",
        description=(
            "Name of the environment. May be empty if the process is deployed in only one."
        ),
    )
    version: VersionText | None = Field(
        None, description=("Content hash of the process version. Defaults to the active version.")
    )
    answers: dict[str, Any] | None = Field(
        None, description="Mock responses by step, in the same format as in test cases."
    )
    signals: list[dict[str, Any]] | None = Field(
        None, description="Signals to deliver to `await` steps."
    )
    tables: dict[str, dict[str, Any]] | None = Field(
        None, description="Rows to use instead of the real rows of key tables, by table."
    )
    trigger: Any = Field(None, description="Value of `$trigger` in expressions.")
    at: Text | int | None = Field(
        None,
        description=("Simulated time for `$now()`, as an ISO 8601 timestamp or Unix milliseconds."),
    )


class BatchItem(_Input):
    """One submission in a batch."""

    idempotency_key: str | None = None


class BatchBody(Body):
    """A batch of submissions to one process. Each is accepted or rejected separately."""

    process: Name
    environment: Text = ""
    version: VersionText | None = None
    priority: Priority = 0
    submissions: Annotated[list[BatchItem], Field(min_length=1)]


Overwrite = Annotated[
    bool | None,
    Field(description="If true, allow old or partial data to replace what a target holds."),
]


class RetryBody(Body):
    """A request to retry a finished execution."""

    overwrite: Overwrite = None
    version: VersionText | None = Field(
        None, description=("Content hash of the process version. Defaults to the active version.")
    )


class LimitBody(Body):
    """A request to override a connection's configured rate limit."""

    reason: str = ""
    limit: int = Field(
        ge=0,
        le=RATE_LIMIT_MAX,
        description=("Maximum number of calls per `per_ms`. 0 restores the configured rate limit."),
    )
    per_ms: int = Field(
        1_000, ge=1, le=RATE_PER_MS_MAX, description="Length of the time window for `limit`."
    )


class FileInBase64(Body):
    """A base64-encoded file, for content that is not UTF-8 text."""

    base64: str

    @property
    def content(self) -> bytes:
        """The decoded bytes. Raises `ValueError` if the base64 is invalid."""
        try:
            return base64.b64decode(self.base64, validate=True)
        except binascii.Error as error:
            raise ValueError(str(error)) from None


class ActivationBody(AcceptanceBody):
    """The part that a promotion and a rollback have in common."""

    files: dict[str, str | FileInBase64] = Field(
        default_factory=dict,
        description="Files under `tests/` by path, if the environment requires passing tests.",
    )


class PromoteBody(ActivationBody, ChoicesBody):
    """A request to promote a process's active version from one environment to another."""

    from_environment: Name
    environment: Name = Field(description="Environment in which the version becomes active.")
    plan: bool | None = Field(
        None, description="Only report the conflicts, the kept changes and the failing tests."
    )
    saved_tests: bool | None = Field(
        None, description="Check the promotion rule with the tests saved with the process."
    )
    version: VersionText | None = Field(
        None,
        description=(
            "Expected active version in `from_environment`. The request is rejected "
            "if a different one is active."
        ),
    )
    instead_of: VersionText | None = Field(
        None,
        description=(
            "Expected active version in `environment`. The request is rejected if a "
            "different one is active."
        ),
    )
    trigger_on: bool | None = Field(
        None,
        description=(
            "Whether the trigger is on in `environment`. By default it follows the environment's "
            "settings, or else stays as it is, which is off after a first promotion. Any other "
            "choice also needs the permission `process.apply`."
        ),
    )
    reason: str = Field(
        "", description="Reason for the change, shown in `molecule cluster changes`."
    )


class RollbackBody(ActivationBody):
    """A request to roll a process back to an earlier version."""

    environment: Text = Field(
        "",
        description=(
            "Name of the environment. May be empty if the process is deployed in only one."
        ),
    )
    version: VersionText | None = Field(
        None,
        description=("Stored version to roll back to. Defaults to the previously active version."),
    )
    instead_of: VersionText | None = Field(
        None,
        description=(
            "Expected active version. The request is rejected if a different one is active."
        ),
    )
    reason: str = Field(
        "", description="Reason for the change, shown in `molecule cluster changes`."
    )


class RedriveBody(Body):
    """A request to redrive a dead letter."""

    document: Any = Field(
        None,
        description=("Replacement value for the document. It is stored alongside the original."),
    )
    from_: Text = Field(
        "",
        alias="from",
        description=(
            "Path of the step to start at, or `/` for the first step. Defaults to "
            "the step that had the document when it failed."
        ),
    )
    version: VersionText | None = Field(
        None, description=("Content hash of the process version. Defaults to the active version.")
    )
    repeat: bool = Field(
        False, description=("If true, allow `once` effects to run a second time for this document.")
    )
    overwrite: Overwrite = None
    skip: list[Text] | None = Field(
        None, max_length=100, description="Paths of the writes to leave out as done or outdated."
    )
    reason: str = ""
    show: bool | None = Field(None, description=SHOW_DOCUMENTS)
    plan: bool = Field(
        False,
        description=(
            "If true, change nothing and describe what would happen in the response's `plan` field."
        ),
    )


class AnswerBody(Body):
    """An operator's resolution of one in-doubt effect."""

    effect: Annotated[str, Field(min_length=1, max_length=1024)] = Field(
        description="Effect key, as listed in the execution's `doubts`."
    )
    answer: Literal["done", "not_done", "fail", "ask"]
    occurrence: Annotated[str, Field(min_length=1, max_length=64)] | None = Field(
        None, description="The doubt's `occurrence`. If it has changed, the request is rejected."
    )


class ResolveBody(Body):
    """Resolutions for an execution's in-doubt effects, either individually or one for all."""

    answers: list[AnswerBody] | None = None
    all: Literal["done", "not_done", "fail", "ask"] | None = None
    result: Any = Field(
        None, description="For a single answer `done`, the response that later steps get."
    )
    reason: str = ""

    @model_validator(mode="after")
    def _check_exclusive_fields(self) -> Self:
        if (self.answers is None) == (self.all is None):
            message = (
                "send either answers (one per effect) or all (one answer for every in-doubt effect)"
            )
            raise ValueError(message)
        return self


class ApplyBody(DraftBaseBody, AcceptanceBody):
    """The files of a process repository, by path relative to its root."""

    files: dict[str, str | FileInBase64] = Field(min_length=1)
    remove_needed: bool | None = Field(
        None, description="Remove settings even if a process outside the files needs them."
    )
