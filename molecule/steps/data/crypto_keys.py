"""Shared parts of the steps that use a key: the key client, common fields and encodings.

The client belongs to a connection of the `data` connector.

Invariant: a request never contains a key, so a stored or displayed request cannot leak one.
"""

import asyncio
import base64
import binascii
from collections.abc import Callable, Sequence
from typing import Final, Protocol

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from molecule.component.spec import Field
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

ALGORITHMS: Final = ("hmac-sha256", "ed25519")
AS: Final = Field.choice(
    "Signature algorithm. An `hmac-sha256` signature is verified with the shared key, "
    "and an `ed25519` signature with the public key.",
    ALGORITHMS,
    default="hmac-sha256",
)
SIGNATURE_ENCODING: Final = Field.choice(
    "Encoding of the signature.", ("hex", "base64", "base64url"), default="hex"
)
ASSOCIATED: Final = Field.expression(
    "Expression for associated data, such as an id, that must be the same to encrypt and "
    "decrypt. The associated data is not kept secret.",
    required=False,
)
ERRORS: Final = (
    "`permanent` (`bad_key`): the key is missing or of the wrong type. `transient.definite`: never."
)
NONCE_BYTES: Final = 12
TAG_BYTES: Final = 16
_KEY_BYTES: Final = 32
_ON_LOOP_BYTES_MAX: Final = 64 * 1024


class Keys(Protocol):
    """The keys of one connection, newest first. Methods raise `StepError` for an unusable key."""

    def secrets(self) -> Sequence[bytes]:
        """Return the shared secret keys."""
        ...

    def signing_key(self) -> Ed25519PrivateKey:
        """Return the newest private key."""
        ...

    def checking_keys(self) -> Sequence[Ed25519PublicKey]:
        """Return the public keys."""
        ...


def encryption_keys(keys: Keys) -> Sequence[bytes]:
    """Return the AES-256 keys. Raises `StepError` if a key has the wrong length."""
    secrets = keys.secrets()
    for key in secrets:
        if len(key) != _KEY_BYTES:
            problem = f"an AES-256 key must be {_KEY_BYTES} bytes long"
            hint = "check that the connection's `encoding` field matches the encoding of the key"
            raise StepError(
                f"{problem}: {hint}", error_class=ErrorClass.PERMANENT, error_code="bad_key"
            )
    return secrets


async def run_offloaded[Result](work: Callable[[], Result], size_bytes: int) -> Result:
    """Return the result of `work`, run in a thread if large content would block the event loop."""
    return work() if size_bytes <= _ON_LOOP_BYTES_MAX else await asyncio.to_thread(work)


def encode_binary(content: bytes, encoding: str) -> str:
    """Encode bytes as hex, base64 or base64url."""
    match encoding:
        case "hex":
            return content.hex()
        case "base64url":
            return base64.urlsafe_b64encode(content).decode().rstrip("=")
        case _:
            return base64.b64encode(content).decode()


def decode_binary(text: str, encoding: str) -> bytes:
    """Decode hex, base64 or base64url. Raises `ValueError` for invalid input."""
    if encoding == "hex":
        return binascii.a2b_hex(text.strip())
    encoded = text.strip().encode()
    if encoding == "base64url":
        bare = encoded.rstrip(b"=")
        return base64.b64decode(bare + b"=" * (-len(bare) % 4), altchars=b"-_", validate=True)
    return base64.b64decode(encoded, validate=True)
