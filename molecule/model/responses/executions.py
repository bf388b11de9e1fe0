"""The responses about executions, their documents and their in-doubt effects."""

from typing import Annotated, Any, Literal, NotRequired, TypedDict

from molecule.model.responses.fanout import Combined, FromSite
from molecule.model.responses.sensitivity import (
    BusinessKey,
    DestinationHost,
    Diagnostic,
    DocumentId,
    EffectKey,
    ErrorCode,
    ErrorText,
    FilteredAs,
    KeyedId,
    Metadata,
    Payload,
    ReasonOrNote,
    RequestDetail,
    TraceParent,
)
from molecule.model.runtime.execution_states import ExecutionState


class ResultDocument(TypedDict):
    """An output document. Binary values are encoded as `{"$bytes": base64}`."""

    id: Payload[str]
    value: Payload[Any]
    media_type: Payload[str]
    properties: Payload[dict[str, Any]]


class SentTo(TypedDict):
    """The requests that an execution sent to one destination, and the size of their content.

    `port` is 0 if it is unknown. The host `(other)` totals all destinations after the first 32.
    """

    host: DestinationHost[str]
    port: Metadata[int]
    requests: Metadata[int]
    sent_bytes: Metadata[int]


class Doubt(TypedDict):
    """An in-doubt effect: a request that may or may not have reached its target system.

    `answer_not_before_ms` is the earliest time at which it can be resolved as not done.
    `occurrence` is present while the execution is IN_DOUBT, and changes whenever the effect may
    have been sent again. `record` is then the business key of its document, if known.
    """

    effect_key: EffectKey[str]
    step: Metadata[str]
    document: DocumentId[str]
    target: RequestDetail[str]
    request_digest: RequestDetail[str]
    verifiable: Metadata[bool]
    token: Metadata[int]
    sent_after_ms: Metadata[int]
    deadline_at_ms: Metadata[int]
    answer_not_before_ms: Metadata[int]
    resolution: Metadata[str]
    occurrence: NotRequired[Metadata[str]]
    record: NotRequired[BusinessKey[str]]


class Death(TypedDict):
    """The last worker crash that counted against an execution's crash budget."""

    node: Metadata[str]
    worker: Metadata[str]
    step: Metadata[str]
    evidence: ErrorText[str]
    cause: Metadata[str]
    memory_bytes: Metadata[int]
    at_ms: Metadata[int]
    alone: Metadata[bool]


class AwaitedSignal(TypedDict):
    """A signal that a WAITING execution is waiting for. `callback` is where to send it."""

    signal: Metadata[str]
    correlation: BusinessKey[str]
    callback: Metadata[str]


class ExecutionHead(FromSite):
    """A summary of an execution, as shown in lists. Empty strings and 0 mean not set.

    `file` is present if the input is a whole watched file. `track` has the first record's keys.
    """

    id: Metadata[str]
    durability: NotRequired[Metadata[str | None]]
    state: Metadata[ExecutionState]
    reason: ReasonOrNote[str]
    process: Metadata[str]
    environment: Metadata[str]
    version: Metadata[str]
    node: Metadata[str]
    attempts: Metadata[int]
    track: BusinessKey[dict[str, str]]
    file: NotRequired[BusinessKey[str]]
    accepted_at_ms: Metadata[int]
    changed_at_ms: Metadata[int]


class Execution(ExecutionHead):
    """An execution.

    `error_code`, `error`, `step` and `ended_at_ms` are present once it has finished. If
    `durability` is `volatile`, it was sampled and recorded after it finished; other volatile
    executions are not recorded. `sent_to` is present once it has sent a request to another system.
    `caught_errors` is present once the process has handled an error and continued.
    `missing_fields` lists the fields that a step read and no record had. `source_warnings`
    describes those that the source has probably renamed or removed, and the likely mistakes that a
    step's input has revealed.
    `resumed_at` is present if it continues a failed execution at that step.
    `serial` orders the executions that were accepted in one millisecond. A repair names the failed
    execution in `repair_of`, and the writes that it leaves out in `skipped`. A failure that is no
    longer open has `repaired`, and `repaired_by` if one execution took it over.
    `input_erased` is present if an erasure has removed one person's records from its input.
    """

    idempotency_key: BusinessKey[str]
    concurrency_key: BusinessKey[str]
    group: KeyedId[str]
    origin: Metadata[str]
    actor: Metadata[str]
    priority: Metadata[int]
    token: Metadata[int]
    started_at_ms: Metadata[int]
    deadline_at_ms: Metadata[int]
    expires_at_ms: NotRequired[Metadata[int]]
    begins_at: NotRequired[Metadata[str]]
    input_erased: NotRequired[Metadata[bool]]
    resumed_at: NotRequired[Metadata[str | None]]
    serial: NotRequired[Metadata[int]]
    repair_of: NotRequired[Metadata[str]]
    skipped: NotRequired[Metadata[list[str]]]
    repaired: NotRequired[Metadata[bool]]
    repaired_by: NotRequired[Metadata[str]]
    traceparent: NotRequired[TraceParent[str]]
    assume: NotRequired[Metadata[str]]
    part_of: NotRequired[Metadata[str]]
    parts_begun: NotRequired[Metadata[int]]
    input_size_bytes: Metadata[int]
    position_size_bytes: Metadata[int]
    sequence: Metadata[int]
    steps: Metadata[int]
    dead_letters: Metadata[int]
    documents_failed: Metadata[int]
    caught_errors: NotRequired[Metadata[int | None]]
    missing_fields: NotRequired[Metadata[list[str]]]
    source_warnings: NotRequired[Diagnostic[list[str]]]
    token_owner: NotRequired[Metadata[str | None]]
    crashes: Metadata[int]
    runs_alone: NotRequired[Metadata[bool | None]]
    last_death: NotRequired[Death | None]
    held_for: NotRequired[Metadata[str | None]]
    held_until_ms: NotRequired[Metadata[int | None]]
    doubts: list[Doubt]
    sent_to: NotRequired[list[SentTo] | None]
    wait_until_ms: NotRequired[Metadata[int | None]]
    awaited: NotRequired[list[AwaitedSignal] | None]
    approvals: NotRequired[Metadata[list[str] | None]]
    waits_for: NotRequired[Metadata[list[str] | None]]
    blocked_by_key: NotRequired[Metadata[bool | None]]
    error_code: NotRequired[ErrorCode[str | None]]
    error: NotRequired[ErrorText[str | None]]
    step: NotRequired[Metadata[str | None]]
    ended_at_ms: NotRequired[Metadata[int | None]]


class ExecutionPage(Combined):
    """One page of executions; `next` is the cursor of the next page, or null at the end."""

    items: Annotated[list[ExecutionHead], FilteredAs(list[Execution])]
    next: Metadata[str | None]


class SignalKept(TypedDict):
    """Confirmation that a signal was stored.

    `repeated_key` is true if it had already been stored under the same idempotency key.
    """

    execution: Metadata[str]
    signal: Metadata[str]
    idempotency_key: BusinessKey[str]
    state: Metadata[str]
    repeated_key: Metadata[bool]


class FailedStep(TypedDict):
    """The document with which a step failed, and the request that the step built from it.

    `request` lacks the connection's address and credentials. `target` is empty if the step sends no
    request, or failed while building it. `truncated` is true if long values were shortened. Unless
    `state` is `available`, `hint` explains what is missing.
    """

    execution: Metadata[str]
    step: Metadata[str]
    state: Metadata[Literal["available", "not_recorded", "purged"]]
    hint: Metadata[str]
    document_id: DocumentId[str]
    document: Payload[Any]
    target: RequestDetail[str]
    request: Payload[Any]
    truncated: Metadata[bool]


class Repeats(TypedDict):
    """The `once` steps that may have had an effect, and that a retry would run again.

    Earlier and later attempts at the same input count too. A step whose requests were all refused
    is not listed. Unless `is_complete` is true, further steps may have had an effect. If any step
    was `compensated`, a retry with the same effect keys is rejected. `should_resume` means that
    the execution failed after such a step, and is not a load, whose retry has its own safeguards.
    `is_planned` means that the cluster itself keeps a retry from repeating these steps.
    """

    execution: Metadata[str]
    steps: Metadata[list[str]]
    compensated: Metadata[list[str]]
    should_resume: NotRequired[Metadata[bool]]
    is_planned: NotRequired[Metadata[bool]]
    is_complete: Metadata[bool]


class Recovery(TypedDict):
    """A new execution that continues `retry_of`, or the plan for one.

    In a plan, `execution` is empty, and `refused` is the reason why the request would be rejected.
    `step` is where a resumed execution starts. With `warnings`, an edited input needs `repeat`.
    """

    retry_of: Metadata[str]
    execution: Metadata[str]
    version: Metadata[str]
    step: Metadata[str]
    refused: Metadata[str]
    warnings: Metadata[list[str]]


class InDoubtRequest(TypedDict):
    """The request that may have reached its target. A request over 4 MB is `too_large`."""

    outcome: Metadata[Literal["found", "not_stored", "too_large"]]
    sent: Payload[Any]
