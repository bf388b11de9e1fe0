"""The responses about the cluster, its nodes and its failover reports."""

from typing import Literal, NotRequired, TypedDict

from molecule.model.responses.alerts import AlertShape
from molecule.model.responses.sensitivity import (
    AlertLabels,
    BusinessKey,
    Diagnostic,
    KeyedId,
    Metadata,
    Note,
    SiteOnly,
)


class StaleView(TypedDict):
    """Marks a response that shows a node's last known state, which may be out of date.

    `age_ms` is the age of that state. It is null if the node has not received any state yet.
    """

    node: Metadata[str]
    age_ms: Metadata[int | None]
    reason: Metadata[str]


class Restarting(TypedDict):
    """Whether a node can be restarted safely now, and why."""

    safe_to_restart: Metadata[bool]
    restart_because: Metadata[str]


class NodeShape(Restarting):
    """A node's registration details and current assignments."""

    id: Metadata[str]
    incarnation: Metadata[int]
    up: Metadata[bool]
    draining: Metadata[bool]
    drained: Metadata[bool]
    drain_at_ms: Metadata[int]
    drain_until_ms: Metadata[int]
    drain_actor: Metadata[str]
    unhealthy: NotRequired[SiteOnly[str]]
    stalled: NotRequired[Metadata[str]]
    stall_cause: NotRequired[Metadata[str]]
    cannot_reach: NotRequired[Metadata[list[str]]]
    leader: Metadata[bool]
    voter: Metadata[bool]
    witness: NotRequired[Metadata[bool]]
    location: NotRequired[Metadata[str]]
    standby: NotRequired[Metadata[bool]]
    signs: Metadata[bool]
    labels: Metadata[dict[str, str]]
    zone: Metadata[str]
    slots: Metadata[int]
    held: Metadata[int]
    triggers: Metadata[int]
    rpc_address: SiteOnly[str]
    http_address: SiteOnly[str]
    software: Metadata[str]
    registered_at_ms: Metadata[int]
    lost_at_ms: Metadata[int]
    lost_reason: Metadata[str]
    installed: NotRequired[Metadata[list[str]]]
    duplicate_at_ms: NotRequired[Metadata[int]]
    duplicate_location: NotRequired[SiteOnly[str]]
    damaged: NotRequired[Metadata[bool]]


class NodePage(TypedDict):
    """All nodes, by id."""

    items: list[NodeShape]
    next: Metadata[str | None]


class GroupShape(TypedDict):
    """The progress of a trigger event with many records, such as a file."""

    id: KeyedId[str]
    environment: Metadata[str]
    process: Metadata[str]
    name: BusinessKey[str]
    through: BusinessKey[int]
    closed: Metadata[bool]
    rejected: Metadata[int]
    accepted: Metadata[int]
    open: Metadata[int]
    completed: Metadata[int]
    failed: Metadata[int]
    cancelled: Metadata[int]
    dead_letters: Metadata[int]
    done: Metadata[bool]


class LearnerShape(TypedDict):
    """A learner: a joining node that receives the log but does not vote yet.

    Its replication progress is reported as 0 unless the responding node is the leader.
    """

    id: Metadata[str]
    log_index: Metadata[int]
    log_end: Metadata[int]
    missing_documents: Metadata[int]
    waits_for: Metadata[str]


class Maintenance(TypedDict, total=False):
    """The maintenance status."""

    mode: Metadata[Literal["off", "accept", "refuse"]]
    actor: Metadata[str]
    until_ms: Metadata[int]
    since_ms: Metadata[int]
    reason: Note[str]


class ProblemShape(TypedDict):
    """A lost node, held or paused work, or a problem of backups. `name` is that of its alert."""

    name: Metadata[str]
    labels: AlertLabels[dict[str, str]]
    detail: Diagnostic[str]


class ClusterShape(TypedDict):
    """The cluster status as seen by the responding node.

    `counts` is the number of executions in each state. `conservation_gap` is the number of accepted
    executions that are unaccounted for, and should always be 0. A caller with limited rights gets
    only the counts of the unfinished executions that it may see, and no totals.
    """

    cluster: Metadata[str]
    leader: Metadata[str]
    epoch: Metadata[int]
    index: Metadata[int]
    time_ms: Metadata[int]
    voters: Metadata[list[str]]
    learners: list[LearnerShape]
    standby: NotRequired[Metadata[list[str]]]
    role: NotRequired[Metadata[Literal["hub", "site", "standalone"]]]
    may_lose_voters: Metadata[int]
    may_lose_because: NotRequired[Metadata[str]]
    maintenance: NotRequired[Maintenance]
    nodes: list[NodeShape]
    counts: Metadata[dict[str, int]]
    totals: Metadata[dict[str, int]]
    accepted: Metadata[int | None]
    conservation: Metadata[dict[str, int]]
    conservation_gap: Metadata[int]
    alerts: list[AlertShape]
    problems: NotRequired[list[ProblemShape]]
    held_processes: NotRequired[Metadata[int]]
    groups: list[GroupShape]
    stale_view: NotRequired[StaleView]


class MovedExecution(TypedDict):
    """An execution that was assigned to a node when that node was lost.

    `token` is the fencing token of that assignment, and `became` is the state that the execution
    entered as a result.

    The remaining fields are set only when a single report is requested. `resumed_on` is the node
    that ran the execution next. It is empty until then, and once the timeline has been purged.
    """

    execution: Metadata[str]
    token: Metadata[int]
    became: Metadata[str]
    doubts: Metadata[int]
    environment: NotRequired[Metadata[str]]
    process: NotRequired[Metadata[str]]
    resumed_on: NotRequired[Metadata[str]]
    resumed_at_ms: NotRequired[Metadata[int]]


class Postmortem(TypedDict):
    """A failover report: how the loss of a node incarnation was detected, and its impact.

    `moved` counts the executions that were taken from the node, and `executions` lists up to 256 of
    them. `without_leader_ms` is how long the cluster had no leader. It is 0 if the lost node was
    not the leader, or if the next leader had not heard from it.
    """

    id: Metadata[str]
    node: Metadata[str]
    incarnation: Metadata[int]
    reason: Metadata[str]
    evidence: Diagnostic[str]
    silent_for_ms: Metadata[int]
    index: Metadata[int]
    at_ms: Metadata[int]
    registered_at_ms: Metadata[int]
    epoch: Metadata[int]
    led: Metadata[bool]
    without_leader_ms: Metadata[int]
    moved: Metadata[int]
    effects_in_doubt: Metadata[int]
    steps_repeated: Metadata[int]
    late_words_refused: Metadata[int]
    executions: list[MovedExecution]


class PostmortemPage(TypedDict):
    """All retained failover reports, newest first, in a single page."""

    items: list[Postmortem]
    next: Metadata[str | None]
