"""Fake keys with which a test case can sign, verify, encrypt and decrypt through a connection.

No real secret is read.

Invariant: a connection has the same keys in every test case.
"""

import hashlib
from collections.abc import Sequence

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey


class FakeCryptoKeys:
    """Replaces the client of a `data` connection."""

    def __init__(self, connection: str) -> None:
        self._secret = hashlib.sha256(f"rehearsal/{connection}".encode()).digest()

    def secrets(self) -> Sequence[bytes]:
        """Return a single 32-byte secret."""
        return [self._secret]

    def signing_key(self) -> Ed25519PrivateKey:
        """Return the private signing key."""
        return Ed25519PrivateKey.from_private_bytes(self._secret)

    def checking_keys(self) -> Sequence[Ed25519PublicKey]:
        """Return the public key that matches the signing key."""
        return [self.signing_key().public_key()]
