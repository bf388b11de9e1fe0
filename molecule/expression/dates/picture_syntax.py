"""Split a date picture such as `[D01].[M01].[Y0001]` into its components and the text between."""

import re
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Final

from molecule.expression.pictures.integers import IntegerPicture, read_token

_MONTHS: Final = (
    "january", "february", "march", "april", "may", "june", "july", "august", "september",
    "october", "november", "december",
)  # fmt: skip
_WEEKDAYS: Final = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
NAMES: Final = {"M": _MONTHS, "x": _MONTHS, "F": _WEEKDAYS, "P": ("am", "pm")}
"""The names of each component's values, which count from 1."""
_DEFAULT_TOKENS: Final = {
    **dict.fromkeys("YMDdWwXxHhf", "1"),
    **dict.fromkeys("ms", "01"),
    **dict.fromkeys("FPCE", "n"),
    **dict.fromkeys("Zz", "01:01"),
}
_PART: Final = re.compile(r"\[\[|\]\]?|\[([^\]]*+)\]|[^\[\]]+|\[")
_WIDTH: Final = re.compile(r"(?:\*|([0-9]{1,3}))(?:-(?:\*|([0-9]{1,3})))?")
_PICTURE_LENGTH_MAX: Final = 4000
_WIDTH_MAX: Final = 100


class UnsupportedPicture(ValueError):
    """The picture is malformed, or no date can be read with it."""


@dataclass(frozen=True, slots=True)
class Component:
    """A part of a picture in brackets."""

    letter: str
    number: IntegerPicture
    """For a fraction, the separators count from the left."""
    name_case: str = ""
    """`N`, `n` or `Nn` if the value is written as a name."""
    width_max: int | None = None
    """The length to which a name, a year or a fraction is cut."""
    is_zero_z: bool = False
    """Whether the offset of UTC is written as `Z`."""

    def spell(self, value: int) -> str:
        """Return a value as a name or a number."""
        if not self.name_case:
            return self.number.format(value)
        name = NAMES[self.letter][value - 1][: self.width_max]
        return {"N": name.upper(), "Nn": name.title()}.get(self.name_case, name)


@lru_cache(maxsize=256)
def split(picture: str) -> tuple[Component | str, ...]:
    """Return the parts of a picture. Raises `UnsupportedPicture`."""
    if len(picture) > _PICTURE_LENGTH_MAX:
        raise UnsupportedPicture(f"it has more than {_PICTURE_LENGTH_MAX} characters")
    parts: list[Component | str] = []
    for match in _PART.finditer(picture):
        if match[0] == "[":
            raise UnsupportedPicture("a [ has no ]; write [[ for a bracket")
        if match[1] is None:
            parts.append(match[0][0] if match[0] in {"[[", "]]"} else match[0])
            continue
        try:
            parts.append(_component("".join(match[1].split())))
        except ValueError as error:
            raise UnsupportedPicture(f"{match[0][:60]} is not valid: {error}") from None
    return tuple(parts)


def _component(marker: str) -> Component | str:
    letter, token = marker[:1], marker[1:]
    if letter not in _DEFAULT_TOKENS:
        raise ValueError(f"a component starts with one of {', '.join(_DEFAULT_TOKENS)}")
    if letter in "CE":  # The calendar and the era.
        return "ISO"
    token, width = token.rsplit(",", 1) if "," in token else (token, None)
    least, most = (0, None) if width is None else _read_width(width)
    modifier = token[-1] if len(token) > 1 and token[-1] in "acot" else ""
    token = token.removesuffix(modifier) or _DEFAULT_TOKENS[letter]
    if token in {"N", "n", "Nn"} or letter == "P":
        if letter not in NAMES:
            raise ValueError("only months, weekdays and am or pm have names")
        return Component(letter, IntegerPicture(), token, most)
    if len(token) > _WIDTH_MAX:
        raise ValueError(f"it has more than {_WIDTH_MAX} digits")
    number = read_token(token[::-1] if letter == "f" else token, is_ordinal=modifier == "o")
    number_width = number.digits_min + number.digits_optional
    digits_min = max(number.digits_min, least)
    if letter == "f" and (width is not None or number_width > 1):
        most = max(number_width, least, most or 0)
    elif letter == "Y" and most:
        digits_min = most
    elif letter == "Y" and not number.spelling and digits_min + number.digits_optional > 1:
        most = digits_min + number.digits_optional
    elif letter in "Zz" and (number.spelling or number_width > len("hhmm")):
        raise ValueError("an offset has one to four digits")
    return Component(letter, replace(number, digits_min=digits_min), "", most, modifier == "t")


def _read_width(width: str) -> tuple[int, int | None]:
    if match := _WIDTH.fullmatch(width):
        least, most = int(match[1] or 0), int(match[2] or _WIDTH_MAX)
        if max(least, 1) <= most <= _WIDTH_MAX:
            return least, most if match[2] else None
    raise ValueError(f"write a width of at most {_WIDTH_MAX} as 2, 2-4 or *-4")
