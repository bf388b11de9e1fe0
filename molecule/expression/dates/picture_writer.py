"""Write a date with a picture such as `[D1] [MNn] [Y0001]`."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import lru_cache, partial
from operator import attrgetter
from typing import Final

from molecule.expression.dates.picture_syntax import Component, split
from molecule.expression.pictures.integers import IntegerPicture, group_from_left, in_family

_MINUTE: Final = timedelta(minutes=1)
_ATTRIBUTES: Final = {
    "Y": "year", "M": "month", "D": "day", "H": "hour", "m": "minute", "s": "second",
}  # fmt: skip
_VALUES: Final[dict[str, Callable[[datetime], int]]] = {
    **{letter: attrgetter(name) for letter, name in _ATTRIBUTES.items()},
    "d": lambda at: at.timetuple().tm_yday,
    "F": datetime.isoweekday,
    "W": lambda at: at.isocalendar().week,
    "X": lambda at: at.isocalendar().year,
    "w": lambda at: (_thursday(at).day + 6) // 7,
    "x": lambda at: _thursday(at).month,
    "h": lambda at: at.hour % 12 or 12,
    "P": lambda at: at.hour // 12 + 1,
    "f": lambda at: at.microsecond // 1000,
}


@dataclass(frozen=True, slots=True)
class Writer:
    """A picture as a template for `str.format`, which writes plain numbers by itself."""

    template: str
    fields: tuple[Callable[[datetime], str], ...]
    shows_offset: bool

    def write(self, at: datetime) -> str:
        """Return the clock time of `at` as text."""
        return self.template.format(at, *[field(at) for field in self.fields])


@lru_cache(maxsize=256)
def writer(picture: str) -> Writer:
    """Compile a picture. Raises `UnsupportedPicture`."""
    template, shows_offset = "", False
    fields: list[Callable[[datetime], str]] = []
    for part in split(picture):
        if isinstance(part, str):
            template += part.replace("{", "{{").replace("}", "}}")
        elif _is_plain(part):
            template += f"{{0.{_ATTRIBUTES[part.letter]}:0{part.number.digits_min}}}"
        else:
            shows_offset |= part.letter in "Zz"
            is_fraction = part.letter == "f" and not part.number.spelling
            write = _offset if part.letter in "Zz" else _fraction if is_fraction else _value
            fields.append(partial(write, part))
            template += f"{{{len(fields)}}}"
    return Writer(template, tuple(fields), shows_offset)


def _is_plain(part: Component) -> bool:
    return (
        part.letter in _ATTRIBUTES
        and not part.name_case
        and part.number == IntegerPicture(digits_min=part.number.digits_min)
        and (part.letter != "Y" or (part.width_max or 4) >= 4)
    )


def _value(part: Component, at: datetime) -> str:
    value = _VALUES[part.letter](at)
    if part.letter == "Y" and part.width_max:
        value %= 10**part.width_max
    return part.spell(value)


def _fraction(part: Component, at: datetime) -> str:
    # Rounding up could carry into the seconds, so surplus digits are cut.
    digits = f"{at.microsecond:06}"[: part.width_max].rstrip("0").ljust(part.number.digits_min, "0")
    return group_from_left(in_family(digits, part.number.zero), part.number.separators)


def _offset(part: Component, at: datetime) -> str:
    total = (at.utcoffset() or timedelta(0)) // _MINUTE
    if not total and part.is_zero_z:
        return "Z"
    hours, minutes = divmod(abs(total), 60)
    number = part.number
    if number.separators or number.digits_min > 2:
        text = number.format(hours * 100 + minutes)
    else:
        text = number.format(hours)
        text += f":{in_family(f'{minutes:02}', number.zero)}" if minutes else ""
    return f"{'GMT' if part.letter == 'z' else ''}{'-' if total < 0 else '+'}{text}"


def _thursday(at: datetime) -> datetime:
    """Return the day that decides to which month a week belongs."""
    return at + timedelta(days=4 - at.isoweekday())
