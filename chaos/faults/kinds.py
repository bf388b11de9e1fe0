"""Collect all fault kinds by name."""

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
"""The fault kinds that also work on nodes running the last release.

That release cannot reload certificates, and a joining node receives the current configuration
format.
"""


def why_not(name: str) -> str:
    """Return why a kind cannot be injected on this machine, or an empty string if it can."""
    return KINDS[name].why_not()
