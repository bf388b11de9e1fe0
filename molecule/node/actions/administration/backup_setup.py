"""Set up backups through the API, for a cluster whose configuration has no `backup` setting."""

import secrets
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import dataclass
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import Conflict, InvalidInput, MoleculeError
from molecule.model.operations.administration.backup_settings import (
    GET_BACKUP_SETTINGS,
    SET_BACKUP_SETTINGS,
    BackupSettingsArguments,
)
from molecule.model.settings.backup_settings import RESERVED_FOLDER, BackupSettings
from molecule.node.access.records.record_store import RecordStore
from molecule.node.backup import destinations, stored_settings
from molecule.node.backup.runner import BackupRunner
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read

_STORED_SETTINGS_RULES: Final = 13
_RESPOND_WITHIN_S: Final = 5.0


@dataclass(frozen=True, slots=True, kw_only=True)
class BackupSetup:
    """Reads and stores the cluster's backup settings."""

    config: NodeConfig
    state: Callable[[], ClusterState]
    records: RecordStore
    backups: BackupRunner

    @handles_read(GET_BACKUP_SETTINGS)
    async def _get(self, _name: str, _query: Mapping[str, str]) -> View:
        return self._view()

    @handles_action(SET_BACKUP_SETTINGS)
    async def _set(self, call: ActionCall[BackupSettingsArguments]) -> View:
        if self.config.backup is not None:
            raise Conflict(
                f"the configuration of {self.config.id} has a `backup` setting: change it there"
            )
        if self.state().rules_version < _STORED_SETTINGS_RULES:
            raise Conflict("backups can be set up here only once the upgrade is finalized")
        settings = BackupSettings.model_validate(
            {**call.arguments, "to": _location(call.arguments["to"])}
        )
        await _check_writable(settings)
        previous = stored_settings.stored(self.state())
        change = stored_settings.KIND.put(stored_settings.NAME, settings)
        await self.records.commit(call.actor, [change], within_s=call.within_s)
        await call.wait_until_visible()
        if previous is None or previous.to != settings.to:
            try:
                await self.backups.request_backup(within_s=_RESPOND_WITHIN_S)
            except MoleculeError as error:
                raise Conflict(
                    f"the settings are saved, but the first backup failed: {error.message}"
                ) from None
        return self._view()

    def _view(self) -> View:
        settings = stored_settings.in_effect(self.config, self.state())
        source = "configuration" if self.config.backup else "api" if settings else "none"
        shown = settings or BackupSettings.model_construct(to="")
        return {"source": source, **shown.model_dump(include={"to", "every_ms", "keep", "region"})}


def _location(given: str) -> str:
    """Return the reserved folder below a location, which no connection can reach."""
    if not given.startswith(("/", *destinations.STORES)):
        raise InvalidInput(
            "give a folder's full path, such as /mnt/backups, or a bucket's URL, such as "
            "s3://BUCKET/PREFIX",
            field="to",
        )
    return f"{given.rstrip('/').removesuffix(f'/{RESERVED_FOLDER}')}/{RESERVED_FOLDER}"


async def _check_writable(settings: BackupSettings) -> None:
    async def content() -> AsyncIterator[bytes]:
        yield b"test"

    name = f"{secrets.token_hex(8)}.test"
    try:
        destination = destinations.open_destination(settings)
        await destination.write(name, content())
        await destination.remove(name)
    except MoleculeError as error:
        raise InvalidInput(f"nothing was saved: {error.message}", field="to") from None
