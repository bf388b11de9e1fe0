"""Define the main response models: executions, processes, nodes and the cluster.

The gateway forwards the node process's JSON unchanged. These models document it, and tests check
the fakes against them. A newer node may add fields. Timestamps end in `_at_ms` and are cluster time
in milliseconds.
"""

from typing import Any, Literal

from pydantic import BaseModel, ConfigDict

from molecule.api.http.openapi import ProblemDocument
from molecule.api.schemas.alerts import AlertShape
from molecule.api.schemas.deadlines import DeadlineBreaches
from molecule.api.schemas.execution_details import AwaitedSignal, Death, Doubt, SentTo, UnsentEffect
from molecule.api.schemas.overrides import Levers, Restarting
from molecule.model.runtime.execution_states import ExecutionState


class _Answer(BaseModel):
    model_config = ConfigDict(defer_build=True, extra="allow")


class ErrorText(_Answer):
    """The error with which an execution or a document failed."""

    code: str
    message: str


class ResultDocument(_Answer):
    """An output document. Binary values are encoded as `{"$bytes": base64}`."""

    id: str
    value: Any
    media_type: str
    properties: dict[str, Any]


class ExecutionResult(_Answer):
    """The result of an execution. `documents` is present if it is COMPLETED."""

    execution: str
    state: ExecutionState
    documents: list[ResultDocument] | None = None
    error: ErrorText | None = None
    caught_errors: int | None = None


class Submitted(ExecutionResult):
    """An accepted submission.

    `repeated_key` is true if the idempotency key was already known and this is the original
    execution. If `durability` is `volatile`, the execution has finished and was not stored.
    """

    idempotency_key: str
    repeated_key: bool
    durability: str | None = None


class BatchResult(_Answer):
    """The result of one submission in a batch. `problem` is set if it was rejected."""

    idempotency_key: str
    execution: str | None = None
    state: ExecutionState | None = None
    repeated_key: bool | None = None
    documents: list[ResultDocument] | None = None
    error: ErrorText | None = None
    caught_errors: int | None = None
    problem: ProblemDocument | None = None


class BatchAnswer(_Answer):
    """The results of a batch, in submission order."""

    accepted: int
    refused: int
    results: list[BatchResult]


class DryRunShape(_Answer):
    """The result of a dry run.

    `assumed` lists the steps that continued with an assumed response because no mock was given.
    """

    execution: str
    process: str
    environment: str
    version: str
    node: str
    at_ms: int
    state: str
    reason: str
    error: dict[str, str] | None
    effects: list[UnsentEffect]
    documents: list[Any]
    dead_letters: list[dict[str, Any]]
    answer: dict[str, Any] | None
    assumed: list[str]


class ExecutionHead(_Answer):
    """A summary of an execution, as shown in lists. Empty strings and 0 mean not set."""

    id: str
    durability: str | None = None
    state: ExecutionState
    reason: str
    process: str
    environment: str
    version: str
    node: str
    attempts: int
    track: dict[str, str]
    accepted_at_ms: int
    changed_at_ms: int


class Execution(ExecutionHead):
    """An execution.

    `error_code`, `error`, `step` and `ended_at_ms` are present once it has finished. If
    `durability` is `volatile`, it was sampled and recorded after it finished; other volatile
    executions are not recorded. `sent_to` is present once it has sent a request to another system.
    `caught_errors` is present once the process has handled an error and continued.
    """

    idempotency_key: str
    concurrency_key: str
    group: str
    origin: str
    actor: str
    priority: int
    token: int
    started_at_ms: int
    deadline_at_ms: int
    expires_at_ms: int = 0
    begins_at: str = ""
    traceparent: str = ""
    assume: str = ""
    part_of: str = ""
    parts_begun: int = 0
    input_size_bytes: int
    position_size_bytes: int
    sequence: int
    steps: int
    dead_letters: int
    documents_failed: int
    caught_errors: int | None = None
    token_owner: str | None = None
    crashes: int
    runs_alone: bool | None = None
    last_death: Death | None = None
    held_for: str | None = None
    held_until_ms: int | None = None
    doubts: list[Doubt]
    sent_to: list[SentTo] | None = None
    wait_until_ms: int | None = None
    awaited: list[AwaitedSignal] | None = None
    approvals: list[str] | None = None
    waits_for: list[str] | None = None
    blocked_by_key: bool | None = None
    error_code: str | None = None
    error: str | None = None
    step: str | None = None
    ended_at_ms: int | None = None


class TimelineRow(_Answer):
    """A timeline event, such as a state change, a step run or a rejected stale command.

    Events are in log order.
    """

    index: int
    number: int
    at_ms: int
    kind: str
    node: str
    token: int
    attempt: int
    facts: dict[str, Any]


class ExecutionPage(_Answer):
    """One page of executions; `next` is the cursor of the next page, or null at the end."""

    items: list[ExecutionHead]
    next: str | None


class TimelinePage(_Answer):
    """One page of a timeline; `next` is the cursor of the next page, or null at the end."""

    items: list[TimelineRow]
    next: str | None


class FormerVersion(_Answer):
    """A previously active version, with its activation time and the user who activated it."""

    version: str
    activated_at_ms: int
    actor: str


class DeploymentShape(Levers, _Answer):
    """The active version of a process in an environment, and the status of its trigger.

    `replaced` is the previous version. `former` lists the rollback targets, newest first.
    `source` is `console` if the version has only ever been deployed on its own.

    `trigger_state` is empty (no trigger), off, paused, listening, held (after a restore), waiting
    (for a node), starting (no report yet), running, failing, unknown (no contact with a leader) or
    at_sites (on a hub that does not run the environment itself).
    `trigger_lag` is the number of messages waiting at the source, or null if unknown.
    """

    process: str
    environment: str
    version: str
    activated_at_ms: int
    actor: str
    source: Literal["files", "console"] | None = None
    replaced: str
    deleted_at_ms: int = 0
    former: list[FormerVersion]
    has_trigger: bool
    trigger_on: bool
    trigger_held: bool
    sites_only: bool = False
    listener: str
    trigger_node: str
    trigger_token: int
    trigger_state: str
    trigger_failures: int
    trigger_last_success_at_ms: int
    trigger_last_error: str
    trigger_last_error_at_ms: int
    trigger_last_warning: str = ""
    trigger_last_warning_at_ms: int = 0
    trigger_lag: int | None
    failover: str
    timeout_ms: int
    priority: int
    share: int
    overlap: str
    durability: str
    deadline_breaches: list[DeadlineBreaches]


class HeldKey(_Answer):
    """A concurrency key held by unresolved dead letters, and the number of waiting executions."""

    environment: str
    process: str
    concurrency_key: str
    execution: str
    dead_letters: int
    held_at_ms: int
    waiting: int


class ProcessPage(_Answer):
    """One page of deployments, by environment and process."""

    items: list[DeploymentShape]
    next: str | None


class VersionShape(_Answer):
    """An immutable version of a process."""

    version: str
    put_at_ms: int
    actor: str


class ProcessShape(_Answer):
    """A process, with its active version in each environment and all stored versions."""

    process: str
    deployments: list[DeploymentShape]
    versions: list[VersionShape]
    held_keys: list[HeldKey]


class AppliedProcess(_Answer):
    """The state of a process in the environment after applying files.

    `on_at_sites` lists the sites whose own settings switch the trigger on.
    """

    process: str
    version: str
    has_trigger: bool
    trigger_on: bool
    on_at_sites: list[str] = []


class Deletion(_Answer):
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


class Applied(_Answer):
    """The result of applying files. `warnings` lists lint findings that did not block it."""

    environment: str
    index: int
    processes: list[AppliedProcess]
    deleted: list[Deletion] = []
    rolls_out: bool = False
    warnings: list[str]


class NodeShape(Restarting, _Answer):
    """A node's registration details and current assignments."""

    id: str
    incarnation: int
    up: bool
    draining: bool
    drained: bool
    drain_at_ms: int
    drain_until_ms: int
    drain_actor: str
    unhealthy: str = ""
    """Why the node is out of service as unhealthy, or empty."""
    leader: bool
    voter: bool
    witness: bool = False
    signs: bool
    labels: dict[str, str]
    zone: str
    slots: int
    held: int
    triggers: int
    rpc_address: str
    http_address: str
    software: str
    registered_at_ms: int
    lost_at_ms: int
    lost_reason: str
    installed: list[str] = []
    duplicate_at_ms: int = 0
    duplicate_location: str = ""


class NodePage(_Answer):
    """All nodes, by id."""

    items: list[NodeShape]
    next: str | None


class GroupShape(_Answer):
    """The progress of a trigger event with many records, such as a file."""

    id: str
    environment: str
    process: str
    name: str
    through: int
    closed: bool
    rejected: int
    accepted: int
    open: int
    completed: int
    failed: int
    cancelled: int
    dead_letters: int
    done: bool


class LearnerShape(_Answer):
    """A learner: a joining node that receives the log but does not vote yet.

    Its replication progress is reported as 0 unless the responding node is the leader.
    """

    id: str
    log_index: int
    log_end: int
    missing_documents: int
    waits_for: str


class ClusterShape(_Answer):
    """The cluster status as seen by the responding node.

    `counts` is the number of executions in each state. `conservation_gap` is the number of accepted
    executions that are unaccounted for, and should always be 0. A caller with limited rights gets
    only the counts of the unfinished executions that it may see, and no totals.
    """

    cluster: str
    leader: str
    epoch: int
    index: int
    time_ms: int
    voters: list[str]
    learners: list[LearnerShape]
    role: Literal["hub", "site", "standalone"] = "standalone"
    may_lose_voters: int
    may_lose_because: str = ""
    maintenance: dict[str, Any] = {}
    nodes: list[NodeShape]
    counts: dict[str, int]
    totals: dict[str, int]
    accepted: int | None
    conservation: dict[str, int]
    conservation_gap: int
    alerts: list[AlertShape]
    held_processes: int = 0  # held after a restore
    groups: list[GroupShape]


class Alive(_Answer):
    """The liveness of the gateway process."""

    alive: bool
    certificates_expired: str = ""


class Readiness(_Answer):
    """Whether this node is ready to accept work, and the reasons if it is not."""

    ready: bool
    started: bool
    draining: bool
    empty: bool
    role: str
    reasons: list[str]
    node: str
    leader: str
