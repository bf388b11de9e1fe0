"""Keep the link's private keys in replicated records, encrypted with the master key."""

import base64
from dataclasses import dataclass
from typing import Final

from molecule.access.policy import Actor
from molecule.model.errors import CredentialUnavailable
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.vault.vault import Vault
from molecule.wire.v1 import commands_pb2 as c

AUTHORITY_KEY: Final = "link-ca-key"
NEXT_AUTHORITY_KEY: Final = "link-ca-next-key"
SITE_TLS_KEY: Final = "site-tls-key"
SITE_ENCRYPTION_KEY: Final = "site-encryption-key"
SITE_PROXY: Final = "site-proxy"

_ENVIRONMENT: Final = "(link)"
"""Not a valid name of an environment, so no credential can be mistaken for one of these keys."""


@dataclass(frozen=True, slots=True)
class _Secret:
    envelope: str


SECRETS: Final = RecordKind("link_secret", _Secret)


@dataclass(frozen=True, slots=True)
class KeyStore:
    """The secrets of a hub or a site. Methods raise `CredentialUnavailable` without the key."""

    records: RecordStore
    vault: Vault

    async def put(self, name: str, value: str) -> c.AccessChange:
        """Return the change that stores a secret."""
        await self.vault.load()
        encrypted = self.vault.seal(value, environment=_ENVIRONMENT, name=name, version=1)
        return SECRETS.put(name, _encode(encrypted))

    async def get(self, name: str) -> str:
        """Return a secret."""
        await self.vault.load()
        secret = self.records.get(SECRETS, name)
        if secret is None:
            raise CredentialUnavailable(f"this cluster has no {name}; see `molecule site list`")
        return self.vault.unseal(_decode(secret), environment=_ENVIRONMENT, name=name, version=1)

    async def rewrap(self, actor: Actor, within_s: float) -> int:
        """Rewrap the secrets with the current master key, and return how many needed it."""
        await self.vault.load()
        changes = []
        for name, secret in self.records.all(SECRETS).items():
            old = _decode(secret)
            if old.master_key != self.vault.encryption_key_id:
                new = self.vault.rewrap(old, environment=_ENVIRONMENT, name=name, version=1)
                version = self.records.version(SECRETS, name)
                changes.append(SECRETS.put(name, _encode(new), expected=version))
        if changes:
            await self.records.commit(actor, changes, within_s=within_s)
        return len(changes)


def _encode(encrypted: c.SealedValue) -> _Secret:
    return _Secret(base64.b64encode(encrypted.SerializeToString()).decode())


def _decode(secret: _Secret) -> c.SealedValue:
    return c.SealedValue.FromString(base64.b64decode(secret.envelope))
