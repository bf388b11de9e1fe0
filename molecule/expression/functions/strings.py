"""Functions of strings, and those that encode them."""

import base64
import binascii
import hashlib
import html
import math
import re
from functools import partial
from typing import Any, Final
from urllib.parse import quote, unquote

from molecule.expression.custom_function import function_error, string_argument, too_large
from molecule.expression.evaluator.arithmetic import Number
from molecule.expression.evaluator.budget import check_size, current
from molecule.expression.evaluator.inputs import imported
from molecule.expression.evaluator.text_forms import to_json, to_text
from molecule.expression.evaluator.values import FUNCTION, KINDS, empty_of, is_empty
from molecule.expression.functions.declaration import added, standard
from molecule.model.codec import lossless_json

_WHITESPACE: Final = re.compile(r"[ \t\n\r]+")
_UNRESERVED: Final = "!'()*"
_RESERVED: Final = ";/?:@&=+$,#"
_KEPT_ESCAPES: Final = re.compile(r"%(?=2[346BCF]|3[ABDF]|40)", re.IGNORECASE)
_BROKEN_ESCAPE: Final = re.compile(r"%(?![0-9A-Fa-f]{2})")
_SHORT_LENGTH: Final = 256
_INDEX_MAX: Final = 2**62


def _string(value: Any, is_indented: bool | None = None) -> Any:  # noqa: FBT001
    if is_empty(value):
        return empty_of(value)
    if is_indented and isinstance(value, dict | list):
        return to_json(value, is_indented=True)
    return to_text(value)


def _whole(number: Number) -> int:
    return number if type(number) is int else int(max(min(number, _INDEX_MAX), -_INDEX_MAX))


def _substring(text: str, start: Number, length: Number | None = None) -> str:
    if length is None:
        return text[_whole(start) :]
    start = max(start, -len(text))
    return text[_whole(start) : max(_whole(start + length + (len(text) if start < 0 else 0)), 0)]


def _before(text: str, separator: str) -> str:
    return text.partition(separator)[0] if separator else ""


def _after(text: str, separator: str) -> str:
    at = text.find(separator)
    return text if at < 0 else text[at + len(separator) :]


def _trim(text: str) -> str:
    if "  " in text or not text.isprintable():
        text = _WHITESPACE.sub(" ", text)
    return text.strip(" ")


def _pad(text: str, width: Number, filler: str | None = None) -> str:
    filler, count = filler or " ", abs(_whole(width)) - len(text)
    if count > _SHORT_LENGTH:
        check_size(len(text) + count)
    padding = (filler * math.ceil(count / len(filler)))[:count]
    return text + padding if width > 0 else padding + text


def _join(items: list[str], separator: str | None = None) -> str:
    check_size(sum(map(len, items)) + len(separator or "") * len(items))
    return (separator or "").join(items)


def _base64_encode(text: str) -> str:
    check_size(len(text) * 4 // 3)
    try:
        return base64.b64encode(text.encode("latin-1")).decode()
    except UnicodeEncodeError as error:
        raise function_error(
            f"$base64encode: the character {text[error.start]!r} is not in ISO-8859-1; use the "
            "data.encode step, which encodes UTF-8"
        ) from None


def _base64_decode(text: str) -> str:
    try:
        digits = "".join(text.split()).rstrip("=")
        return base64.b64decode(digits + "=" * (-len(digits) % 4), b"-_", validate=True).decode(
            "latin-1"
        )
    except binascii.Error, ValueError:
        raise function_error("$base64decode: the string is not valid base64") from None


def _sized(name: str, text: str) -> str:
    return string_argument(name, 1, text, bytes_max=current().limits.expression_function_bytes_max)


def _encode_url(name: str, safe: str, text: str) -> str:
    return quote(_sized(name, text), safe)


def _decode_url(name: str, text: str) -> str:
    try:
        if not _BROKEN_ESCAPE.search(_sized(name, text)):
            escaped = _KEPT_ESCAPES.sub("%25", text) if name == "decodeUrl" else text
            return unquote(escaped, errors="strict")
    except UnicodeDecodeError:
        pass
    raise function_error(f"${name}: the string has an invalid escape sequence")


def _parse(text: str) -> Any:
    try:
        return imported(lossless_json.loads(_sized("parse", text)))
    except (ValueError, RecursionError) as error:
        raise function_error(f"$parse: {error}") from None


def _serialize(value: Any) -> Any:
    if KINDS[type(value)] is FUNCTION:
        raise function_error("$serialize: the argument is a function")
    if is_empty(value):
        return empty_of(value)
    text, most = to_json(value), current().limits.expression_function_bytes_max
    if len(text) > most:
        raise too_large("serialize", most)
    return text


def _escape_html(text: str) -> str:
    return html.escape(_sized("escape_html", text))


def _sha256(text: str) -> str:
    return hashlib.sha256(_sized("sha256", text).encode()).hexdigest()


FUNCTIONS: Final = (
    standard("string", "<x-b?>", _string),
    standard("length", "<s->", len),
    standard("substring", "<s-nn?>", _substring),
    standard("substringBefore", "<s-s>", _before),
    standard("substringAfter", "<s-s>", _after),
    standard("uppercase", "<s->", str.upper),
    standard("lowercase", "<s->", str.lower),
    standard("trim", "<s->", _trim),
    standard("pad", "<s-ns?>", _pad),
    standard("join", "<a<s>s?>", _join),
    standard("base64encode", "<s->", _base64_encode),
    standard("base64decode", "<s->", _base64_decode),
    standard("encodeUrl", "<s->", partial(_encode_url, "encodeUrl", _UNRESERVED + _RESERVED)),
    standard("encodeUrlComponent", "<s->", partial(_encode_url, "encodeUrlComponent", _UNRESERVED)),
    standard("decodeUrl", "<s->", partial(_decode_url, "decodeUrl")),
    standard("decodeUrlComponent", "<s->", partial(_decode_url, "decodeUrlComponent")),
    added("parse", "<s>", _parse),
    added("serialize", "<x>", _serialize),
    added("escape_html", "<s>", _escape_html),
    added("sha256", "<s>", _sha256),
)
