"""The `data.verify` step: pass on only documents that have a valid signature."""

import hashlib
import hmac

from cryptography.exceptions import InvalidSignature

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import StepError
from molecule.steps.data_content import FROM, bytes_of
from molecule.steps.data_keys import AS, ERRORS, WRITTEN, Keys, read, worked_out


@operation(
    "data.verify",
    Spec(
        summary="Verify the signature of a string or bytes with the key of a connection.",
        fields={
            "signature": Field.expression(
                "Expression for the signature. A missing signature counts as invalid."
            ),
            "as": AS,
            "written": WRITTEN,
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
class DataVerify:
    """Verifies a signature and leaves the document unchanged. A malformed signature is invalid."""

    effect = Effect.PURE
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._signature = config.expression("signature")
        self._by_pair = config.text("as") == "ed25519"
        self._written = config.text("written")
        self._from = config.texts("from")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the signed content and its signature."""
        content = bytes_of(document, self._from)
        found = self._signature.value(document, context.names)
        # Treat a missing signature as invalid, so that a catch for `bad_signature` handles it too.
        signature = found if isinstance(found, str) else ""
        return Request(f"verify {len(content)} bytes", {"content": content, "signature": signature})

    async def perform(self, client: Keys, request: Request, call: CallContext) -> Reply:
        """Return an empty reply if the signature is valid; otherwise raise `StepError`."""
        call.before_send()
        content: bytes = request.body["content"]
        try:
            signature = read(request.body["signature"], self._written)
        except ValueError:
            raise _wrong(f"it is not valid {self._written}") from None
        check = _has_signed if self._by_pair else _has_hashed
        if not await worked_out(lambda: check(client, content, signature), len(content)):
            raise _wrong("it does not match the key or the content")
        return Reply((), request.target)


def _has_hashed(client: Keys, content: bytes, signature: bytes) -> bool:
    found = [hmac.digest(key, content, hashlib.sha256) for key in client.secrets()]
    return any(hmac.compare_digest(one, signature) for one in found)


def _has_signed(client: Keys, content: bytes, signature: bytes) -> bool:
    for key in client.checking_keys():
        try:
            key.verify(signature, content)
        except InvalidSignature:
            continue
        return True
    return False


def _wrong(why: str) -> StepError:
    return StepError(
        f"invalid signature: {why}", error_class=ErrorClass.DATA, error_code="bad_signature"
    )
