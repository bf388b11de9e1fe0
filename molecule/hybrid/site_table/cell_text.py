"""Convert between a setting and the text of its cell.

Invariant: text never becomes a number, or the reverse, by a guess about a single cell. The type
comes from the connector's declaration or from the value's present type.
"""

import json
import re
from collections.abc import Iterable
from typing import Any, Final

from molecule.model.codec import lossless_json
from molecule.model.encoding import spreadsheet_text
from molecule.model.errors import InvalidInput
from molecule.model.schemas.hybrid.site_table import CellType
from molecule.model.types.exact_number import ExactNumber, exact_fraction, exact_integer, unspelled

_TEXT_MARK: Final = "'"
_NUMBER: Final = re.compile(r"-?(?:0|[1-9][0-9]*)(\.[0-9]+)?")
_THOUSANDS: Final = re.compile(r"-?[1-9][0-9]{0,2}\.[0-9]{3}")
_ROUNDED: Final = re.compile(r"[0-9](?:[.,][0-9]+)?E\+[0-9]+")
_QUOTED_FORMULA: Final = re.compile(r'="((?:[^"]|"")*)"')
_SPREADSHEET_ERROR: Final = re.compile(r"#(?:N/A|(?:REF|VALUE|NUM|NULL|DIV/0)!|NAME\?|#+)")
_DAMAGED: Final = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f\ufffd]")
_SPREADSHEET_DIGITS: Final = 15
_BOOLEANS: Final = {"true": True, "false": False}


def type_of(value: Any) -> CellType:
    """Return the type of the cell that holds a stored value."""
    if isinstance(value, bool):
        return "boolean"
    if isinstance(value, int | float | ExactNumber):
        return "number"
    return "text" if isinstance(value, str) else "json"


def type_of_new(texts: Iterable[str]) -> CellType:
    """Return the type of a value that no site has yet. A single code makes all cells text."""
    filled = [text.strip() for text in texts if text.strip()]
    if filled and all(text.lower() in _BOOLEANS for text in filled):
        return "boolean"
    is_exact = (
        _NUMBER.fullmatch(text) and not _THOUSANDS.fullmatch(text) and plain(_number(text)) == text
        for text in filled
    )
    return "number" if filled and all(is_exact) else "text"


def plain(value: Any) -> str:
    """Return a value as the table shows it."""
    return value if type_of(value) == "text" else lossless_json.dumps(value).decode()


def for_spreadsheet(value: Any) -> str:
    """Return a value in a form that a spreadsheet saves again unchanged."""
    text = plain(value)
    if type_of(value) == "number" and len(text) > _SPREADSHEET_DIGITS:
        return _TEXT_MARK + text
    if type_of(value) != "text":
        return text
    return spreadsheet_text.protect(text) if text and text == text.strip() else _TEXT_MARK + text


def is_same(text: str, value: Any) -> bool:
    """Return whether a cell still has the text with which the value was shown or exported."""
    return bool(text) and text in (plain(value), for_spreadsheet(value))


def parse(text: str, type_: CellType, *, present: Any, is_from_sheet: bool) -> Any:
    """Return the value of a cell that is not empty. Raises `InvalidInput`."""
    if damaged := _DAMAGED.search(text):
        raise InvalidInput(
            f"the text has the control or damaged character U+{ord(damaged[0]):04X}; remove it"
        )
    if text.startswith(_TEXT_MARK):
        return text[1:]
    text = text.strip()
    if is_from_sheet and (formula := _QUOTED_FORMULA.fullmatch(text)):
        text = formula[1].replace('""', '"')
    elif is_from_sheet:
        _refuse_conversions(text, present)
    match type_:
        case "number":
            return _parse_number(text, is_from_sheet=is_from_sheet)
        case "boolean" if text.lower() in _BOOLEANS:
            return _BOOLEANS[text.lower()]
        case "boolean":
            raise InvalidInput(f"{_quoted(text)} is neither true nor false")
        case "json":
            return _parse_json(text)
        case _:
            return text


def parse_secret(text: str, *, is_from_sheet: bool) -> str:
    """Return a credential exactly as it is written. Raises `InvalidInput`, without the value."""
    is_converted = _ROUNDED.fullmatch(text) or _SPREADSHEET_ERROR.fullmatch(text)
    is_ambiguous = text != text.strip() or text.startswith((_TEXT_MARK, '="'))
    # No plan shows a secret, so nobody could notice that it was misread.
    if is_from_sheet and (is_converted or is_ambiguous or _DAMAGED.search(text)):
        raise InvalidInput(
            "a spreadsheet may have changed this secret, which is a rounded number or an error, "
            "starts with ' or =\", or has outer spaces or a damaged character; correct it, or set "
            "it with `molecule credential set --site`"
        )
    return text


def _refuse_conversions(text: str, present: Any) -> None:
    advice = f"format the column as text and type it again, or write {_TEXT_MARK} before it"
    if text.startswith("=") or _SPREADSHEET_ERROR.fullmatch(text):
        raise InvalidInput(f"{_quoted(text)} is a spreadsheet's formula or error; {advice}")
    if _ROUNDED.fullmatch(text):
        raise InvalidInput(f"{_quoted(text)} is a number that a spreadsheet has rounded; {advice}")
    if type_of(present) == "text" and text != present and text == present.lstrip("+0"):
        raise InvalidInput(f"{_quoted(text)} has lost the start of {_quoted(present)}; {advice}")


def _parse_number(text: str, *, is_from_sheet: bool) -> Any:
    if not _NUMBER.fullmatch(text):
        raise InvalidInput(
            f"{_quoted(text)} is not a number such as 1234 or 0.5, and this setting is one; for "
            f"text, write {_TEXT_MARK} before it"
        )
    if is_from_sheet and _THOUSANDS.fullmatch(text):
        raise InvalidInput(f"{text} is ambiguous; write {text.replace('.', '')} or {text}0")
    return _number(text)


def _number(text: str) -> Any:
    """Read a number as an environment file does, which drops trailing zeros."""
    if "." not in text:
        return exact_integer(text)
    return unspelled(exact_fraction(text))


def _parse_json(text: str) -> Any:
    try:
        json.loads(text)
        return lossless_json.loads_stored(text.encode())
    except ValueError, RecursionError:
        raise InvalidInput(
            f'{_quoted(text)} is not JSON such as ["a", "b"] or {{"name": "value"}}; for text, '
            f"write {_TEXT_MARK} before it"
        ) from None


def _quoted(text: str) -> str:
    return repr(text[:80])
