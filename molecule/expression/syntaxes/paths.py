"""Keep a value in its segment of a path, or in its parameter of a query or a form."""

import re
from dataclasses import dataclass
from typing import ClassVar, Final, override
from urllib.parse import quote, unquote

from molecule.expression.syntaxes.base import SLOT, Place, Position, Value

_NO_NAME: Final = re.compile(r"\s*([.:;].*)?")
"""Matches a segment that is empty, or has only a suffix such as `.json` or `:cancel`."""
_EXTENSION: Final = re.compile(r"\.[A-Za-z]\w*\Z")
_ENCODES: Final = r"""\$encodeUrl|["']%[0-9A-Fa-f]{2}["']|,\s*["']\+["']\s*\)"""
_ENCODED: Final = re.compile(r"[\w.~!*'()+-]*+(?:%[0-9A-Fa-f]{2}[\w.~!*'()+-]*+)+", re.ASCII)
_PARAMETER_VALUE: Final = re.compile(r"[?&][^?&=]*=[^&]*\Z")
_URL_PATH: Final = re.compile(r"\s*(https?://|\0)[^?#]*/[^?#]*", re.IGNORECASE)
# `le` is left out because it is also a common French word.
_ODATA_STRING: Final = re.compile(
    r"(\b(eq|ne|gt|ge|lt)(\s|%20)+|\b(contains|startswith|endswith)\([\w/()]+,\s*"
    r"|\bsubstringof\(|/[\w.]+\((\w+=('[^']*'|[^,()']*),\s*)*(\w+=)?"
    r"|\$filter=.*)'([^']|'')*\Z"
)
_COMPARED_STRING: Final = re.compile(r"([=<>]|\b(like|contains|in\s*\())\s*'[^']*\Z", re.IGNORECASE)


def is_in_odata_string(before: str) -> bool:
    """Return whether literal text ends inside a string of an OData filter or key."""
    return before.count("'") % 2 == 1 and _ODATA_STRING.search(before) is not None


class ODataStrings(Place):
    """An OData filter or key, whose strings double their apostrophes."""

    @override
    def keeps(self, value: Value, before: str, after: str) -> bool:
        if "''" not in value.text or "'" in value.text.replace("''", ""):
            return False
        engine = value.part.engine
        is_doubled = engine is not None and "''" in engine.markup
        return is_doubled or value.may_be_escaped_earlier

    @override
    def encode(self, value: str, before: str, after: str) -> str:
        return value.replace("'", "''") if before.count("'") % 2 else value


class _UnknownStrings(Place):
    """A string of a query language that may escape an apostrophe in any way."""

    @override
    def keeps(self, value: Value, before: str, after: str) -> bool:
        bare = re.sub(r"\\.|''", "", value.text)
        if "'" in bare:
            raise ValueError(
                "has an apostrophe, which would end the string around it; escape it as the "
                f"""target requires, as in ${{$replace({value.source}, "'", "\\\\'")}}"""
            )
        return False


def quoted_string(before: str, after: str) -> Position | None:
    """Return the syntax of the string in a path or a query that is open here, if there is one."""
    if is_in_odata_string(before):
        return Position(ODataStrings(), before, after)
    if before.count("'") % 2 and _COMPARED_STRING.search(before):
        return Position(_UnknownStrings(), before, after)
    return None


@dataclass(frozen=True)
class Parameters(Place):
    """Percent-encoded pairs of names and values."""

    charset: str = "utf-8"

    @override
    def keeps(self, value: Value, before: str, after: str) -> bool:
        if value.is_literal or value.is_made_with(_ENCODES):
            return True
        if not (before.rpartition("&")[2].strip(SLOT) or after.partition("&")[0].strip(SLOT)):
            return True  # A whole item, which may be several parameters.
        as_text = f"write ${{$encodeUrlComponent({value.source})}}"
        if "&" in value.text and value.is_made_with(r"""["']&[\w.\[\]-]+="""):
            raise value.doubt("adds a parameter", "put the parameter in the template")
        if not _ENCODED.fullmatch(value.text):
            return False
        engine = value.part.engine
        is_encoded = engine is not None and "encodeUrlComponent" in engine.called
        if is_encoded or value.is_escaped or value.may_be_escaped_earlier:
            return True
        raise value.doubt("may be percent-encoded already", as_text)

    @override
    def encode(self, value: str, before: str, after: str) -> str:
        try:
            return quote(value, safe="", encoding=self.charset)
        except LookupError, UnicodeError:
            raise ValueError(f"cannot be written in the charset {self.charset}") from None


class _LinkSegment(Parameters):
    @override
    def keeps(self, value: Value, before: str, after: str) -> bool:
        if "/" in value.text and not (value.is_literal or value.is_made_with(_ENCODES)):
            if value.may_be_escaped_earlier or _is_setting(value):
                return True
            raise ValueError(
                f"has a `/`, which would add a segment to the link; write ${{$encodeUrl"
                f"({value.source})}} to allow that, or ${{$encodeUrlComponent({value.source})}}"
            )
        return super().keeps(value, before, after)


def link_part(before: str, after: str) -> Position | None:
    """Return the syntax of a placeholder in a URL. A scheme, a host or a whole URL has none."""
    query = before.replace("&amp;", "&")
    if _PARAMETER_VALUE.search(query):
        return Position(Parameters(), query, after)
    if _URL_PATH.fullmatch(before):
        return Position(_LinkSegment(), before, after)
    return None


class _Path(Place):
    covers_whole_value = True
    _separator: ClassVar[str] = r"[/\\]"

    @override
    def check_blank(self, before: str, after: str) -> None:
        start, end = re.split(self._separator, before)[-1], re.split(self._separator, after)[0]
        if not unquote(start).strip() and _NO_NAME.fullmatch(unquote(end)):
            raise ValueError(
                "is empty, so the path would name something else; correct the record, or skip "
                "it with `when`"
            )


@dataclass(frozen=True)
class UrlPath(_Path):
    """A URL or its path, with a query."""

    encodes: bool
    _separator = r"[/?]"

    @override
    def inner(self, before: str, after: str) -> Position | None:
        if self.encodes:
            return quoted_string(before, after)
        return link_part(before, after) if "://" in before else None

    @override
    def encode(self, value: str, before: str, after: str) -> str:
        return quote(value, safe="") if self.encodes else value

    @override
    def check_blank(self, before: str, after: str) -> None:
        if before and "?" not in before:  # Otherwise it is the base URL, or a part of the query.
            super().check_blank(before, after)


@dataclass(frozen=True)
class FilePath(_Path):
    """The path of a file or a folder, or an object's key."""

    separators: tuple[str, ...] = ("/",)

    @override
    def keeps(self, value: Value, before: str, after: str) -> bool:
        text, separators = value.text, self.separators
        if not any(map(text.__contains__, separators)):
            return False
        is_first = not before.strip(SLOT)
        is_folder = not after or after.startswith((*separators, SLOT)) or text.endswith(separators)
        is_file = (is_first or not after) and _EXTENSION.search(text)
        if (is_first and is_folder) or is_file or _is_setting(value):
            return False
        if value.is_made_with(r"""["'][^"']*[/\\][^"']*["']"""):
            return False  # The expression writes the folders, as a picture of a date does.
        as_text = f'write ${{$replace({value.source}, "/", "-")}}'
        raise value.doubt("has a slash, which would add a folder", as_text)


def _is_setting(value: Value) -> bool:
    program = value.part.program
    return program.is_constant and program.names == ("environment",)
