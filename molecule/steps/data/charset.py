"""The `data.charset` step: convert between strings and bytes, or between charsets."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.formats.text_encoding import CHARSETS, decode_text, encode_text, transcode
from molecule.formats.xml.declarations import with_xml_encoding
from molecule.model.document import Document, Stored
from molecule.model.errors import InvalidConfig
from molecule.steps.data.content import FROM, emit_result, input_bytes, input_text
from molecule.steps.data.stored_content import chunks_of, gathered, loads_stored


@step(
    "data.charset",
    Spec(
        title="Convert a character set",
        icon="binary",
        search_terms=("utf-8", "encoding"),
        summary="Decode bytes to a string, encode a string to bytes, or convert between charsets.",
        fields={
            "read": Field.choice(
                "Charset of the input bytes; a byte order mark is removed. If omitted, "
                "the input must be a string.",
                CHARSETS,
                required=False,
            ).added_in("0.9.0", values=["cp932"]),
            "write": Field.choice(
                "Charset of the output bytes; only `utf-16` gets a byte order mark "
                "(little endian). If omitted, the output is a string.",
                CHARSETS,
                required=False,
            ).added_in("0.9.0", values=["cp932"]),
            "on_unmappable": Field.choice(
                "Action for characters that the output charset lacks: fail, or replace "
                "them with `?`.",
                ("fail", "replace"),
                default="fail",
            ),
            "from": FROM,
        },
        errors=(
            "`data`: a byte is invalid in the `read` charset, or the `write` charset lacks a "
            "character."
        ),
        by_row=True,
        example=Example(
            config="{type: data.charset, write: iso-8859-1}",
            given=("Gr\u00fc\u00dfe",),
            gives=((None, b"Gr\xfc\xdfe"),),
        ),
    ),
)
class DataCharset(CoreCapabilities, standard=True):
    """Converts charsets. The output is bytes if `write` is set, and otherwise a string."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    uses_parts = True

    def __init__(self, config: Config) -> None:
        self._read = config.optional_text("read")
        self._write = config.optional_text("write")
        self._replace = config.text("on_unmappable") == "replace"
        self._from = config.texts("from")
        if not self._read and not self._write:
            raise InvalidConfig("data.charset needs read, write or both")

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the converted string or bytes."""
        source = document.value
        if isinstance(source, Stored) and self._read and self._write and not self._from:
            chunks = transcode(
                chunks_of(source, context), self._read, self._write, replace=self._replace
            )
            return emit_result(document, gathered(chunks, source, context))
        return self._convert(document, context)

    @loads_stored
    def _convert(self, document: Document, context: StepContext) -> Emit:
        del context
        if self._read:
            text = decode_text(input_bytes(document, self._from), self._read)
        else:
            text = input_text(document, self._from)
        if not self._write:
            return emit_result(document, text)
        result = encode_text(
            with_xml_encoding(text, self._write), self._write, replace=self._replace
        )
        return emit_result(document, result)
