"""Represent business keys in the audit log by keyed hashes.

Erasure cannot change the hash chain, so a record must not contain a key. A plain hash of a patient
number is easy to reverse, so the digests use a secret that is neither exported nor streamed.
"""

import asyncio
import contextlib
import hmac
import secrets
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.access.policy import Actor, ActorKind
from molecule.model.errors import Conflict, NoLeader, OutcomeUnknown
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.replication.read_barrier import ReadBarrier

DETAIL: Final = "key_digests"
"""The entry of a record's `details` that lists its digests, separated by spaces."""
PER_RECORD_MAX: Final = 200
"""Keeps a typical record below the 8 KiB at which many syslog receivers truncate a message."""
_NAME: Final = "business-keys"
_DIGITS: Final = 16


@dataclass(frozen=True, slots=True)
class _Secret:
    value: str = field(repr=False)


_SECRETS: Final = RecordKind("audit_secret", _Secret)


class KeyDigests:
    """Computes digests with the cluster's secret, which is created on first use."""

    def __init__(self, node: str, records: RecordStore, barrier: ReadBarrier) -> None:
        self._actor, self._records, self._barrier = Actor(ActorKind.NODE, node), records, barrier
        self._creating = asyncio.Lock()

    def digest(self, key: str) -> str:
        """Return the digest of a key, or an empty string if no record has a digest yet."""
        secret = self._records.all(_SECRETS).get(_NAME)
        if secret is None:
            return ""
        return hmac.digest(secret.value.encode(), key.encode(), "sha256").hex()[:_DIGITS]

    async def for_record(self, keys: Collection[str]) -> list[str]:
        """Return the sorted digests of keys. Raises an error if the secret cannot be created."""
        if keys and not self._has_secret():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self._barrier.within_s), self._creating:
                    await self._create_secret()
            if not self._has_secret():
                raise NoLeader("a majority of voters did not confirm the audit record in time")
        return sorted(map(self.digest, keys))

    def _has_secret(self) -> bool:
        return _NAME in self._records.all(_SECRETS)

    async def _create_secret(self) -> None:
        while not self._has_secret():
            change = _SECRETS.put(_NAME, _Secret(secrets.token_hex(32)), expected=0)
            with contextlib.suppress(Conflict, OutcomeUnknown):  # Another node may be first.
                await self._records.commit(self._actor, [change], within_s=self._barrier.within_s)
            await self._barrier.catch_up()


def digests_in(record: Mapping[str, Any]) -> list[str]:
    """Return the digests of a stored record."""
    return str(record["details"].get(DETAIL, "")).split()
