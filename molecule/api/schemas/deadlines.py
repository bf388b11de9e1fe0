"""Define the response model for a process's deadline breaches."""

from pydantic import BaseModel


class DeadlineBreaches(BaseModel):
    """How often a process missed its deadline in one particular way, and the latest occurrence.

    `kind` is `late` (an execution did not finish in time), `documents` (the document count was
    outside the expected range) or `never_ran` (a schedule did not fire in time).
    """

    kind: str
    times: int
    last_at_ms: int
    execution: str
