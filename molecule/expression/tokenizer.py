"""Divide an expression into tokens. Any text has tokens; the parser reports what is invalid."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

_TOKEN: Final = re.compile(
    r"(?P<blank>[ \t\n\r\v]+|/\*.*?\*/)"
    r"|(?P<text>\"(?:[^\"\\]|\\.)*+\"|'(?:[^'\\]|\\.)*+'|`[^`]*`)"
    r"|(?P<number>[0-9]+(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?)"
    r"|(?P<name>[^ \t\n\r\v.\[\]{}()@#;:?+\-*/%|=<>^&!,~`\"']+)"
    r"|(?P<open>[\"'`].*|/\*.*)"
    r"|(?P<mark>~>|:=|\.\.|\*\*|\?[?:]|[!<>]=|.)",
    re.DOTALL,
)
_REGEX: Final = re.compile(r"/(?:\\.|\[(?:\\.|[^\]\\])*+\]|[^/\\\[])*+/[a-z]*", re.DOTALL)
_ENDS_OF_VALUES: Final = frozenset({")", "]", "}", "%", "*", "**"})


@dataclass(slots=True)
class Token:
    """One token of an expression and its offset in the source.

    Its kind is `name`, `number`, `mark`, `text` for a string, a quoted name or a regex, or `open`
    for one of those or a comment that has no end.
    """

    kind: str
    text: str
    position: int


def tokenize(source: str) -> Iterator[Token]:
    """Yield the tokens, skipping whitespace and comments."""
    at, previous = 0, None
    while match := _TOKEN.match(source, at):
        kind, end = str(match.lastgroup), match.end()
        if match[0] == "/" and _starts_regex(previous):
            regex = _REGEX.match(source, at)
            kind, end = ("text", regex.end()) if regex else ("open", len(source))
        if kind != "blank":
            previous = Token(kind, source[at:end], at)
            yield previous
        at = end


def _starts_regex(previous: Token | None) -> bool:
    """Return True if a slash here starts a regex. After a value, it is a division."""
    return previous is None or (previous.kind == "mark" and previous.text not in _ENDS_OF_VALUES)
