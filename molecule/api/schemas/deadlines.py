"""Define the response model for a process's deadline breaches."""

from pydantic import BaseModel


class DeadlineBreaches(BaseModel):
    """A process's deadline breaches of one kind: `late`, `documents` or `never_ran`."""

    kind: str
    times: int
    last_at_ms: int
    execution: str
