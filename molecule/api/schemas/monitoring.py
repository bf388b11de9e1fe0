"""Define the response models for steps, progress, document samples, failures and activity."""

from typing import Literal

from pydantic import BaseModel, ConfigDict

from molecule.api.schemas.responses import ResultDocument
from molecule.model.runtime.execution_states import ExecutionState


class _Response(BaseModel):
    model_config = ConfigDict(defer_build=True)


class StepTotals(_Response):
    """The totals of all runs of one step, identified by its path.

    `failures` counts the runs with an error, even if `on_error` or `try` handled it, and `error` is
    the latest one. `interrupted` means that the execution ended while the step was under way.
    """

    step: str
    type: str
    state: Literal["completed", "failed", "running", "waiting", "in_doubt", "interrupted"]
    runs: int
    documents_in: int
    documents_out: int
    failures: int
    retries: int
    started_at_ms: int
    duration_us: int
    attempts: list[int]
    nodes: list[str]
    error_code: str
    error: str


class AttemptSummary(_Response):
    """A period in which one node ran the execution.

    `outcome` is empty while the attempt runs. It is then a final state in lower case, or the kind
    of the timeline event that ended the attempt, such as `waiting`, `pending` or `worker_died`.
    """

    attempt: int
    node: str
    started_at_ms: int
    ended_at_ms: int
    outcome: str
    reason: str


class ExecutionSteps(_Response):
    """The steps that an execution has reached, and its latest 100 attempts.

    If `truncated` is true, the timeline was full and the totals are lower bounds. If `purged` is
    true, the timeline no longer exists.
    """

    execution: str
    state: ExecutionState
    items: list[StepTotals]
    attempts: list[AttemptSummary]
    truncated: bool
    purged: bool


class DocumentSample(_Response):
    """The first documents of an execution's input, or of a step's output.

    `total` counts the documents that the sample was taken from. `truncated` is true if long values
    were shortened. Unless `state` is `available`, `hint` explains why there is no sample.
    """

    execution: str
    step: str
    state: Literal["available", "not_recorded", "purged"]
    hint: str
    documents: list[ResultDocument]
    total: int
    truncated: bool


class FailureGroup(_Response):
    """Failed executions with the same cause. `execution` and `error` are from the latest one.

    `selection` selects exactly these executions, as the `filter` of a bulk action or as the query
    of an execution search.
    """

    environment: str
    process: str
    step: str
    error_code: str
    count: int
    first_at_ms: int
    last_at_ms: int
    execution: str
    error: str
    selection: dict[str, str]


class FailureGroups(_Response):
    """Failures by cause, most recent first. `causes` and `failed` also count unlisted groups."""

    items: list[FailureGroup]
    causes: int
    failed: int


class _Outcomes(_Response):
    completed: int
    failed: int
    cancelled: int


class ActivityBucket(_Outcomes):
    """The executions that finished in one time bucket."""

    start_at_ms: int


class ProcessActivity(_Outcomes):
    """The executions of one process that finished in the window."""

    environment: str
    process: str


class Activity(_Outcomes):
    """Finished executions in total, by time (oldest first) and by process (busiest first)."""

    bucket_ms: int
    buckets: list[ActivityBucket]
    processes: list[ProcessActivity]


class RowCounts(_Response):
    """The rows of an execution's long lists. `rejected` counts its dead letters.

    Until the execution finishes, `step`, `done`, `total`, `rows_per_second` and `time_left_ms`
    describe the latest step that handled a long list. Afterwards, `step` is empty and
    `rows_per_second` is the mean of the whole execution. An unknown value is null.
    """

    read: int
    written: int
    rejected: int
    step: str
    done: int
    total: int | None
    total_is_estimate: bool
    rows_per_second: float | None
    time_left_ms: int | None


class ExecutionProgress(_Response):
    """The progress of an execution, which is null unless it has a list of over 1,000 documents."""

    execution: str
    state: ExecutionState
    progress: RowCounts | None
