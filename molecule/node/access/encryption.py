"""Switch on encryption at rest for an environment, and keep this voter's key file current."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import MoleculeError, NotFound
from molecule.model.operations import environments
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.runtime.storage_cipher import RECORD_KIND
from molecule.node.access.master_key_check import VoterKeys
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.clocks import aligned_timers
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.vault.storage_key import StorageKey
from molecule.vault.vault import Vault

_log = structlog.get_logger(__name__)

_KEY_CHECK_S: Final = 2.0


@dataclass(frozen=True)
class Encryption:
    """An environment's request for encryption at rest. Its presence is all that matters."""


ENCRYPTION: Final = RecordKind(RECORD_KIND, Encryption)


@dataclass(frozen=True)
class EncryptionHandlers:
    """Shows and enables encryption at rest."""

    state: Callable[[], ClusterState]
    records: RecordStore
    voter_keys: VoterKeys
    catch_up: Callable[[], Awaitable[None]]
    lagging_voters: Callable[[], Awaitable[Sequence[str]]]
    """Returns the voters that do not confirm having applied everything that this node has."""

    @handles_read(environments.GET_ENCRYPTION)
    async def _show(self, name: str, _query: Mapping[str, str]) -> View:
        self._require_environment(name)
        return self._view(name)

    @handles_action(environments.ENABLE_ENCRYPTION)
    async def _enable(self, call: ActionCall[NoArguments]) -> View:
        self._require_environment(call.name)
        if self.records.get(ENCRYPTION, call.name) is None:
            change = ENCRYPTION.put(call.name, Encryption())
            await self.voter_keys.require_on_all()
            await self.records.commit(call.actor, [change], within_s=call.within_s)
            await self.catch_up()
        # Worker nodes send documents to voters outside the log, so a voter that has not seen the
        # record yet would store them unencrypted.
        unconfirmed = list(await self.lagging_voters())
        return {**self._view(call.name), "unconfirmed_voters": unconfirmed}

    def _require_environment(self, name: str) -> None:
        if name not in self.state().environments:
            raise NotFound(f"there is no environment {name}: `molecule apply` creates one")

    def _view(self, name: str) -> View:
        record = self.records.record(ENCRYPTION, name)
        return {
            "environment": name,
            "encrypted": bool(self.records.all(ENCRYPTION)),
            "enabled_at_ms": record.changed_at_ms if record else None,
            "enabled_by": record.actor if record else None,
        }


async def follow_master_key(vault: Vault, storage_key: StorageKey) -> None:
    """Keep the master keys unwrapped in memory and the storage key wrapped with the first one."""
    reported = ""
    while vault.has_master_key:
        try:
            await vault.load()
            await asyncio.to_thread(storage_key.rewrap)
            reported = ""
        except MoleculeError as error:
            if error.message != reported:
                reported = error.message
                _log.warning("master_key_unavailable", reason=reported)
        await aligned_timers.sleep(_KEY_CHECK_S)
