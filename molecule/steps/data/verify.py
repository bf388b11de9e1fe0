"""The `data.verify` step: pass on only documents that have a valid signature."""

import hashlib
import hmac

from cryptography.exceptions import InvalidSignature

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.steps.data.content import FROM
from molecule.steps.data.crypto_keys import (
    AS,
    ERRORS,
    SIGNATURE_ENCODING,
    Keys,
    decode_binary,
    run_offloaded,
)
from molecule.steps.data.stored_content import load, size_of, written_content


@operation(
    "data.verify",
    Spec(
        title="Verify a signature",
        category="data",
        search_terms=("hmac",),
        summary="Verify the signature of a string or bytes with the key of a connection.",
        fields={
            "signature": Field.expression(
                "Expression for the signature to verify. A missing signature counts as invalid."
            ),
            "as": AS,
            "encoding": SIGNATURE_ENCODING,
            "from": FROM,
        },
        effect=None,
        connection=True,
        errors=(
            "`data` (`bad_signature`): the signature does not match the key or the content. "
            f"{ERRORS}"
        ),
        across_failover="The signature is verified again.",
        example=Example(
            config="{type: data.verify, connection: partner, from: body, signature: signed}",
            given=({"body": "abc", "signed": "0f1e"},),
            gives=(("verify 3 bytes", {"content": b"abc", "signature": "0f1e"}),),
        ),
    ),
)
class DataVerify(CoreCapabilities, standard=True):
    """Verifies a signature and leaves the document unchanged. A malformed signature is invalid."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    path_settings = ()
    effect = Effect.PURE
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._signature = config.expression("signature")
        self._is_ed25519 = config.text("as") == "ed25519"
        self._encoding = config.text("encoding")
        self._from = config.texts("from")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the signed content and its signature."""
        body = {"content": written_content(document, self._from)}
        value = self._signature.value(document, context.names)
        # Treat a missing signature as invalid, so that a catch for `bad_signature` handles it too.
        signature = value if isinstance(value, str) else ""
        return Request(f"verify {size_of(body['content'])} bytes", {**body, "signature": signature})

    async def perform(self, client: Keys, request: Request, call: CallContext) -> Reply:
        """Return an empty reply if the signature is valid; otherwise raise `StepError`."""
        call.before_send()
        content: bytes = await load(request.body["content"], call)
        try:
            signature = decode_binary(request.body["signature"], self._encoding)
        except ValueError:
            raise _signature_error(f"it is not valid {self._encoding}") from None
        check = _verify_ed25519 if self._is_ed25519 else _verify_hmac
        if not await run_offloaded(lambda: check(client, content, signature), len(content)):
            raise _signature_error("it does not match the key or the content")
        return Reply((), request.target)


def _verify_hmac(client: Keys, content: bytes, signature: bytes) -> bool:
    digests = [hmac.digest(key, content, hashlib.sha256) for key in client.secrets()]
    return any(hmac.compare_digest(digest, signature) for digest in digests)


def _verify_ed25519(client: Keys, content: bytes, signature: bytes) -> bool:
    for key in client.checking_keys():
        try:
            key.verify(signature, content)
        except InvalidSignature:
            continue
        return True
    return False


def _signature_error(reason: str) -> StepError:
    return StepError(
        f"invalid signature: {reason}", error_class=ErrorClass.DATA, error_code="bad_signature"
    )
