"""The functions that search with a string, a regular expression or a matcher function."""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

from molecule.expression.custom_function import function_error, preview, reject_argument
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.arithmetic import Number
from molecule.expression.evaluator.budget import check_items, check_size
from molecule.expression.evaluator.procedures import call
from molecule.expression.evaluator.regexes import Match, Pattern, as_object
from molecule.expression.evaluator.values import (
    Procedure,
    collapsed,
    is_empty,
    long_id_as_text,
    untagged,
)
from molecule.expression.functions.declaration import standard
from molecule.expression.nothing import NOTHING

_REFERENCE: Final = re.compile(r"\$(\$|[0-9]+)")


def _matches(matcher: Procedure, text: str) -> Iterator[Match]:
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
        yield Match(*parts)
        result = call(result.get("next"), NOTHING, ())


def _count(name: str, position: int, limit: Number | None) -> int | None:
    if limit is not None and limit < 0:
        reject_argument(name, position, "zero or more", limit)
    return None if limit is None else int(min(limit, 2**62))


def _described(found: Match) -> dict[str, Any]:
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


def _computed(function: Procedure, found: Match) -> str:
    result = call(function, NOTHING, (as_object(found) | {"index": found.start},))
    if not isinstance(result, str):
        raise function_error(f"$replace: the function must return a string, got {preview(result)}")
    return result


def _expanded(template: str, found: Match) -> str:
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
