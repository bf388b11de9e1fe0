"""The `data.decrypt` step: reverse `data.encrypt`, rejecting corrupt or forged input."""

from typing import Any

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.formats.text_encoding import CHARSETS, decode_text
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.steps.data import crypto_keys
from molecule.steps.data.content import FROM, as_written
from molecule.steps.data.stored_content import input_content, load, size_of, unload


@operation(
    "data.decrypt",
    Spec(
        title="Decrypt",
        category="data",
        search_terms=("aes",),
        summary="Decrypt AES-256-GCM content with the key of a connection.",
        fields={
            "associated": crypto_keys.ASSOCIATED,
            "encoding": Field.choice(
                "Encoding of the encrypted input.", ("bytes", "base64"), default="bytes"
            ),
            "charset": Field.choice(
                "Charset for turning the result into a string. By default, the output is bytes.",
                CHARSETS,
                required=False,
            ).added_in("0.9.0", values=["cp932"]),
            "from": FROM,
        },
        effect=None,
        connection=True,
        errors=(
            "`data` (`not_decrypted`): the key or `associated` is wrong, or the content "
            f"was modified. `data`: the result is not valid in `charset`. {crypto_keys.ERRORS}"
        ),
        across_failover="The content is decrypted again.",
        example=Example(
            config="{type: data.decrypt, connection: vault, associated: customer, from: sealed}",
            given=({"customer": "C7", "sealed": b"\x01\x02"},),
            gives=(("decrypt 2 bytes", {"content": b"\x01\x02", "associated": "C7"}),),
        ),
    ),
)
class DataDecrypt(CoreCapabilities, standard=True):
    """Decrypts input that consists of a 12-byte nonce, the ciphertext and a 16-byte tag."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    path_settings = ()
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._associated = config.optional_expression("associated")
        self._is_text = config.text("encoding") == "base64"
        self._charset = config.optional_text("charset")
        self._from = config.texts("from")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the encrypted content and its associated data."""
        content = input_content(as_written(document) if self._is_text else document, self._from)
        associated = self._associated.text(document, context.names) if self._associated else ""
        return Request(
            f"decrypt {size_of(content)} bytes", {"content": content, "associated": associated}
        )

    async def perform(self, client: crypto_keys.Keys, request: Request, call: CallContext) -> Reply:
        """Return the decrypted content."""
        call.before_send()
        content, associated = (
            await load(request.body["content"], call),
            request.body["associated"].encode(),
        )
        if self._is_text:
            try:
                content = crypto_keys.decode_binary(content.decode("ascii", "replace"), "base64")
            except ValueError:
                raise _decryption_error("the input is not valid base64") from None
        plaintext: Any = await crypto_keys.run_offloaded(
            lambda: _decrypt(client, content, associated), len(content)
        )
        if self._charset:
            plaintext = decode_text(plaintext, self._charset)
        return Reply((await unload(plaintext, request.body["content"], call),), request.target)


def _decrypt(client: crypto_keys.Keys, content: bytes, associated: bytes) -> bytes:
    if len(content) < crypto_keys.NONCE_BYTES + crypto_keys.TAG_BYTES:
        raise _decryption_error("the input is too short")
    nonce, ciphertext = content[: crypto_keys.NONCE_BYTES], content[crypto_keys.NONCE_BYTES :]
    for key in crypto_keys.encryption_keys(client):
        try:
            return AESGCM(key).decrypt(nonce, ciphertext, associated)
        except InvalidTag:
            continue
    reason = "the key or `associated` is wrong, or the content was modified"
    raise _decryption_error(reason)


def _decryption_error(reason: str) -> StepError:
    return StepError(
        f"cannot decrypt: {reason}", error_class=ErrorClass.DATA, error_code="not_decrypted"
    )
