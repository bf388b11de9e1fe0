"""Detect a backup that is gone, and a cluster that has started empty although backups exist."""

import asyncio
import os
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import destinations, ownership, stored_settings, writer_and_key_selection
from molecule.node.backup.runner import BackupRunner, find_backups
from molecule.support import restore_receipt
from molecule.telemetry import logs
from molecule.telemetry.metrics.backup_metrics import BackupMetrics

_log = structlog.get_logger()

_CHECK_INTERVAL_S: Final = 1.0
_SCAN_INTERVAL_S: Final = 300.0
_FOLDER_INTERVAL_S: Final = 5.0
"""How often a folder is checked for the last backup. A bucket is checked with each scan."""
_SCAN_TIMEOUT_S: Final = 240.0


class LocationMonitor:
    """Reports another cluster's backups in this cluster's location, and a skipped restore."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        state: Callable[[], ClusterState],
        age_s: Callable[[], float | None],
        backups: BackupRunner,
        metrics: BackupMetrics,
    ) -> None:
        """Create the monitor. `age_s` returns None until the replica has caught up once."""
        self._config, self._state, self._age_s = config, state, age_s
        self._backups, self._metrics = backups, metrics
        self._origins = ownership.OriginReader()

    async def run(self) -> None:
        """Check at the start, after each backup and every few minutes, until cancelled."""
        data = Path(self._config.data)
        receipt = await asyncio.to_thread(restore_receipt.read, data)
        last_backup, scan_at_s, presence_at_s = "", 0.0, 0.0
        while True:
            settings = await stored_settings.wait_for(self._config, self._state, _CHECK_INTERVAL_S)
            # A replica that is behind does not know the cluster's latest members and generation.
            if self._age_s() is None or not self._backups.identity().directory_ids:
                continue
            if time.monotonic() >= presence_at_s:
                await self._guarded(settings, self._backups.check_presence)
                is_bucket = "://" in settings.to
                presence_at_s = time.monotonic() + (
                    _SCAN_INTERVAL_S if is_bucket else _FOLDER_INTERVAL_S
                )
            state = self._state()
            if state.backup.name == last_backup and time.monotonic() < scan_at_s:
                continue
            if not scan_at_s:
                await asyncio.to_thread(restore_receipt.record_service, data, os.environ)
            last_backup, scan_at_s = state.backup.name, time.monotonic() + _SCAN_INTERVAL_S
            was_restored = state.generation.number > 0
            is_skipped = restore_receipt.is_skipped(os.environ, receipt, was_restored=was_restored)
            self._metrics.restore_skipped.set(is_skipped)
            await self._guarded(settings, self.scan)

    async def _guarded(
        self, settings: BackupSettings, check: Callable[[BackupSettings], Awaitable[None]]
    ) -> None:
        try:
            async with asyncio.timeout(_SCAN_TIMEOUT_S):
                await check(settings)
        # boundary: an unreadable location must not stop a voter
        except Exception as error:  # noqa: BLE001
            _log.warning(
                "backups_not_scanned",
                reason=str(error) or "timeout",
                to=settings.to,
                exc_info=logs.if_unexpected(error),
            )

    async def scan(self, settings: BackupSettings) -> None:
        """Count and log the backups that another cluster of the same name has written."""
        location = destinations.open_destination(settings)
        names = [match[0] for match in await find_backups(location, self._config.cluster)]
        keys = await writer_and_key_selection.encryption_keys(self._config)
        origins = await self._origins.read(location, names, keys)
        own = ownership.history_of(self._backups.identity(), origins)
        # An operator who restores a backup has chosen among the clusters that existed until then.
        generation = self._state().generation
        chosen_at_ms = generation.number if generation.cause == "restore" else 0
        foreign = [
            name
            for name, origin in origins.items()
            if name not in own and not origin.is_damaged and origin.made_at_ms >= chosen_at_ms
        ]
        self._metrics.foreign.set(len(foreign))
        if foreign:
            _log.warning("backups_of_another_cluster", to=settings.to, names=foreign)
