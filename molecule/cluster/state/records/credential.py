"""The replicated record of a credential. The value is encrypted and cannot be read here."""

from dataclasses import dataclass
from typing import Final, NamedTuple

_OVERHEAD_BYTES: Final = 400
"""Approximate memory overhead per credential, so that many small ones count against the limit."""


class CredentialName(NamedTuple):
    """The name of a credential, scoped to an environment."""

    environment: str
    name: str


@dataclass(frozen=True, slots=True)
class SharedTokens:
    """The latest OAuth2 tokens that descend from a refresh token credential."""

    serial: int = 0
    """The number of refreshes since the credential was set."""
    encrypted: bytes = b""
    """The tokens, encrypted with the credential's data key; empty before the first refresh."""
    holder: str = ""
    """The id of the refresh that holds the lock until `locked_until_ms`."""
    locked_until_ms: int = 0


@dataclass(frozen=True, slots=True)
class Credential:
    """The latest encrypted value of a credential. Earlier values are not stored."""

    version: int
    """A cluster-wide counter across all credentials; a version is never reused."""
    master_key: str
    """Id of the master key that encrypts `data_key`."""
    data_key: bytes
    value: bytes
    set_at_ms: int
    actor: str
    tokens: SharedTokens = SharedTokens()

    @property
    def size_bytes(self) -> int:
        """Approximate memory that the credential uses on a voter."""
        return _OVERHEAD_BYTES + len(self.data_key) + len(self.value)
