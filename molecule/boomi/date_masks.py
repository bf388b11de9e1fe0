"""Convert the patterns of Java's SimpleDateFormat to JSONata pictures, for times in UTC."""

import re
from typing import Final

from molecule.boomi.jsonata_text import quote
from molecule.boomi.translation import UntranslatableError
from molecule.expression.dates import date_pictures

INTERNAL: Final = "yyyyMMdd HHmmss.SSS"
"""The format in which Boomi passes dates around."""

_PIECE: Final = re.compile(r"''|'(?:[^']|'')+'|([A-Za-z])\1*|.", re.DOTALL)
_NUMBERS: Final = dict(zip("MLdDHhmsSu", "MMDdHhmsfF", strict=True))
_DAY: Final = 86_400_000
_HOUR: Final = "$floor($ms / 3600000)"
_SATURDAY: Final = f"$ms + (6 - ($floor($ms / {_DAY}) + 4) % 7) * {_DAY}"
_CALCULATED: Final = {
    "k": f"({_HOUR} + 23) % 24 + 1",
    "S": "($ms % 1000 + 1000) % 1000",
    "K": f"{_HOUR} % 12",
    "F": '$ceil($number($fromMillis($ms, "[D1]")) / 7)',
    "w": f'$ceil($number($fromMillis({_SATURDAY}, "[d1]")) / 7)',
    "W": f'$ceil(($number($fromMillis($ms, "[D1]")) + ({_SATURDAY} - $ms) / {_DAY}) / 7)',
    "Y": f'$number($fromMillis({_SATURDAY}, "[Y0001]"))',
}
"""The letters that no picture has. Weeks start on Sunday, as in Java's US locale."""


def picture(mask: str) -> str:
    """Return a mask as a quoted picture."""
    return quote(_picture(mask))


def formatted(millis: str, mask: str) -> str:
    """Return an expression that formats milliseconds since 1970."""
    parts, plain = [], ""
    for match in _PIECE.finditer(mask):
        if match[1] in _CALCULATED and match[0] != "SSS":
            number = _CALCULATED[match[1]] + (" % 100" if match[0] == "YY" else "")
            parts += [f"$fromMillis($ms, {picture(plain)})"] if plain else []
            parts.append(f'$pad($string({number}), -{len(match[0])}, "0")')
            plain = ""
        else:
            plain += match[0]
    if parts:
        parts += [f"$fromMillis($ms, {picture(plain)})"] if plain else []
        return f"($ms := {millis}; {' & '.join(parts)})"
    if millis == "$millis()":
        return f"$now({picture(mask)})"
    return f"$fromMillis({millis}, {picture(mask)})"


def to_internal(text: str, mask: str) -> str:
    """Return an expression that converts a date to Boomi's internal format, unless it is empty."""
    try:
        date_pictures.parse("", _picture(mask))
    except date_pictures.UnsupportedPicture:
        reason = f"dates with the mask `{mask}` cannot be read"
        raise UntranslatableError(reason, "use `$toMillis`") from None
    except date_pictures.NoMatch:
        pass
    instant = f'$instant($as_text({text}), "UTC", {picture(mask)})'
    return f'($as_text({text}) != "" ? $format_time({instant}, {picture(INTERNAL)}, "UTC"))'


def _picture(mask: str) -> str:
    result = ""
    for match in _PIECE.finditer(mask):
        piece = match[0]
        if not match[1] and piece != "'":
            text = piece[1:-1] if len(piece) > 2 else piece
            result += text.replace("''", "'").replace("[", "[[").replace("]", "]]")
        elif component := _component(piece[0], len(piece)):
            result += component
        else:
            reason = f"{piece} in the date mask {mask} has no translation"
            raise UntranslatableError(reason, "use `$format_time`")
    return result


def _component(letter: str, width: int) -> str | None:
    if letter == "E" or (letter in "ML" and width > 2):
        return f"[{'F' if letter == 'E' else 'M'}Nn{'' if width > 3 else ',3-3'}]"
    if letter in _NUMBERS:
        return f"[{_NUMBERS[letter]}{'1'.zfill(width)}]"
    return {
        "y": "[Y01]" if width == 2 else f"[Y{'1'.zfill(max(width, 4))}]",
        "a": "[PN]",
        "G": "AD",
        "z": "Coordinated Universal Time" if width > 3 else "UTC",
        # Unlike Java, Boomi writes a colon for ZZ.
        "Z": "[Z01:01]" if width == 2 else "[Z0101]",
        "X": "[Z01:01t]",
    }.get(letter)
