"""Recognize the words and shapes of the rows that reports add to a table."""

import re
from collections.abc import Sequence
from typing import Final

from molecule.formats.delimited.detection import is_number_or_date

LABEL: Final = re.compile(
    r"\s*(?:(?:grand |sub-?)?totals?(?: .*)?|(?:zwischen)?summe(?: .*)?|sum|gesamt\w*|totaal|totale"
    r"|.+ (?:(?:sub-?)?total|ergebnis)):?\s*",
    re.IGNORECASE,
)
LABEL_WORDS: Final = (b"tota", b"sum", b"gesamt", b"ergebnis")
"""Each label contains one of these."""
RULE_STARTS: Final = ("--", "==", "__")
END_WORD: Final = re.compile(
    r"\W*(?:end(?:e| of \w+)?|eof|trailer|trl|footer|anzahl|(?:row |record )?count"
    r"|(?:\d+ )?(?:rows|records))\W*",
    re.IGNORECASE,
)
DIGIT: Final = re.compile(r"\d")
_WORD: Final = re.compile(r"(?!(?:n/?a|n\.a\.|nan|null|none|unknown|tbd)$)\D*[^\W\d_]{2}\D*")
_UNIT_LENGTH_MAX: Final = 3


def folded_name(name: str) -> str:
    """Return a name without what a second file's header may add, such as a byte order mark."""
    return name.strip().lstrip("\ufeff").strip('"').casefold()


def is_word(text: str) -> bool:
    """Return whether a cell can name a column, unlike a code or a mark for a missing value."""
    return _WORD.fullmatch(folded_name(text)[:100]) is not None


def is_rule(fields: Sequence[str]) -> bool:
    """Return whether a row is only a line of dashes, equals signs or underscores."""
    if not next(filter(None, fields), "").startswith(RULE_STARTS):
        return False
    return not "".join(fields).strip("-=_+ ") and max(map(len, fields)) > len("--")


def may_be_subtotal(fields: Sequence[str], at: int) -> bool:
    """Return whether a row has a label of totals at an index, and then only numbers and units."""
    if at >= len(fields) or not LABEL.fullmatch(fields[at]):
        return False
    long = [text for text in fields[at + 1 :] if len(text.strip()) > _UNIT_LENGTH_MAX]
    return all(is_number_or_date(text.strip("() ")) for text in long)
