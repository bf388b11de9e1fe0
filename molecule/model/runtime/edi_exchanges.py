"""The key table row that records an interchange: `edi.*` steps write it, and nodes report it."""

from typing import Final, Literal

from pydantic import BaseModel, ConfigDict

EXCHANGES_TABLE: Final = "edi_exchanges"
"""The key table whose values are `Exchange`s."""

ExchangeState = Literal[
    "awaiting", "overdue", "sent", "accepted", "partly_accepted", "rejected", "duplicate"
]
"""The state of an exchange. `overdue` is derived from the time, and never stored."""


class Exchange(BaseModel):
    """One interchange that was sent to or received from a trading partner."""

    model_config = ConfigDict(defer_build=True, frozen=True)

    partner: str
    direction: Literal["sent", "received"]
    state: ExchangeState
    types: str
    messages: int
    execution: str
    at_ms: int
    number: int = 0
    """The position among the partner's exchanges in this direction."""
    control_number: str = ""
    functional_id: str = ""
    """The `GS01` of a sent X12 group, which its acknowledgement repeats."""
    due_at_ms: int = 0
    detail: str = ""
    effect: str = ""
    """Identifies the call that wrote the row, so that a repeat of that call finds it."""
    digest: str = ""
    """Identifies the content of a received interchange, and which parts were accepted."""

    def state_at(self, now_ms: int) -> ExchangeState:
        """Return the state, which is `overdue` if an awaited acknowledgement is late."""
        return "overdue" if self.state == "awaiting" and now_ms > self.due_at_ms else self.state
