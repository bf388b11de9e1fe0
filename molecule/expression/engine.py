"""The expression engine: JSONata plus Molecule's functions and user-defined functions.

The JSONata functions that an expression calls are prepended to its source, so they run under the
same limits. An expression that calls none is compiled unchanged.

Invariant: every error that is visible in the source alone (an unknown variable, a wrong argument
count, a literal that loses digits) is rejected at compile time.
"""

import difflib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final

import orjson

from molecule.expression import tokenizer
from molecule.expression.backend import Compiler, ExpressionError, Program
from molecule.expression.compiled.program import CompiledProgram, PythonCompiler
from molecule.expression.custom_function import (
    REPLACEABLE_FUNCTIONS,
    Function,
    describe_arity,
)
from molecule.expression.dates import misreadings
from molecule.expression.names import BOUND
from molecule.expression.precision import numeric_order, precision_checks
from molecule.expression.script_function import ScriptCall, ScriptedProgram
from molecule.expression.state.cache_function import CACHED, CACHES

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
_TWIN_COST_MAX: Final = 20
"""A twin calls Python for each typed value that it reads, and so needs larger limits."""


@dataclass(frozen=True, slots=True)
class _FunctionFacts:
    calls: set[str]
    may_lose_digits: bool


@dataclass(slots=True)
class Engine:
    """Compiles user-written expressions and tracks the functions and variables they use.

    `called` and `read` accumulate over all compiled expressions, so that packaging can tell which
    functions and variables a version needs.
    """

    compiler: Compiler
    functions: Mapping[str, Function]
    python: PythonCompiler | None = None
    called: set[str] = field(default_factory=set)
    read: set[str] = field(default_factory=set)
    _facts: dict[str, _FunctionFacts] = field(default_factory=dict)

    def is_defined(self, name: str) -> bool:
        """Return True if `$name` is already a function or a built-in variable."""
        if name in ("variables", "records", CACHED.name, *REPLACEABLE_FUNCTIONS):
            return False  # Repositories may have older functions of their own with these names.
        return name == "eval" or any(
            name in names for names in (self.functions, ARGUMENTS_MAX, BOUND)
        )

    def with_functions(self, functions: Iterable[Function]) -> Engine:
        """Return a new engine with these additional functions and no recorded usage."""
        added = {function.name: function for function in functions}
        # Compiled code has the built-in functions fixed, so it cannot follow an override.
        python = None if any(map(self.is_defined, added)) else self.python
        return Engine(self.compiler, {**self.functions, **added}, python)

    def to_python(self, program: Program) -> CompiledProgram | None:
        """Return the lazily compiled form of a program, or None if this engine only interprets."""
        if self.python is None:
            return None
        return CompiledProgram(program, self.python, self.functions)

    def compile(self, source: str, *, has_valid_parts: bool = False) -> Program:
        """Compile `source` and link the functions it calls. Raises `ExpressionError`.

        `has_valid_parts` means that it only combines expressions that this engine has compiled.
        """
        plain = self.compiler.compile(source, {})
        source_tokens = list(tokenizer.tokenize(source))
        # Engines report a function that is called before its definition as a free variable.
        own = {name[1:] for name in tokenizer.bound_functions(source_tokens)}
        forward = set(filter(self._is_free, own.intersection(plain.names)))
        if literals := list(tokenizer.large_integer_values(source_tokens)):
            # The engine would round these literals, but carries those that `$parse` returns.
            for start, end, digits in reversed(literals):
                source = f'{source[:start]}$parse("{digits}"){source[end:]}'
            return self.compile(source)
        names = tuple(name for name in plain.names if name not in forward)
        if not has_valid_parts:
            self._check(source_tokens, names)
        used = self._resolve_functions((*names, *_standard_functions_used(source_tokens)))
        self.called.update(used)
        linked = _link(self.compiler, source, used) if used or forward else plain
        self.read.update(linked.names)
        is_checked = precision_checks.may_lose_digits(source_tokens) or any(
            self._inspect(function).may_lose_digits for function in used.values()
        )
        program = _PrecisionCheckedProgram(linked, self.compiler, used) if is_checked else linked
        written = (source, *(function.source for function in used.values() if function.file))
        if not any(map(numeric_order.ORDERS.search, written)):
            return program
        twin = partial(_link_ordering, self.compiler, source, used, is_checked=is_checked)
        return numeric_order.OrderingProgram(program, twin)

    def functions_of(self, source: str) -> dict[str, Function]:
        """Return the added functions that a valid expression may call, directly or not."""
        names = (token.text for token in tokenizer.tokenize(source) if token.kind == "name")
        return self._resolve_functions(name[1:] for name in names if name[0] == "$")

    def compile_twin(self, source: str, functions: Iterable[Function]) -> Program:
        """Compile a rewritten form of a valid expression, with exactly these functions."""
        compiler = self.compiler.with_limits_times(_TWIN_COST_MAX)
        used = {function.name: function for function in functions}
        ordering = partial(_link_ordering, compiler, f"({source}\n)", used, is_checked=False)
        return numeric_order.OrderingProgram(_link(compiler, f"({source}\n)", used), ordering)

    def _is_free(self, name: str) -> bool:
        """Return True if the name is neither reserved nor that of a custom function."""
        function = self.functions.get(name)
        return not (self.is_defined(name) or (function and function.file))

    def _resolve_functions(self, names: Iterable[str]) -> dict[str, Function]:
        """Return the named functions and all functions that they call, transitively."""
        resolved: dict[str, Function] = {}
        rest = [name for name in names if name in self.functions]
        while rest:
            name = rest.pop()
            if name in resolved:
                continue
            function = resolved[name] = self.functions[name]
            rest.extend(self._inspect(function).calls)
        return dict(sorted(resolved.items()))

    def _inspect(self, function: Function) -> _FunctionFacts:
        if function.name not in self._facts:
            tokens = list(tokenizer.tokenize(function.source))
            inner = self.compiler.compile(function.source, {}).names if function.source else ()
            self._facts[function.name] = _FunctionFacts(
                self.functions.keys() & {*inner, *_standard_functions_used(tokens)},
                precision_checks.may_lose_digits(tokens),
            )
        return self._facts[function.name]

    def _check(self, source_tokens: list[tokenizer.Token], names: tuple[str, ...]) -> None:
        inexact = tokenizer.first_inexact_integer(source_tokens)
        if inexact is not None:
            message = (
                f"the integer {inexact.text[:60]} is beyond 2^53 and would lose digits; to "
                "calculate with it, pass it to $add, $sub, $mul or $div"
            )
            raise ExpressionError(message, code="digits", position=inexact.position, limit=False)
        for name in names:
            if name not in BOUND and (name not in self.functions or name.startswith("_")):
                raise self._unknown_name_error(name, source_tokens)
        local_names = tokenizer.bound_variables(source_tokens)
        for call in tokenizer.find_calls(source_tokens):
            if f"${call.name}" not in local_names:
                self._check_call(call)

    def _check_call(self, call: tokenizer.Call) -> None:
        function = self.functions.get(call.name)
        least, most = (
            (function.arguments_min, function.arguments_max)
            if function
            else (0, ARGUMENTS_MAX.get(call.name))
        )
        if most is None:
            return
        message = ""
        if call.is_partial and function is not None and call.name not in ARGUMENTS_MAX:
            message = (
                f"${call.name} does not support partial application with ?; wrap the call in "
                "function($value) {...}"
            )
        elif not least <= call.arguments <= most:
            arity = (
                describe_arity(least, most) if function else f"{describe_arity(0, most)} at most"
            )
            message = f"${call.name} {arity}, but got {call.arguments}"
        elif function and function.check and (error := function.check(call.literals)):
            message = f"${call.name}: {error}"
        if message:
            raise ExpressionError(message, code="arguments", position=call.position, limit=False)

    def _unknown_name_error(
        self, name: str, source_tokens: list[tokenizer.Token]
    ) -> ExpressionError:
        candidates = [
            *BOUND,
            *ARGUMENTS_MAX,
            *(candidate for candidate in self.functions if candidate[0] != "_"),
        ]
        near = difflib.get_close_matches(name, candidates, n=1)
        available = f"available variables: {', '.join(f'${candidate}' for candidate in BOUND)}"
        return ExpressionError(
            f"unknown variable or function ${name}",
            code="unknown_name",
            position=next(
                (token.position for token in source_tokens if token.text == f"${name}"), 0
            ),
            limit=False,
            hint=f"did you mean ${near[0]}?" if near else available,
        )


def _standard_functions_used(source_tokens: Iterable[tokenizer.Token]) -> Iterable[str]:
    """Return the names of the standard JSONata functions that an expression uses.

    Molecule overrides some standard functions, and those overrides must be linked in.
    """
    names = (
        token.text[1:] for token in source_tokens if token.kind == "name" and token.text[0] == "$"
    )
    return [name for name in names if name in ARGUMENTS_MAX]


def _link_ordering(
    compiler: Compiler, source: str, used: Mapping[str, Function], *, is_checked: bool
) -> Program:
    """Compile the twin of `source` that orders large numbers by their value."""
    used = {
        one.name: replace(one, source=numeric_order.rewritten(one.source)) if one.file else one
        for one in (*numeric_order.FUNCTIONS, *used.values())
    }
    linked = _link(compiler, numeric_order.rewritten(source), used, numeric_order.PRELUDE)
    if not is_checked:
        return linked
    return _PrecisionCheckedProgram(linked, compiler, used, numeric_order.PRELUDE)


def _link(
    compiler: Compiler, source: str, used: Mapping[str, Function], prelude: str = ""
) -> _LinkedProgram:
    """Compile `source` with the definitions of the functions it calls prepended."""
    text, offsets = f"({prelude}", []
    for function in used.values():
        if function.source:
            text += f"${function.name} := "
            offsets.append((len(text), function))
            text += f"{function.source}\n;"
    source_offset = len(text) + 1
    calls: dict[str, Callable[..., Any]] = {
        function.name: function.invoke
        for function in (precision_checks.DIGITS_CHECK, *used.values())
        if function.call is not None
    }
    program = compiler.compile(f"{text}\n{source}\n)", calls)
    if any(isinstance(function.call, ScriptCall) for function in used.values()):
        program = ScriptedProgram(program)
    # A function called before its definition is reported as a free variable, so filter those out.
    names = tuple(name for name in program.names if name in BOUND and name not in used)
    if "variables" in names and "$variables" in tokenizer.bound_functions(
        list(tokenizer.tokenize(source))
    ):
        names = tuple(name for name in names if name != "variables")
    if used.get(CACHED.name) is CACHED:
        names = (*names, CACHES)
    if "toMillis" in used and misreadings.reads_pictures(
        (source, *(function.source for function in used.values() if function.file))
    ):
        names = (*names, misreadings.WARN)
    return _LinkedProgram(program, source, names, source_offset, tuple(offsets))


@dataclass(frozen=True, slots=True)
class _LinkedProgram:
    """A program with prepended functions. Error positions are mapped back to the user's source."""

    program: Program
    source: str
    names: tuple[str, ...]
    source_offset: int
    function_offsets: tuple[tuple[int, Function], ...]

    @property
    def fields(self) -> Mapping[str, frozenset[str]]:
        return self.program.fields

    def run(
        self, document: str | None, names: Mapping[str, Any], *, now_ms: int, seed: int
    ) -> str | None:
        try:
            return self.program.run(document, names, now_ms=now_ms, seed=seed)
        except ExpressionError as error:
            raise self._map_position(error) from None

    def _map_position(self, error: ExpressionError) -> ExpressionError:
        # Restore the name of `$number`, which the precision check aliases as `$_number`.
        position, message = error.position, error.message.replace('"_number"', '"number"')
        if position is not None and position < self.source_offset:
            inside = [
                (start, function) for start, function in self.function_offsets if start <= position
            ]
            if inside:
                start, function = inside[-1]
                line = function.source.count("\n", 0, position - start) + 1
                message += f" in ${function.name}" + (
                    f" ({function.file}:{line})" if function.file else ""
                )
            position = None
        elif position is not None:
            position = min(position - self.source_offset, len(self.source))
        mapped = ExpressionError(
            message, code=error.code, position=position, limit=error.limit, hint=error.hint
        )
        mapped.details = error.details
        return mapped


class _PrecisionCheckedProgram:
    """A compiled numeric expression that raises an error instead of losing digits.

    It checks both the strings that `$number` parses and the result.
    """

    def __init__(
        self, plain: Program, compiler: Compiler, used: Mapping[str, Function], prelude: str = ""
    ) -> None:
        self.source, self.names = plain.source, plain.names
        self.fields = plain.fields
        self._plain = plain
        self._exact: Program | None = None
        if any("$number" in text for text in (plain.source, *_sources(used))):
            self._exact = _link(
                compiler, plain.source, used, prelude + precision_checks.CHECKED_NUMBER_PRELUDE
            )
            self.fields = _merge_fields(plain.fields, self._exact.fields)
            if precision_checks.has_long_number(plain.source):
                self._plain = self._exact

    def run(
        self, document: str | None, names: Mapping[str, Any], *, now_ms: int, seed: int
    ) -> str | None:
        program = self._plain
        if self._exact is not None and (
            (document is not None and precision_checks.has_long_number(document))
            or (names and precision_checks.has_long_number(orjson.dumps(names).decode()))
        ):
            program = self._exact
        result = program.run(document, names, now_ms=now_ms, seed=seed)
        if result is not None and precision_checks.has_long_number(result):
            precision_checks.check_result(result)
        return result


def _merge_fields(
    left: Mapping[str, frozenset[str]], right: Mapping[str, frozenset[str]]
) -> Mapping[str, frozenset[str]]:
    return {name: left[name] | right[name] for name in left.keys() & right.keys()}


def _sources(used: Mapping[str, Function]) -> Iterable[str]:
    return (function.source for function in used.values())
