"""Resolve `vault:PATH#FIELD` references from Vault's KV engine, with a cache.

Invariant: an environment reads only below its own path prefix.

Invariant: a cached secret stays usable while Vault is unreachable or sealed.
"""

import asyncio
import json
import time
from collections.abc import Callable
from dataclasses import dataclass

import structlog

from molecule.model.errors import CredentialUnavailable, VaultUnavailable
from molecule.model.naming import credential_references
from molecule.vault.vault_client import VaultClient

_log = structlog.get_logger(__name__)


@dataclass(slots=True)
class _Cached:
    value: str | None
    """None once Vault has reported that the secret is gone or forbidden."""
    checked_at_s: float
    changes: int = 0


class KvSecrets:
    """The KV secrets that one worker has read. Use it on the worker's event loop."""

    def __init__(self, client: VaultClient, now_s: Callable[[], float] = time.monotonic) -> None:
        self._client, self._now_s = client, now_s
        self._cache: dict[tuple[str, str], _Cached] = {}
        self._refreshing: set[asyncio.Task[None]] = set()

    async def load(self, environment: str, reference: str) -> None:
        """Read a secret unless it is cached. Raises `CredentialUnavailable`."""
        cached = self._cache.get((environment, reference))
        if cached is None or cached.value is None:
            value = await asyncio.to_thread(self._read, environment, reference)
            self._cache.setdefault((environment, reference), _Cached(value, self._now_s()))
            self._cache[environment, reference].value = value

    def value(self, environment: str, reference: str) -> str:
        """Return a secret that `load` has read."""
        cached = self._cache.get((environment, reference))
        if cached is None or cached.value is None:
            raise CredentialUnavailable(f"{reference} could not be read from Vault")
        return cached.value

    def version(self, environment: str, reference: str) -> int:
        """Return how often the secret has changed, and refresh it in the background if due."""
        cached = self._cache.get((environment, reference))
        if cached is None:
            return 0
        if self._now_s() - cached.checked_at_s >= self._client.settings.cache_ms / 1000:
            cached.checked_at_s = self._now_s()
            task = asyncio.create_task(self._refresh(environment, reference, cached))
            self._refreshing.add(task)
            task.add_done_callback(self._refreshing.discard)
        return cached.changes

    async def _refresh(self, environment: str, reference: str, cached: _Cached) -> None:
        value: str | None = None
        try:
            value = await asyncio.to_thread(self._read, environment, reference)
        except CredentialUnavailable as error:
            _log.warning("vault_secret_not_refreshed", reference=reference, reason=error.message)
            if isinstance(error, VaultUnavailable):
                return
        if value != cached.value:
            cached.value = value
            cached.changes += 1

    def _read(self, environment: str, reference: str) -> str:
        parsed = credential_references.parse_vault(reference)
        if parsed is None or not credential_references.is_path_segment(environment):
            raise CredentialUnavailable(f"{reference} is not a valid reference in {environment}")
        path, field = f"{self._client.settings.kv_prefix}/{environment}/{parsed[0]}", parsed[1]
        value = self._client.read_secret(path).get(field)
        if value is None:
            raise CredentialUnavailable(f"the Vault secret {path} has no field {field}")
        return value if isinstance(value, str) else json.dumps(value)
