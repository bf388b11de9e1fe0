"""The `data.decode` step: reverse the encodings of `data.encode`."""

import binascii
import html
import re
import sys
from collections.abc import Callable
from typing import Final
from urllib.parse import unquote_to_bytes

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.expression.markup import INVALID_XML_CHARACTER
from molecule.formats.text_encoding import CHARSETS, decode_text
from molecule.model import error_text
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig
from molecule.steps.data.content import FROM, as_written, emit_result, input_bytes, input_text
from molecule.steps.data.encode import ENCODINGS
from molecule.steps.data.stored_content import loads_stored

_URL: Final = bytes.maketrans(b"-_", b"+/")
_SPACE: Final = re.compile(rb"[ \t\r\n]+")
_INCOMPLETE_ESCAPE: Final = re.compile(rb"%(?![0-9A-Fa-f]{2})")
_REFERENCE: Final = re.compile(
    r"&(?:(?P<name>\w+)|#(?P<number>[0-9]{1,7})|#x(?P<hex>[0-9A-Fa-f]{1,6}));|&", re.ASCII
)
_XML_NAMES: Final = {"lt": "<", "gt": ">", "amp": "&", "apos": "'", "quot": '"'}


def _base64(content: bytes) -> bytes:
    return binascii.a2b_base64(_SPACE.sub(b"", content), strict_mode=True)


def _base64url(content: bytes) -> bytes:
    if b"+" in content or b"/" in content:
        raise binascii.Error("+ and / are valid in base64, but not in base64url")
    bare = _SPACE.sub(b"", content).rstrip(b"=").translate(_URL)
    return binascii.a2b_base64(bare + b"=" * (-len(bare) % 4), strict_mode=True)


def _hex(content: bytes) -> bytes:
    return binascii.a2b_hex(_SPACE.sub(b"", content))


def _xml(text: str) -> str:
    return _REFERENCE.sub(_resolve_reference, text)


def _resolve_reference(reference: re.Match[str]) -> str:
    number = int(reference["number"] or 0) or int(reference["hex"] or "0", 16)
    character = (
        chr(number) if 0 < number <= sys.maxunicode else _XML_NAMES.get(reference["name"] or "")
    )
    if character is None or INVALID_XML_CHARACTER.search(character):
        raise ValueError(f"{reference[0]} is not a valid XML character reference")
    return character


def _url(content: bytes) -> bytes:
    if _INCOMPLETE_ESCAPE.search(content):
        raise ValueError("a % is not followed by two hex digits")
    return unquote_to_bytes(content)


_TO_BYTES: Final[dict[str, Callable[[bytes], bytes]]] = {
    "base64": _base64,
    "base64url": _base64url,
    "hex": _hex,
    "url": _url,
}
_TO_TEXT: Final[dict[str, Callable[[str], str]]] = {"html": html.unescape, "xml": _xml}


@step(
    "data.decode",
    Spec(
        title="Decode",
        icon="binary",
        search_terms=("base64",),
        summary="Decode base64, hex, URL encoding, or HTML or XML escapes.",
        fields={
            "as": Field.choice(
                "Encoding of the input. Base64 and hex ignore whitespace, `url` leaves "
                "`+` unchanged, `html` is lenient and `xml` is strict.",
                ENCODINGS,
            ),
            "from": FROM,
            "charset": Field.choice(
                "Charset for turning the decoded bytes into a string. Default: UTF-8 for "
                "`url`; base64 and hex output bytes.",
                CHARSETS,
                required=False,
            ).added_in("0.9.0", values=["cp932"]),
        },
        errors="`data`: the input is not valid in the `as` encoding or in `charset`.",
        slow=True,
        by_row=True,
        example=Example(
            config="{type: data.decode, as: base64, charset: utf-8}",
            given=("R3LDvMOfZQ==",),
            gives=((None, "Gr\u00fc\u00dfe"),),
        ),
    ),
)
class DataDecode(CoreCapabilities, standard=True):
    """Decodes content. Malformed input is rejected instead of being decoded in part."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    uses_parts = True

    def __init__(self, config: Config) -> None:
        self._as = config.text("as")
        self._from = config.texts("from")
        self._charset = config.optional_text("charset") or ("utf-8" if self._as == "url" else None)
        if self._as in _TO_TEXT and self._charset:
            raise InvalidConfig(
                f"as: {self._as} converts strings to strings, so charset does not apply; remove it"
            )

    @loads_stored
    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the decoded string or bytes."""
        del context
        try:
            if self._as in _TO_TEXT:
                return emit_result(document, _TO_TEXT[self._as](input_text(document, self._from)))
            content = _TO_BYTES[self._as](input_bytes(as_written(document), self._from))
        except ValueError as error:
            raise data_error(
                f"as: not valid {self._as}: {error_text.describe(error)}", field="as"
            ) from None
        return emit_result(
            document, decode_text(content, self._charset) if self._charset else content
        )
