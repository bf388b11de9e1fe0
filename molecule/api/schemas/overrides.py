"""Define the response fields for process overrides and node restart safety."""

from pydantic import BaseModel


class Levers(BaseModel):
    """The operator overrides of a process and its trigger.

    `pause_mode` is `pause`, `freeze` or `stop`.
    """

    paused: bool
    paused_at_ms: int
    paused_by: str
    pause_reason: str
    pause_mode: str
    trigger_paused: bool
    trigger_paused_at_ms: int
    trigger_paused_by: str
    trigger_pause_reason: str
    log_level: str = ""
    log_level_until_ms: int = 0


class Restarting(BaseModel):
    """Whether a node can be restarted safely now, and why."""

    safe_to_restart: bool
    restart_because: str
