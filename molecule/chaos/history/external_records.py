"""Define the history records for events outside the client API.

They cover schedules, broker messages, effects stored on servers, deployments, node losses and
problems of the run itself.

Invariant: as in `records.py`, each record holds only what its writer observed.
"""

from typing import Literal

from pydantic import Field

from molecule.chaos.history.record_base import Record, Value


class Publish(Value):
    """Publish a message for a trigger. It succeeds when the broker acknowledges it.

    `idempotency_key` and `order_key` are the idempotency key and concurrency key of the resulting
    execution.
    """

    action: Literal["publish"] = "publish"
    process: str
    idempotency_key: str = Field(min_length=1)
    order_key: str = ""


class Due(Record):
    """The times at which a schedule trigger was expected to fire, exactly once each.

    They are computed from the time when the schedule was enabled.
    """

    kind: Literal["due"] = "due"
    schedule: str
    nominal_at_ms: tuple[int, ...]
    may_fire_at_ms: tuple[int, ...] = ()
    """Times so close to enabling or disabling the schedule that they may or may not fire."""


class Trouble(Record):
    """A problem that invalidates the run and that no checker would detect."""

    kind: Literal["trouble"] = "trouble"
    what: str


class Held(Record):
    """A table row or stream entry that an effect wrote to a real server, read after the run.

    The records of one table or stream are in the order in which the server stored them.
    """

    kind: Literal["held"] = "held"
    place: str
    idempotency_key: str
    """The idempotency key of the execution that wrote the row or entry, as stored in it."""


class Deployed(Record):
    """A node acknowledged a deployment of new versions under load."""

    kind: Literal["deployed"] = "deployed"
    node: str


class Lost(Record):
    """A node incarnation was declared lost at a log index, according to a saved state."""

    kind: Literal["lost"] = "lost"
    node: str
    index: int
    reason: str


class EffectQueried(Record):
    """A `verify` step asked the recording target whether an effect has happened."""

    kind: Literal["effect_queried"] = "effect_queried"
    step: str
    about: str
    found: bool


ExternalRecord = Due | Trouble | Held | Deployed | Lost | EffectQueried
