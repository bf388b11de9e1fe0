"""Encrypt and decrypt credentials with this node's master keys.

The keys are reloaded on every use, which is rare, so replacing the key file needs no restart.
"""

from collections.abc import Callable, Sequence

from molecule.model.errors import CredentialUnavailable
from molecule.vault import envelope, master_keys
from molecule.vault.envelope import DecryptionFailed, Label
from molecule.vault.master_keys import MasterKey
from molecule.wire.v1 import commands_pb2 as c


class Vault:
    """Encrypts and decrypts credentials. `reference` is the node's `master_key` setting.

    Every method raises `CredentialUnavailable` if the node lacks the required key.
    """

    def __init__(self, reference: str | None, *, node: str) -> None:
        self._reference = reference
        self._node = node

    @property
    def encryption_key_id(self) -> str:
        """The id of the master key that is used for encryption."""
        return self._keys()[0].id

    def seal(self, value: str, *, environment: str, name: str, version: int) -> c.SealedValue:
        """Encrypt a credential's value under the current master key."""
        return envelope.encrypt(value, Label(environment, name, version), self._keys()[0])

    def unseal(self, encrypted: c.SealedValue, *, environment: str, name: str, version: int) -> str:
        """Decrypt a credential's value."""
        master_key = self._find_key(encrypted.master_key, self._keys(), name)
        try:
            return envelope.decrypt(encrypted, Label(environment, name, version), master_key)
        except DecryptionFailed:
            raise _decryption_error(name, environment) from None

    def token_cipher(
        self, encrypted: c.SealedValue, *, environment: str, name: str, version: int
    ) -> tuple[Callable[[bytes], bytes], Callable[[bytes], bytes]]:
        """Return the functions that encrypt and decrypt the OAuth2 tokens of a credential.

        They use the credential's data key, so the tokens need no rewrapping of their own.
        """
        master_key = self._find_key(encrypted.master_key, self._keys(), name)
        label = Label(environment, name, version)
        bound_to = label.associated_data("tokens")
        try:
            data_key = envelope.unwrap(encrypted, label, master_key)
        except DecryptionFailed:
            raise _decryption_error(name, environment) from None

        def decrypt(tokens: bytes) -> bytes:
            try:
                return envelope.decrypt_bytes(data_key, tokens, bound_to)
            except DecryptionFailed:
                raise _decryption_error(name, environment) from None

        return lambda tokens: envelope.encrypt_bytes(data_key, tokens, bound_to), decrypt

    def rewrap(
        self, encrypted: c.SealedValue, *, environment: str, name: str, version: int
    ) -> c.SealedValue:
        """Re-encrypt the data key with the current master key, without decrypting the value."""
        keys = self._keys()
        old = self._find_key(encrypted.master_key, keys, name)
        label = Label(environment, name, version)
        try:
            data_key = envelope.rewrap(encrypted.data_key, label, old=old, new=keys[0])
        except DecryptionFailed:
            raise _decryption_error(name, environment) from None
        return c.SealedValue(master_key=keys[0].id, data_key=data_key, value=encrypted.value)

    def _keys(self) -> Sequence[MasterKey]:
        if self._reference is None:
            raise CredentialUnavailable(
                f"node {self._node} has no master key: set master_key in its "
                "configuration to the same key as on the other nodes"
            )
        return master_keys.read(self._reference)

    def _find_key(self, key_id: str, keys: Sequence[MasterKey], name: str) -> MasterKey:
        for key in keys:
            if key.id == key_id:
                return key
        available = ", ".join(key.id for key in keys)
        raise CredentialUnavailable(
            f"{name} is encrypted with master key {key_id}, but node {self._node} has "
            f"only {available}: give it the same key as the other nodes"
        )


def _decryption_error(name: str, environment: str) -> CredentialUnavailable:
    return CredentialUnavailable(
        f"{name} cannot be decrypted: the stored value is corrupt or was not encrypted "
        f"for this version of the credential in {environment}; set the credential again"
    )
