"""Guess the new name of a field that a source no longer has.

A name implies a rename if it differs only in case, separators, word order, one added word or a
common synonym, such as `cost` and `price`.
"""

import re
from collections.abc import Iterable
from difflib import SequenceMatcher
from functools import lru_cache
from typing import Final

_WORD: Final = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[^\W\d_A-Z]+|\d+")
_NAME: Final = re.compile(r"(?!.*\d{3})[@$]?[^\W\d][\w ()/%#-]{0,62}\.?")
"""Keys can be data, such as addresses or account numbers, which must not reach an alert."""
_SYNONYMS: Final = {
    "cost": "price", "qty": "quantity", "amt": "amount", "no": "number", "nr": "number",
    "num": "number", "desc": "description", "modified": "updated", "mail": "email",
    "telephone": "phone", "tel": "phone", "zip": "postal", "client": "customer",
}  # fmt: skip
_ATTRIBUTES: Final = frozenset({"is", "has", "type", "count", "verified", "enabled", "status"})
"""Words that make the name of a related field, as in `phone_verified`."""
_RENAMED: Final = 1
_SIMILAR: Final = 0.6


@lru_cache(maxsize=1_024)
def guess(name: str, candidates: tuple[str, ...]) -> tuple[str, bool]:
    """Return the most similar candidate or "", and whether it is close enough to imply a rename."""
    scores = [(_similarity(name, one), one) for one in candidates if _NAME.fullmatch(one)]
    score, nearest = max(scores, default=(0, ""))
    return nearest if score >= _SIMILAR else "", score >= _RENAMED


def respellings(name: str, candidates: Iterable[str]) -> list[str]:
    """Return the candidates that differ from a name only in case, spaces or punctuation."""
    letters = _letters(name)
    return sorted([one for one in candidates if _letters(one) == letters and one != name])


def has_respelling(names: Iterable[str], candidates: Iterable[str]) -> bool:
    """Return whether any candidate equals any name, apart from case, spaces and punctuation."""
    return not set(map(_letters, names)).isdisjoint(map(_letters, candidates))


@lru_cache(maxsize=4_096)
def _letters(name: str) -> str:
    return "".join(filter(str.isalnum, name.casefold())) or name


def is_name(key: str) -> bool:
    """Return whether a key looks like the name of a field instead of a value."""
    return _NAME.fullmatch(key) is not None


def _similarity(old: str, new: str) -> float:
    before, after = _words(old), _words(new)
    ratio = SequenceMatcher(None, "".join(before), "".join(after)).ratio()
    changed = set(before) ^ set(after)
    is_related = any(map(str.isdecimal, changed)) or not changed.isdisjoint(_ATTRIBUTES)
    is_extended = set(before) <= set(after) and len(changed) <= 1 and not is_related
    if ratio == 1 or (before and is_extended):
        return _RENAMED + ratio
    return max(ratio, _SIMILAR) if set(after) <= set(before) else ratio


def _words(name: str) -> list[str]:
    return [_SYNONYMS.get(word, word) for word in map(str.casefold, _WORD.findall(name))]
