"""Load a node's master keys from a file, a mounted secret or an environment variable.

The source has one key per line, each 32 bytes in base64. The first key encrypts and all keys
decrypt, so keys can be rotated while the cluster runs. A line may instead be Vault Transit
ciphertext, which each process unwraps once and then keeps in memory.

Invariant: error messages never contain key material.
"""

import base64
import binascii
import functools
import hashlib
import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from molecule.model.errors import CredentialUnavailable
from molecule.model.settings.vault_settings import VaultSettings
from molecule.vault.vault_client import client_for

KEY_BYTES: Final = 32
_ID_LENGTH: Final = 12
_FILE_PREFIX: Final = "file:"
_TRANSIT_PREFIX: Final = "vault:"


@dataclass(frozen=True, slots=True)
class MasterKey:
    """A master key. The replicated state and messages refer to it by its id."""

    secret: bytes = field(repr=False)

    @property
    def id(self) -> str:
        """A prefix of the key's digest, which is the same on every node that has the key."""
        return hashlib.sha256(b"molecule master key\n" + self.secret).hexdigest()[:_ID_LENGTH]


def read(reference: str, vault: VaultSettings | None = None) -> tuple[MasterKey, ...]:
    """Read the current keys from `env:NAME` or `file:PATH`.

    Returns at least one key. Raises `CredentialUnavailable` if the keys are missing or invalid.
    The first call for a wrapped key blocks until Vault answers.
    """
    if reference.startswith(_FILE_PREFIX):
        try:
            text = Path(reference.removeprefix(_FILE_PREFIX)).read_text(encoding="ascii")
        except OSError as error:
            raise _unusable_key_error(reference, error.strerror or "cannot be read") from None
        except ValueError:
            raise _unusable_key_error(reference, "is not ASCII text") from None
    else:
        text = os.environ.get(reference.partition(":")[2], "")
    keys = [
        _unwrap_key(line, reference, vault)
        if line.startswith(_TRANSIT_PREFIX)
        else _parse_key(line, reference)
        for line in text.split()
    ]
    if not keys:
        raise _unusable_key_error(reference, "is empty")
    return tuple(keys)


@functools.cache
def _unwrap_key(ciphertext: str, reference: str, vault: VaultSettings | None) -> MasterKey:
    if vault is None:
        raise CredentialUnavailable(
            f"the master key {reference} is wrapped by Vault Transit: use a node configuration "
            "that has the `vault` settings"
        )
    try:
        secret = client_for(vault).unwrap(ciphertext)
    except CredentialUnavailable as error:
        raise type(error)(f"cannot unwrap the master key {reference}: {error.message}") from None
    return _parse_key(base64.b64encode(secret).decode(), reference)


def _parse_key(text: str, reference: str) -> MasterKey:
    plain = text.replace("-", "+").replace("_", "/").rstrip("=")
    try:
        secret = base64.b64decode(plain + "=" * (-len(plain) % 4), validate=True)
    except binascii.Error:
        secret = b""
    if len(secret) != KEY_BYTES:
        raise _unusable_key_error(
            reference, f"contains an entry that is not {KEY_BYTES} bytes in base64"
        )
    return MasterKey(secret)


def _unusable_key_error(reference: str, problem: str) -> CredentialUnavailable:
    return CredentialUnavailable(
        f"the master key {reference} {problem}: give this node the same key as the other nodes"
    )
