"""Encode the values of a template for the place where they are written, so that text stays text.

A step declares the place of a field with `within`, or else the literal text shows it. That text is
never changed, and neither is a value in `${$raw(...)}`. A value that may be markup fails, because
escaping it could be wrong and inserting it could be unsafe.
"""

import html
import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any, Final, override
from urllib.parse import unquote

import orjson

from molecule.expression import markup
from molecule.expression.engine import sources_of
from molecule.expression.expression import Expression, data_error
from molecule.expression.names import Names
from molecule.expression.source_tree import Form
from molecule.expression.syntaxes.base import SLOT, Place, Position, Value
from molecule.expression.syntaxes.delimited import HL7_ESCAPE, Csv, Hl7
from molecule.expression.syntaxes.paths import (
    FilePath,
    ODataStrings,
    Parameters,
    UrlPath,
    is_in_odata_string,
    link_part,
    quoted_string,
)
from molecule.expression.template import Escape, RawExpression, StringTemplate, Template
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.types.field_types import ESCAPED_TEXT

_QUOTED: Final = re.compile(r'"(?:\\.|[^"\\])*"', re.DOTALL)
_BACKSLASH: Final = re.compile(r'(\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4}))')
_HAND_ESCAPES: Final = {
    markup.ENTITY: re.compile(r"""["']&(amp|lt);["']"""),
    _BACKSLASH: re.compile(r'\\\\"'),
    HL7_ESCAPE: re.compile(r"\\\\([FSRET]|\.br)\\\\"),
}
"""For each kind of escape, the literal that shows that an expression writes such escapes."""
_TAGS_OF_ONE_ELEMENT: Final = 2
_DECLARATION: Final = re.compile(r"\A\ufeff?\s*<\?xml\s[^>]*\?>")
_OPEN_LINK: Final = re.compile(r"""\s(?:href|src|action)\s*=\s*("[^"]*|'[^']*)\Z""", re.IGNORECASE)
_COMPARED_STRING: Final = re.compile(r'([=~]|\b(eq|ne|co|sw|ew))\s*"[^"]*\Z')
_GRAPHQL_START: Final = re.compile(r"(query|mutation)\s*\w*\s*(\([^()]*\)\s*)?\{")
_JSON_START: Final = re.compile(r'\s*(\[\s*)*\{[\s\0,]*"')


@dataclass(frozen=True)
class _Markup(Place):
    is_html: bool

    def is_content(self, before: str) -> bool:
        """Return whether an element can start after this literal text."""
        return not markup.context(before, is_html=self.is_html)

    @override
    def escapes(self, before: str) -> re.Pattern[str] | None:
        is_read = markup.context(before, is_html=self.is_html) in ("", "attribute", "tag")
        return markup.ENTITY if is_read else None

    @override
    def inner(self, before: str, after: str) -> Position | None:
        is_attribute = self.is_html and markup.context(before, is_html=True) == "attribute"
        if is_attribute and (link := _OPEN_LINK.search(before)):
            return link_part(link[1][1:], after.partition(link[1][0])[0])
        return None

    @override
    def encode(self, value: str, before: str, after: str) -> str:
        return markup.encode(value, before, is_html=self.is_html)


class _HtmlBody(_Markup):
    covers_whole_value = True

    @override
    def keeps(self, value: Value, before: str, after: str) -> bool:
        tags = markup.WHOLE_TAG.findall(value.text)
        if (
            (before + after).strip()
            or value.is_escaped
            or not (tags or markup.ENTITY.search(value.text))
        ):
            return False
        written = value.part.engine.markup if value.part.engine else ()
        is_joined = any(tag.startswith(one) for tag in tags for one in written)
        is_page = markup.HTML_DOCUMENT.match(value.text.lstrip("\ufeff")) and not is_joined
        if is_page or value.is_literal or value.may_be_escaped_earlier:
            return True
        raise value.doubt("has tags or escapes", f"write ${{$escape_html({value.source})}}")


class _Query(Place):
    @override
    def inner(self, before: str, after: str) -> Position | None:
        if _COMPARED_STRING.search(before) and _is_in_quotes(before) and "<" not in before:
            return Position(_QUERY_LANGUAGE, before, after)
        return _written_position(before, after) or quoted_string(before, after)


class _Quoting(Place):
    """A place whose quoted strings have backslash escapes."""

    @override
    def escapes(self, before: str) -> re.Pattern[str] | None:
        return _BACKSLASH if _is_in_quotes(before) else None


class _Json(_Quoting):
    @override
    def inner(self, before: str, after: str) -> Position | None:
        if not _is_in_quotes(before) or not (rest := _QUOTED.match(f'"{after}')):
            return None
        start = _QUOTED.findall(f'{before}"')[-1:] or ['""']
        return _written_position(_unquoted(start[0][1:-1]), _unquoted(rest[0][1:-1]))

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


class _QueryLanguage(_Json):
    """A language with the strings of JSON, such as GraphQL or a SCIM filter."""

    @override
    def encode(self, value: str, before: str, after: str) -> str:
        return super().encode(value, before, after) if _is_in_quotes(before) else value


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
"""Text that is never escaped, even if it has tags."""
URL_PATH: Final[Place] = UrlPath(encodes=True)
ENCODED_URL: Final[Place] = UrlPath(encodes=False)
"""A URL, or a path whose values are already percent-encoded."""
QUERY: Final[Place] = _Query()
"""The values of query parameters, which are percent-encoded later."""
FILE_PATH: Final[Place] = FilePath()
WINDOWS_PATH: Final[Place] = FilePath(("/", "\\"))
"""A file's path with either slash."""
HTML_BODY: Final[Place] = _HtmlBody(is_html=True)
"""HTML that a person reads, even if the template is only one placeholder."""
HTML: Final[Place] = _Markup(is_html=True)
XML: Final[Place] = _Markup(is_html=False)
JSON: Final[Place] = _Json()
HEADER: Final[Place] = _Header()
ADDRESSES: Final[Place] = _Addresses()
"""A list of email addresses, each with an optional display name."""
_QUERY_LANGUAGE: Final = _QueryLanguage()
_HL7: Final = Hl7()
_ODATA: Final = ODataStrings()


@dataclass(frozen=True, slots=True)
class _PlacedText(StringTemplate):
    place: Place
    positions: tuple[tuple[Position, ...], ...]
    """For each part, the syntaxes around it, from the innermost to `place`."""

    @property
    @override
    def declared(self) -> str:
        return ESCAPED_TEXT if isinstance(self.place, _Markup) else ""

    @override
    def text(self, document: Document, names: Names, escape: Escape = str) -> str:
        pieces: list[str] = []
        texts: dict[int, Expression] = {}
        for part, positions in zip(self.parts, self.positions, strict=True):
            if isinstance(part, str):
                pieces.append(part)
                continue
            value = self._value_of(part, positions, document, names)
            text, is_kept = value.text, isinstance(part, RawExpression)
            try:
                for position in () if is_kept else positions:
                    is_kept = not text.isalnum() and position.place.keeps(value, *position[1:])
                    if not is_kept:
                        text = self._encode(value, *position)
                        value = Value(part, text, is_escaped=False)
            except ValueError as problem:
                raise self._error(part, problem) from None
            if not is_kept:
                texts[len(pieces)] = part
            pieces.append(escape(text))
        for at, part in texts.items():
            if not unquote(pieces[at]).strip():
                try:
                    self.place.check_blank("".join(pieces[:at]), "".join(pieces[at + 1 :]))
                except ValueError as problem:
                    raise self._error(part, problem) from None
        return self.place.join(pieces, texts)

    def _value_of(
        self, part: Expression, positions: tuple[Position, ...], document: Document, names: Names
    ) -> Value:
        place = positions[0].place
        may_be_empty = not isinstance(self.place, FilePath | UrlPath)
        if not isinstance(place, _Markup | Parameters):
            text = self._string(part, part.value(document, names), may_be_empty=may_be_empty)
            return Value(part, text, is_escaped=False)
        value, declared = part.typed(document, names)
        text, root = self._string(part, value, may_be_empty=may_be_empty), part.program.tree
        is_call = root.form is Form.CALL and root.text == "$escape_html"
        is_escaped = is_call or declared == ESCAPED_TEXT
        if is_escaped and isinstance(place, Parameters) and not isinstance(part, RawExpression):
            text = html.unescape(text)
        return Value(part, text, is_escaped)

    def _encode(self, value: Value, place: Place, before: str, after: str) -> str:
        part, text = value.part, value.text
        if value.is_escaped and isinstance(place, _Markup):
            if not re.search("[<>\"']", text):
                return text
            if place.is_content(before):
                return _DECLARATION.sub("", text) if before else text
        if not ("<" in text or "&" in text or "\\" in text) or not (form := place.escapes(before)):
            return place.encode(text, before, after)
        is_content = isinstance(place, _Markup) and place.is_content(before)
        tags: list[str] = markup.WHOLE_TAG.findall(text) if is_content else []
        escapes: list[str] = form.findall(text)
        is_by_hand = escapes and any(map(_HAND_ESCAPES[form].search, sources_of(part.program)))
        doubted = [] if is_by_hand else escapes
        if (tags or doubted) and _may_be_markup(part, text, tags, doubted):
            source = part.source.strip()
            as_text = f"${{$escape_html({source})}}"
            if form is HL7_ESCAPE:
                as_text = f'${{$replace({source}, "\\\\", "\\\\E\\\\")}}'
            elif form is _BACKSLASH:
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
    if template.fixed:
        return template
    return replace(template, shape=_placed(template.shape, lambda _: place))


def as_written(template: Template) -> Template:
    """Return a template whose strings encode their values for the syntax of their literal text."""
    if template.fixed:
        return template
    return replace(template, shape=_placed(template.shape, _written_place))


def as_content(template: Template, media_type: str = "") -> Template:
    """Return the template of a body or a file, encoded for its media type if it is one string.

    Without a media type that has a syntax, the literal text decides.
    """
    if not isinstance(template.shape, StringTemplate) or len(template.shape.parts) == 1:
        return template
    return within(template, _content_place("".join(_literals(template.shape)), media_type))


def is_markup_type(media_type: str) -> bool:
    """Return whether a media type is one of XML or HTML."""
    return isinstance(_content_place("", media_type), _Markup)


def has_syntax(template: str) -> bool:
    """Return whether the source of a template may be written in a syntax that escapes values."""
    return _written_place(re.sub(r"\$\{[^}]*\}", SLOT, template)) is not PLAIN


def is_written_as_markup(text: str) -> bool:
    """Return whether literal text is HTML or XML."""
    return isinstance(_written_place(text), _Markup)


@lru_cache(maxsize=256)
def _content_place(text: str, media_type: str) -> Place:
    kind = media_type.partition(";")[0].strip().lower()
    if kind.endswith(("/xml", "+xml")):
        return XML
    if "json" in kind and _is_json_structure(text):
        return JSON
    match kind:
        case "text/html":
            return HTML
        case "text/plain":
            return PLAIN
        case "text/csv" | "text/tab-separated-values":
            return Csv.of(text)
        case "application/graphql":
            return _QUERY_LANGUAGE
        case "x-application/hl7-v2+er7" if not text.startswith("MSH"):
            return _HL7
        case "application/x-www-form-urlencoded" if "=" in text and not _is_json_structure(text):
            charset = re.search(r"charset=\"?([\w-]+)", media_type, re.IGNORECASE)
            return Parameters(charset[1]) if charset else Parameters()
    return _written_place(text)


@lru_cache(maxsize=1024)
def _written_place(text: str) -> Place:
    start = text.lstrip("\ufeff \t\r\n")
    if '"' in start and _is_json_structure(start):
        return JSON
    if start.startswith("MSH|^~\\&"):
        return _HL7
    if language := markup.language_of(start):
        return HTML if language == "html" else XML
    if _GRAPHQL_START.match(start):
        return _QUERY_LANGUAGE
    slots = (at for at, character in enumerate(text) if character == SLOT)
    return _ODATA if "'" in text and any(is_in_odata_string(text[:at]) for at in slots) else PLAIN


def _is_json_structure(text: str) -> bool:
    start = text.lstrip("\ufeff \t\r\n")
    return start.startswith(("{", "[")) and (
        _JSON_START.match(start) is not None or _is_json(start.replace(SLOT, "1"))
    )


def _placed(shape: Any, place_of: Callable[[str], Place]) -> Any:
    if isinstance(shape, dict):
        return {name: _placed(item, place_of) for name, item in shape.items()}
    if isinstance(shape, list):
        return [_placed(item, place_of) for item in shape]
    if not isinstance(shape, StringTemplate):
        return shape
    literals = _literals(shape)
    place = place_of(text := "".join(literals))
    if place is PLAIN or (text.strip() == SLOT and not place.covers_whole_value):
        return StringTemplate(shape.parts, shape.field)
    return _PlacedText(shape.parts, shape.field, place, _positions(literals, place))


def _literals(template: StringTemplate) -> tuple[str, ...]:
    return tuple(part if isinstance(part, str) else SLOT for part in template.parts)


@lru_cache(maxsize=256)
def _positions(literals: tuple[str, ...], place: Place) -> tuple[tuple[Position, ...], ...]:
    def nested(outer: Position | None) -> tuple[Position, ...]:
        return (*nested(outer.place.inner(*outer[1:])), outer) if outer else ()

    return tuple(
        nested(Position(place, "".join(literals[:at]), "".join(literals[at + 1 :])))
        if part == SLOT
        else ()
        for at, part in enumerate(literals)
    )


def _written_position(before: str, after: str) -> Position | None:
    place = _written_place(before + SLOT + after)
    return None if place is PLAIN else Position(place, before, after)


def _unquoted(json_text: str) -> str:
    return re.sub(r'\\(["\\/])', r"\1", json_text)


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
