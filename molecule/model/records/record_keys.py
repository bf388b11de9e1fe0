"""The terms in which workers and the cluster agree that an effect happens once for each record."""

from enum import StrEnum
from typing import Final, NamedTuple

from molecule.model.codec import payload

DEFAULT_KEEP_MS: Final = 400 * 24 * 3_600_000
WAIT_MS_MAX: Final = 409_600
"""The longest time after which a document asks again for a key that another effect holds."""
RESULT_BYTES_MAX: Final = 32 * 1024
NOT_KEPT: Final = b"-"
"""Takes the place of a result that was too large, unused or erased. An unknown one is empty."""
PROPERTY: Final = "$record"
"""The document property that holds an encoded `RecordMark`."""
DIFFERS: Final = "warning: a different request was already sent"
"""The detail in the trace of a record whose request differs from the one that was sent."""
DIFFERS_IN_TIMELINE: Final = "has sent a different request for the same record"
IF_DIFFERS: Final = ("alert", "fail", "ignore")
"""The values of `if_request_differs`. The first is the default."""
ALREADY_SENT: Final = "already sent"
OFFERED_AGAIN: Final = "the next execution outputs the changes that became dead letters again"
"""The detail of a `diff` step's timeline entry, if that holds for all of those dead letters."""


class RecordKey(NamedTuple):
    """The record of a request. Only an inherited key has a `step` and the fields about changes."""

    digest: bytes
    keep_ms: int
    request: bytes = b""
    """A digest of the request."""
    step: str = ""
    steps: tuple[str, ...] = ()
    """All steps that inherit from `source`, by which the cluster notices that one was renamed."""
    source: str = ""
    read_index: int = 0
    """The log index at which `diff` found the change."""
    settled_index: int = 0
    """The same for the last list whose entry for this record was delivered."""
    version: str = ""
    """A digest of the changed value."""
    is_taken_back: bool = False
    """Whether the source has returned to the value that was last delivered."""
    is_added: bool = False
    selects_changes: bool = False
    """Whether the kind of a change may decide if it reaches the step."""
    needs_result: bool = False
    equal_request: bytes = b""
    """Another digest under which an equal request may have been stored."""


class RecordMark(NamedTuple):
    """The claim or change that a document stands for, with fields as in `RecordKey`."""

    digest: str
    depth: int
    """The number of full stops in the id of the document that got the mark."""
    read_index: int = 0
    settled_index: int = 0
    version: str = ""
    kind: str = ""
    """`added`, `taken_back` or empty."""

    def encode(self) -> str:
        """Return the value of the property."""
        return " ".join(map(str, self))

    @classmethod
    def decode(cls, value: object) -> RecordMark | None:
        """Reverse `encode`, or return None for any other value."""
        try:
            digest, depth, read, settled, version, kind = str(value).split(" ")
            return cls(digest, int(depth), int(read), int(settled), version, kind)
        except ValueError:
            return None


class ChangeMarking(NamedTuple):
    """The steps that inherit keys from a `diff` step, and the log indexes of its comparisons."""

    heirs: tuple[str, ...]
    read_index: int
    settled_index: int
    previous_index: int


class Verdict(StrEnum):
    """The reason why the request for a record must not be sent."""

    SENT = "sent"
    DIFFERS = "differs"
    """A different request was sent."""
    HELD = "held"
    """Another request is in flight or in doubt."""
    IN_DOUBT = "in_doubt"
    """An earlier request was left unresolved. The intent is granted only to resolve it."""
    MAY_REPEAT = "may_repeat"
    UNCHANGED = "unchanged"
    """The source took the change back before it was sent."""
    REVERTED = "reverted"
    """The source took the change back after it was sent."""
    FULL = "full"


class Refusal(NamedTuple):
    """A verdict, with the execution that sent or holds the record, and its result."""

    verdict: Verdict
    execution: str = ""
    result: str = ""


class Ending(StrEnum):
    """What a worker reports about the effect for a record."""

    DONE = "done"
    STARTED = "started"
    """The first request has succeeded, and more follow."""
    PARTIAL = "partial"
    REFUSED = "refused"
    """The target has rejected the whole effect after it had started."""
    UNDONE = "undone"


def stored_decision(choice: str, by: str, comment: str, at_ms: int) -> bytes:
    """Encode the decision of an approval as the result of its record's key."""
    decision = {"choice": choice, "by": by, "comment": comment, "at_ms": at_ms}
    return payload.encode_entry({"value": [decision], "properties": {}})


class RecordOutcome(NamedTuple):
    """The ending of the effect with this `digest` and `step`."""

    digest: bytes
    step: str
    how: Ending
    result: bytes = b""
