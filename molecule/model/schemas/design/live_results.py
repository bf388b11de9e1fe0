"""The responses of the design operations that call real systems, here or at a site."""

from typing import Any, Literal

from pydantic import Field

from molecule.model.network.connection_stages import ConnectionStage
from molecule.model.responses.data_movement.syncs import SyncReport
from molecule.model.responses.sensitivity import (
    BusinessKey,
    Diagnostic,
    ErrorCode,
    ErrorText,
    Metadata,
    Payload,
    RequestDetail,
    Structure,
)
from molecule.model.schemas.base_models import Shape


class SiteResponse(Shape):
    """A response that may come from a site."""

    site: Metadata[str | None] = Field(default=None, description="The site that a hub chose.")
    withheld: Metadata[list[str] | None] = Field(
        default=None, description="The entries of `site.share` that the site lacks."
    )


class DeclaredColumn(Shape):
    """A column. `type` is empty if it is unknown, and only a catalog has `nullable` and `key`."""

    name: Structure[str]
    type: Structure[str]
    nullable: Structure[bool | None] = None
    key: Structure[bool | None] = None


class DeclaredStructure(Shape):
    """The names and types that a system declares, without any value."""

    tables: Structure[list[str] | None] = None
    columns: Structure[list[DeclaredColumn] | None] = None


class FindingShape(Shape):
    """An error or a likely mistake. Lines and columns start at 1."""

    severity: Metadata[Literal["error", "warning"]]
    file: Metadata[str] = Field(
        description="May be a deployed file, such as the environment's settings."
    )
    line: Metadata[int]
    column: Metadata[int]
    path: Metadata[str] = Field(
        description="The field, such as `steps[0].to`; empty for the whole file."
    )
    message: Metadata[str]
    fix: Metadata[str] = Field(description="How to fix it; may be empty.")
    code: Metadata[str | None] = Field(
        None, description="The code by which `accept_warnings` accepts a possible wrong result."
    )


class RunError(Shape):
    """An error, and the path of the step in which it occurred, which may be empty."""

    code: ErrorCode[str]
    message: ErrorText[str]
    step: Metadata[str]


class WritePreview(Shape):
    """The request that a step would send for its first document."""

    target: RequestDetail[str] = Field(description="Such as `POST https://example.com/orders`.")
    destinations: Metadata[list[str]]
    credentials: Metadata[list[str]] = Field(
        description="The names of the credentials that are used."
    )
    headers: Payload[dict[str, str]]
    settings: Payload[dict[str, Any]] = Field(
        description="Such as the table, or the path of the file."
    )
    content: Payload[str] = Field(description="Base64 if `is_binary` is set.")
    is_binary: RequestDetail[bool]
    size_bytes: RequestDetail[int]
    is_transaction: Metadata[bool] = Field(
        default=False, description="Whether it is a whole block, which can be rolled back."
    )
    has_key: Metadata[bool] = Field(
        default=False, description="Whether the deployed process will know that it was sent."
    )


class LiveResult(SiteResponse):
    """What a real system returned, without secrets."""

    findings: list[FindingShape] = Field(description="Errors in the files. Nothing was called.")
    error: RunError | None
    documents: Payload[list[Any]] = Field(description="The first values that were read.")
    notes: ErrorText[list[str]] = Field(
        description="How the sample differs from what an execution reads."
    )
    destinations: Metadata[list[str]] = Field(description="The hosts and folders that were used.")
    structure: DeclaredStructure | None = None


class StepPage(Shape):
    """The output of a step for one page."""

    values: Payload[list[Any]] = Field(description="At most 1,000 values and 1 MiB.")
    count: Metadata[int] = Field(description="The number of values, including those left out.")
    has_more: Metadata[bool] = Field(description="Whether the step would request another page.")
    detail: Payload[str] = Field(description="The step's summary, with any warning.")


class StepRun(LiveResult):
    """The outcome of running one step."""

    state: Metadata[
        Literal["DONE", "NEEDS_CONFIRMATION", "ALREADY_SENT", "FAILED", "IN_DOUBT", "INVALID"]
    ] = Field(
        description="NEEDS_CONFIRMATION: the step writes, and nothing was sent; see `request`. "
        "ALREADY_SENT: the record's `once_per` key is taken, so nothing was sent. "
        "IN_DOUBT: the write may have taken effect."
    )
    answers: Payload[dict[str, Any]] = Field(
        description="Responses to pin, by step path: those of the step, and of reads that had none."
    )
    answer_types: Payload[dict[str, dict[str, str]] | None] = Field(
        default=None, description="The types of the fields in `answers`, by step path."
    )
    calls: Metadata[int] = Field(description="The number of requests that the step made.")
    unread_rows: ErrorText[list[str] | None] = Field(
        default=None,
        description="The first rows of a file that would go to a report of bad rows because they "
        "cannot be read, as `FILE:LINE: REASON`. They are not in `answers`.",
    )
    response: Payload[dict[str, Any] | None] = Field(
        default=None, description="The last HTTP response of a failed call, with its lists cut."
    )
    pages: list[StepPage] | None = Field(
        default=None, description="If the request has `pages`: those read before any error."
    )
    request: WritePreview | None
    confirmation: RequestDetail[str | None] = Field(description="Permits sending `request` once.")
    may_send: Metadata[bool] = Field(
        description="Whether the environment allows writes from drafts."
    )


class TriggerSample(LiveResult):
    """The first documents that a trigger would submit."""

    source: BusinessKey[str] = Field(description="The file or table.")
    trigger: Payload[Any] = Field(description="The value of `$trigger` for the first document.")
    input_types: Payload[dict[str, str] | None] = Field(
        default=None, description="The types of the fields of `documents`."
    )
    trigger_types: Payload[dict[str, str] | None] = Field(
        default=None, description="The types of the fields of `trigger`."
    )


class SyncDraftPlan(SiteResponse):
    """A draft's plan. Until it has finished, send the same request again with its `plan`."""

    plan: Metadata[str]
    finished: Metadata[bool]
    findings: list[FindingShape] = Field(description="Errors in the files. Nothing was called.")
    error: RunError | None
    destinations: Metadata[list[str]]
    reports: list[SyncReport]


class SyncSideSample(LiveResult):
    """The first records of a side."""

    fields: RequestDetail[list[str]] = Field(
        description="The side's fields, or else those of `documents`."
    )


class CheckedConnection(SiteResponse):
    """The result of testing a connection from one node."""

    status: Metadata[Literal["ok", "unconfirmed", "failed"]] = Field(
        description="`unconfirmed` means that the response does not show whether sign-in works."
    )
    passed: Metadata[list[ConnectionStage]]
    failed_stage: Metadata[ConnectionStage | None]
    detail: Diagnostic[str]
    next_step: Metadata[str]


class TestedNode(Shape):
    """The test result from one node. `result` is `ok` or `failed`."""

    node: Metadata[str]
    result: Metadata[str]
    seen: Diagnostic[str]
    error_code: ErrorCode[str]
    error: Diagnostic[str]
    duration_us: Metadata[int]
    failed_stage: Metadata[ConnectionStage | None] = None
    next_step: Metadata[str | None] = None


class TestedPage(SiteResponse):
    """The test results, one per node, ordered by node name."""

    items: list[TestedNode]
    next: Metadata[str | None]
