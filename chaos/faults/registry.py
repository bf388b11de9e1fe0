"""Collect all fault kinds by name."""

from typing import Final

from chaos.faults import (
    certificates,
    clock,
    disk_corruption,
    disk_full_or_read_only,
    during_snapshots,
    external_servers,
    freeze_in_once,
    fsync_faults,
    membership,
    partial_partitions,
    partitions,
    power_loss,
    processes,
    resource_exhaustion,
    stale_restart,
    swapped_files,
    target_system,
    traffic_shaping,
    upgrades,
)
from chaos.faults.base import Kinds

_GROUPS: Final = (
    processes.KINDS,
    partitions.KINDS,
    traffic_shaping.KINDS,
    partial_partitions.KINDS,
    fsync_faults.KINDS,
    disk_full_or_read_only.KINDS,
    resource_exhaustion.KINDS,
    clock.KINDS,
    disk_corruption.KINDS,
    power_loss.KINDS,
    stale_restart.KINDS,
    swapped_files.KINDS,
    during_snapshots.KINDS,
    freeze_in_once.KINDS,
    membership.KINDS,
    certificates.KINDS,
    upgrades.KINDS,
    target_system.KINDS,
    external_servers.KINDS,
)
KINDS: Final[Kinds] = {kind.name: kind for group in _GROUPS for kind in group}
SUPPORTED_BY_LAST_RELEASE: Final = frozenset(
    kind.name
    for kind in (
        *(
            *processes.KINDS,
            *partitions.KINDS,
            *traffic_shaping.KINDS,
            *fsync_faults.KINDS,
            *disk_full_or_read_only.KINDS,
        ),
        *(
            *resource_exhaustion.KINDS,
            *clock.KINDS,
            *disk_corruption.KINDS,
            *target_system.KINDS,
            *external_servers.KINDS,
        ),
        *upgrades.KINDS,
    )
    if kind.name != disk_corruption.JOINS_AGAIN
)
"""The fault kinds that are known to work on nodes running the last release."""


def unavailable_reason(name: str) -> str:
    """Return why a kind cannot be injected on this machine, or an empty string if it can."""
    return KINDS[name].unavailable_reason()
