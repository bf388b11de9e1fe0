"""Records of what is outside of the API: schedules, messages, what servers hold, a run's trouble.

Deployments and lost lives of nodes stand here, too.

What must stay true: as in `records.py`, each says what its writer saw by itself.
"""

from typing import Literal

from pydantic import Field

from chaos.record import Record, Value


class Publish(Value):
    """Give a broker a message that a trigger takes; done when the broker has it.

    `idempotency_key` is that of the execution which it becomes, `order_key` its concurrency key.
    """

    action: Literal["publish"] = "publish"
    process: str
    idempotency_key: str = Field(min_length=1)
    order_key: str = ""


class Due(Record):
    """What a schedule had to fire, each time once, by when it was on; not by what it fired."""

    kind: Literal["due"] = "due"
    schedule: str
    nominal_at_ms: tuple[int, ...]
    may_fire_at_ms: tuple[int, ...] = ()
    """Further ones, so near to the switching that nobody knows whether they count."""


class Trouble(Record):
    """Something that makes a run worthless and that no check would see, in words."""

    kind: Literal["trouble"] = "trouble"
    what: str


class Held(Record):
    """An effect that a server holds at the end: a row, or an entry of a stream.

    Those of one place stand in the order in which it took them.
    """

    kind: Literal["held"] = "held"
    place: str
    idempotency_key: str
    """Of the execution that it names as its own."""


class Deployed(Record):
    """A node said that it has deployed new versions, while work went on."""

    kind: Literal["deployed"] = "deployed"
    node: str


class Lost(Record):
    """A life of a node was called lost at an entry of the log, as a saved state remembers it."""

    kind: Literal["lost"] = "lost"
    node: str
    index: int
    reason: str


Outside = Due | Trouble | Held | Deployed | Lost
