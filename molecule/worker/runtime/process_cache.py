"""Cache opened processes and their connection clients, evicting the least recently used.

The node process sends a package before any order that needs it.

Invariant: an execution uses the environment settings that were current when it was delivered.
"""

import hashlib
from collections import OrderedDict
from collections.abc import Iterator, MutableMapping
from contextlib import contextmanager
from typing import Final
from weakref import WeakValueDictionary

import structlog

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.definition.resources import environment_codec
from molecule.definition.resources.build_results import Connection, RunnableProcess
from molecule.model.alerting.notification_routes import Route
from molecule.model.errors import NotFound
from molecule.model.naming import credential_references
from molecule.worker.runtime.opened_process import POOL, OpenedProcess
from molecule.worker.security.credential_store import Credentials
from molecule.worker.security.login_backoff import LoginBackoff

_log = structlog.get_logger(__name__)

_OPENED_MAX: Final = 64
_CONTENTS_MAX: Final = 256
_ENVIRONMENT: Final = "environment:"
_CREDENTIALS: Final = "credentials:"


class ProcessCache:
    """A least-recently-used cache of package contents and of the processes opened from them.

    The clients of an evicted process are closed when its last user has finished.
    """

    def __init__(
        self, registry: Registry, limits: Limits, credentials: Credentials | None = None
    ) -> None:
        self._registry = registry
        self._limits = limits
        self.credentials = credentials or Credentials()
        self._contents: OrderedDict[str, bytes] = OrderedDict()
        self._opened: OrderedDict[tuple[str, str], OpenedProcess] = OrderedDict()
        self._evicted: list[OpenedProcess] = []
        self._backoffs: MutableMapping[object, LoginBackoff] = WeakValueDictionary()

    def put(self, name: str, content: bytes) -> None:
        """Store a package, or an environment's settings or credentials; the newest wins."""
        if name.startswith(_CREDENTIALS):
            self.credentials.put(name.removeprefix(_CREDENTIALS), content)
            return
        self._contents[name] = content
        self._contents.move_to_end(name)
        while len(self._contents) > _CONTENTS_MAX:
            self._contents.popitem(last=False)

    def open(self, version: str, environment: str) -> OpenedProcess:
        """Return the cached process. Raises `NotFound` or the errors of `open_package`.

        If its credentials have changed, it gets new clients, and current users keep the old ones.
        """
        settings = self._content(_ENVIRONMENT + environment)
        key = (version, hashlib.sha256(settings).hexdigest())
        opened = self._opened.get(key)
        if opened is None:
            content = self._content(version)
            process = packages.open_package(content, settings, self._registry, self._limits)
            names = _credential_names(process)
            versions = self.credentials.versions(environment, names)
            opened = self._opened[key] = OpenedProcess(
                process, self.credentials, names, versions, key[1], self._backoffs
            )
            while len(self._opened) > _OPENED_MAX:
                self._evict(self._opened.popitem(last=False)[1])
        elif opened.credential_names:
            versions = self.credentials.versions(environment, opened.credential_names)
            if versions != opened.versions:
                self._evict(opened)
                opened = OpenedProcess(
                    opened.process,
                    self.credentials,
                    opened.credential_names,
                    versions,
                    key[1],
                    self._backoffs,
                )
                self._opened[key] = opened
        self._opened.move_to_end(key)
        return opened

    def route(self, environment: str, name: str) -> tuple[Route, Connection]:
        """Return a notification route from the newest settings. Raises `NotFound`."""
        settings = self._content(_ENVIRONMENT + environment)
        return environment_codec.open_route(settings, name, self._registry, self._limits)

    def _evict(self, opened: OpenedProcess) -> None:
        if opened.users or opened.has_clients:
            self._evicted.append(opened)

    @contextmanager
    def using(self, version: str, environment: str) -> Iterator[OpenedProcess]:
        """Open a process and keep its clients open for the duration of the block."""
        opened = self.open(version, environment)
        opened.users += 1
        try:
            yield opened
        finally:
            opened.users -= 1

    def _connections(self) -> Iterator[tuple[str, Connection]]:
        """Yield each connection that has an open client, with the name of its environment."""
        for opened in [*self._evicted, *self._opened.values()]:
            for connection in opened.connections:
                yield opened.process.environment.name, connection

    def pools(self) -> dict[tuple[str, str], int]:
        """Return the total pool size of the open clients, by environment and connection."""
        sizes: dict[tuple[str, str], int] = {}
        for environment, connection in self._connections():
            if connection.config.has(POOL):
                name = (environment, connection.name)
                sizes[name] = sizes.get(name, 0) + connection.config.integer(POOL)
        return sizes

    def expiries(self) -> dict[tuple[str, ...], float]:
        """Return the known expiry times of open clients' secrets, by environment and name."""
        return {
            (environment, name): at_s
            for environment, connection in self._connections()
            for name in connection.credentials
            if (at_s := self.credentials.expiries.get((environment, name))) is not None
        }

    async def close(self) -> None:
        """Close every client of every process."""
        for opened in [*self._evicted, *self._opened.values()]:
            await opened.close()

    async def close_unused(self) -> None:
        """Close the clients of evicted processes that have no users; call this periodically."""
        for opened in [opened for opened in self._evicted if not opened.users]:
            try:
                await opened.close()
            except Exception:  # noqa: BLE001
                # Error boundary: this is third-party code, and nothing depends on its result.
                _log.exception("client_not_closed", process=opened.process.definition.name)
            self._evicted.remove(opened)

    def _content(self, name: str) -> bytes:
        try:
            self._contents.move_to_end(name)
            return self._contents[name]
        except KeyError:
            raise NotFound(f"this worker has not received {name}") from None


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
