"""Define the request and response models for draft runs."""

from typing import Any, Literal

from pydantic import Field

from molecule.api.design.editing_models import FilesBody, SampleTypes
from molecule.model.schemas.base_models import Body, Shape
from molecule.model.schemas.design.live_results import FindingShape, RunError


class RunInput(Body):
    """The input of a run, and the responses that replace calls to other systems."""

    documents: list[Any] | None = Field(
        None, max_length=1_000, description="The input. The default is as in test cases."
    )
    answers: dict[str, Any] | None = Field(
        None, description="Pinned responses by step ID or path, as in test cases."
    )
    input_types: dict[str, str] | None = Field(
        None, description="The types of the fields of `documents`, as in test cases."
    )
    answer_types: dict[str, dict[str, str]] | None = Field(
        None, description="The types of the fields in `answers` by step, as in test cases."
    )
    trigger: Any = Field(None, description="The value of `$trigger`.")
    trigger_types: dict[str, str] | None = Field(
        None, description="The types of the fields of `trigger`, as in test cases."
    )
    values: dict[str, Any] | None = Field(None, description="Overrides of `$environment.values`.")
    signals: list[dict[str, Any]] | None = Field(None, description="Signals for `await` steps.")
    tables: dict[str, dict[str, Any]] | None = Field(None, description="Rows of key tables.")
    at: str | int | None = Field(None, description="The simulated time. The default is now.")


class DraftRunBody(FilesBody, RunInput):
    """A process to run, its input, and the responses that replace calls to other systems."""

    process: str | None = Field(None, description="Needed only if the files hold several.")
    until: str | None = Field(
        None, description="Stop when the step with this ID or path first completes."
    )


class RunDeadLetter(RunError):
    """A document that would become a dead letter."""

    document: Any


class RunCaughtError(RunError):
    """An error that a `try` step would handle."""

    document: Any = Field(description="The input of the `try`, or null if its whole body failed.")


class MissingResponse(Shape):
    """A step that has no usable pinned response. `example` is a valid `answers[step]`."""

    step: str
    message: str
    example: Any
    is_write: bool = Field(description="Whether a real response would change the target.")


class RunEffect(Shape):
    """A request that would be sent. `key` is the key of a queue item or table row."""

    step: str
    effect: Literal["idempotent", "once"]
    target: str
    key: str
    sent: Any
    types: dict[str, str] | None = None


class RunDocument(Shape):
    """A document. Bytes are shown as text."""

    value: Any
    properties: dict[str, Any]
    variables: dict[str, Any] | None = None
    types: SampleTypes | None = None


class RunSample(Shape):
    """Up to 10 documents, and the number of all of them."""

    documents: list[RunDocument]
    total: int


class RunStep(Shape):
    """The documents that reached a step, and those that continued after it."""

    completed: bool
    input: RunSample
    output: RunSample


class RunAnswer(Shape):
    """The response that the process would give to its HTTP caller."""

    status: int
    headers: dict[str, str]
    body: Any


class DraftRun(Shape):
    """The outcome of a draft run."""

    state: Literal[
        "COMPLETED",
        "FAILED",
        "WAITING",
        "IN_DOUBT",
        "COMPENSATION_FAILED",
        "STOPPED",
        "NEEDS_RESPONSE",
        "INVALID",
    ] = Field(
        description="STOPPED: `until` was reached. NEEDS_RESPONSE: see `missing_response`. "
        "INVALID: nothing ran; see `findings`, whose `file` is empty for a field of the request."
    )
    reason: str = Field(description="Why the execution would wait.")
    findings: list[FindingShape]
    error: RunError | None
    missing_response: MissingResponse | None
    result: list[Any] = Field(description="The values of the output documents.")
    effects: list[RunEffect]
    dead_letters: list[RunDeadLetter]
    caught: list[RunCaughtError] = Field(default_factory=list)
    truncated: bool = Field(description="Whether a list was cut at 100 items or for its size.")
    answer: RunAnswer | None
    assumed: list[str] = Field(description="Approval steps that got their first choice.")
    warnings: list[str] = Field(
        default_factory=list, description="The fields that a step reads and its input lacks."
    )
    steps: dict[str, RunStep] = Field(description="The steps that were reached, by path.")


class DraftTestResult(Shape):
    """The result of one test case."""

    name: str
    file: str
    line: int
    passed: bool
    problems: list[str]
    actual: dict[str, Any] | None = Field(
        None, description="For a failed case, the `expect` that accepts its new result."
    )


class DraftTests(Shape):
    """The results of a draft's test cases. If there are `findings`, none was run."""

    findings: list[FindingShape]
    cases: list[DraftTestResult]
