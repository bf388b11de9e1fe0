"""Collect local diagnostics for `molecule doctor`: links, file limit, libraries, disk growth."""

import asyncio
import importlib.util
import resource
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from molecule.config import NodeConfig
from molecule.model.operations.administration.nodes import GET_CHECKUP, LIST_CERTIFICATES
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.model.settings import optional_extras
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.monitoring import safeguards
from molecule.node.operation_handlers import View, handles_read
from molecule.storage.history import usage_by_process

_SAMPLE_SIZE: Final = 10_000
"""How many recently finished executions are sampled to find what fills the disk."""
_PROCESSES_REPORTED_MAX: Final = 10
_REPORTED_SETTINGS: Final = {
    *("cluster", "role", "join", "zone", "slots", "workers", "timing_profile", "timing", "limits"),
    *("headroom", "retention", "log_level", "rpc", "http", "witness", "location"),
}
"""The settings that are reported. None of them contains a secret or its location."""


class NodeDiagnostics:
    """Reports what only this node can observe about itself.

    `links` returns, for each other member, whether this node is connected to it.
    """

    def __init__(
        self,
        config: NodeConfig,
        state_file: Path,
        links: Callable[[], Mapping[str, bool]],
        cipher: StorageCipher = PLAINTEXT,
        stored_backup: Callable[[], BackupSettings | None] = lambda: None,
    ) -> None:
        self._stored_backup = stored_backup
        self._cipher = cipher
        self._config = config
        self._state_file = state_file
        self._links = links

    async def view(self) -> Mapping[str, Any]:
        """Return the diagnostics as the API presents them."""
        usage = await asyncio.to_thread(
            usage_by_process.usage_by_process,
            self._state_file,
            latest=_SAMPLE_SIZE,
            cipher=self._cipher,
        )
        backup = self._config.backup or self._stored_backup()
        return {
            "node": self._config.id,
            "links": dict(self._links()),
            "descriptors_max": resource.getrlimit(resource.RLIMIT_NOFILE)[0],
            "extras_missing": optional_extras.missing_extras(_has_module),
            "has_backup_settings": backup is not None,
            "log_every_ms": backup.log_every_ms if backup else 0,
            **_growth(usage),
            "safeguards": safeguards.view(self._config.model_copy(update={"backup": backup})),
            "settings": self._config.model_dump(
                mode="json", include=_REPORTED_SETTINGS, exclude_defaults=True
            ),
        }


def _growth(usage: Sequence[usage_by_process.ProcessUsage]) -> Mapping[str, Any]:
    """Return the processes that use the most disk space, and the time range of the sample."""
    return {
        "ended_from_ms": min((entry.first_at_ms for entry in usage), default=0),
        "ended_until_ms": max((entry.last_at_ms for entry in usage), default=0),
        "fills": [
            {
                "environment": entry.environment,
                "process": entry.process,
                "executions": entry.executions,
                "bytes": entry.size_bytes,
            }
            for entry in usage[:_PROCESSES_REPORTED_MAX]
        ],
    }


def _has_module(name: str) -> bool:
    return importlib.util.find_spec(name) is not None


class LocalNodeQueries:
    """Reads the status that only the responding node knows."""

    def __init__(
        self, *, certificates: Callable[[], View], diagnostics: Callable[[], Awaitable[View]]
    ) -> None:
        self._certificates = certificates
        self._diagnostics = diagnostics

    @handles_read(LIST_CERTIFICATES)
    async def _list_certificates(self, _name: str, _query: Mapping[str, str]) -> View:
        return self._certificates()

    @handles_read(GET_CHECKUP)
    async def _checkup(self, _name: str, _query: Mapping[str, str]) -> View:
        return await self._diagnostics()
