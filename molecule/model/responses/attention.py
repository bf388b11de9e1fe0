"""The response that lists what needs a person's attention."""

from typing import Literal, NotRequired, TypedDict

type ConcernKind = Literal[
    "access",
    "cluster",
    "held",
    "backup",
    "site",
    "doubt",
    "parked",
    "failure",
    "dead_letter",
    "approval",
    "promotion",
    "alert",
    "sync",
    "process",
    "trigger",
    "connection",
    "unchecked",
]
type Urgency = Literal["urgent", "problem", "decision"]


class Concern(TypedDict):
    """Something that needs a person. `command` is the CLI command with which to start.

    `urgency` is `urgent`, `problem` if it can wait, or `decision` if it is routine. `subject` names
    the sync or the state of the executions that it is about.
    """

    kind: ConcernKind
    urgency: Urgency
    title: str
    text: str
    command: str
    subject: NotRequired[dict[str, str]]


class AttentionShape(TypedDict):
    """What needs attention, most urgent first, as far as the caller may see.

    `verdict` is `well` only if every check that the caller may make has passed. `is_limited` means
    that the caller's rights hide a part of the cluster.
    """

    verdict: Literal["well", "problem", "urgent"]
    summary: str
    is_limited: bool
    items: list[Concern]
