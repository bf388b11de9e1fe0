"""Find the backup settings in effect: the node's own, or else those stored through the API."""

import asyncio
from collections.abc import Callable
from functools import lru_cache
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import Conflict
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.access.records.record_store import RecordKind
from molecule.node.clocks import aligned_timers

KIND: Final = RecordKind("backup_settings", BackupSettings)
NAME: Final = "cluster"
_UNSET_INTERVAL_S: Final = 1.0

_decode: Final = lru_cache(maxsize=1)(BackupSettings.model_validate_json)


def stored(state: ClusterState) -> BackupSettings | None:
    """Return the settings that were stored through the API."""
    record = state.access.get(KIND.name, NAME)
    return None if record is None else _decode(record.value)


def in_effect(config: NodeConfig, state: ClusterState) -> BackupSettings | None:
    """Return the settings with which this node backs up, or None if it does not."""
    return config.backup or stored(state)


def missing(config: NodeConfig) -> Conflict:
    """Return the error for a request that needs backups on a node that has none."""
    return Conflict(
        f"{config.id} has no `backup` setting: set up backups on the console's page Backups, or in "
        "the configuration"
    )


async def wait_for(
    config: NodeConfig, state: Callable[[], ClusterState], delay_s: float
) -> BackupSettings:
    """Sleep for `delay_s`, and then until backups are set up. Return the settings."""
    await asyncio.sleep(delay_s)
    while (settings := in_effect(config, state())) is None:
        await aligned_timers.sleep(_UNSET_INTERVAL_S)
    return settings
