"""The `data` connector: a named key for signing and encryption.

The environment specifies where the secret is stored, and processes never see it.

Invariant: no error, result or message contains any part of a key.
"""

import base64
import binascii
from collections.abc import Callable, Sequence
from typing import Final

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key, load_pem_public_key

from molecule.component.config import Config
from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_PEM: Final = "-----BEGIN "
_PRIVATE: Final = "PRIVATE KEY-----"


@connector(
    "data",
    ConnectorSpec(
        title="Signing or encryption key",
        category="data",
        icon="key-round",
        summary="A key for `data.sign`, `data.verify`, `data.encrypt` and `data.decrypt`.",
        fields={
            "credential": Field.credential("The current key. Required."),
            "previous": Field.credential(
                "The previous key, which `data.verify` and `data.decrypt` also accept "
                "during key rotation."
            ),
            "encoding": Field.choice(
                "Encoding of the keys. Ed25519 keys are always PEM.",
                ("text", "hex", "base64"),
                default="text",
            ),
            "public_url": Field.text(
                "For a listener whose callers sign the URL: the URL at which they reach "
                "`/in/ENVIRONMENT` through a reverse proxy.",
                required=False,
            ),
        },
        addresses=("credential", "previous", "public_url"),
        network=Network(not_destinations=("public_url",)),
        maturity="local",
        example=Example(config='{credential: "env:PARTNER_KEY", encoding: base64}'),
    ),
)
class Data:
    """Provides the keys of a `data` connection to the signing and encryption steps.

    The current key comes first and is the only one used to sign or encrypt.
    """

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        newest = settings.optional_text("credential")
        if newest is None:
            raise InvalidConfig("credential is missing: set it to env:NAME or file:PATH")
        previous = settings.optional_text("previous")
        self._references = (newest,) if previous is None else (newest, previous)
        self._encoding = settings.text("encoding")
        self.public_url = (settings.optional_text("public_url") or "").rstrip("/")
        if self.public_url and not self.public_url.startswith(("https://", "http://")):
            raise InvalidConfig("public_url: must be https://host[:port][/prefix]")
        self._credential = credential
        self._texts: tuple[str, ...] = ()

    async def open(self) -> None:
        """Load the keys; raise `InvalidConfig` if one is missing or empty."""
        texts = tuple(self._credential(reference) for reference in self._references)
        for reference, text in zip(self._references, texts, strict=True):
            if not text.strip():
                raise InvalidConfig(f"the key {reference} is empty")
        self._texts = texts

    async def close(self) -> None:
        """Discard the keys."""
        self._texts = ()

    async def test(self) -> str:
        """Check that the keys can be decoded in their declared encoding."""
        for reference, text in self._pairs():
            if not text.startswith(_PEM):
                self._decode(reference, text)
            elif _load_pem(text) is None:
                raise _bad_key_error(f"the key {reference} is not a valid PEM key")
        return "the key can be read" if len(self._texts) == 1 else "both keys can be read"

    def secrets(self) -> Sequence[bytes]:
        """Return the keys as bytes; raise `StepError` if one is not correctly encoded."""
        return [self._decode(*pair) for pair in self._pairs()]

    def signing_key(self) -> Ed25519PrivateKey:
        """Return the current key; raise `StepError` unless it is a private Ed25519 PEM key."""
        reference, text = self._pairs()[0]
        key = _load_pem(text)
        if not isinstance(key, Ed25519PrivateKey):
            raise _bad_key_error(f"the key {reference} is not a private Ed25519 key in PEM format")
        return key

    def checking_keys(self) -> Sequence[Ed25519PublicKey]:
        """Return the public keys that verify signatures, one per configured key.

        Raises `StepError` unless all keys are Ed25519.
        """
        keys = []
        for reference, text in self._pairs():
            key = _load_pem(text)
            if isinstance(key, Ed25519PrivateKey):
                key = key.public_key()
            if not isinstance(key, Ed25519PublicKey):
                raise _bad_key_error(f"the key {reference} is not an Ed25519 key in PEM format")
            keys.append(key)
        return keys

    def _pairs(self) -> list[tuple[str, str]]:
        if not self._texts:
            raise _bad_key_error("the connection is not open")
        return list(zip(self._references, self._texts, strict=True))

    def _decode(self, reference: str, text: str) -> bytes:
        if text.startswith(_PEM):
            raise _bad_key_error(f"the key {reference} is in PEM format, which only Ed25519 uses")
        try:
            match self._encoding:
                case "hex":
                    return binascii.a2b_hex(text.strip())
                case "base64":
                    return base64.b64decode(text.strip(), validate=True)
                case _:
                    return text.encode()
        except ValueError:
            # The library's message may contain part of the key.
            raise _bad_key_error(f"the key {reference} is not valid {self._encoding}") from None


def _bad_key_error(message: str) -> StepError:
    return StepError(message, error_class=ErrorClass.PERMANENT, error_code="bad_key")


def _load_pem(text: str) -> object:
    """Load a private or public PEM key of any type; return None if it is invalid."""
    content = text.strip().encode()
    try:
        if _PRIVATE in text:
            return load_pem_private_key(content, password=None)
        return load_pem_public_key(content)
    except ValueError, TypeError, UnsupportedAlgorithm:
        return None
