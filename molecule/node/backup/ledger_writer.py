"""Keep this voter's copy of the ledger up to date in the backup location.

Every voter writes its own file, so no voter has to take over from another. The file is named after
the data directory ID, so a cluster that starts empty after a disaster cannot overwrite it. A voter
with `share_keys` writes its settings file at the same times.
"""

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from typing import Final

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import InvalidConfig
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import (
    destinations,
    ledger,
    settings_file,
    stored_settings,
    writer_and_key_selection,
)
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.raft.model.configuration import Configuration
from molecule.telemetry import logs
from molecule.telemetry.metrics.backup_metrics import BackupMetrics

_log = structlog.get_logger()

_CHECK_INTERVAL_S: Final = 0.5
_RETRY_DELAY_S: Final = 15.0
_WRITE_TIMEOUT_S: Final = 120.0
_REFRESH_S: Final = 600.0
"""An unchanged ledger is written again, so that a restore can report how recent it is."""


class LedgerWriter:
    """Writes the ledger after each change to its records, and after each backup."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        state: Callable[[], ClusterState],
        age_s: Callable[[], float | None],
        metrics: BackupMetrics,
    ) -> None:
        """Create the writer. `age_s` returns None until the replica has caught up once."""
        self._config, self._state, self._age_s, self._metrics = config, state, age_s, metrics
        self._own_directory_id = ""
        self._directory_ids: tuple[str, ...] = ()
        self._addresses: dict[str, str] = {}
        self._serials: object = None
        self._records: ledger.Records | None = None
        self._backup = ""
        self._refresh_at_s = 0.0
        self.written_at_ms = 0
        """The time of this voter's last write, or 0 if there was none or the last one failed."""

    def members_changed(self, configuration: Configuration) -> None:
        """Record the data directory IDs of the current and removed members."""
        current = {member.node: member.birth for member in configuration.members}
        self._own_directory_id = current.get(self._config.id, "")
        removed = (member.birth for member in configuration.removed)
        self._directory_ids = tuple(filter(None, (*current.values(), *removed)))
        if self._config.share_keys and self._addresses != configuration.addresses:
            self._addresses, self._refresh_at_s = dict(configuration.addresses), 0.0

    async def run(self) -> None:
        """Write the ledger whenever it is due, until cancelled."""
        while True:
            settings = await stored_settings.wait_for(self._config, self._state, _CHECK_INTERVAL_S)
            try:
                async with asyncio.timeout(_WRITE_TIMEOUT_S):
                    await self.write_if_due(settings)
            # boundary: a failed copy must not stop a voter
            except Exception as error:  # noqa: BLE001
                self.written_at_ms, self._refresh_at_s = 0, 0.0
                self._metrics.ledger_failing.set(1)
                _log.error(
                    "ledger_not_written",
                    reason=str(error) or "timeout",
                    to=settings.to,
                    exc_info=logs.if_unexpected(error),
                )
                await asyncio.sleep(_RETRY_DELAY_S)

    async def write_if_due(self, settings: BackupSettings) -> None:
        """Write the ledger, unless this voter's file is up to date."""
        state, age_s = self._state(), self._age_s()
        # A voter that is replaying its journal would replace its file with an older state.
        if age_s is None or not self._own_directory_id:
            return
        # A new backup may have a new key, after which the operator removes the previous one.
        is_due = state.backup.name != self._backup or time.monotonic() >= self._refresh_at_s
        serials = [state.credentials_version, *map(state.access.serials.get, ledger.KINDS)]
        if not is_due and serials == self._serials:
            return
        records, backup = ledger.records_of(state), state.backup.name
        if is_due or records != self._records:
            origin = ledger.Origin(
                cluster=self._config.cluster,
                generation=state.generation.number,
                index=state.index,
                written_at_ms=wall_ms() - int(age_s * 1000),
                directory_ids=self._directory_ids,
            )
            await self._write(settings, origin, records)
        self._serials, self._records, self._backup = serials, records, backup

    async def _write(
        self, settings: BackupSettings, origin: ledger.Origin, records: ledger.Records
    ) -> None:
        key = (await writer_and_key_selection.encryption_keys(self._config))[0]
        addresses = self._addresses
        files = {ledger.SUFFIX: await asyncio.to_thread(ledger.encode, origin, records, key)}
        if self._config.share_keys:
            try:
                config = self._config.model_copy(update={"backup": settings})
                files[settings_file.SUFFIX] = await asyncio.to_thread(
                    settings_file.encode, origin, config, addresses, key
                )
            except InvalidConfig as error:
                # During a CA rotation, only the voter that has the new key writes this file.
                _log.warning("settings_not_backed_up", reason=error.message)

        async def chunks(content: bytes) -> AsyncIterator[bytes]:
            yield content

        stem = f"{origin.cluster}.{self._config.id}.{self._own_directory_id}"
        for suffix, content in files.items():
            await destinations.open_destination(settings).write(stem + suffix, chunks(content))
        self.written_at_ms = origin.written_at_ms
        if addresses == self._addresses:
            self._refresh_at_s = time.monotonic() + _REFRESH_S
        self._metrics.ledger_failing.set(0)
