"""Cache opened processes, evicting the least recently used.

The node process sends a package before any order that needs it.

Invariant: an execution uses the environment settings that its worker had when it started.
"""

import asyncio
from collections import OrderedDict
from collections.abc import Iterator, MutableMapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final
from weakref import WeakValueDictionary, ref

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.definition.resources import environment_codec
from molecule.definition.resources.build_results import Connection, RunnableProcess
from molecule.definition.resources.process_settings import ProcessSettings
from molecule.model.alerting.notification_routes import Route
from molecule.model.naming import credential_references
from molecule.worker.runtime.connection_clients import ConnectionClients
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.runtime.received_packages import ReceivedPackages
from molecule.worker.security.credential_store import Credentials
from molecule.worker.security.login_backoff import LoginBackoff

_IDLE_MIN: Final = 64
"""The number of unused processes that may stay open however large they are."""
_ENVIRONMENT: Final = "environment:"
_CREDENTIALS: Final = "credentials:"


@dataclass(slots=True)
class _Entry:
    opened: OpenedProcess
    size_bytes: int
    settings_digest: str
    """The digest of the settings that the process depends on."""
    checked_settings: ref[ProcessSettings]
    """The newest settings that are known to have that digest."""


class ProcessCache:
    """The processes that are in use or were used recently, by version and environment."""

    def __init__(
        self, registry: Registry, limits: Limits, credentials: Credentials | None = None
    ) -> None:
        self._registry = registry
        self._limits = limits
        self.credentials = credentials or Credentials()
        self.received = ReceivedPackages(limits)
        self._entries: dict[tuple[str, str], _Entry] = {}
        self._idle: OrderedDict[tuple[str, str], float] = OrderedDict()
        """When each process without users was last used, oldest first."""
        self._idle_bytes = 0
        self._turn = asyncio.Lock()
        self._now_s = 0.0
        """The time from the first to the latest call of `expire`."""
        self._started_s: float | None = None
        self.clients = ConnectionClients(self.credentials)
        self._backoffs: MutableMapping[object, LoginBackoff] = WeakValueDictionary()

    def put(self, name: str, content: bytes) -> None:
        """Store a package, or an environment's settings or credentials; the newest wins."""
        if name.startswith(_CREDENTIALS):
            self.credentials.put(name.removeprefix(_CREDENTIALS), content)
        elif name.startswith(_ENVIRONMENT):
            self.received.put_settings(name.removeprefix(_ENVIRONMENT), content)
        else:
            self.received.put_package(name, content)

    async def wait_for_turn(self, version: str, environment: str) -> None:
        """Wait until `open` may compile the process, if it may have to.

        Hundreds of schedules can fire at once, and the event loop must run between compilations.
        """
        entry = self._entries.get((version, environment))
        if entry is None or entry.checked_settings() is not self.received.settings(environment):
            await self._turn.acquire()
            asyncio.get_running_loop().call_soon(self._turn.release)

    def open(self, version: str, environment: str) -> OpenedProcess:
        """Return the cached process. Raises `NotFound` or the errors of `open_package`.

        If its credentials have changed, it gets new clients, and current users keep the old ones.
        """
        key, settings = (version, environment), self.received.settings(environment)
        entry = self._entries.get(key)
        if entry is not None and entry.checked_settings() is not settings:
            entry.checked_settings = ref(settings)
            if entry.settings_digest != _settings_digest(settings, entry.opened.process):
                self._remove(key)
                entry = None
        if entry is None:
            content = self.received.package(version)
            process = packages.open_package(content, settings, self._registry, self._limits)
            entry = self._entries[key] = _Entry(
                self._with_clients(process, environment),
                len(content),
                _settings_digest(settings, process),
                ref(settings),
            )
        elif (names := entry.opened.credential_names) and (
            self.credentials.versions(environment, names) != entry.opened.versions
        ):
            entry.opened = self._with_clients(entry.opened.process, environment)
        self._mark_if_idle(key)
        return entry.opened

    def _with_clients(self, process: RunnableProcess, environment: str) -> OpenedProcess:
        names = _credential_names(process)
        versions = self.credentials.versions(environment, names)
        return OpenedProcess(
            process, self.credentials, names, versions, self._backoffs, self.clients
        )

    def _mark_if_idle(self, key: tuple[str, str]) -> None:
        """Make a process without users the last one to be evicted."""
        entry = self._entries.get(key)
        if entry is None or entry.opened.users:
            return
        self._unmark_idle(key)
        self._idle[key] = self._now_s
        self._idle_bytes += entry.size_bytes
        bytes_max = self._limits.idle_processes_bytes_max
        while self._idle_bytes > bytes_max and len(self._idle) > _IDLE_MIN:
            self._remove(next(iter(self._idle)))

    def _unmark_idle(self, key: tuple[str, str]) -> None:
        if self._idle.pop(key, None) is not None:
            self._idle_bytes -= self._entries[key].size_bytes

    def _remove(self, key: tuple[str, str]) -> None:
        self._unmark_idle(key)
        del self._entries[key]

    def expire(self, *, now_s: float) -> None:
        """Evict the processes that were unused for `idle_process_kept_ms`."""
        if self._started_s is None:
            self._started_s = now_s
        self._now_s = now_s - self._started_s
        before_s = self._now_s - self._limits.idle_process_kept_ms / 1000
        while self._idle and next(iter(self._idle.values())) < before_s:
            self._remove(next(iter(self._idle)))

    def route(self, environment: str, name: str) -> tuple[Route, Connection]:
        """Return a notification route from the newest settings. Raises `NotFound`."""
        settings = self.received.encoded_settings(environment)
        return environment_codec.open_route(settings, name, self._registry, self._limits)

    @contextmanager
    def using(self, version: str, environment: str) -> Iterator[OpenedProcess]:
        """Open a process and keep its clients open for the duration of the block."""
        opened = self.open(version, environment)
        opened.users += 1
        self._unmark_idle((version, environment))
        try:
            with opened.in_use():
                yield opened
        finally:
            opened.users -= 1
            self._mark_if_idle((version, environment))

    async def close(self) -> None:
        """Close every client."""
        await self.clients.close()

    async def close_unused(self) -> None:
        """Evict idle processes and close idle clients; call this periodically."""
        self.expire(now_s=asyncio.get_running_loop().time())
        await self.clients.close_unused()


def _settings_digest(settings: ProcessSettings, process: RunnableProcess) -> str:
    return settings.digest(process.definition.name, process.connections)


def _credential_names(process: RunnableProcess) -> tuple[str, ...]:
    references = (
        name for connection in process.connections.values() for name in connection.credentials
    )
    return tuple(
        sorted(
            {
                name
                for name in references
                if not name.startswith(credential_references.LOCAL_PREFIXES)
            }
        )
    )
