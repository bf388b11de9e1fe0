"""Tokenize an expression to find its function calls and inexact number literals.

The engines report neither argument counts nor rounded literals. The source is assumed to have
compiled, so brackets and quotes are balanced.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from molecule.model.types.exact_number import SAFE_INTEGER_MAX

_NAME: Final = r"[^\s.\[\]{}()@#;:?+\-*/%|=<>^&!,~`\"']+"
_TOKEN: Final = re.compile(
    r"(?P<blank>\s+|/\*.*?\*/)"
    r"|(?P<text>\"(?:[^\"\\]|\\.)*\"|'(?:[^'\\]|\\.)*'|`[^`]*`)"
    r"|(?P<number>[0-9]+(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?)"
    rf"|(?P<name>{_NAME})"
    r"|(?P<mark>~>|:=|.)",
    re.DOTALL,
)
_FUNCTIONS: Final = frozenset({"function", "\u03bb"})
_OPENING: Final = "([{"
_CLOSING: Final = ")]}"
_BEFORE_VALUE: Final = frozenset({"", *"([,:;?=", ":="})
_AFTER_VALUE: Final = frozenset({"", *")]},:;?=!", "and", "or", "in"})


@dataclass(slots=True)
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
    literals: tuple[str | None, ...]
    """The value of each argument that is one string without escape sequences, or else None."""
    options: frozenset[str]
    """The quoted keys of the objects that are written as arguments."""


def tokenize(source: str) -> Iterator[Token]:
    """Yield the tokens, skipping whitespace and comments. A regex has the kind `text`."""
    at, previous = 0, None
    while at < len(source):
        match = _TOKEN.match(source, at)
        if match is None:  # Unreachable: the last alternative matches anything.
            return
        kind = str(match.lastgroup)
        end = match.end()
        if kind == "mark" and match[0] == "/" and _starts_regex(previous):
            kind, end = "text", _regex_end(source, at)
        if kind != "blank":
            previous = Token(kind, source[at:end], at)
            yield previous
        at = end


def find_calls(tokens: list[Token]) -> list[Call]:
    """Return every call of a named function."""
    result: list[Call] = []
    opened: list[_OpenBracket] = []
    for at, token in enumerate(tokens):
        previous = tokens[at - 1] if at else None
        if opened and token.text not in _CLOSING:
            opened[-1].is_empty = False
        if token.kind == "text" and opened and _is_plain_argument(tokens, at):
            opened[-1].literals[opened[-1].commas] = token.text[1:-1]
        if token.kind != "mark":
            continue
        if token.text == ":" and len(opened) > 1 and previous and previous.kind == "text":
            opened[-2].options.add(previous.text[1:-1])
        elif token.text in _OPENING:
            called = (
                previous if token.text == "(" and previous and previous.kind == "name" else None
            )
            chained = called is not None and at > 1 and tokens[at - 2].text == "~>"
            opened.append(_OpenBracket(called, int(chained)))
        elif token.text in _CLOSING and opened:
            done = opened.pop()
            if done.called is not None and done.called.text.startswith("$"):
                result.append(done.call())
        elif opened and token.text == ",":
            opened[-1].commas += 1
        elif opened and token.text == "?" and previous is not None and previous.text in {"(", ","}:
            opened[-1].is_partial = True
    return result


def _is_plain_argument(tokens: list[Token], at: int) -> bool:
    text, following = tokens[at].text, [token.text for token in tokens[at + 1 : at + 2]]
    is_alone = tokens[at - 1].text in {"(", ","} and following in ([")"], [","])
    return is_alone and text[0] in "\"'" and "\\" not in text


def first_inexact_integer(tokens: list[Token]) -> Token | None:
    """Return the first integer literal that JSONata cannot represent exactly."""
    return next(filter(_is_inexact_integer, tokens), None)


def large_integer_values(tokens: list[Token]) -> Iterator[tuple[int, int, str]]:
    """Yield the start, end and signed digits of each inexact integer that is only a value."""
    texts = ["", "", *(token.text for token in tokens), ""]
    for at, token in enumerate(tokens):
        if _is_inexact_integer(token):
            sign = "-" if texts[at + 1] == "-" else ""
            if texts[at + 1 - len(sign)] in _BEFORE_VALUE and texts[at + 3] in _AFTER_VALUE:
                is_ordering = texts[at + 1 - len(sign)] == "=" and texts[at - len(sign)] in {
                    "<",
                    ">",
                }
                if not is_ordering:
                    end = token.position + len(token.text)
                    yield tokens[at - len(sign)].position, end, sign + token.text


def _is_inexact_integer(token: Token) -> bool:
    return (
        token.kind == "number" and token.text.isdigit() and int(token.text[:400]) > SAFE_INTEGER_MAX
    )


def bound_variables(tokens: list[Token]) -> frozenset[str]:
    """Return the variables, including their `$`, that the expression binds itself."""
    result: set[str] = set()
    for at, token in enumerate(tokens):
        if token.text == ":=" and at:
            result.add(tokens[at - 1].text)
        if token.text in _FUNCTIONS:
            result.update(parameters(tokens[at:]) or ())
    return frozenset(result)


def bound_functions(tokens: list[Token]) -> frozenset[str]:
    """Return the variables, including their `$`, to which the expression assigns a function."""
    return frozenset(
        name.text
        for name, operator, value in zip(tokens, tokens[1:], tokens[2:], strict=False)
        if operator.text == ":=" and value.text in _FUNCTIONS
    )


def parameters(tokens: list[Token]) -> tuple[str, ...] | None:
    """Return the parameters of the function that the tokens start with, or None."""
    if len(tokens) < 3 or tokens[0].text not in _FUNCTIONS or tokens[1].text != "(":
        return None
    result: list[str] = []
    for token in tokens[2:]:
        if token.text == ")":
            return tuple(result)
        if token.text != ",":
            result.append(token.text)
    return None


def is_one_function(tokens: list[Token]) -> bool:
    """Return True if the tokens are exactly one `function($a) {...}`."""
    named = parameters(tokens)
    if named is None:
        return False
    begin = next(at for at, token in enumerate(tokens) if token.text == ")") + 1
    depth = 0
    for at, token in enumerate(tokens[begin:], start=begin):
        if token.kind == "mark" and token.text in _OPENING:
            depth += 1
        elif token.kind == "mark" and token.text in _CLOSING:
            depth -= 1
        if depth == 0:
            return at > begin and at == len(tokens) - 1 and tokens[begin].text == "{"
    return False


@dataclass(slots=True)
class _OpenBracket:
    """An open bracket, with the arguments counted so far."""

    called: Token | None
    chained_arguments: int
    commas: int = 0
    is_empty: bool = True
    is_partial: bool = False
    literals: dict[int, str] = field(default_factory=dict)
    options: set[str] = field(default_factory=set)

    def call(self) -> Call:
        name = self.called.text[1:] if self.called else ""
        position = self.called.position if self.called else 0
        written = 0 if self.is_empty else self.commas + 1
        # `~>` applies a partial application afterwards, instead of adding an argument to it.
        chained = 0 if self.is_partial else self.chained_arguments
        literals = tuple(self.literals.get(at) for at in range(-chained, written))
        options = frozenset(self.options)
        return Call(name, position, written + chained, self.is_partial, literals, options)


def _starts_regex(previous: Token | None) -> bool:
    """Return True if a slash here starts a regex. After a value, it is a division."""
    if previous is None:
        return True
    return previous.kind == "mark" and previous.text not in {")", "]", "}", "%", "*"}


def _regex_end(source: str, begin: int) -> int:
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
