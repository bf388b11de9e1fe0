"""Own the clients of a worker's connections, whichever processes use them, and close idle ones.

Invariant: processes share a client only if its connector declares `is_shared`, and only if their
environment, connection, settings, secrets and connector class are all the same.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Hashable, Iterator
from dataclasses import dataclass, field
from typing import Final

import structlog

from molecule.component.contract import Connector
from molecule.connector_base.support.pools.sessions import WARM_S
from molecule.connector_base.support.pools.slots import PooledClient, SlotPool
from molecule.definition.resources.build_results import Connection
from molecule.worker.runtime.connection_pools import ConnectionPools
from molecule.worker.security.credential_store import Credentials
from molecule.worker.security.outbound_check import RecentChecks

_log = structlog.get_logger(__name__)

_IDLE_S: Final = 300.0
"""A client outlives its idle sessions, because it also holds access tokens and TLS settings."""
_UNSHARED_IDLE_S: Final = 60.0
_CLOSE_S: Final = 10.0


@dataclass(slots=True, eq=False)
class OwnedClient:
    """A connection's client, which is opened on first use."""

    environment: str
    connection: Connection
    versions: tuple[int, ...]
    """The version of each of the connection's credentials."""
    slots: SlotPool | None
    is_shared: bool
    client: Connector | None = None
    users: int = 0
    """The number of running attempts and triggers that have used it."""
    used_at_s: float = field(default_factory=time.monotonic)
    is_closed: bool = False
    checks: RecentChecks = field(default_factory=RecentChecks)
    _opening: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def open(self, create: Callable[[], Awaitable[Connector]]) -> Connector:
        """Return the client, opening it once however many callers arrive together."""
        async with self._opening:
            if self.client is None:
                client = await create()
                if self.slots is not None and isinstance(client, PooledClient):
                    client.use_slots(self.slots)
                await client.open()
                self.client = client
            return self.client


class ConnectionClients:
    """The clients of one worker."""

    def __init__(self, credentials: Credentials | None = None) -> None:
        self.pools = ConnectionPools()
        self._credentials = credentials or Credentials()
        self._owned: dict[Hashable, list[OwnedClient]] = {}
        self._secrets: dict[tuple[str, str], tuple[str, ...]] = {}
        """The newest references of each connection, which outlive its idle client."""

    def __iter__(self) -> Iterator[OwnedClient]:
        return (owned for alike in self._owned.values() for owned in alike)

    def get(self, environment: str, connection: Connection, *, version: str) -> OwnedClient:
        """Return the client with the current secrets that a process version may use."""
        versions = self._credentials.versions(environment, connection.credentials)
        is_shared = connection.spec.is_shared
        key = (
            environment,
            connection.name,
            connection.connector.build,
            versions,
            self._credentials.local_fingerprint(connection.credentials),
            "" if is_shared else version,
        )
        alike, settings = self._owned.setdefault(key, []), connection.config.all_values()
        for owned in alike:
            if owned.connection.config.all_values() == settings:
                return owned
        self._secrets[environment, connection.name] = connection.credentials
        slots = self.pools.slots(environment, connection)
        alike.append(OwnedClient(environment, connection, versions, slots, is_shared))
        return alike[-1]

    def expiries(self) -> dict[tuple[str, ...], float]:
        """Return the known expiry times of the secrets in use, by environment and name."""
        return {
            (environment, name): at_s
            for (environment, _), names in self._secrets.items()
            for name in names
            if (at_s := self._credentials.expiries.get((environment, name))) is not None
        }

    async def close_unused(self) -> None:
        """Close the clients that are idle or have outdated credentials; call this periodically."""
        now_s = time.monotonic()
        if unused := [each for each in self if not each.users and self._is_over(each, now_s)]:
            await self._close(unused)

    async def close(self) -> None:
        """Close every client."""
        await self._close(list(self))

    def _is_over(self, owned: OwnedClient, now_s: float) -> bool:
        connection = owned.connection
        idle_s = _IDLE_S if owned.is_shared else _UNSHARED_IDLE_S
        if owned.slots is not None and owned.slots.clients and not self._is_replaced(owned):
            idle_s = WARM_S if owned.is_shared else idle_s
        if now_s - owned.used_at_s >= idle_s:
            return True
        return bool(owned.versions) and owned.versions != self._credentials.versions(
            owned.environment, connection.credentials
        )

    def _is_replaced(self, owned: OwnedClient) -> bool:
        """Return whether the connection has been used with other settings since."""
        return any(
            other.used_at_s > owned.used_at_s
            and (other.environment, other.connection.name, other.is_shared)
            == (owned.environment, owned.connection.name, True)
            for other in self
        )

    async def _close(self, closing: list[OwnedClient]) -> None:
        for owned in closing:
            owned.is_closed = True
        self._owned = {
            key: remaining
            for key, alike in self._owned.items()
            if (remaining := [owned for owned in alike if not owned.is_closed])
        }
        await asyncio.gather(*map(_close_client, closing))
        self.pools.keep_only({owned.slots for owned in self})


async def _close_client(owned: OwnedClient) -> None:
    client, owned.client = owned.client, None
    if client is None:
        return
    try:
        # Some libraries wait for a server that is gone.
        async with asyncio.timeout(_CLOSE_S):
            await client.close()
    except Exception:  # noqa: BLE001
        # Error boundary: this is third-party code, and nothing depends on its result.
        _log.exception("client_not_closed", connection=owned.connection.name)
