"""The `data.sign` step: sign a string or bytes to prove its origin and integrity."""

import hashlib
import hmac

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Spec
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.steps.data.content import FROM
from molecule.steps.data.crypto_keys import (
    AS,
    ERRORS,
    SIGNATURE_ENCODING,
    Keys,
    encode_binary,
    run_offloaded,
)
from molecule.steps.data.stored_content import load, size_of, written_content


@operation(
    "data.sign",
    Spec(
        title="Sign",
        category="data",
        search_terms=("hmac", "signature"),
        summary="Sign a string or bytes with the key of a connection.",
        fields={
            "as": AS,
            "encoding": SIGNATURE_ENCODING,
            "from": FROM,
        },
        effect=None,
        connection=True,
        errors=f"`data`: the input is not a string or bytes. {ERRORS}",
        across_failover=(
            "The content is signed again, with the same result unless the key has changed."
        ),
        example=Example(
            config="{type: data.sign, connection: partner, from: body, output: {into: signature}}",
            given=({"body": "abc"},),
            gives=(("sign 3 bytes", {"content": b"abc"}),),
        ),
    ),
)
class DataSign(CoreCapabilities, standard=True):
    """Outputs the signature as a string. Input strings are encoded as UTF-8."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    path_settings = ()
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._is_ed25519 = config.text("as") == "ed25519"
        self._encoding = config.text("encoding")
        self._from = config.texts("from")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the content to sign."""
        del context
        body = {"content": written_content(document, self._from)}
        return Request(f"sign {size_of(body['content'])} bytes", body)

    async def perform(self, client: Keys, request: Request, call: CallContext) -> Reply:
        """Return the encoded signature."""
        call.before_send()
        content: bytes = await load(request.body["content"], call)

        def sign() -> bytes:
            if self._is_ed25519:
                return client.signing_key().sign(content)
            return hmac.digest(client.secrets()[0], content, hashlib.sha256)

        signature = await run_offloaded(sign, len(content))
        return Reply((encode_binary(signature, self._encoding),), request.target)
