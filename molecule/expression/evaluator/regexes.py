"""Regular expressions with JavaScript's syntax.

They run in the `regex` package, because a search of Python's `re` cannot be given a time limit.
"""

import re
from functools import lru_cache
from typing import Any, Final, NamedTuple, override

from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.budget import current
from molecule.expression.evaluator.procedures import Lambda
from molecule.expression.evaluator.text_forms import to_text
from molecule.expression.evaluator.values import (
    Procedure,
    is_empty,
)
from molecule.expression.nothing import NOTHING

_PART: Final = re.compile(
    r"\\k<\w+>|\\u[0-9a-fA-F]{4}|\\x[0-9a-fA-F]{2}|\\c[A-Za-z]|\\.|\[(?:\\.|[^\]\\])*\]"
    r"|\{[0-9]+(?:,[0-9]*)?\}|\(\?(?:[:=!]|<[=!]|<\w+>)|.",
    re.DOTALL,
)
_WORD: Final = "A-Za-z0-9_"
_IN_CLASS: Final = {
    r"\d": "0-9",
    r"\w": _WORD,
    r"\s": r"\s\ufeff",
    r"\D": r"\x00-/:-\U0010ffff",
    r"\W": r"\x00-/:-@\[-^`{-\U0010ffff",
    r"\b": r"\x08",
    "[": r"\[",
}
_OUTSIDE: Final = {
    **{name: f"[{_IN_CLASS[name]}]" for name in (r"\d", r"\w", r"\s", r"\D", r"\W")},
    r"\b": r"(?a:\b)",
    r"\B": r"(?a:\B)",
    ".": r"[^\n\r\u2028\u2029]",
    "[]": "(?!)",
    "[^]": r"[\s\S]",
    "{": r"\{",
}
_LINE_ENDS: Final = {"^": r"(?<![^\n\r])", "$": r"(?![^\n\r])"}
_KNOWN_ESCAPES: Final = frozenset("fnrtvS")
_UNROLLED_MAX: Final = 100_000
"""The package writes out a repetition such as `{1000}`, which takes time and memory."""


class Match(NamedTuple):
    """A match, with its offsets in characters."""

    text: str
    start: int
    end: int
    groups: list[Any]


class Pattern(Procedure):
    """A regex literal. Raises `ExpressionError` if it is invalid."""

    __slots__ = ("_compiled",)
    arity = 1

    def __init__(self, literal: str, position: int) -> None:
        try:
            self._compiled = _compiled(literal)
        except ValueError as error:
            message = f"{literal[:60]} is not a valid regular expression: {error}"
            raise ExpressionError(message, code="S0303", position=position) from None

    def search(self, text: str, start: int = 0) -> Match | None:
        """Return the first match from an offset."""
        run = current()
        run.spend(1)
        try:
            # The package counts the CPU time of all threads, so only its full limit is safe to set.
            found = self._compiled.search(text, start, timeout=run.limits.expression_ms_max / 1000)
        except TimeoutError:
            raise run.timeout() from None
        run.work()
        return found and Match(found[0], found.start(), found.end(), list(found.groups()))

    @override
    def call(self, context: Any, arguments: tuple[Any, ...]) -> Any:
        text = arguments[0] if arguments else NOTHING
        if is_empty(text):
            return NOTHING
        return self._described(to_text(text), 0)

    def _described(self, text: str, start: int) -> Any:
        if (found := self.search(text, start)) is None:
            return NOTHING
        following = Lambda(lambda *_: self._described(text, max(found.end, found.start + 1)), 0)
        return as_object(found) | {"next": following}


def as_object(found: Match) -> dict[str, Any]:
    """Return a match as the object that a matcher function gives."""
    return {"match": found.text, "start": found.start, "end": found.end, "groups": found.groups}


@lru_cache(maxsize=256)
def _compiled(literal: str) -> Any:
    import regex

    source, _, flags = literal[1:].rpartition("/")
    if not source or set(flags) - {"i", "m"}:
        raise ValueError("its only flags are i and m" if source else "it is empty")
    parts = _PART.findall(source)
    _check_repetitions(parts)
    outside = _OUTSIDE | (_LINE_ENDS if "m" in flags else {"$": r"\Z"})
    translated = "".join(outside.get(part) or _translated(part) for part in parts)
    try:
        return regex.compile(translated, regex.IGNORECASE if "i" in flags else 0)
    except (regex.error, RecursionError) as error:
        raise ValueError(getattr(error, "msg", "it is nested too deeply")) from None


def _translated(part: str) -> str:
    if part[0] == "[" and len(part) > 1:
        inner = re.findall(r"\\u[0-9a-fA-F]{4}|\\x[0-9a-fA-F]{2}|\\.|.", part[1:-1], re.DOTALL)
        return f"[{''.join(_IN_CLASS.get(one) or _translated(one) for one in inner)}]"
    if part.startswith("\\k<"):
        return f"(?P={part[3:-1]})"
    if part.startswith("\\c") and len(part) > 2:
        return f"\\x{ord(part[2]) % 32:02x}"
    # In JavaScript, a backslash before any other letter is that letter.
    is_letter = len(part) == 2 and part[0] == "\\" and part[1].isalpha()
    return part[1] if is_letter and part[1] not in _KNOWN_ESCAPES else part


def _check_repetitions(parts: list[str]) -> None:
    sizes, last = [0], 0
    for part, following in zip(parts, [*parts[1:], ""], strict=True):
        if part == "(" and following in ("?", "*"):
            raise ValueError("JavaScript has no such group")
        if part[0] == "(":
            sizes.append(0)
        elif part[0] == "{" and len(part) > 1:
            sizes[-1] += last * int(part[1:-1].partition(",")[0][:9])
        else:
            last = sizes.pop() if part == ")" and len(sizes) > 1 else 1
            sizes[-1] += last
        if sizes[-1] > _UNROLLED_MAX:
            raise ValueError(f"it repeats a part more than {_UNROLLED_MAX:,} times")
