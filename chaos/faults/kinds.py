"""All kinds of faults by name."""

from typing import Final

from chaos.faults import (
    at_servers,
    at_target,
    clock,
    damage,
    disk,
    half_links,
    membership,
    network,
    processes,
    resources,
    room,
    shaping,
)
from chaos.faults.fault import Kinds

_GROUPS: Final = (
    processes.KINDS,
    network.KINDS,
    shaping.KINDS,
    half_links.KINDS,
    disk.KINDS,
    room.KINDS,
    resources.KINDS,
    clock.KINDS,
    damage.KINDS,
    membership.KINDS,
    at_target.KINDS,
    at_servers.KINDS,
)
KINDS: Final[Kinds] = {kind.name: kind for group in _GROUPS for kind in group}


def why_not(name: str) -> str:
    """Why a kind cannot be made on this machine; empty: it can."""
    return KINDS[name].why_not()
