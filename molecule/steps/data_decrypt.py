"""The `data.decrypt` step: reverse `data.encrypt`, rejecting corrupt or forged input."""

from typing import Any

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.steps.data_charsets import CHARSETS, decoded
from molecule.steps.data_content import FROM, bytes_of
from molecule.steps.data_keys import (
    ASSOCIATED,
    ERRORS,
    NONCE_BYTES,
    TAG_BYTES,
    Keys,
    read,
    sealing_keys,
    worked_out,
)


@operation(
    "data.decrypt",
    Spec(
        summary="Decrypt AES-256-GCM content with the key of a connection.",
        fields={
            "associated": ASSOCIATED,
            "written": Field.choice(
                "Encoding of the encrypted input.", ("bytes", "base64"), default="bytes"
            ),
            "charset": Field.choice(
                "Charset for turning the result into a string. By default, the output is bytes.",
                CHARSETS,
                required=False,
            ),
            "from": FROM,
        },
        effect=None,
        connection=True,
        errors=(
            "`data` (`not_decrypted`): the key or `associated` is wrong, or the content "
            f"was modified. `data`: the result is not valid in `charset`. {ERRORS}"
        ),
        across_failover="The content is decrypted again.",
        example=Example(
            config="{type: data.decrypt, connection: vault, associated: customer, from: sealed}",
            given=({"customer": "C7", "sealed": b"\x01\x02"},),
            gives=(("decrypt 2 bytes", {"content": b"\x01\x02", "associated": "C7"}),),
        ),
    ),
)
class DataDecrypt:
    """Decrypts input that consists of a 12-byte nonce, the ciphertext and a 16-byte tag."""

    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._associated = config.optional_expression("associated")
        self._is_text = config.text("written") == "base64"
        self._charset = config.optional_text("charset")
        self._from = config.texts("from")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the encrypted content and its associated data."""
        content = bytes_of(document, self._from)
        associated = self._associated.text(document, context.names) if self._associated else ""
        return Request(
            f"decrypt {len(content)} bytes", {"content": content, "associated": associated}
        )

    async def perform(self, client: Keys, request: Request, call: CallContext) -> Reply:
        """Return the decrypted content."""
        call.before_send()
        content, associated = request.body["content"], request.body["associated"].encode()
        if self._is_text:
            try:
                content = read(content.decode("ascii", "replace"), "base64")
            except ValueError:
                raise _refused("the input is not valid base64") from None
        found: Any = await worked_out(lambda: _opened(client, content, associated), len(content))
        if self._charset:
            found = decoded(found, self._charset)
        return Reply((found,), request.target)


def _opened(client: Keys, content: bytes, associated: bytes) -> bytes:
    if len(content) < NONCE_BYTES + TAG_BYTES:
        raise _refused("the input is too short")
    nonce, sealed = content[:NONCE_BYTES], content[NONCE_BYTES:]
    for key in sealing_keys(client):
        try:
            return AESGCM(key).decrypt(nonce, sealed, associated)
        except InvalidTag:
            continue
    told = "the key or `associated` is wrong, or the content was modified"
    raise _refused(told)


def _refused(why: str) -> StepError:
    return StepError(
        f"cannot decrypt: {why}", error_class=ErrorClass.DATA, error_code="not_decrypted"
    )
