"""Show a number with the leading zeros and the decimal places of its format."""

import operator
import re
from functools import lru_cache
from typing import Final, NamedTuple

_TOKEN: Final = re.compile(r'"[^"]*"|\[[^\]]*\]|[\\_*].|.')
_CONDITION: Final = re.compile(r"\[(<=|>=|<>|<|>|=)(-?\d+(?:\.\d+)?)\]")
_COMPARISONS: Final = {
    "<=": operator.le, ">=": operator.ge, "<>": operator.ne,
    "<": operator.lt, ">": operator.gt, "=": operator.eq,
}  # fmt: skip
_INVISIBLE: Final = re.compile(r"[_*].|\[(?!\$[^-])[^\]]*\]")
"""Padding, colors, conditions and locales. `[$€-407]` shows a currency."""
_PLACEHOLDERS: Final = ("0", "#")
_FIXED: Final = re.compile(r"[#,]*(0*)\.(0+)#*")


class _Section(NamedTuple):
    condition: tuple[str, float] | None
    mask: tuple[str, ...]
    """The tokens of a format for codes, or none for other formats."""
    digits: int
    places: int


def masked(number: int, number_format: str) -> str:
    """Return a number as a format with leading zeros shows it, or "" for any other format."""
    mask = _section(number, number_format).mask
    digits, shown = list(str(number)), []
    left = sum(token in _PLACEHOLDERS for token in mask)
    for token in reversed(mask):
        if token not in _PLACEHOLDERS:
            shown.append(token[1:-1] if token[0] == '"' else token[-1])
            continue
        left -= 1
        count = 1 if left else len(digits)
        shown.append("".join(digits[-count:]) or token.strip("#"))
        del digits[-count:]
    return "".join(reversed(shown))


def with_places(digits: str, number_format: str) -> str:
    """Add the zeros of a format such as `0.00` to plain digits. Hidden digits are never removed."""
    section = _section(float(digits), number_format)
    if not section.places:
        return digits
    whole, _, fraction = digits.partition(".")
    whole = whole.zfill(section.digits + whole.startswith("-"))
    return f"{whole}.{fraction.ljust(section.places, '0')}"


def _section(number: float, number_format: str) -> _Section:
    for section in _sections(number_format):
        if not section.condition or _COMPARISONS[section.condition[0]](
            number, section.condition[1]
        ):
            return section
    return _Section(None, (), 0, 0)


@lru_cache(maxsize=64)
def _sections(number_format: str) -> list[_Section]:
    parts: list[list[str]] = [[]]
    for token in _TOKEN.findall(number_format):
        if token == ";":  # noqa: S105
            parts.append([])
        else:
            parts[-1].append(token)
    return list(map(_parsed, parts))


def _parsed(tokens: list[str]) -> _Section:
    condition = next(filter(None, map(_CONDITION.fullmatch, tokens)), None)
    visible = [token for token in tokens if not _INVISIBLE.fullmatch(token)]
    code = "".join(one for one in visible if len(one) == 1 and one not in "- ()+")
    placeholders = code.replace("/", "") if "#" not in code else code  # `0 #/#` is a fraction.
    is_mask = (
        set(placeholders) <= set(_PLACEHOLDERS)
        and ("00" in placeholders or placeholders.startswith("0#"))
        and not any(one.startswith("[") for one in visible)
    )
    fixed = _FIXED.fullmatch(code.strip("$€£¥"))
    return _Section(
        (condition[1], float(condition[2])) if condition else None,
        tuple(visible) if is_mask else (),
        len(fixed[1]) if fixed else 0,
        len(fixed[2]) if fixed else 0,
    )
