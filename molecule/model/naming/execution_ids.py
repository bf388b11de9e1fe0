"""Create time-ordered execution ids and extract their timestamps."""

from typing import Final

UNIQUE_BITS: Final = 50
"""The number of bits after the timestamp that make an id unique."""
_ALPHABET: Final = "0123456789abcdefghjkmnpqrstvwxyz"
_DIGITS: Final = 20


def make_id(at_ms: int, bits: int) -> str:
    """Return an id that sorts by `at_ms`. `bits` must fit in `UNIQUE_BITS` bits."""
    number = (at_ms << UNIQUE_BITS) | bits
    digits = []
    for _ in range(_DIGITS):
        number, digit = divmod(number, 32)
        digits.append(_ALPHABET[digit])
    return "e" + "".join(reversed(digits))


def created_at_ms(execution: str) -> int | None:
    """Return the timestamp in an execution id, or None if `make_id` did not create the id."""
    digits = execution.removeprefix("e")
    if len(execution) != _DIGITS + 1 or len(digits) != _DIGITS or set(digits) - set(_ALPHABET):
        return None
    number = 0
    for digit in digits:
        number = number * 32 + _ALPHABET.index(digit)
    return number >> UNIQUE_BITS
