"""Define the response models for execution explanations (`why`) and failover reports."""

from typing import Any

from pydantic import BaseModel, ConfigDict


class _Answer(BaseModel):
    model_config = ConfigDict(defer_build=True, extra="allow")


class Reason(_Answer):
    """One explanation of an execution's state.

    If `decided` is true, the log entry at `index` made the decision. Otherwise, the explanation
    describes the state at that index.

    `question` is one of no_leader, accepted, pending, here, moved, repeated, refused, waiting,
    parked, ended, slow.
    """

    question: str
    text: str
    index: int
    at_ms: int
    decided: bool
    facts: dict[str, Any]


class Why(_Answer):
    """The explanation of an execution's current state and placement.

    `incomplete` describes any part of its timeline that is missing.
    """

    execution: str
    state: str
    index: int
    incomplete: str
    answers: list[Reason]


class MovedExecution(_Answer):
    """An execution that was assigned to a node when that node was lost.

    `token` is the fencing token of that assignment, and `became` is the state that the execution
    entered as a result.

    The remaining fields are set only when a single report is requested. `resumed_on` is the node
    that ran the execution next. It is empty until then, and once the timeline has been purged.
    """

    execution: str
    token: int
    became: str
    doubts: int
    environment: str = ""
    process: str = ""
    resumed_on: str = ""
    resumed_at_ms: int = 0


class Postmortem(_Answer):
    """A failover report: how the loss of a node incarnation was detected, and its impact.

    `moved` counts the executions that were taken from the node, and `executions` lists up to 256 of
    them. `without_leader_ms` is how long the cluster had no leader. It is 0 if the lost node was
    not the leader, or if the next leader had not heard from it.
    """

    id: str
    node: str
    incarnation: int
    reason: str
    evidence: str
    silent_for_ms: int
    index: int
    at_ms: int
    registered_at_ms: int
    epoch: int
    led: bool
    without_leader_ms: int
    moved: int
    effects_in_doubt: int
    steps_repeated: int
    late_words_refused: int
    executions: list[MovedExecution]


class PostmortemPage(_Answer):
    """All retained failover reports, newest first, in a single page."""

    items: list[Postmortem]
    next: str | None
