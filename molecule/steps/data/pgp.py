"""The `pgp.encrypt`, `pgp.decrypt`, `pgp.sign` and `pgp.verify` operations."""

from collections.abc import Mapping
from typing import Any, Final, Protocol

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.formats.text_encoding import CHARSETS, decode_text
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig
from molecule.steps.data.content import FROM
from molecule.steps.data.stored_content import load, size_of, unload, written_content

_ARMOR: Final = Field.boolean(
    "Output an ASCII-armored string. If false, the output is bytes.", default=True
)
_UNPACKING_FIELDS: Final = {
    "charset": Field.choice(
        "Charset for turning the content into a string. By default, the output is bytes.",
        CHARSETS,
        required=False,
    ).added_in("0.9.0", values=["cp932"]),
    "bytes_max": Field.integer(
        "Maximum size of the content in bytes, after decompression.",
        default=16 * 1024 * 1024,
        minimum=1,
        maximum=64 * 1024 * 1024,
    ),
    "from": FROM,
}
_KEY_ERRORS: Final = (
    "`permanent` (`bad_key`): a key is missing, malformed, expired or revoked, or `passphrase` is "
    "wrong. `transient.definite` (`crashed`): the child process was killed."
)
_INPUT_ERRORS: Final = f"`data`: the input is not a string or bytes. {_KEY_ERRORS}"
_UNPACKING_ERRORS: Final = (
    "`data` (`bad_signature`): the signature is missing, or does not match the content or "
    f"`public_key`. `limit`: the content exceeds `bytes_max`. {_KEY_ERRORS}"
)


class Pgp(Protocol):
    """The client of a `pgp` connection."""

    async def run(self, action: str, content: bytes, options: Mapping[str, Any]) -> bytes:
        """Return the result of an OpenPGP action. Raises `StepError` if it fails."""
        ...


class _PgpOperation(CoreCapabilities):
    """Sends the input and the step's options to the connection, and outputs the result."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config, action: str, *options: str) -> None:
        self._action = action
        self._from = config.texts("from")
        self._options = {name: config.anything(name) for name in options}
        self._charset = config.optional_text("charset") if "charset" in config else None
        if self._options.get("armor"):
            self._charset = "utf-8"

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the input."""
        del context
        body = {"content": written_content(document, self._from)}
        return Request(f"{self._action} {size_of(body['content'])} bytes", body)

    async def perform(self, client: Pgp, request: Request, call: CallContext) -> Reply:
        """Return the result as bytes, or as a string if it is armored or `charset` is set."""
        call.before_send()
        content = await load(request.body["content"], call)
        result: Any = await client.run(self._action, content, self._options)
        if self._charset:
            result = decode_text(result, self._charset)
        return Reply((await unload(result, request.body["content"], call),), request.target)


@operation(
    "pgp.encrypt",
    Spec(
        title="Encrypt with PGP",
        category="data",
        summary="Encrypt a string or bytes with OpenPGP, and optionally sign it.",
        fields={
            "sign": Field.boolean("Also sign the content with the connection's `private_key`."),
            "armor": _ARMOR,
            "from": FROM,
        },
        effect=None,
        connection=True,
        errors=_INPUT_ERRORS,
        across_failover="The content is encrypted again, with a new random session key.",
        example=Example(
            config="{type: pgp.encrypt, connection: bank, sign: true}",
            given=("abc",),
            gives=(("encrypt 3 bytes", {"content": b"abc"}),),
        ),
    ),
)
class PgpEncrypt(_PgpOperation, standard=True):
    """Encrypts to the connection's public keys and shared passphrase."""

    def __init__(self, config: Config) -> None:
        super().__init__(config, "encrypt", "sign", "armor")


@operation(
    "pgp.decrypt",
    Spec(
        title="Decrypt with PGP",
        category="data",
        summary="Decrypt an armored or binary OpenPGP message, and optionally verify its signer.",
        fields={
            "require_signature": Field.boolean(
                "Accept only messages signed by a key in the connection's `public_key`. If false, "
                "signatures are not checked."
            ),
            **_UNPACKING_FIELDS,
        },
        effect=None,
        connection=True,
        errors=(
            "`data` (`not_decrypted`): the message is corrupt or was encrypted to another key. "
            f"{_UNPACKING_ERRORS}"
        ),
        across_failover="The message is decrypted again.",
        example=Example(
            config="{type: pgp.decrypt, connection: bank, require_signature: true}",
            given=(b"\x85\x01",),
            gives=(("decrypt 2 bytes", {"content": b"\x85\x01"}),),
        ),
    ),
)
class PgpDecrypt(_PgpOperation, standard=True):
    """Outputs the content only after the whole message has passed its integrity check."""

    def __init__(self, config: Config) -> None:
        super().__init__(config, "decrypt", "require_signature", "bytes_max")


@operation(
    "pgp.sign",
    Spec(
        title="Sign with PGP",
        category="data",
        summary="Sign a string or bytes with OpenPGP.",
        fields={
            "as": Field.choice(
                "Form of the output: only the signature (`detached`), a message that contains the "
                "content (`inline`), or readable text followed by its signature (`cleartext`).",
                ("detached", "inline", "cleartext"),
                default="detached",
            ),
            "armor": _ARMOR,
            "from": FROM,
        },
        effect=None,
        connection=True,
        errors=_INPUT_ERRORS,
        across_failover="The content is signed again, with a new creation time.",
        example=Example(
            config="{type: pgp.sign, connection: bank, from: body, output: {into: signature}}",
            given=({"body": "abc"},),
            gives=(("sign 3 bytes", {"content": b"abc"}),),
        ),
    ),
)
class PgpSign(_PgpOperation, standard=True):
    """Signs with the connection's first private key."""

    def __init__(self, config: Config) -> None:
        super().__init__(config, "sign", "as", "armor")
        if config.text("as") == "cleartext" and not config.boolean("armor"):
            raise InvalidConfig("armor: a cleartext signature is always armored")


@operation(
    "pgp.verify",
    Spec(
        title="Verify a PGP signature",
        category="data",
        summary="Verify a detached OpenPGP signature, or verify and unpack a signed message.",
        fields={
            "signature_from": Field.texts(
                "Document field that holds a detached signature, or a list of names for a nested "
                "field. Without it, the input must be an inline or cleartext signed message.",
                required=False,
            ),
            **_UNPACKING_FIELDS,
        },
        effect=None,
        connection=True,
        errors=_UNPACKING_ERRORS,
        across_failover="The signature is verified again.",
        example=Example(
            config="{type: pgp.verify, connection: bank, from: body, signature_from: signature}",
            given=({"body": "abc", "signature": b"\x88"},),
            gives=(("verify 3 bytes", {"content": b"abc", "signature": b"\x88"}),),
        ),
    ),
)
class PgpVerify(_PgpOperation, standard=True):
    """Outputs the content of a signed message. A detached signature keeps the document."""

    def __init__(self, config: Config) -> None:
        super().__init__(config, "verify", "bytes_max")
        self._signature_from = config.texts("signature_from")
        self.default_output = "keep" if self._signature_from else "replace"

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request with the input and its detached signature, if any."""
        request = super().prepare(document, context)
        if not self._signature_from:
            return request
        signature = document.value
        for name in self._signature_from:
            signature = signature.get(name) if isinstance(signature, dict) else None
        if not isinstance(signature, bytes):
            # A missing signature is invalid, so that a catch for `bad_signature` handles it too.
            signature = signature.encode(errors="replace") if isinstance(signature, str) else b""
        return Request(request.target, {**request.body, "signature": signature})

    async def perform(self, client: Pgp, request: Request, call: CallContext) -> Reply:
        """Return the signed content, or an empty reply for a valid detached signature."""
        if not self._signature_from:
            return await super().perform(client, request, call)
        call.before_send()
        options = {**self._options, "signature": request.body["signature"].hex()}
        await client.run("verify", request.body["content"], options)
        return Reply((), request.target)
