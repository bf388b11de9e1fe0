"""Encrypt a value so that only one site can read it, with HPKE (RFC 9180).

`purpose` binds a ciphertext to its use, such as one credential's environment and name.
"""

from typing import Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hpke
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.key_store import SITE_ENCRYPTION_KEY, KeyStore
from molecule.model.errors import CredentialUnavailable

_SUITE: Final = hpke.Suite(hpke.KEM.X25519, hpke.KDF.HKDF_SHA256, hpke.AEAD.AES_256_GCM)


def generate() -> tuple[str, str]:
    """Return a new private key and its public key, in hex."""
    key = X25519PrivateKey.generate()
    return key.private_bytes_raw().hex(), key.public_key().public_bytes_raw().hex()


async def own_public_key(context: HybridContext) -> str:
    """Return this site's public key, derived from its private key and not from the hub."""
    private_key = await KeyStore(context.records, context.vault).get(SITE_ENCRYPTION_KEY)
    key = X25519PrivateKey.from_private_bytes(bytes.fromhex(private_key))
    return key.public_key().public_bytes_raw().hex()


def encrypt(public_key: str, value: bytes, purpose: str) -> bytes:
    """Encrypt a value for the site whose `SiteRecord.encryption_key` is `public_key`."""
    recipient = X25519PublicKey.from_public_bytes(bytes.fromhex(public_key))
    return _SUITE.encrypt(value, recipient, info=purpose.encode())


def decrypt(private_key: str, encrypted: bytes, purpose: str) -> bytes:
    """Decrypt the result of `encrypt`. Raises `CredentialUnavailable`."""
    key = X25519PrivateKey.from_private_bytes(bytes.fromhex(private_key))
    try:
        return _SUITE.decrypt(encrypted, key, info=purpose.encode())
    except InvalidTag, ValueError:
        raise CredentialUnavailable(
            "the value is damaged, or was not encrypted for this site's present key"
        ) from None


async def decrypt_at_site(context: HybridContext, encrypted: bytes, purpose: str) -> bytes:
    """Decrypt a value with this site's own key. Raises `CredentialUnavailable`."""
    private_key = await KeyStore(context.records, context.vault).get(SITE_ENCRYPTION_KEY)
    return decrypt(private_key, encrypted, purpose)
