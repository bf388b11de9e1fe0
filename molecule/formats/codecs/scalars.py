"""Convert between document values and the numbers and bytes that binary formats store.

Invariant: a conversion is exact, or it raises `Misfit`.
"""

import base64
import math
import re
import struct
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal
from typing import Any, Final

from molecule.formats.codecs.errors import Misfit
from molecule.formats.schemas.scalars import expectation
from molecule.model.types.conversions import converter
from molecule.model.types.exact_number import exact_fraction, exact_integer, shortest_single
from molecule.model.types.long_fractions import as_float, shortened
from molecule.model.types.shapes import scalar

Convert = Callable[[Any], Any]
_NUMBER: Final = re.compile(r"[-+]?(\d{1,1000}(\.\d{0,1000})?|\.\d{1,1000})([eE][-+]?\d{1,3})?")
_DIGITS_MAX: Final = 1_000
_NOT_FINITE: Final = {"nan": "NaN", "inf": "Infinity", "-inf": "-Infinity"}


def unchanged(value: Any) -> Any:
    """Return the value."""
    return value


def _conforming(declared: str) -> Convert:
    conform, expected = converter(declared), expectation(scalar(declared))

    def convert(value: Any) -> Any:
        try:
            return conform(value)
        except ValueError:
            raise Misfit(value, expected) from None

    return convert


to_boolean: Final = _conforming("boolean")
to_text: Final = _conforming("text")
to_uuid: Final = _conforming("uuid")


def from_utf8(content: bytes) -> str:
    """Decode a string."""
    try:
        return content.decode()
    except UnicodeDecodeError:
        raise Misfit(content.decode(errors="backslashreplace"), "a string in UTF-8") from None


def to_bytes(value: Any) -> bytes:
    """Accept bytes or their base64 form."""
    if isinstance(value, bytes):
        return value
    with suppress(ValueError, TypeError):
        return base64.b64decode(value, validate=True)
    raise Misfit(value, "bytes, or a base64 string")


def from_bytes(content: bytes) -> str:
    """Return the base64 form, which a field of a binary type has in a document."""
    return base64.b64encode(content).decode()


def from_decimal(number: Decimal) -> int | float | str:
    """Return a JSON number with all digits."""
    whole = int(number)
    return exact_integer(whole) if whole == number else exact_fraction(format(number, "f"))


def to_decimal(value: Any, expected: str = "a decimal number") -> Decimal:
    """Accept a number, or a string that holds one."""
    if isinstance(value, str | int | float) and _NUMBER.fullmatch(text := str(value).strip()):
        return Decimal(text)
    raise Misfit(value, expected)


def integer_converter(bits: int, *, is_signed: bool = True) -> Convert:
    """Return a function that accepts the whole numbers of this size."""
    low = -(1 << bits - 1) if is_signed else 0
    high = low + (1 << bits) - 1
    expected = f"an integer from {low} to {high}"

    def convert(value: Any) -> int:
        number = value if type(value) is int else to_decimal(value, expected)
        if low <= number <= high and number == int(number):
            return int(number)
        raise Misfit(value, expected)

    return convert


def to_unscaled(value: Any, precision: int, scale: int) -> int:
    """Return a decimal's digits as an integer."""
    expected = f"at most {precision - scale} digits before the point and {scale} after"
    numerator, denominator = to_decimal(shortened(value, scale), expected).as_integer_ratio()
    unscaled, remainder = divmod(numerator * 10**scale, denominator)
    if remainder or abs(unscaled) >= 10**precision:
        raise Misfit(value, expected)
    return int(unscaled)


def to_scaled_bytes(value: Any) -> tuple[bytes, int]:
    """Return a decimal's digits in two's complement, and its own scale."""
    scale = max(-int(to_decimal(value).as_tuple().exponent), 0)
    return twos_complement(to_unscaled(value, _DIGITS_MAX, scale)), scale


def twos_complement(number: int, size: int = 0) -> bytes:
    """Return the number in big-endian order, in at least `size` bytes."""
    needed = max(number, ~number).bit_length() // 8 + 1
    return number.to_bytes(max(size, needed), signed=True)


def from_scaled_bytes(content: bytes, scale: int) -> int | float | str:
    """Reverse `to_scaled_bytes`."""
    if max(len(content), abs(scale)) > _DIGITS_MAX:
        raise Misfit(from_bytes(content), f"a decimal of at most {_DIGITS_MAX} digits")
    return from_decimal(Decimal(f"{int.from_bytes(content, signed=True)}e{-scale}"))


def to_double(value: Any) -> float:
    """Accept a JSON fraction, any number that a 64-bit float holds, or a special value's name."""
    value = as_float(value)
    if isinstance(value, float) or value in _NOT_FINITE.values():
        return float(value)
    number = to_decimal(value, "a number")
    if number in (nearest := float(number), Decimal(repr(nearest))):
        return nearest
    raise Misfit(value, "a number that a 64-bit float holds without rounding")


def from_double(number: float) -> float | str:
    """Return the number, or its name if JSON cannot hold it."""
    return number if math.isfinite(number) else _NOT_FINITE[repr(number)]


def to_single(value: Any) -> float:
    """Accept a number that keeps its digits as a 32-bit float."""
    number = to_double(value)
    with suppress(OverflowError):
        nearest: float = struct.unpack("<f", struct.pack("<f", number))[0]
        if math.isnan(number) or number in (nearest, shortest_single(nearest)):
            return nearest
    raise Misfit(value, "a number that a 32-bit float holds without rounding (about 7 digits)")


def from_single(number: float) -> float | str:
    """Return the shortest decimal that identifies a 32-bit float."""
    return from_double(shortest_single(number))
