"""Parse `Content-Type` headers, and find the charset that a body declares."""

import functools
import re
from dataclasses import dataclass
from typing import Final

from molecule.formats.text_input import marked_charset

_CHARSET: Final = re.compile(r"charset\s*=\s*[\"']?([a-z0-9._:-]+)")
_XML_ENCODING: Final = re.compile(rb"<\?xml\s[^>]{0,100}?encoding\s*=\s*[\"']([A-Za-z0-9._:-]+)")


@dataclass(frozen=True, slots=True)
class ContentType:
    """A lower-case media type and its `charset` parameter. Either may be empty."""

    media_type: str
    charset: str

    @staticmethod
    @functools.lru_cache(maxsize=16)
    def parse(header: str) -> ContentType:
        """Parse the value of a `Content-Type` header."""
        media_type, _, parameters = header.lower().partition(";")
        charset = _CHARSET.search(parameters)
        return ContentType(media_type.strip(), charset[1] if charset else "")

    @property
    def is_json(self) -> bool:
        """Whether the body is one JSON value."""
        return self.media_type == "application/json" or self.media_type.endswith("+json")

    @property
    def is_xml(self) -> bool:
        """Whether the body is an XML document."""
        return self.media_type.endswith(("/xml", "+xml"))

    def charset_of(self, content: bytes) -> str:
        """Return a body's charset, in the order of precedence that RFC 7303 gives for XML."""
        marked = marked_charset(content)
        if marked == "utf-8":
            return "utf-8-sig"  # This codec removes the mark.
        return marked or self.charset or xml_charset(content) or "utf-8"


def xml_charset(content: bytes) -> str:
    """Return the encoding that a leading XML declaration names, or ""."""
    declaration = _XML_ENCODING.match(content)
    return declaration[1].decode().lower() if declaration else ""
