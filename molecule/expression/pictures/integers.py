"""`$formatInteger` and `$parseInteger`, whose pictures are also the components of dates."""

import math
import re
import unicodedata
from collections.abc import Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from functools import lru_cache
from typing import Final

from molecule.expression.custom_function import function_error, preview, reject_argument
from molecule.expression.pictures import words
from molecule.expression.pictures.words import DIGITS_MAX, NUMBER_LIMIT

_ROMAN_MAX: Final = 10**7
_TEXT_LENGTH_MAX: Final = 20 * DIGITS_MAX
_SPELLED: Final = frozenset({"w", "W", "Ww", "i", "I", "a", "A"})
_MODIFIER: Final = re.compile(r"(?:[co](?:\(.+\))?)?[at]?")


@dataclass(frozen=True, slots=True)
class IntegerPicture:
    """A way to write a whole number."""

    spelling: str = ""
    """The token for words, Roman numerals or letters. It is empty for digits."""
    is_ordinal: bool = False
    zero: str = "0"
    digits_min: int = 1
    digits_optional: int = 0
    separators: Mapping[int, str] = field(default_factory=dict)
    """The grouping separators, by the number of digits to their right."""

    def format(self, number: int) -> str:
        """Return the number as text. Raises `ValueError` if that would be too long."""
        if number < 0:
            return f"-{self.format(-number)}"
        match self.spelling.lower():
            case "":
                digits = in_family(str(number).zfill(self.digits_min), self.zero)
                return group(digits, self.separators) + self._suffix(number)
            case "i":
                if number > _ROMAN_MAX:
                    raise ValueError(f"Roman numerals end at {_ROMAN_MAX}")
                text = words.to_roman(number)
            case "a":
                text = words.to_letters(number)
            case _:
                text = words.to_words(number, is_ordinal=self.is_ordinal)
        if self.spelling == "Ww":
            return text.title().replace(" And ", " and ")
        return text.upper() if self.spelling.isupper() else text

    def parse(self, text: str) -> int | None:
        """Return the number without a sign that the whole text stands for, or None."""
        match self.spelling.lower():
            case "":
                return self._parse_digits(text)
            case "i":
                return words.from_roman(text.lower())
            case "a":
                return words.from_letters(text.lower()) if len(text) <= DIGITS_MAX else None
            case _:
                return words.from_words(text.lower())

    def _parse_digits(self, text: str) -> int | None:
        body, suffix = (text[:-2], text[-2:].lower()) if self.is_ordinal else (text, "")
        digits = "".join(filter(str.isdecimal, body))
        # Checking the groups keeps "1,5" from being read as 15.
        if not 0 < len(digits) <= DIGITS_MAX or body not in {
            digits,
            group(digits, self.separators),
        }:
            return None
        number = int(digits)
        return number if suffix == self._suffix(number) else None

    def _suffix(self, number: int) -> str:
        if not self.is_ordinal:
            return ""
        if number % 100 in {11, 12, 13}:
            return "th"
        return {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")


def format_integer(number: int | Decimal, picture: str) -> str:
    """Write a number, rounded down, with a picture such as `#,##0`, `w` or `I`."""
    if isinstance(number, bool) or not isinstance(number, int | Decimal):
        reject_argument("formatInteger", 1, "a number", number)
    if not -NUMBER_LIMIT < number < NUMBER_LIMIT:
        raise function_error(f"$formatInteger: the number has more than {DIGITS_MAX} digits")
    try:
        return _picture_argument("formatInteger", picture).format(math.floor(number))
    except ValueError as error:
        raise function_error(f"$formatInteger: {error}") from None


def parse_integer(text: str, picture: str) -> int:
    """Read a number as `format_integer` writes it. Raises `ExpressionError` if it does not fit."""
    if not isinstance(text, str):
        reject_argument("parseInteger", 1, "a string", text)
    compiled = _picture_argument("parseInteger", picture)
    trimmed = text.strip()
    number = compiled.parse(trimmed.removeprefix("-")) if len(text) <= _TEXT_LENGTH_MAX else None
    if number is None or number >= NUMBER_LIMIT or trimmed == "-":
        raise function_error(
            f"$parseInteger: {preview(text)} does not fit the picture {picture[:60]}"
        )
    return -number if trimmed.startswith("-") else number


def read_token(token: str, *, is_ordinal: bool = False) -> IntegerPicture:
    """Parse a picture without its modifier. Raises `ValueError`."""
    if token in _SPELLED:
        return IntegerPicture(token, is_ordinal)
    zeros = {chr(ord(sign) - unicodedata.decimal(sign)) for sign in token if sign.isdecimal()}
    if len(zeros) != 1:
        raise ValueError("it needs digits of one script, or one of w, W, Ww, i, I, a and A")
    required = optional = 0
    separators: dict[int, str] = {}
    for sign in reversed(token):
        position = required + optional
        if sign == "#":
            optional += 1
        elif sign.isdecimal():
            if optional:
                raise ValueError("an optional digit (#) is on the wrong side of a required one")
            required += 1
        elif position == 0 or position in separators:
            raise ValueError(f"the separator {sign} needs a digit after it")
        else:
            separators[position] = sign
    return IntegerPicture("", is_ordinal, zeros.pop(), required, optional, separators)


def group(digits: str, separators: Mapping[int, str]) -> str:
    """Insert separators, counting from the right. Evenly spaced, equal separators repeat."""
    if not separators:
        return digits
    size = min(separators)
    if all(separators.get(size * (n + 1)) == separators[size] for n in range(len(separators))):
        separators = dict.fromkeys(range(size, len(digits), size), separators[size])
    return group_from_left(digits[::-1], separators)[::-1]


def group_from_left(digits: str, separators: Mapping[int, str]) -> str:
    """Insert each separator after its number of digits, if another digit follows."""
    if not separators:
        return digits
    return "".join(separators.get(index, "") + digit for index, digit in enumerate(digits))


def in_family(digits: str, zero: str) -> str:
    """Convert ASCII digits to the ten characters that start with `zero`."""
    return digits if zero == "0" else "".join(chr(ord(zero) + int(digit)) for digit in digits)


def _picture_argument(name: str, picture: str) -> IntegerPicture:
    if not isinstance(picture, str) or len(picture) > DIGITS_MAX:
        reject_argument(name, 2, "a picture such as #,##0", picture)
    try:
        return _read_picture(picture)
    except ValueError as error:
        raise function_error(f"${name}: unsupported picture {picture[:60]}: {error}") from None


@lru_cache(maxsize=256)
def _read_picture(picture: str) -> IntegerPicture:
    token, modifier = picture.rsplit(";", 1) if ";" in picture else (picture, "")
    if not _MODIFIER.fullmatch(modifier):
        raise ValueError("write o (ordinal) or c (cardinal) after the semicolon")
    return read_token(token, is_ordinal=modifier.startswith("o"))
