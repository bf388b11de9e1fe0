"""The expression engine: JSONata plus Molecule's functions and user-defined functions.

The JSONata functions that an expression calls are prepended to its source, so they run under the
same limits. An expression that calls none is compiled unchanged.

Invariant: every error that is visible in the source alone (an unknown variable, a wrong argument
count, a literal that loses digits) is rejected at compile time.
"""

import difflib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

import orjson

from molecule.expression import digits, tokens
from molecule.expression.engine import Compiler, Fault, Program
from molecule.expression.function import Function, takes
from molecule.expression.names import BOUND

_BY_ARGUMENTS: Final = {
    0: "millis random",
    1: """
        abs average base64decode base64encode boolean ceil clone count decodeUrl decodeUrlComponent
        distinct encodeUrl encodeUrlComponent error exists floor keys length lowercase max merge min
        not number reverse shuffle spread sqrt sum trim type uppercase
    """,
    2: """
        append assert contains each filter formatBase formatInteger join lookup map now parseInteger
        power round sift single sort string substringAfter substringBefore toMillis
    """,
    3: "formatNumber fromMillis match pad reduce split substring",
    4: "replace",
}
ARGUMENTS_MAX: Final[Mapping[str, int]] = {
    name: most for most, names in _BY_ARGUMENTS.items() for name in names.split()
}
"""The maximum number of arguments of each standard JSONata function."""


@dataclass(slots=True)
class Library:
    """The `Engine` implementation.

    `called` and `read` accumulate over all compiled expressions, so that packaging can tell which
    functions and variables a version needs.
    """

    compiler: Compiler
    functions: Mapping[str, Function]
    called: set[str] = field(default_factory=set)
    read: set[str] = field(default_factory=set)

    def knows(self, name: str) -> bool:
        """Return True if `$name` is already a function or a built-in variable."""
        return name == "eval" or any(
            name in names for names in (self.functions, ARGUMENTS_MAX, BOUND)
        )

    def also(self, functions: Iterable[Function]) -> "Library":
        """Return a new engine with these additional functions and no recorded usage."""
        return Library(self.compiler, {**self.functions, **{one.name: one for one in functions}})

    def compile(self, source: str) -> Program:
        """Compile `source` and link the functions it calls. Raises `ExpressionError`."""
        plain = self.compiler.compile(source, {})
        words = list(tokens.tokens(source))
        self._check(words, plain.names)
        used = self._used((*plain.names, *_replaced(words)))
        self.called.update(used)
        linked = _linked(self.compiler, source, used) if used else plain
        self.read.update(linked.names)
        written = [words, *(tokens.tokens(one.source) for one in used.values())]
        if not any(digits.may_get_lost(text) for text in written):
            return linked
        return _Careful(linked, self.compiler, used)

    def _used(self, names: Iterable[str]) -> dict[str, Function]:
        """Return the named functions and all functions that they call, transitively."""
        found: dict[str, Function] = {}
        rest = [name for name in names if name in self.functions]
        while rest:
            name = rest.pop()
            if name in found:
                continue
            one = found[name] = self.functions[name]
            if one.source:
                inner = self.compiler.compile(one.source, {}).names
                also = _replaced(tokens.tokens(one.source))
                rest.extend(called for called in (*inner, *also) if called in self.functions)
        return dict(sorted(found.items()))

    def _check(self, words: list[tokens.Token], names: tuple[str, ...]) -> None:
        lost = tokens.rounded(words)
        if lost is not None:
            told = (
                f"the integer {lost.text[:60]} is beyond 2^53 and would lose digits; write it "
                "as a string"
            )
            raise Fault(told, code="digits", position=lost.position, limit=False)
        for name in names:
            if name not in BOUND and (name not in self.functions or name.startswith("_")):
                raise self._unknown(name, words)
        own = tokens.bound(words)
        for call in tokens.calls(words):
            if f"${call.name}" not in own:
                self._check_call(call)

    def _check_call(self, call: tokens.Call) -> None:
        known = self.functions.get(call.name)
        least, most = (known.least, known.most) if known else (0, ARGUMENTS_MAX.get(call.name))
        if most is None:
            return
        told = ""
        if call.is_partial and known is not None:
            told = (
                f"${call.name} does not support partial application with ?; wrap the call in "
                "function($value) {...}"
            )
        elif not least <= call.arguments <= most:
            wanted = takes(least, most) if known else f"{takes(0, most)} at most"
            told = f"${call.name} {wanted}, but got {call.arguments}"
        if told:
            raise Fault(told, code="arguments", position=call.position, limit=False)

    def _unknown(self, name: str, words: list[tokens.Token]) -> Fault:
        known = [*BOUND, *ARGUMENTS_MAX, *(one for one in self.functions if one[0] != "_")]
        near = difflib.get_close_matches(name, known, n=1)
        bound = f"available variables: {', '.join(f'${one}' for one in BOUND)}"
        return Fault(
            f"unknown variable or function ${name}",
            code="unknown_name",
            position=next((word.position for word in words if word.text == f"${name}"), 0),
            limit=False,
            hint=f"did you mean ${near[0]}?" if near else bound,
        )


def _replaced(words: Iterable[tokens.Token]) -> Iterable[str]:
    """Return the standard JSONata functions among the tokens, since ours may override them."""
    names = (word.text[1:] for word in words if word.kind == "name" and word.text[0] == "$")
    return [name for name in names if name in ARGUMENTS_MAX]


def _linked(
    compiler: Compiler, source: str, used: Mapping[str, Function], before: str = ""
) -> "_Linked":
    """Compile `source` with the definitions of the functions it calls prepended."""
    text, places = f"({before}", []
    for one in used.values():
        if one.source:
            text += f"${one.name} := "
            places.append((len(text), one))
            text += f"{one.source}\n;"
    begin = len(text) + 1
    calls: dict[str, Callable[..., Any]] = {
        one.name: one.called for one in (digits.KEPT, *used.values()) if one.call is not None
    }
    program = compiler.compile(f"{text}\n{source}\n)", calls)
    # A function called before its definition is reported as a free variable, so filter those out.
    names = tuple(name for name in program.names if name in BOUND)
    return _Linked(program, source, names, begin, tuple(places))


@dataclass(frozen=True, slots=True)
class _Linked:
    """A program with prepended functions. Error positions are mapped back to the user's source."""

    program: Program
    source: str
    names: tuple[str, ...]
    begin: int
    places: tuple[tuple[int, Function], ...]

    @property
    def fields(self) -> Mapping[str, frozenset[str]]:
        return self.program.fields

    def run(
        self, document: str | None, names: Mapping[str, Any], *, now_ms: int, seed: int
    ) -> str | None:
        try:
            return self.program.run(document, names, now_ms=now_ms, seed=seed)
        except Fault as found:
            raise self._placed(found) from None

    def _placed(self, found: Fault) -> Fault:
        # Restore the name of `$number`, which the precision check aliases as `$_number`.
        position, message = found.position, found.message.replace('"_number"', '"number"')
        if position is not None and position < self.begin:
            inside = [(start, one) for start, one in self.places if start <= position]
            if inside:
                start, one = inside[-1]
                line = one.source.count("\n", 0, position - start) + 1
                message += f" in ${one.name}" + (f" ({one.file}:{line})" if one.file else "")
            position = None
        elif position is not None:
            position = min(position - self.begin, len(self.source))
        return Fault(
            message, code=found.code, position=position, limit=found.limit, hint=found.hint
        )


class _Careful:
    """A numeric program that fails if parsing a string or returning a result would lose digits."""

    def __init__(self, plain: Program, compiler: Compiler, used: Mapping[str, Function]) -> None:
        self.source, self.names = plain.source, plain.names
        self.fields = plain.fields
        self._plain = plain
        self._exact: Program | None = None
        if any("$number" in one for one in (plain.source, *_sources(used))):
            self._exact = _linked(compiler, plain.source, used, digits.CAREFUL)
            self.fields = _of_both(plain.fields, self._exact.fields)
            if digits.has_long(plain.source):
                self._plain = self._exact

    def run(
        self, document: str | None, names: Mapping[str, Any], *, now_ms: int, seed: int
    ) -> str | None:
        program = self._plain
        if self._exact is not None and (
            (document is not None and digits.has_long(document))
            or (names and digits.has_long(orjson.dumps(names).decode()))
        ):
            program = self._exact
        found = program.run(document, names, now_ms=now_ms, seed=seed)
        if found is not None and digits.has_long(found):
            digits.check_result(found)
        return found


def _of_both(
    one: Mapping[str, frozenset[str]], other: Mapping[str, frozenset[str]]
) -> Mapping[str, frozenset[str]]:
    return {name: one[name] | other[name] for name in one.keys() & other.keys()}


def _sources(used: Mapping[str, Function]) -> Iterable[str]:
    return (one.source for one in used.values())
