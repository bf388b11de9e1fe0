"""Spell whole numbers as English words, Roman numerals and letters, and read them back.

All strings are in lower case, and no number is negative. A reader returns None for a string that
is not a number.
"""

import re
from typing import Final

DIGITS_MAX: Final = 1000
"""The most digits of a number, and the most characters of a number's picture."""
NUMBER_LIMIT: Final = 10**DIGITS_MAX
_SMALL: Final = (
    "zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine", "ten",
    "eleven", "twelve", "thirteen", "fourteen", "fifteen", "sixteen", "seventeen", "eighteen",
    "nineteen",
)  # fmt: skip
_TENS: Final = ("twenty", "thirty", "forty", "fifty", "sixty", "seventy", "eighty", "ninety")
_SCALES: Final = {
    "trillion": 10**12, "billion": 10**9, "million": 10**6, "thousand": 1000, "hundred": 100,
}  # fmt: skip
_VALUES: Final = {
    **{word: value for value, word in enumerate(_SMALL)},
    **{word: 10 * tens for tens, word in enumerate(_TENS, start=2)},
    **_SCALES,
}
_ORDINALS: Final = {
    **{word: f"{word}th" for word in _VALUES},
    **{word: f"{word[:-1]}ieth" for word in _TENS},
    "one": "first", "two": "second", "three": "third", "five": "fifth", "eight": "eighth",
    "nine": "ninth", "twelve": "twelfth",
}  # fmt: skip
_CARDINALS: Final = {ordinal: word for word, ordinal in _ORDINALS.items()}
_WORD_BREAK: Final = re.compile(r"[ ,-]+(?:and )?")
_NUMERALS: Final = {
    "m": 1000, "cm": 900, "d": 500, "cd": 400, "c": 100, "xc": 90, "l": 50, "xl": 40, "x": 10,
    "ix": 9, "v": 5, "iv": 4, "i": 1,
}  # fmt: skip
_NUMERAL: Final = re.compile("c[md]|x[cl]|i[xv]|[mdclxvi]")
_ALPHABET: Final = "abcdefghijklmnopqrstuvwxyz"


def to_words(number: int, *, is_ordinal: bool = False) -> str:
    """Return words such as "one hundred and one" or "twenty-first"."""
    if is_ordinal:
        text = to_words(number)
        start = max(text.rfind(" "), text.rfind("-")) + 1
        return text[:start] + _ORDINALS[text[start:]]
    for name, scale in _SCALES.items():
        if number >= scale:
            count, rest = divmod(number, scale)
            text = f"{to_words(count)} {name}"
            return f"{text}{' and' if rest < 100 else ','} {to_words(rest)}" if rest else text
    if number < len(_SMALL):
        return _SMALL[number]
    tens, ones = divmod(number, 10)
    return _TENS[tens - 2] + (f"-{_SMALL[ones]}" if ones else "")


def from_words(text: str) -> int | None:
    """Read cardinal or ordinal words. Commas, hyphens and "and" are optional."""
    words = _WORD_BREAK.split(text)
    words[-1] = _CARDINALS.get(words[-1], words[-1])
    terms: list[int] = []
    for word in words:
        if (value := _VALUES.get(word)) is None:
            return None
        if word in _SCALES:
            # The largest scale repeats, as in "one trillion trillion".
            count = 0
            while terms and (terms[-1] < value or word == "trillion"):
                count += terms.pop()
            value *= count
        if value >= NUMBER_LIMIT:
            return None
        terms.append(value)
    number = sum(terms)
    spellings = [to_words(number)]
    if 1000 < number < 10_000:  # Years are often spoken in hundreds.
        hundreds, rest = divmod(number, 100)
        spellings.append(f"{to_words(hundreds)} hundred" + (f" {to_words(rest)}" if rest else ""))
    return number if words in map(_WORD_BREAK.split, spellings) else None


def to_roman(number: int) -> str:
    """Return a Roman numeral, which is empty for zero."""
    text = ""
    for numeral, value in _NUMERALS.items():
        count, number = divmod(number, value)
        text += numeral * count
    return text


def from_roman(text: str) -> int | None:
    """Read a Roman numeral in its standard form."""
    number = sum(_NUMERALS[numeral] for numeral in _NUMERAL.findall(text))
    return number if to_roman(number) == text else None


def to_letters(number: int) -> str:
    """Return letters as a spreadsheet names its columns: a, z, aa."""
    text = ""
    while number:
        number, index = divmod(number - 1, len(_ALPHABET))
        text = _ALPHABET[index] + text
    return text


def from_letters(text: str) -> int | None:
    """Read the result of `to_letters`."""
    number = 0
    for letter in text:
        if letter not in _ALPHABET:
            return None
        number = number * len(_ALPHABET) + _ALPHABET.index(letter) + 1
    return number
