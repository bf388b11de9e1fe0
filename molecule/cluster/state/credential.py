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

    @property
    def size_bytes(self) -> int:
        """Approximate memory that the credential uses on a voter."""
        return _OVERHEAD_BYTES + len(self.data_key) + len(self.value)
