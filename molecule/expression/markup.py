"""Recognize HTML and XML in an author's literal text, and escape a value for its place in it.

In that text, a null character stands for each value.
"""

import html
import re
from functools import lru_cache
from typing import Final, Literal

INVALID_XML_CHARACTER: Final = re.compile("[\0-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")
"""Matches characters that XML 1.0 forbids even when they are escaped."""
_TAG: Final = r"""<[A-Za-z_\0](?:"[^"]*"|'[^']*'|[^"'>])*+"""
_OPEN_MARKUP: Final = re.compile(
    r"(?P<cdata><!\[CDATA\[(?:(?!\]\]>).)*+\Z)|<!\[CDATA\[.*?\]\]>"
    r"|(?P<comment><!--(?:(?!-->).)*+\Z)|<!--.*?-->"
    rf"""|{_TAG}(?:>|(?P<attribute>["'].*)|(?P<tag>\Z))""",
    re.DOTALL,
)
_OPEN_CODE: Final = re.compile(
    r"<(script|style)\b[^>]*>(?:(?!</\1).)*\Z", re.DOTALL | re.IGNORECASE
)
ENTITY: Final = re.compile(r"(&(?:#[0-9]+|#[xX][0-9a-fA-F]+|[A-Za-z]\w+);)")
WHOLE_TAG: Final = re.compile(
    r"</?[A-Za-z_][\w:.-]*+(?:\s[^<>]*+)?/?>|<!--|<!\[CDATA\[|<!DOCTYPE|<\?xml", re.IGNORECASE
)
HTML_DOCUMENT: Final = re.compile(r"\s*<(!doctype\s+)?html\b", re.IGNORECASE)
_HTML_TAG: Final = re.compile(
    r"<((p|div|span|br|hr|td|li|h[1-6])(\s*/?>|\s+[\w-]+=)|(a|img)\s[^<>]*\b(href|src)=)",
    re.IGNORECASE,
)
_END_TAG: Final = re.compile(r"</[A-Za-z_\0][\w:.\0-]*\s*>|<[A-Za-z_][\w:.-]*\s+[\w:.-]+=[^<>]*/>")


def language_of(text: str) -> Literal["html", "xml", ""]:
    """Return the language in which literal text is written, or "" if it is no markup."""
    start = text.lstrip("\ufeff \t\r\n")
    if "<" not in start:
        return ""
    is_xml = start.startswith("<?xml") or "<![CDATA[" in start
    if HTML_DOCUMENT.match(start) or (not is_xml and _HTML_TAG.search(start)):
        return "html"
    return "xml" if is_xml or _END_TAG.search(start) else ""


def encode(value: str, before: str, *, is_html: bool) -> str:
    """Escape a value that follows this literal text. Raises `ValueError` if it cannot be."""
    if not is_html and (invalid := INVALID_XML_CHARACTER.search(value)):
        raise ValueError(f"has the character {invalid[0]!r}, which XML does not allow")
    match context(before, is_html=is_html):
        case "cdata":
            return value.replace("]]>", "]]]]><![CDATA[>")
        case "tag" if is_html and re.search(r"""=\s*[^\s"']*\Z""", before):
            return _with_references(value, r"^\w./:#%?-")  # An attribute without quotes.
        case "code" | "tag" if not re.fullmatch(r"[\w.,:#%+-]*", value):
            raise ValueError(
                "is inside a tag, a script or a style, where its text cannot be escaped; put "
                "it in an element or a quoted attribute, or in $raw(...) if it is markup"
            )
        case "comment":
            return re.sub(r"-(?=-|\Z)", "- ", value)  # A comment has no escapes.
        case "attribute":
            return _with_references(html.escape(value), "\t\r\n")
    if is_html:
        return html.escape(value)
    text = value.replace("&", "&amp;").replace("<", "&lt;").replace("]]>", "]]&gt;")
    return _with_references(text, "\r")


@lru_cache(maxsize=1024)
def context(before: str, *, is_html: bool) -> str:
    """Return the construct that is still open at the end of some markup, or "" for text."""
    if is_html and _OPEN_CODE.search(before):
        return "code"
    if before.endswith(("<", "</")):
        return "tag"
    context = next((one.lastgroup for one in _OPEN_MARKUP.finditer(before) if one.lastgroup), "")
    return "" if is_html and context in ("cdata", "comment") else context


def _with_references(text: str, characters: str) -> str:
    """Write the members of a character class as character references."""
    return re.sub(f"[{characters}]", lambda match: f"&#{ord(match[0])};", text)
