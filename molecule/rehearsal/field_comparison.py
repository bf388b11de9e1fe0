"""Compare documents field by field, whether they are values or text in a known format."""

import base64
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from decimal import Decimal
from itertools import zip_longest
from os.path import commonprefix
from typing import Any, Final

from molecule.formats.text_input import marked_charset
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import ExactNumber
from molecule.rehearsal import text_fields

_ABSENT: Final = object()
_SHOWN_MAX: Final = 80
_POSITIONS: Final = r"(?:\[\d+\])*"


class Comparison:
    """Compares documents, except for ignored fields. Raises `re.error` for an invalid pattern.

    Database rows are compared as a database would store them, so `"1.50"` equals `1.5`.
    """

    def __init__(self, ignore: Sequence[str], *, are_rows: bool = False) -> None:
        self._are_rows = are_rows
        self._masks: list[re.Pattern[str]] = []
        self._paths: list[re.Pattern[str]] = []
        for pattern in ignore:
            if re.fullmatch("/.+/", pattern):
                self._masks.append(re.compile(pattern[1:-1]))
            else:
                names = (re.escape(name).replace(r"\*", "[^/]*") for name in pattern.split("/"))
                path = f"{_POSITIONS}/".join(names) + _POSITIONS
                self._paths.append(re.compile(rf"(?:^|/){path}\Z"))

    def differences(self, expected: Sequence[Any], actual: Sequence[Any]) -> Iterator[str]:
        """Yield one line for each field that differs."""
        noun = "row" if self._are_rows else "document"
        if len(expected) != len(actual):
            yield f"number of {noun}s: expected {len(expected)}, got {len(actual)}"
        for number, pair in enumerate(zip_longest(expected, actual, fillvalue=_ABSENT), 1):
            for path, message in self._documents(*pair):
                place = path.removesuffix(f"/{text_fields.TEXT}").removeprefix("/")
                yield f"{noun} {number}{', ' if place else ''}{place}: {message}"

    def _documents(self, expected: Any, actual: Any) -> Iterator[tuple[str, str]]:
        if isinstance(expected, dict) and expected.keys() == {"content_base64"}:
            with suppress(ValueError):
                expected = base64.b64decode(str(expected["content_base64"]), validate=True)
        (expected, expected_charset), (actual, charset) = _decode(expected), _decode(actual)
        if type(expected) is str and type(actual) is str:
            yield from self._fields("/#charset", expected_charset, charset)
            yield from self._fields("", *text_fields.split_both(expected, actual))
        else:
            yield from self._fields("", _from_json(expected), _from_json(actual))

    def _fields(self, path: str, expected: Any, actual: Any) -> Iterator[tuple[str, str]]:
        if self._ignores(path):
            return
        if isinstance(expected, dict) and isinstance(actual, dict):
            for name in expected | actual:
                pair = expected.get(name, _ABSENT), actual.get(name, _ABSENT)
                yield from self._fields(f"{path}/{name}", *pair)
            if isinstance(expected, text_fields.OrderedFields):
                order = ", ".join(name for name in expected if name in actual)
                actual_order = ", ".join(name for name in actual if name in expected)
                yield from self._fields(f"{path}/#order", order, actual_order)
        elif isinstance(expected, list) and isinstance(actual, list):
            for number, pair in enumerate(zip_longest(expected, actual, fillvalue=_ABSENT), 1):
                yield from self._fields(f"{path}[{number}]", *pair)
        elif not self._are_equal(expected, actual):
            if _is_embedded(expected) and _is_embedded(actual):
                inner = text_fields.split_both(expected, actual)
                if "#line_end" not in inner[0]:  # Both are well-formed.
                    yield from self._fields(path, *inner)
                    return
            yield path, _describe(expected, actual)

    def _ignores(self, path: str) -> bool:
        return any(pattern.search(path) for pattern in self._paths)

    def _are_equal(self, expected: Any, actual: Any) -> bool:
        if self._are_rows and _is_same_column(expected, actual):
            return True
        if _is_number(expected) and _is_number(actual):
            return Decimal(str(expected)) == Decimal(str(actual))
        if type(expected) is str and type(actual) is str:
            for mask in self._masks:
                expected, actual = mask.sub("\0", expected), mask.sub("\0", actual)
        return type(expected) is type(actual) and bool(expected == actual)


def _decode(document: Any) -> tuple[Any, str]:
    """Return bytes as text, with a description of their encoding."""
    if isinstance(document, bytes):
        marked = marked_charset(document)
        try:
            text = document.decode(marked or "utf-8")
        except UnicodeDecodeError:
            return document.decode("iso-8859-1"), "not utf-8"
        return text.removeprefix("\ufeff"), f"{marked} with BOM" if marked else "utf-8"
    if isinstance(document, str) and document.startswith("\ufeff"):
        return _decode(document.encode())
    return document, "utf-8"


def _from_json(document: Any) -> Any:
    with suppress(ValueError):
        return lossless_json.loads(document) if type(document) is str else document
    return document


def _is_embedded(value: Any) -> bool:
    return isinstance(value, str) and value.startswith(("{", "[", "<"))


def _is_number(value: Any) -> bool:
    return isinstance(value, int | float | ExactNumber) and not isinstance(value, bool)


def _is_same_column(expected: Any, actual: Any) -> bool:
    if actual is None:
        return expected in (_ABSENT, "")
    if isinstance(actual, bool):
        return str(expected).lower() == str(actual).lower()
    with suppress(ArithmeticError, ValueError, TypeError):
        if _is_number(actual):
            return Decimal(str(expected)) == Decimal(str(actual))
        first, second = (
            time if time.tzinfo else time.replace(tzinfo=UTC)
            for time in map(datetime.fromisoformat, (expected, actual))
        )
        return "T" in expected and first == second
    return False


def _describe(expected: Any, actual: Any) -> str:
    """Show both values. Long ones are cut to the part in which they start to differ."""
    texts = [
        "nothing" if value is _ABSENT else lossless_json.dumps(_plain(value), default=str).decode()
        for value in (expected, actual)
    ]
    if max(map(len, texts)) > _SHOWN_MAX:
        start = max(len(commonprefix(texts)) - _SHOWN_MAX // 2, 0)  # noqa: RUF071 - not paths
        end = start + _SHOWN_MAX
        texts = [
            "..." * (start > 0) + text[start:end] + "..." * (len(text) > end) for text in texts
        ]
    return f"expected {texts[0]}, got {texts[1]}"


def _plain(value: Any) -> Any:
    if not isinstance(value, dict):
        return value
    if value.keys() == {text_fields.TEXT}:
        return value[text_fields.TEXT]
    return {name: _plain(item) for name, item in value.items()}
