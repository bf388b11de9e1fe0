"""Match XML records that have the structure of one that the parser has read.

Invariant: a template matches only well-formed elements, and gives the value that the parser would.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import repeat
from typing import Any, Final

from molecule.formats.xml.names import SEQUENCE, TEXT

NAME: Final = re.compile(r"[^\W\d_][\w.-]*")
_SPACE: Final = "[ \t\n]"
_ATTRIBUTE_VALUE: Final = """(?="[^"']*+"|'[^"']*+').([^<"'\t\n]*+)["']"""
"""Excludes the white space that the parser would normalize."""
_TEMPLATES_MAX: Final = 32
_PATTERN_LENGTH_MAX: Final = 8_192


class RecordTemplates:
    """The first few structures among the records of one file."""

    def __init__(self, record: str) -> None:
        self._record = record
        self._examples: dict[str, dict[str, Any]] = {}
        """A value for each pattern."""

    def learn(self, value: dict[str, Any]) -> None:
        """Add the structure of a record, unless it is large or has unusual names."""
        if len(self._examples) < _TEMPLATES_MAX:
            with suppress(ValueError):
                self._examples.setdefault(_pattern(self._record, value), value)

    def parse(self, text: str, unescape: Callable[[str], str]) -> list[Any] | None:
        """Return the values of the records, or None if `text` has anything else."""
        patterns, order, at = list(map(re.compile, self._examples)), [], 0
        texts = defaultdict(list)
        while at < len(text):
            for pattern in patterns:
                if match := pattern.match(text, at):
                    break
            else:
                return None
            order.append(pattern.pattern)
            texts[pattern.pattern].append(match.groups())
            at = match.end()
        values = {}
        for source, rows in texts.items():
            columns: Iterator[Sequence[str]] = zip(*rows, strict=True)
            if "&" in text:
                columns = (
                    [unescape(one) if "&" in one else one for one in each] for each in columns
                )
            values[source] = iter(_filled(self._examples[source], columns, len(rows)))
        return [next(values[source]) for source in order]


def _pattern(name: str, value: dict[str, Any]) -> str:
    """Return the pattern of an element, with a group for each string. Raises `ValueError`."""
    attributes = content = ""
    if SEQUENCE in value:
        raise ValueError(name)
    for key, inner in value.items():
        if key == TEXT:
            content = "([^<]++)"
        elif key.startswith("_"):
            attributes += f"{_SPACE}++{_escaped(key[1:])}={_ATTRIBUTE_VALUE}"
        else:
            for item in inner if isinstance(inner, list) else (inner,):
                content += _pattern(key, item)
        if len(attributes) + len(content) > _PATTERN_LENGTH_MAX:
            raise ValueError(name)
    tag = _escaped(name)
    if content and TEXT not in value:
        content += f"{_SPACE}*+"
    rest = f">{content}</{tag}>" if content else f"(?: */>|></{tag}>)"
    return f"{_SPACE}*+<{tag}{attributes}{rest}"


def _escaped(name: str) -> str:
    if not NAME.fullmatch(name) or name == "xmlns":
        raise ValueError(name)
    return re.escape(name)


def _filled(example: Any, columns: Iterator[Sequence[str]], count: int) -> Sequence[Any]:
    """Return `count` values like the example, whose strings come from consecutive columns."""
    if isinstance(example, str):
        return next(columns)
    if isinstance(example, list):
        items = [_filled(item, columns, count) for item in example]
        return list(map(list, zip(*items, strict=True)))
    if not example:
        return [{} for _ in range(count)]
    fields = [_filled(inner, columns, count) for inner in example.values()]
    if len(fields) == 1:
        (name,) = example
        return [{name: value} for value in fields[0]]
    return list(map(dict, map(zip, repeat(tuple(example)), zip(*fields, strict=True))))
