"""Tokenize an expression to find its function calls and inexact number literals.

The engines report neither argument counts nor rounded literals. The source is assumed to have
compiled, so brackets and quotes are balanced.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

_NAME: Final = r"[^\s.\[\]{}()@#;:?+\-*/%|=<>^&!,~`\"']+"
_TOKEN: Final = re.compile(
    r"(?P<blank>\s+|/\*.*?\*/)"
    r"|(?P<text>\"(?:[^\"\\]|\\.)*\"|'(?:[^'\\]|\\.)*'|`[^`]*`)"
    r"|(?P<number>[0-9]+(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?)"
    rf"|(?P<name>{_NAME})"
    r"|(?P<mark>~>|:=|.)",
    re.DOTALL,
)
_WHOLE_MAX: Final = 2**53 - 1
_FUNCTIONS: Final = frozenset({"function", "\u03bb"})
_OPENING: Final = "([{"
_CLOSING: Final = ")]}"


@dataclass(frozen=True, slots=True)
class Token:
    """One token of an expression and its offset in the source."""

    kind: str
    text: str
    position: int


@dataclass(frozen=True, slots=True)
class Call:
    """A call `$name(...)`. `arguments` includes the one passed by the `~>` operator."""

    name: str
    position: int
    arguments: int
    is_partial: bool
    """True if an argument is the placeholder `?`."""


def tokens(source: str) -> Iterator[Token]:
    """Yield the tokens, skipping whitespace and comments. A regex has the kind `text`."""
    at, before = 0, None
    while at < len(source):
        found = _TOKEN.match(source, at)
        if found is None:  # Unreachable: the last alternative matches anything.
            return
        kind = str(found.lastgroup)
        end = found.end()
        if kind == "mark" and found[0] == "/" and _begins_pattern(before):
            kind, end = "text", _pattern_end(source, at)
        if kind != "blank":
            before = Token(kind, source[at:end], at)
            yield before
        at = end


def calls(words: list[Token]) -> list[Call]:
    """Return every call of a named function."""
    found: list[Call] = []
    opened: list[_Opened] = []
    for at, word in enumerate(words):
        before = words[at - 1] if at else None
        if opened and word.text not in _CLOSING:
            opened[-1].is_empty = False
        if word.kind != "mark":
            continue
        if word.text in _OPENING:
            called = before if word.text == "(" and before and before.kind == "name" else None
            chained = called is not None and at > 1 and words[at - 2].text == "~>"
            opened.append(_Opened(called, int(chained)))
        elif word.text in _CLOSING and opened:
            done = opened.pop()
            if done.called is not None and done.called.text.startswith("$"):
                found.append(done.call())
        elif opened and word.text == ",":
            opened[-1].commas += 1
        elif opened and word.text == "?" and before is not None and before.text in {"(", ","}:
            opened[-1].is_partial = True
    return found


def rounded(words: list[Token]) -> Token | None:
    """Return the first integer literal that JSONata cannot represent exactly."""
    for word in words:
        if word.kind == "number" and word.text.isdigit() and int(word.text[:400]) > _WHOLE_MAX:
            return word
    return None


def bound(words: list[Token]) -> frozenset[str]:
    """Return the variables, including their `$`, that the expression binds itself."""
    found: set[str] = set()
    for at, word in enumerate(words):
        if word.text == ":=" and at:
            found.add(words[at - 1].text)
        if word.text in _FUNCTIONS:
            found.update(parameters(words[at:]) or ())
    return frozenset(found)


def parameters(words: list[Token]) -> tuple[str, ...] | None:
    """Return the parameters of the function that the tokens start with, or None."""
    if len(words) < 3 or words[0].text not in _FUNCTIONS or words[1].text != "(":
        return None
    found: list[str] = []
    for word in words[2:]:
        if word.text == ")":
            return tuple(found)
        if word.text != ",":
            found.append(word.text)
    return None


def is_one_function(words: list[Token]) -> bool:
    """Return True if the tokens are exactly one `function($a) {...}`."""
    named = parameters(words)
    if named is None:
        return False
    begin = next(at for at, word in enumerate(words) if word.text == ")") + 1
    depth = 0
    for at, word in enumerate(words[begin:], start=begin):
        if word.kind == "mark" and word.text in _OPENING:
            depth += 1
        elif word.kind == "mark" and word.text in _CLOSING:
            depth -= 1
        if depth == 0:
            return at > begin and at == len(words) - 1 and words[begin].text == "{"
    return False


@dataclass(slots=True)
class _Opened:
    """An open bracket, with the arguments counted so far."""

    called: Token | None
    given: int
    commas: int = 0
    is_empty: bool = True
    is_partial: bool = False

    def call(self) -> Call:
        name = self.called.text[1:] if self.called else ""
        position = self.called.position if self.called else 0
        written = 0 if self.is_empty else self.commas + 1
        return Call(name, position, written + self.given, self.is_partial)


def _begins_pattern(before: Token | None) -> bool:
    """Return True if a slash here starts a regex. After a value, it is a division."""
    if before is None:
        return True
    return before.kind == "mark" and before.text not in {")", "]", "}", "%", "*"}


def _pattern_end(source: str, begin: int) -> int:
    depth, at = 0, begin + 1
    while at < len(source) and (source[at] != "/" or depth > 0):
        if source[at] == "\\":
            at += 1
        elif source[at] in _OPENING:
            depth += 1
        elif source[at] in _CLOSING:
            depth -= 1
        at += 1
    at += 1
    while at < len(source) and source[at] in "im":
        at += 1
    return at
