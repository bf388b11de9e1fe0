"""The responses about steps, progress, document samples, failures and activity."""

from typing import Annotated, Literal, NotRequired, TypedDict

from molecule.model.responses.executions import ResultDocument
from molecule.model.responses.fanout import Combined, FromSite
from molecule.model.responses.sensitivity import (
    ErrorCode,
    ErrorText,
    FilteredAs,
    Metadata,
    Payload,
    ReasonOrNote,
)
from molecule.model.runtime.execution_states import ExecutionState


class StepTotals(TypedDict):
    """The totals of all runs of one step, identified by its path.

    `failures` counts the runs with an error, even if `on_error` or `try` handled it, and `error` is
    the latest one. `interrupted` means that the execution ended while the step was under way.
    """

    step: Metadata[str]
    type: Metadata[str]
    state: Metadata[Literal["completed", "failed", "running", "waiting", "in_doubt", "interrupted"]]
    runs: Metadata[int]
    documents_in: Metadata[int]
    documents_out: Metadata[int]
    failures: Metadata[int]
    retries: Metadata[int]
    started_at_ms: Metadata[int]
    duration_us: Metadata[int]
    attempts: Metadata[list[int]]
    nodes: Metadata[list[str]]
    error_code: ErrorCode[str]
    error: ErrorText[str]


class AttemptSummary(TypedDict):
    """A period in which one node ran the execution.

    `outcome` is empty while the attempt runs. It is then a final state in lower case, or the kind
    of the timeline event that ended the attempt, such as `waiting`, `pending` or `worker_died`.
    """

    attempt: Metadata[int]
    node: Metadata[str]
    started_at_ms: Metadata[int]
    ended_at_ms: Metadata[int]
    outcome: Metadata[str]
    reason: ReasonOrNote[str]


class ExecutionSteps(TypedDict):
    """The steps that an execution has reached, and its latest 100 attempts.

    If `truncated` is true, the timeline was full and the totals are lower bounds. If `purged` is
    true, the timeline no longer exists.
    """

    execution: Metadata[str]
    state: Metadata[ExecutionState]
    items: list[StepTotals]
    attempts: list[AttemptSummary]
    truncated: Metadata[bool]
    purged: Metadata[bool]


class DocumentSample(TypedDict):
    """The first documents of an execution's input, or of a step's output.

    `total` counts the documents that the sample was taken from. `truncated` is true if long values
    were shortened. Unless `state` is `available`, `hint` explains why there is no sample.
    """

    execution: Metadata[str]
    step: Metadata[str]
    state: Metadata[Literal["available", "not_recorded", "purged"]]
    hint: Metadata[str]
    documents: Payload[list[ResultDocument]]
    total: Metadata[int]
    truncated: Metadata[bool]


class FailureSelection(TypedDict, total=False):
    """The filter that selects a group of failures."""

    environment: Metadata[str]
    process: Metadata[str]
    state: Metadata[str]
    step: Metadata[str]
    since: Metadata[str]
    until: Metadata[str]
    superseded: Metadata[str]
    error_code: ErrorCode[str]


class FailureGroup(FromSite):
    """Failed executions with the same cause. `execution` and `error` are from the latest one.

    `selection` selects exactly these executions, as the `filter` of a bulk action or as the query
    of an execution search.
    """

    environment: Metadata[str]
    process: Metadata[str]
    step: Metadata[str]
    error_code: ErrorCode[str]
    count: Metadata[int]
    first_at_ms: Metadata[int]
    last_at_ms: Metadata[int]
    execution: Metadata[str]
    error: ErrorText[str]
    selection: Annotated[dict[str, str], FilteredAs(FailureSelection)]


class FailureGroups(Combined):
    """Failures by cause, most recent first. `causes` and `failed` also count unlisted groups."""

    items: list[FailureGroup]
    causes: Metadata[int]
    failed: Metadata[int]


class _Outcomes(TypedDict):
    completed: Metadata[int]
    failed: Metadata[int]
    cancelled: Metadata[int]


class ActivityBucket(_Outcomes):
    """The executions that finished in one time bucket."""

    start_at_ms: Metadata[int]


class ProcessActivity(_Outcomes):
    """The executions of one process that finished in the window."""

    environment: Metadata[str]
    process: Metadata[str]


class Activity(_Outcomes, Combined):
    """Finished executions in total, by time (oldest first) and by process (busiest first)."""

    bucket_ms: Metadata[int]
    buckets: list[ActivityBucket]
    processes: list[ProcessActivity]
    unfinished: NotRequired[Metadata[dict[str, int]]]
    """The executions that have not finished, by state, regardless of the window."""
    unfinished_omits: NotRequired[Metadata[list[str]]]
    """The sites whose release does not report `unfinished`."""


class RowCounts(TypedDict):
    """The rows of an execution's long lists, as its balance counts them.

    Until the execution finishes, `step`, `done`, `total`, `rows_per_second` and `time_left_ms`
    describe the latest step that handled a long list. Afterwards, `step` is empty and
    `rows_per_second` is the mean of the whole execution. An unknown value is null.
    """

    read: Metadata[int]
    written: Metadata[int]
    left_out: NotRequired[Metadata[int]]
    rejected: Metadata[int]
    step: Metadata[str]
    done: Metadata[int]
    total: Metadata[int | None]
    total_is_estimate: Metadata[bool]
    rows_per_second: Metadata[float | None]
    time_left_ms: Metadata[int | None]


class ExecutionProgress(TypedDict):
    """The progress of an execution, which is null unless it has a list of over 1,000 documents."""

    execution: Metadata[str]
    state: Metadata[ExecutionState]
    progress: RowCounts | None
