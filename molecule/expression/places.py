"""Encode the values of a template for the place where they are written, so that text stays text.

A step declares the place of a field with `within`. The author's literal text is never changed, and
neither is a value in `${$raw(...)}`. A value that may be markup fails, because escaping it could be
wrong and inserting it could be unsafe.
"""

import html
import re
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any, Final, override
from urllib.parse import quote, unquote

import orjson

from molecule.expression.engine import sources_of
from molecule.expression.expression import Expression, data_error
from molecule.expression.names import Names
from molecule.expression.source_tree import Form
from molecule.expression.template import Escape, RawExpression, StringTemplate, Template
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.types.field_types import ESCAPED_TEXT

INVALID_XML_CHARACTER: Final = re.compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""Matches characters that XML 1.0 forbids even when they are escaped."""
_SLOT: Final = "\0"
"""Stands for a placeholder in the literal text around another one."""
_QUOTED: Final = re.compile(r'"(?:\\.|[^"\\])*"', re.DOTALL)
_NO_NAME: Final = re.compile(r"\s*([.:;].*)?")
"""Matches a segment that is empty, or has only a suffix such as `.json` or `:cancel`."""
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
_ENTITY: Final = re.compile(r"(&(?:#[0-9]+|#[xX][0-9a-fA-F]+|[A-Za-z]\w+);)")
_BACKSLASH: Final = re.compile(r'(\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4}))')
_HAND_ESCAPES: Final = {
    _ENTITY: re.compile(r"""["']&(amp|lt);["']"""),
    _BACKSLASH: re.compile(r'\\\\"'),
}
"""For each kind of escape, the literal that shows that an expression writes such escapes."""
_WHOLE_TAG: Final = re.compile(
    r"</?[A-Za-z_][\w:.-]*+(?:\s[^<>]*+)?/?>|<!--|<!\[CDATA\[|<!DOCTYPE|<\?xml", re.IGNORECASE
)
_TAGS_OF_ONE_ELEMENT: Final = 2
_DECLARATION: Final = re.compile(r"\A\ufeff?\s*<\?xml\s[^>]*\?>")
_JSON_START: Final = re.compile(r'\s*(\[\s*)*\{[\s\0,]*"')


class Place:
    """The syntax around a template's values."""

    covers_whole_value = False
    """Whether a template that is only one placeholder is encoded too."""

    def encode(self, value: str, before: str, after: str) -> str:  # noqa: ARG002
        """Encode a value between these literal texts. Raises `ValueError` if it cannot be."""
        return value

    def escapes(self, before: str) -> re.Pattern[str] | None:  # noqa: ARG002
        """Return the pattern of the escapes that are valid after this literal text, if any."""
        return None

    def check_blank(self, before: str, after: str) -> None:
        """Raise `ValueError` if a blank value is not allowed between these rendered texts."""


@dataclass(frozen=True)
class _Path(Place):
    is_url: bool
    encodes: bool = False
    covers_whole_value = True

    @override
    def encode(self, value: str, before: str, after: str) -> str:
        return quote(value, safe="") if self.encodes else value

    @override
    def check_blank(self, before: str, after: str) -> None:
        if self.is_url and (not before or "?" in before):
            return  # The base URL itself, or a part of the query.
        separator = r"[/?]" if self.is_url else r"[/\\]"
        start, end = re.split(separator, before)[-1], re.split(separator, after)[0]
        if not unquote(start).strip() and _NO_NAME.fullmatch(unquote(end)):
            raise ValueError(
                "is empty, so the path would name something else; correct the record, or skip "
                "it with `when`"
            )


@dataclass(frozen=True)
class _Markup(Place):
    is_html: bool

    def is_content(self, before: str) -> bool:
        """Return whether an element can start after this literal text."""
        return not _markup_context(before, is_html=self.is_html)

    @override
    def escapes(self, before: str) -> re.Pattern[str] | None:
        is_read = _markup_context(before, is_html=self.is_html) in ("", "attribute", "tag")
        return _ENTITY if is_read else None

    @override
    def encode(self, value: str, before: str, after: str) -> str:
        if not self.is_html and (invalid := INVALID_XML_CHARACTER.search(value)):
            raise ValueError(f"has the character {invalid[0]!r}, which XML does not allow")
        match _markup_context(before, is_html=self.is_html):
            case "cdata":
                return value.replace("]]>", "]]]]><![CDATA[>")
            case "tag" if self.is_html and re.search(r"""=\s*[^\s"']*\Z""", before):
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
        if self.is_html:
            return html.escape(value)
        text = value.replace("&", "&amp;").replace("<", "&lt;").replace("]]>", "]]&gt;")
        return _with_references(text, "\r")


class _Quoting(Place):
    """A place whose quoted strings have backslash escapes."""

    @override
    def escapes(self, before: str) -> re.Pattern[str] | None:
        return _BACKSLASH if _is_in_quotes(before) else None


class _Json(_Quoting):
    @override
    def encode(self, value: str, before: str, after: str) -> str:
        if _is_in_quotes(before):
            try:
                return orjson.dumps(value).decode()[1:-1]
            except orjson.JSONEncodeError:
                raise ValueError("is not valid Unicode") from None
        is_items = before.rstrip().endswith("[") and after.lstrip().startswith("]")
        if not (value.isdecimal() or _is_json(f"[{value}]" if is_items else value)):
            raise ValueError("is not one JSON value; put the placeholder in double quotes")
        return value


class _Header(_Quoting):
    @override
    def encode(self, value: str, before: str, after: str) -> str:
        if _is_in_quotes(before):
            return _with_backslashes(value, '"')
        is_parameter = re.search(r"(^|;)\s*[\w*.-]+=[^;]*\Z", before)
        if is_parameter and ";" in _QUOTED.sub("", value):
            raise ValueError(
                "has a `;`, which would add a parameter; put the placeholder in double quotes, or "
                "use $encodeUrlComponent"
            )
        return value


class _Addresses(_Quoting):
    @override
    def encode(self, value: str, before: str, after: str) -> str:
        if _is_in_quotes(before):
            return _with_backslashes(value, '"')
        start = re.split("[,;]", _QUOTED.sub("x", before))[-1]
        end = re.split("[,;]", _QUOTED.sub("x", after))[0]
        if not (start + end).strip():
            return value  # A whole item, which may be several addresses.
        if start.count("(") > start.count(")"):
            return _with_backslashes(value, '()"')
        if "<" in end and "<" not in start:
            is_plain = _QUOTED.fullmatch(value) or not re.search(r'[][()<>@,;:\\"]', value)
            return value if is_plain else f'"{_with_backslashes(value, '"')}"'
        if re.search(r'[()<>,;:\\"\s]', value.strip()):
            raise ValueError("is not a valid part of one email address")
        return value


PLAIN: Final = Place()
URL_PATH: Final[Place] = _Path(is_url=True, encodes=True)
ENCODED_URL: Final[Place] = _Path(is_url=True)
"""A URL or its path, whose values are already percent-encoded."""
FILE_PATH: Final[Place] = _Path(is_url=False)
HTML: Final[Place] = _Markup(is_html=True)
XML: Final[Place] = _Markup(is_html=False)
JSON: Final[Place] = _Json()
HEADER: Final[Place] = _Header()
ADDRESSES: Final[Place] = _Addresses()
"""A list of email addresses, each with an optional display name."""


@dataclass(frozen=True, slots=True)
class _PlacedText(StringTemplate):
    place: Place
    contexts: tuple[tuple[str, str], ...]
    """The literal text before and after each part."""

    @override
    def text(self, document: Document, names: Names, escape: Escape = str) -> str:
        pieces: list[str] = []
        blanks: list[tuple[int, Expression]] = []
        for part, context in zip(self.parts, self.contexts, strict=True):
            if isinstance(part, str):
                pieces.append(part)
                continue
            value, is_escaped = self._text_of(part, context[0], document, names)
            if not is_escaped:
                if not value.strip():
                    blanks.append((len(pieces), part))
                try:
                    value = self._encode(part, value, *context)
                except ValueError as problem:
                    raise self._error(part, problem) from None
            pieces.append(escape(value))
        for at, blank in blanks:
            try:
                self.place.check_blank("".join(pieces[:at]), "".join(pieces[at + 1 :]))
            except ValueError as problem:
                raise self._error(blank, problem) from None
        return "".join(pieces)

    def _text_of(
        self, part: Expression, before: str, document: Document, names: Names
    ) -> tuple[str, bool]:
        """Return a value as a string, and whether it is inserted as it is."""
        is_raw = isinstance(part, RawExpression)
        if is_raw or not isinstance(self.place, _Markup):
            may_be_empty = not isinstance(self.place, _Path)
            return self._string(
                part, part.value(document, names), may_be_empty=may_be_empty
            ), is_raw
        value, declared = part.typed(document, names)
        text = self._string(part, value)
        root = part.program.tree
        is_call = root.form is Form.CALL and root.text == "$escape_html"
        if (is_call or declared == ESCAPED_TEXT) and not re.search("[<>\"']", text):
            return text, True
        if declared == ESCAPED_TEXT and self.place.is_content(before):
            return _DECLARATION.sub("", text) if before else text, True
        return text, False

    def _encode(self, part: Expression, text: str, before: str, after: str) -> str:
        place = self.place
        if not ("<" in text or "&" in text or "\\" in text) or not (form := place.escapes(before)):
            return place.encode(text, before, after)
        is_content = isinstance(place, _Markup) and place.is_content(before)
        tags: list[str] = _WHOLE_TAG.findall(text) if is_content else []
        escapes: list[str] = form.findall(text)
        is_by_hand = escapes and any(map(_HAND_ESCAPES[form].search, sources_of(part.program)))
        doubted = [] if is_by_hand else escapes
        if (tags or doubted) and _may_be_markup(part, text, tags, doubted):
            source = part.source.strip()
            as_text = f"${{$escape_html({source})}}"
            if form is _BACKSLASH:
                as_text = f"${{$raw($serialize({source}))}} without the quotes around it"
            raise ValueError(
                f"has tags or escapes; to insert them as they are, write ${{$raw({source})}}, and "
                f"to keep them as text, write {as_text}"
            )
        pieces = form.split(text) if is_by_hand else [text]
        pieces[::2] = (place.encode(one, before, after) for one in pieces[::2])
        return "".join(pieces)

    def _error(self, part: Expression, problem: object) -> Exception:
        return data_error(f"{self.field}: ${{{part.source}}} {problem}", field=self.field)


def within(template: Template, place: Place) -> Template:
    """Return a template whose strings encode their values for `place`."""
    if template.fixed or place is PLAIN:
        return template
    return replace(template, shape=_placed(template.shape, place))


def as_content(template: Template, media_type: str = "") -> Template:
    """Return the template of a body or a file, encoded for its media type if it is one string.

    Without a media type, a template declares itself by starting as XML, HTML or JSON does.
    """
    if not isinstance(template.shape, StringTemplate) or len(template.shape.parts) == 1:
        return template
    return within(template, _content_place("".join(_literals(template.shape)), media_type))


def is_markup_type(media_type: str) -> bool:
    """Return whether a media type is one of XML or HTML."""
    return isinstance(_content_place("", media_type), _Markup)


@lru_cache(maxsize=256)
def _content_place(text: str, media_type: str) -> Place:
    kind, start = media_type.partition(";")[0].strip().lower(), text.lstrip("\ufeff \t\r\n")
    if kind.endswith(("/xml", "+xml")) or (not kind and start.startswith("<?xml")):
        return XML
    if kind == "text/html" or (not kind and start.lower().startswith(("<!doctype html", "<html"))):
        return HTML
    # Any other string is quoted as a whole when it is sent as JSON.
    is_structure = start.startswith(("{", "[")) and (
        _JSON_START.match(start) or _is_json(start.replace(_SLOT, "1"))
    )
    return JSON if is_structure and ("json" in kind if kind else '"' in start) else PLAIN


def _placed(shape: Any, place: Place) -> Any:
    if isinstance(shape, dict):
        return {name: _placed(item, place) for name, item in shape.items()}
    if isinstance(shape, list):
        return [_placed(item, place) for item in shape]
    if not isinstance(shape, StringTemplate):
        return shape
    literals = _literals(shape)
    if "".join(literals).strip() == _SLOT and not place.covers_whole_value:
        return shape
    return _PlacedText(shape.parts, shape.field, place, _contexts(literals))


def _literals(template: StringTemplate) -> tuple[str, ...]:
    return tuple(part if isinstance(part, str) else _SLOT for part in template.parts)


@lru_cache(maxsize=256)
def _contexts(literals: tuple[str, ...]) -> tuple[tuple[str, str], ...]:
    return tuple(
        ("".join(literals[:at]), "".join(literals[at + 1 :])) if part == _SLOT else ("", "")
        for at, part in enumerate(literals)
    )


@lru_cache(maxsize=1024)
def _markup_context(before: str, *, is_html: bool) -> str:
    """Return the construct that is still open at the end of some markup, or "" for text."""
    if is_html and _OPEN_CODE.search(before):
        return "code"
    if before.endswith(("<", "</")):
        return "tag"
    context = next((one.lastgroup for one in _OPEN_MARKUP.finditer(before) if one.lastgroup), "")
    return "" if is_html and context in ("cdata", "comment") else context


def _may_be_markup(part: Expression, text: str, tags: list[str], escapes: list[str]) -> bool:
    """Return whether there is evidence that a value's tags and escapes are meant as such."""
    whole = text.strip("\ufeff \t\r\n")
    if len(tags) > _TAGS_OF_ONE_ELEMENT and whole.startswith(tags[0]) and whole.endswith(tags[-1]):
        return True
    if tags and (part.source.strip() == "$" or _DECLARATION.match(text)):
        return True
    if part.engine is None:
        return False
    signs = " ".join((*tags, *escapes))
    return part.engine.guards.markup or any(one in signs for one in part.engine.markup)


@lru_cache(maxsize=1024)
def _is_in_quotes(before: str) -> bool:
    return re.sub(r"\\.", "", before).count('"') % 2 == 1


def _is_json(text: str) -> bool:
    try:
        lossless_json.loads(text.encode())
    except ValueError:
        return False
    return True


def _with_backslashes(text: str, characters: str) -> str:
    return re.sub(rf"[\\{characters}]", r"\\\g<0>", text)


def _with_references(text: str, characters: str) -> str:
    """Write the members of a character class as character references."""
    return re.sub(f"[{characters}]", lambda match: f"&#{ord(match[0])};", text)
