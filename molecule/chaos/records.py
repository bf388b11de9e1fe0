"""Define the record types of a history: requests, responses, faults and final reads.

Invariant: a record holds what its writer observed, never a conclusion. A response that never
arrived is recorded with the distinct outcome `unknown`.
"""

from enum import StrEnum
from typing import Annotated, Final, Literal

from pydantic import BaseModel, ConfigDict, Field, JsonValue, TypeAdapter

from molecule.model.runtime.execution_states import ExecutionState

FORMAT: Final = 1
"""Version of the history format. A reader rejects any other version."""

CONSERVATION_TERMS: Final = ("completed", "failed", "cancelled", "active", "parked")
"""The counters that must add up to `accepted` (the cluster's conservation law)."""


class Outcome(StrEnum):
    """The outcome of a request as the client sees it."""

    OK = "ok"
    REFUSED = "refused"
    """The request definitely had no effect."""
    UNKNOWN = "unknown"
    """The request may have taken effect, or may still take effect."""


class Phase(StrEnum):
    """The phases of a run, in order. Faults stop before the final reads."""

    FAULTS = "faults"
    CALM = "calm"
    FINAL = "final"


class Record(BaseModel):
    """One line of a history, timestamped by the run's monotonic clock and the wall clock."""

    model_config = ConfigDict(frozen=True, extra="forbid", allow_inf_nan=False)

    at_us: int = Field(ge=0)
    wall_ms: int = Field(ge=0)


class Header(Record):
    """The first record: the parameters of the run and the cluster under test."""

    kind: Literal["header"] = "header"
    format: Literal[1] = FORMAT
    seed: int
    software: str
    cluster: str
    nodes: tuple[str, ...]
    voters: tuple[str, ...]
    process: str
    environment: str
    minutes: float
    faults: tuple[str, ...]


class PhaseBegan(Record):
    """The start of a phase. Later records belong to it until the next phase starts."""

    kind: Literal["phase"] = "phase"
    phase: Phase


class Invoked(Record):
    """A client sent submission number `operation`. Each client has one request in flight."""

    kind: Literal["invoked"] = "invoked"
    operation: int
    client: str
    url: str
    idempotency_key: str = Field(min_length=1)


class Answered(Record):
    """The outcome of a request; `unknown` if no response arrived in time."""

    kind: Literal["answered"] = "answered"
    operation: int
    outcome: Outcome
    code: str = ""
    """The error code of the response, or the reason why there was no response."""
    execution: str = ""
    """The execution ID, if the submission was accepted."""


class FaultBegan(Record):
    """Injection of a fault has started."""

    kind: Literal["fault_began"] = "fault_began"
    fault: int
    fault_kind: str
    aim: str
    nodes: tuple[str, ...]
    means: str


class FaultConfirmed(Record):
    """A fault's effect was observed, such as dead processes or a node marked as down."""

    kind: Literal["fault_confirmed"] = "fault_confirmed"
    fault: int
    evidence: dict[str, JsonValue] = Field(min_length=1)


class FaultUnconfirmed(Record):
    """A fault was injected, but its effect was not observed."""

    kind: Literal["fault_unconfirmed"] = "fault_unconfirmed"
    fault: int
    why: str


class FaultEnded(Record):
    """A fault was healed as far as the injector can see, or healing failed for reason `why`."""

    kind: Literal["fault_ended"] = "fault_ended"
    fault: int
    healed: bool = True
    why: str = ""


class Probed(Record):
    """The final readiness probe of one address."""

    kind: Literal["probed"] = "probed"
    url: str
    answered: bool


class NodeSeen(Record):
    """The final status of one node according to the cluster."""

    kind: Literal["node_seen"] = "node_seen"
    node: str
    up: bool


class Books(Record):
    """The conservation counters that one address reports at the end of the run."""

    kind: Literal["books"] = "books"
    url: str
    accepted: int
    completed: int
    failed: int
    cancelled: int
    active: int
    parked: int


class Ending(Record):
    """The final state of an execution at one address; None if it is unknown there."""

    kind: Literal["ending"] = "ending"
    url: str
    execution: str
    state: ExecutionState | None
    reason: str = ""


class KeyRead(Record):
    """The executions that exist for one idempotency key at the end of the run."""

    kind: Literal["key_read"] = "key_read"
    idempotency_key: str
    executions: tuple[str, ...]


class Trouble(Record):
    """A problem that makes the run inconclusive and that no check would detect."""

    kind: Literal["trouble"] = "trouble"
    what: str


class Closed(Record):
    """The last record of a finished history. `records` counts the lines before it."""

    kind: Literal["closed"] = "closed"
    records: int
    interrupted: bool = False


RECORD: Final[TypeAdapter[Record]] = TypeAdapter(
    Annotated[
        Header
        | PhaseBegan
        | Invoked
        | Answered
        | FaultBegan
        | FaultConfirmed
        | FaultUnconfirmed
        | FaultEnded
        | Probed
        | NodeSeen
        | Books
        | Ending
        | KeyRead
        | Trouble
        | Closed,
        Field(discriminator="kind"),
    ]
)
