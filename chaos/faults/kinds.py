"""All kinds of faults by name."""

from typing import Final

from chaos.faults import (
    at_once,
    at_servers,
    at_snapshots,
    at_target,
    certificates,
    clock,
    damage,
    disk,
    half_links,
    membership,
    network,
    power,
    processes,
    resources,
    room,
    shaping,
    stale,
    swapped,
    upgrades,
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
    power.KINDS,
    stale.KINDS,
    swapped.KINDS,
    at_snapshots.KINDS,
    at_once.KINDS,
    membership.KINDS,
    certificates.KINDS,
    upgrades.KINDS,
    at_target.KINDS,
    at_servers.KINDS,
)
KINDS: Final[Kinds] = {kind.name: kind for group in _GROUPS for kind in group}
WITH_RELEASE: Final = frozenset(
    kind.name
    for kind in (
        *(*processes.KINDS, *network.KINDS, *shaping.KINDS, *disk.KINDS, *room.KINDS),
        *(*resources.KINDS, *clock.KINDS, *damage.KINDS, *at_target.KINDS, *at_servers.KINDS),
        *upgrades.KINDS,
    )
    if kind.name != damage.JOINS_AGAIN
)
"""Those that need nothing of a node that the last release lacks.

It takes no new certificates while it runs, and a newcomer is given today's configuration.
"""


def why_not(name: str) -> str:
    """Why a kind cannot be made on this machine; empty: it can."""
    return KINDS[name].why_not()
