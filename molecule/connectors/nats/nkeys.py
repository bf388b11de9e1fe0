"""Log in to NATS with an NKey seed or a credentials file, which adds a user JWT to the seed.

The client library reads credentials only from a path, and needs a second cryptography package to
sign with them. A secret reference yields a string, and `cryptography` can already sign.
"""

import base64
import binascii
import re
from dataclasses import dataclass, field
from typing import Final

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from molecule.model.errors import InvalidConfig

_USER_SEED: Final = re.compile(r"^\s*(SU[A-Z2-7]{56})\s*$", re.MULTILINE)
_JWT: Final = re.compile(r"^\s*(ey[\w-]+\.[\w-]+\.[\w-]+)\s*$", re.MULTILINE)
_USER_PREFIX: Final = b"\xa0"
"""The first byte of a user's public key, which makes its base32 form start with `U`."""


@dataclass(frozen=True, slots=True)
class NkeyLogin:
    """A user's signing key and, for a credentials file, the user JWT."""

    key: Ed25519PrivateKey
    jwt: bytes | None = field(repr=False)

    @property
    def public_key(self) -> str:
        """The public key in the form that a server's configuration lists."""
        raw = _USER_PREFIX + self.key.public_key().public_bytes_raw()
        return base64.b32encode(raw + _checksum(raw)).decode()

    def sign(self, nonce: str) -> bytes:
        """Return the response to the server's login challenge."""
        return base64.urlsafe_b64encode(self.key.sign(nonce.encode())).rstrip(b"=")


def read_login(secret: str) -> NkeyLogin:
    """Parse a credentials file or a bare seed. Raises `InvalidConfig`."""
    seed = _USER_SEED.search(secret)
    if seed is None:
        raise InvalidConfig(
            "credentials: must be the content of a .creds file, or a user NKey seed, "
            "which starts with SU"
        )
    raw = base64.b32decode(seed[1] + "======")
    if _checksum(raw[:-2]) != raw[-2:]:
        raise InvalidConfig("credentials: the NKey seed has a wrong checksum; copy it again")
    jwt = _JWT.search(secret)
    key = Ed25519PrivateKey.from_private_bytes(raw[2:-2])
    return NkeyLogin(key, jwt[1].encode() if jwt else None)


def _checksum(raw: bytes) -> bytes:
    return binascii.crc_hqx(raw, 0).to_bytes(2, "little")
