"""The replicated record of a rules version upgrade; `upgrade_commands.py` creates it."""

from typing import NamedTuple


class Upgrade(NamedTuple):
    """When a rules version took effect, by whom and why; no actor if the cluster began with it."""

    at_ms: int
    actor: str = ""
    reason: str = ""
