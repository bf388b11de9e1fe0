"""Choose the bytes that a step reads from a binary field, or from a string of XML."""

from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import Request, StepContext
from molecule.component.spec import Field
from molecule.formats.xml.declarations import with_xml_encoding
from molecule.model.document import Document, Stored
from molecule.steps.data.content import input_value
from molecule.steps.data.stored_content import input_content

XML_DECLARATION: Final = Field.choice(
    "For an XML string that declares another encoding than UTF-8: `correct` covers the string as "
    "Molecule writes it, with the declaration corrected. `keep` covers it as it is, and `warn` "
    "does so with a warning.",
    ("warn", "correct", "keep"),
    default="warn",
)
_XML_WARNING: Final = (
    "warning: the result covers an XML declaration whose encoding is corrected when the string is "
    "written or sent, so it will not match that file; set `xml_declaration` to `correct` or `keep`"
)


class BinaryInput:
    """Reads a step's input according to its `from` and `xml_declaration`."""

    def __init__(self, config: Config, *, packs: bool = False) -> None:
        """Set `packs` if the input travels inside the result, for a recipient to unpack."""
        declaration = config.text("xml_declaration") if "xml_declaration" in config else "keep"
        self._declaration = "correct" if packs else declaration
        self._from = config.texts("from")

    def read(self, document: Document, context: StepContext) -> bytes | Stored:
        """Return the input of a step, and log any warning."""
        body = self.request_body(document)
        if "warning" in body and body["warning"] not in context.lines:
            context.log(body["warning"])
        content: bytes | Stored = body["content"]
        return content

    def request_body(self, document: Document) -> dict[str, Any]:
        """Return the input of an operation as `content`, with any warning for `detail_of`."""
        content = input_content(document, self._from)
        if self._declaration != "keep" and isinstance(content, bytes):
            value = input_value(document, self._from)
            if isinstance(value, str) and (corrected := with_xml_encoding(value)) is not value:
                if self._declaration == "warn":
                    return {"content": content, "warning": _XML_WARNING}
                content = corrected.encode()
        return {"content": content}


def detail_of(request: Request) -> str:
    """Return the timeline's text for a request whose body comes from `request_body`."""
    return "; ".join(filter(None, (request.target, request.body.get("warning"))))
