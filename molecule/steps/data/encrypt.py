"""The `data.encrypt` step: authenticated encryption of a string or bytes."""

import hashlib
import hmac
from typing import Any, Final

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.naming.ids import EffectKey
from molecule.steps.data.content import FROM
from molecule.steps.data.crypto_keys import (
    ASSOCIATED,
    ERRORS,
    NONCE_BYTES,
    Keys,
    encode_binary,
    encryption_keys,
    run_offloaded,
)
from molecule.steps.data.stored_content import load, size_of, unload, written_content

_NONCE_LABEL: Final = b"molecule: nonces of data.encrypt"


@operation(
    "data.encrypt",
    Spec(
        title="Encrypt",
        category="data",
        search_terms=("aes",),
        summary=("Encrypt a string or bytes with AES-256-GCM, using the key of a connection."),
        fields={
            "associated": ASSOCIATED,
            "encoding": Field.choice(
                "Encoding of the encrypted output. Use `base64` to embed the output in JSON.",
                ("bytes", "base64"),
                default="bytes",
            ),
            "from": FROM,
        },
        effect=None,
        connection=True,
        errors=f"`data`: the input is not a string or bytes. {ERRORS}",
        across_failover=(
            "The content is encrypted again, to the same bytes unless the key has changed."
        ),
        example=Example(
            config="""
                type: data.encrypt
                connection: vault
                from: iban
                associated: customer
                encoding: base64
                output: {into: iban}
            """,
            given=({"customer": "C7", "iban": "DE02"},),
            gives=(("encrypt 4 bytes", {"content": b"DE02", "associated": "C7"}),),
        ),
    ),
)
class DataEncrypt(CoreCapabilities, standard=True):
    """Encrypts content to a 12-byte nonce, the ciphertext and a 16-byte authentication tag."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    path_settings = ()
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._associated = config.optional_expression("associated")
        self._as_text = config.text("encoding") == "base64"
        self._from = config.texts("from")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the plaintext and its associated data."""
        body = {"content": written_content(document, self._from)}
        associated = self._associated.text(document, context.names) if self._associated else ""
        return Request(
            f"encrypt {size_of(body['content'])} bytes", {**body, "associated": associated}
        )

    async def perform(self, client: Keys, request: Request, call: CallContext) -> Reply:
        """Return the encrypted content."""
        call.before_send()
        content, associated = (
            await load(request.body["content"], call),
            request.body["associated"].encode(),
        )

        def encrypt() -> bytes:
            key = encryption_keys(client)[0]
            nonce = _derive_nonce(key, call.effect_key, content=content, associated=associated)
            return nonce + AESGCM(key).encrypt(nonce, content, associated)

        ciphertext: Any = await run_offloaded(encrypt, len(content))
        result = encode_binary(ciphertext, "base64") if self._as_text else ciphertext
        return Reply((await unload(result, request.body["content"], call),), request.target)


def _derive_nonce(key: bytes, effect: EffectKey, *, content: bytes, associated: bytes) -> bytes:
    """Derive a nonce from the key, the effect key, the content and the associated data.

    Different contents must never share a nonce, because that would expose them. The nonce is
    derived instead of random so that a retry after a crash produces the same bytes, and later
    requests that include them do not change.
    """
    mac = hmac.new(hmac.digest(key, _NONCE_LABEL, hashlib.sha256), digestmod=hashlib.sha256)
    for part in (effect.encode(), associated, content):
        mac.update(len(part).to_bytes(8, "big"))
        mac.update(part)
    return mac.digest()[:NONCE_BYTES]
