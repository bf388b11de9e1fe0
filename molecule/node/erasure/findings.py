"""Represent the data that a search found, and summarize it for a report."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import StrEnum, auto
from typing import Any, Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records import retention_policy
from molecule.model.responses.erasure import ErasureGroup
from molecule.node.erasure.subject import Match, Subject
from molecule.wire.v1 import commands_pb2 as c

_EXAMPLES_MAX: Final = 50


class Kind(StrEnum):
    """A kind of stored data."""

    EXECUTION = auto()
    DEAD_LETTER = auto()
    RECORD = auto()
    """The person's part of an execution that stays."""
    DEAD_LETTER_RECORD = auto()
    TRACKED_KEY = auto()
    DRAFT = auto()
    WEBHOOK_CAPTURE = auto()
    QUEUE_ITEM = auto()
    TABLE_ROW = auto()
    STORED_RESPONSE = auto()
    SYNC_LINK = auto()
    SYNC_ID = auto()
    SYNC_HISTORY = auto()
    COLLECTION_KEY = auto()
    BULK_FILTER = auto()
    DIFF_BASELINE = auto()
    TRIGGER_POSITION = auto()
    NOTIFICATION = auto()


class Obstacle(StrEnum):
    """The reason why data is not erased."""

    EXCLUDED = auto()
    LEGAL_HOLD = auto()
    MENTION = auto()
    RELATED = auto()
    NOT_FOUND = auto()
    UNFINISHED = auto()
    EFFECTS_PENDING = auto()
    IN_USE = auto()
    PREVENTS_REPEAT = auto()
    SYNC_PENDING = auto()
    LINKS_RECORDS = auto()
    INSEPARABLE = auto()
    RESUMABLE = auto()
    PARTLY_SENT = auto()
    HOLDS_KEY = auto()
    IN_SOURCE = auto()


TEMPORARY: Final = (
    Obstacle.UNFINISHED,
    Obstacle.EFFECTS_PENDING,
    Obstacle.IN_USE,
    Obstacle.SYNC_PENDING,
    Obstacle.RESUMABLE,
    Obstacle.PARTLY_SENT,
    Obstacle.HOLDS_KEY,
)
NOT_OWNED: Final = (Obstacle.EXCLUDED, Obstacle.MENTION, Obstacle.RELATED, Obstacle.NOT_FOUND)

_EXPLANATIONS: Final = {
    Obstacle.EXCLUDED: "excluded by the request",
    Obstacle.LEGAL_HOLD: "under a legal hold; see `molecule retention policies`",
    Obstacle.MENTION: (
        "contains the value, but may belong to someone else; add --include {location} or "
        "--exclude {location}"
    ),
    Obstacle.RELATED: (
        "handled the person's data without this business key, and may hold other people's; "
        "add --execution ID or --exclude {location}"
    ),
    Obstacle.NOT_FOUND: "not stored in this environment; check the id",
    Obstacle.UNFINISHED: "not finished; wait, or add --cancel",
    Obstacle.EFFECTS_PENDING: (
        "has effects in doubt, compensation, running iterations or taken queue items; "
        "let it finish, or see `molecule why ID`"
    ),
    Obstacle.IN_USE: "still needed by unfinished work; erase again when that has finished",
    Obstacle.PREVENTS_REPEAT: (
        "keeps the process from handling its source again; remove the data at the source, and "
        "let the process run"
    ),
    Obstacle.SYNC_PENDING: (
        "identifies a write whose outcome the sync does not know yet; let the sync run or answer "
        "its question, and erase again"
    ),
    Obstacle.LINKS_RECORDS: (
        "is the ID that keeps a sync from creating the record again; delete the record in both "
        "applications, and let the sync run"
    ),
    Obstacle.INSEPARABLE: (
        "is in a file or document in which it cannot be told apart from other people's data; add "
        "--include {location} to delete that data too, or --exclude {location}"
    ),
    Obstacle.RESUMABLE: (
        "is in a failed execution that can still be resumed for other people; resume or retry it "
        "first, or add --cancel to give up the resume"
    ),
    Obstacle.PARTLY_SENT: (
        "is in a list that a block has partly processed; redrive or discard the dead letter first"
    ),
    Obstacle.HOLDS_KEY: (
        "is the concurrency key that other people's dead letters hold; redrive or discard them"
    ),
    Obstacle.IN_SOURCE: "is in the files of a draft; edit or delete the draft",
}


@dataclass(frozen=True, slots=True)
class Finding:
    """One piece of data. `id` is unique within its kind, and contains no business key."""

    kind: Kind
    id: str
    location: str
    obstacle: Obstacle | None = None
    command: c.EraseData = field(default_factory=c.EraseData)
    """The command that erases the data, or that cancels an `UNFINISHED` execution."""
    execution: str = ""
    family: str = ""
    """For a top-level execution, the origin that it shares with its retries."""
    content: Any = None
    """The table row, queue item or records, for an export."""
    count: int = 1
    uploads: Sequence[bytes] = ()
    """The documents that must be stored before `command` refers to them."""
    changes: Sequence[c.AccessChange] = ()
    """The changes that erase a draft's samples or a capture, in place of `command`."""
    quotes: frozenset[str] = frozenset()
    """Values in a dead letter that its execution's timeline may quote."""


def policy_obstacle(
    state: ClusterState, subject: Subject, location: str, *, process: str, match: Match = Match.OWN
) -> Obstacle | None:
    """Return the obstacle that the request or a legal hold causes. Shared data has no process."""
    if location in subject.exclude:
        return Obstacle.EXCLUDED
    if match is Match.MENTION:
        return Obstacle.MENTION
    is_held = retention_policy.hold_on(state.access, subject.environment, process)
    return Obstacle.LEGAL_HOLD if is_held else None


def rewrite_obstacle(
    state: ClusterState, subject: Subject, process: str, *, is_in_use: bool
) -> Obstacle | None:
    """Return the obstacle to removing records from data that stays."""
    if obstacle := policy_obstacle(state, subject, process, process=process):
        return obstacle
    return Obstacle.IN_USE if is_in_use else None


def groups(findings: Iterable[Finding]) -> list[ErasureGroup]:
    """Count the findings by kind, location and obstacle."""
    grouped: dict[tuple[Kind, str, Obstacle | None], list[Finding]] = {}
    for each in sorted(findings, key=lambda each: (each.kind, each.location, each.id)):
        grouped.setdefault((each.kind, each.location, each.obstacle), []).append(each)
    return [
        ErasureGroup(
            kind=kind.value,
            location=location,
            count=sum(each.count for each in group),
            reason=obstacle.value if obstacle else "",
            explanation=_EXPLANATIONS[obstacle].format(location=location) if obstacle else "",
            executions=list({one.execution: 0 for one in group if one.execution})[:_EXAMPLES_MAX],
        )
        for (kind, location, obstacle), group in grouped.items()
    ]


def count_text(findings: Iterable[Finding]) -> str:
    """Return a text such as `2 executions, 1 table row`."""
    counts = Counter(each.kind.replace("_", " ") for each in findings for _ in range(each.count))
    texts = (f"{count} {kind}{'s' * (count > 1)}" for kind, count in sorted(counts.items()))
    return ", ".join(texts) or "nothing"
