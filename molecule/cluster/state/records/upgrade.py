"""The replicated record of a rules version upgrade; `upgrade_commands.py` creates it."""

from typing import NamedTuple


class Upgrade(NamedTuple):
    """When a rules version took effect, who activated it and why.

    `actor` is empty if the cluster was created with that rules version.
    """

    at_ms: int
    actor: str = ""
    reason: str = ""
