"""Define the response models of submissions, deployments and health checks."""

from typing import Any, Literal

from pydantic import Field

from molecule.api.http.openapi import ProblemDocument
from molecule.api.schemas.merges import MergeReport
from molecule.model.responses.executions import ResultDocument
from molecule.model.responses.fanout import UncoveredSites
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.schemas.access.outbound import NewGrant
from molecule.model.schemas.base_models import OpenShape, RolledOut
from molecule.model.schemas.versions import GuaranteeShape


class ErrorText(OpenShape):
    """The error with which an execution or a document failed."""

    code: str
    message: str


class ExecutionResult(OpenShape):
    """The result of an execution. `documents` is present if it is COMPLETED."""

    execution: str
    state: ExecutionState
    documents: list[ResultDocument] | None = None
    error: ErrorText | None = None
    caught_errors: int | None = None
    has_dead_letters: bool | None = None
    source_warnings: list[str] | None = None


class Submitted(ExecutionResult):
    """An accepted submission.

    `repeated_key` is true if the idempotency key was already known and this is the original
    execution. If `durability` is `volatile`, the execution has finished and was not stored.
    """

    idempotency_key: str
    repeated_key: bool
    durability: str | None = None


class BatchResult(OpenShape):
    """The result of one submission in a batch. `problem` is set if it was rejected."""

    idempotency_key: str
    execution: str | None = None
    state: ExecutionState | None = None
    repeated_key: bool | None = None
    documents: list[ResultDocument] | None = None
    error: ErrorText | None = None
    caught_errors: int | None = None
    has_dead_letters: bool | None = None
    source_warnings: list[str] | None = None
    problem: ProblemDocument | None = None


class BatchAnswer(OpenShape):
    """The results of a batch, in submission order."""

    accepted: int
    refused: int
    results: list[BatchResult]


class AppliedProcess(OpenShape):
    """The state of a process in the environment after applying files.

    `on_at_sites` lists the sites whose own settings switch the trigger on.
    """

    process: str
    version: str
    version_number: int = 0
    has_trigger: bool
    trigger_on: bool
    on_at_sites: list[str] = Field(default=[])
    guarantees: list[GuaranteeShape] = Field(default=[], description="Empty if they stay the same.")


class Deletion(OpenShape, RolledOut):
    """The consequences of deleting a process. `changes` is false if it was already deleted.

    `unfinished` executions continue, unless the process is `paused`. `subscribers` are the
    processes whose triggers wait for its executions to end.
    """

    environment: str
    process: str
    version: str
    changes: bool
    trigger_was_on: bool
    listener_was: str
    unfinished: int
    paused: bool
    subscribers: list[str]
    sites_not_covered: list[UncoveredSites] | None = None


class Drift(OpenShape):
    """A change made in the console that the applied files do not contain.

    For a file, `name` is its path, and `version` is the version of `process` that holds the
    console's text. A plan adds the `diff` from that text if the caller may read it. For a setting,
    `was` is the console's value and `becomes` that of the files. Null means absent.
    A `rollback`, from any client, counts if the files contain the version that it rejected.
    """

    kind: Literal["process", "connection", "table", "file", "setting", "rollback"]
    name: str
    process: str = ""
    version: str = ""
    diff: str = ""
    was: Any = None
    becomes: Any = None


class Applied(MergeReport, RolledOut):
    """The result of applying files.

    `warnings` lists lint findings that did not block it, and describes each entry of `drift`.
    """

    environment: str
    index: int
    processes: list[AppliedProcess]
    deleted: list[Deletion] = Field(default=[])
    drift: list[Drift] = Field(default=[])
    rolls_out: bool = False
    granted: list[NewGrant] = Field(default=[])
    warnings: list[str]


class Alive(OpenShape):
    """The liveness of the gateway process."""

    alive: bool
    certificates_expired: str = ""


class Readiness(OpenShape):
    """Whether this node is ready to accept work, and the reasons if it is not."""

    ready: bool
    started: bool
    draining: bool
    empty: bool
    current: bool = False
    role: str
    reasons: list[str]
    node: str
    leader: str
