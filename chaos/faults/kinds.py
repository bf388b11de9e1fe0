"""All kinds of faults by name."""

from collections.abc import Collection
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
    membership,
    network,
    power,
    processes,
    resources,
    room,
    shaping,
    upgrades,
    stale,
    swapped,
)
from chaos.faults.fault import Kinds

_GROUPS: Final = (
    processes.KINDS,
    network.KINDS,
    shaping.KINDS,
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
_CUT_LINKS: Final = frozenset(
    {certificates.EXPIRES, *(kind.name for kind in (*network.KINDS, *shaping.KINDS))}
    kind.name for kind in (*network.KINDS, *shaping.KINDS, *at_snapshots.CUT_LINKS)
)
_MOVE_LINKS: Final = frozenset({damage.JOINS_AGAIN, membership.LEAVES})
WITH_RELEASE: Final = frozenset(
    kind.name
    for kind in (
        *(*processes.KINDS, *network.KINDS, *shaping.KINDS, *disk.KINDS, *room.KINDS),
        *(*resources.KINDS, *clock.KINDS, *damage.KINDS, *at_target.KINDS, *at_servers.KINDS),
        *upgrades.KINDS,
    )
    if kind.name not in _MOVE_LINKS
)
"""Those that need nothing of a node that the last release lacks.

It takes no new certificates while it runs, and a newcomer is given today's configuration.
"""


def why_not(name: str, among: Collection[str]) -> str:
    """Why a kind cannot be made on this machine, in a run of these kinds; empty: it can.

    Who joined is dialled where it says that it is, so past the relays that others cut.
    """
    if name in _MOVE_LINKS and (cut := sorted(_CUT_LINKS & set(among))):
        return f"it changes the members, and {cut[0]} needs the links of those who were first"
    return KINDS[name].why_not()
