"""The `data.encode` step: encode content for contexts that allow only some characters."""

import base64
import html
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import Final
from urllib.parse import quote

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.expression.markup import INVALID_XML_CHARACTER
from molecule.model.document import Document, Stored
from molecule.model.errors import InvalidConfig
from molecule.model.types.field_types import ESCAPED_TEXT, own_types
from molecule.steps.data.content import FROM, emit_result, input_text
from molecule.steps.data.stored_content import chunks_of, gathered, written_content

_BYTE_ENCODERS: Final[dict[str, Callable[[bytes], str]]] = {
    "base64": lambda content: base64.b64encode(content).decode(),
    "base64url": lambda content: base64.urlsafe_b64encode(content).decode().rstrip("="),
    "hex": bytes.hex,
    "url": lambda content: quote(content, safe=""),
}
ENCODINGS: Final = (*_BYTE_ENCODERS, "html", "xml")


@step(
    "data.encode",
    Spec(
        title="Encode",
        icon="binary",
        search_terms=("base64",),
        summary=(
            "Encode a string or bytes as base64, hex or URL encoding, or escape it for HTML or XML."
        ),
        fields={
            "as": Field.choice(
                "Encoding of the output. `base64url` has no padding, `url` escapes all "
                "but letters, digits and `-._~`, and `html` and `xml` escape `&`, `<`, "
                "`>` and quotes.",
                ENCODINGS,
            ),
            "line_length": Field.integer(
                "Characters per line of `base64`, such as 76; 0 means one line.",
                default=0,
                maximum=1_000,
            ),
            "from": FROM,
        },
        errors=(
            "`data`: the input is not a string or bytes, is not a string for `html` or "
            "`xml`, or contains a character that XML forbids."
        ),
        slow=True,
        by_row=True,
        example=Example(
            config="{type: data.encode, as: base64, from: photo, output: {into: photo}}",
            given=({"photo": "abc"},),
            gives=((None, "YWJj"),),
        ),
    ),
)
class DataEncode(CoreCapabilities, standard=True):
    """Encodes content as a string. Input strings are converted to bytes as UTF-8."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    uses_parts = True

    def __init__(self, config: Config) -> None:
        self._as = config.text("as")
        self._from = config.texts("from")
        self._line_length = config.integer("line_length")
        if self._line_length and (self._as != "base64" or self._line_length % 4):
            raise InvalidConfig("line_length: requires `as: base64`, and must be a multiple of 4")

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the encoded string."""
        if self._as in _BYTE_ENCODERS:
            content = written_content(document, self._from)
            if not isinstance(content, Stored):
                encoded = self._encode(content)
                result_document = emit_result(document, encoded).document
                if self._as == "url":  # The type keeps a template from encoding the text again.
                    types = own_types(encoded, ESCAPED_TEXT)
                    result_document = replace(result_document, types=types)
                return Emit(None, result_document)
            result = gathered(self._encode_all(chunks_of(content, context)), content, context)
            return emit_result(document, result if isinstance(result, Stored) else result.decode())
        text = input_text(document, self._from)
        if self._as == "xml" and (invalid := INVALID_XML_CHARACTER.search(text)):
            raise data_error(f"as: XML does not allow the character {invalid[0]!r}", field="as")
        # The type keeps a template from escaping the text again.
        escaped = html.escape(text)
        types = own_types(escaped, ESCAPED_TEXT)
        return Emit(None, replace(document, value=escaped, media_type="text/plain", types=types))

    def _encode(self, content: bytes) -> str:
        text = _BYTE_ENCODERS[self._as](content)
        if length := self._line_length:
            return "\n".join(text[at : at + length] for at in range(0, len(text), length))
        return text

    def _encode_all(self, chunks: Iterable[bytes]) -> Iterator[bytes]:
        """Encode whole lines, or whole groups of base64, and carry the rest over."""
        unit, rest = (self._line_length // 4 or 1) * 3, b""
        for chunk in chunks:
            rest += chunk
            if (cut := (len(rest) - 1) // unit * unit) > 0:
                yield self._encode(rest[:cut]).encode() + (b"\n" if self._line_length else b"")
                rest = rest[cut:]
        yield self._encode(rest).encode()
