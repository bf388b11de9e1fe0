"""Regular expressions with JavaScript's syntax, and the functions that search with them.

They run in the `regex` package, because a search of Python's `re` cannot be given a time limit.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import islice
from typing import Any, Final, NamedTuple, override

from molecule.expression.backend import ExpressionError
from molecule.expression.custom_function import function_error, preview, reject_argument
from molecule.expression.evaluator.arithmetic import Number
from molecule.expression.evaluator.budget import check_items, check_size, current
from molecule.expression.evaluator.procedures import Lambda, call
from molecule.expression.evaluator.text_forms import to_text
from molecule.expression.evaluator.values import (
    Procedure,
    collapsed,
    is_empty,
    long_id_as_text,
    untagged,
)
from molecule.expression.functions.declaration import standard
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
_REFERENCE: Final = re.compile(r"\$(\$|[0-9]+)")


class _Match(NamedTuple):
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

    def search(self, text: str, start: int = 0) -> _Match | None:
        """Return the first match from an offset."""
        run = current()
        run.spend(1)
        try:
            # The package counts the CPU time of all threads, so only its full limit is safe to set.
            found = self._compiled.search(text, start, timeout=run.limits.expression_ms_max / 1000)
        except TimeoutError:
            raise run.timeout() from None
        run.work()
        return found and _Match(found[0], found.start(), found.end(), list(found.groups()))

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
        return _as_object(found) | {"next": following}


def _as_object(found: _Match) -> dict[str, Any]:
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


def _matches(matcher: Procedure, text: str) -> Iterator[_Match]:
    """Yield the matches of a regex, or of a function that returns what a regex does."""
    if isinstance(matcher, Pattern):
        found = matcher.search(text)
        while found is not None:
            yield found
            found = matcher.search(text, found.end) if found.end < len(text) else None
            if found is not None and not found.text:
                message = "the regular expression matches an empty string; use + instead of *"
                raise ExpressionError(message, code="D1004")
        return
    result = call(matcher, NOTHING, (text,))
    while not is_empty(result):
        parts = (
            [untagged(result.get(at)) for at in ("match", "start", "end", "groups")]
            if isinstance(result, dict)
            else []
        )
        if not parts or not all(map(isinstance, parts, (str, int, int, list))):
            message = (
                f"a matcher must return match, start, end and groups, but got {preview(result)}"
            )
            raise ExpressionError(message, code="T1010")
        yield _Match(*parts)
        result = call(result.get("next"), NOTHING, ())


def _count(name: str, position: int, limit: Number | None) -> int | None:
    if limit is not None and limit < 0:
        reject_argument(name, position, "zero or more", limit)
    return None if limit is None else int(min(limit, 2**62))


def _described(found: _Match) -> dict[str, Any]:
    return {"match": found.text, "index": found.start, "groups": found.groups}


def _match(text: str, matcher: Procedure, limit: Number | None = None) -> Any:
    return collapsed(
        list(map(_described, islice(_matches(matcher, text), _count("match", 3, limit))))
    )


def _contains(text: Any, wanted: Any) -> Any:
    if is_empty(text):
        return False
    if not isinstance(text, str) and not isinstance(text := long_id_as_text(text), str):
        reject_argument("contains", 1, "a string", text)
    return wanted in text if isinstance(wanted, str) else any(True for _ in _matches(wanted, text))


def _split(text: str, separator: str | Procedure, limit: Number | None = None) -> list[str]:
    count = _count("split", 3, limit)
    if isinstance(separator, str):
        check_items(min(text.count(separator), len(text) if count is None else count))
        return (
            text.split(separator, -1 if count is None else count)
            if separator
            else list(text[:count])
        )[:count]
    parts, start = [], 0
    for found in islice(_matches(separator, text), count):
        parts.append(text[start : found.start])
        start = found.end
    return [*parts, text[start:]][:count]


def _replace(
    text: str, old: str | Procedure, new: str | Procedure, limit: Number | None = None
) -> str:
    count = _count("replace", 4, limit)
    if isinstance(old, str):
        if not old:
            reject_argument("replace", 2, "a string that is not empty", old)
        if not isinstance(new, str):
            reject_argument("replace", 3, "a string, unless the second is a regex", new)
        if len(new) > len(old):
            times = min(text.count(old), len(text) if count is None else count)
            check_size(len(text) + times * (len(new) - len(old)))
        return text.replace(old, new, -1 if count is None else count)
    parts: list[str] = []
    start, size = 0, len(text)
    for found in islice(_matches(old, text), count):
        replacement = _expanded(new, found) if isinstance(new, str) else _computed(new, found)
        check_size(size := size + len(replacement) - len(found.text))
        parts += (text[start : found.start], replacement)
        start = found.end
    return "".join([*parts, text[start:]])


def _computed(function: Procedure, found: _Match) -> str:
    result = call(function, NOTHING, (_as_object(found) | {"index": found.start},))
    if not isinstance(result, str):
        raise function_error(f"$replace: the function must return a string, got {preview(result)}")
    return result


def _expanded(template: str, found: _Match) -> str:
    if "$" not in template:
        return template
    groups, width = [found.text, *found.groups], len(str(len(found.groups)))
    if not all(isinstance(one, str) or one is None for one in groups):
        raise ExpressionError("a matcher's groups must be strings", code="T1010")
    check_size(template.count("$") * max(len(one or "") for one in groups))

    def value(reference: re.Match[str]) -> str:
        digits = reference[1]
        if digits == "$":
            return digits
        # `$10` is the first group and a zero, unless there are ten groups.
        length = (
            1 if digits[0] == "0" else width - (width > 1 and int(digits[:width]) >= len(groups))
        )
        number = int(digits[:length])
        return ((groups[number] if number < len(groups) else "") or "") + digits[length:]

    return _REFERENCE.sub(value, template)


FUNCTIONS: Final = (
    standard("match", "<s-fn?>", _match),
    standard("contains", "<x-(sf)>", _contains),
    standard("split", "<s-(sf)n?>", _split),
    standard("replace", "<s-(sf)(sf)n?>", _replace),
)
