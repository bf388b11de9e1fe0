"""The expression engine: JSONata plus Molecule's functions and user-defined functions.

Invariant: every error that is visible in the source alone, such as an unknown variable or a wrong
argument count, is rejected at compile time.
"""

import difflib
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final, NamedTuple

from molecule.expression import source_tree
from molecule.expression.custom_function import REPLACEABLE_FUNCTIONS, Function
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.generator import Generator
from molecule.expression.evaluator.library import Library
from molecule.expression.evaluator.program import Program
from molecule.expression.functions import collections, decimals, numbers, patterns, strings, times
from molecule.expression.names import BOUND
from molecule.expression.source_tree import Term
from molecule.expression.state.cache_function import CACHED

BUILT_IN: Final[Mapping[str, Function]] = {
    function.name: function
    for module in (collections, decimals, numbers, patterns, strings, times)
    for function in (*module.FUNCTIONS, CACHED)
}
STANDARD_FUNCTIONS: Final = tuple(name for name, one in BUILT_IN.items() if not one.arguments_min)
"""The names of JSONata's own functions."""
_MARKUP: Final = re.compile(r"""</?[A-Za-z][\w:.-]*[ />]|&#?\w+;|(?<=\\)\\["n]|(?<=")''(?=")""")


class Guards(NamedTuple):
    """The inputs that a stored version refuses, because its release gave them another meaning."""

    markup: bool = False
    """Whether a template refuses every value that looks escaped or has a tag."""
    formulas: bool = False
    """Whether CSV in a body or a string is unreadable if it has a field such as `="00123"`."""


NO_GUARDS: Final = Guards()


@dataclass(slots=True)
class Engine:
    """Compiles user-written expressions and tracks the functions and variables they use.

    `called` and `read` accumulate over all compiled expressions, so that packaging can tell which
    functions and variables a version needs.
    """

    library: Library
    called: set[str] = field(default_factory=set)
    read: set[str] = field(default_factory=set)
    markup: set[str] = field(default_factory=set)
    """The starts of tags, and the escapes, that the expressions and their functions write."""
    guards: Guards = NO_GUARDS

    @property
    def functions(self) -> Mapping[str, Function]:
        """All functions by name."""
        return self.library.functions

    def is_defined(self, name: str) -> bool:
        """Return True if `$name` is already a function or a built-in variable."""
        if name in ("variables", "records", CACHED.name, *REPLACEABLE_FUNCTIONS):
            return False  # A repository may have functions of its own with these names.
        return name == "eval" or name in self.functions or name in BOUND

    def with_functions(self, functions: Iterable[Function], guards: Guards = NO_GUARDS) -> Engine:
        """Return a new engine with these additional functions and no recorded usage."""
        library = self.library.extended({function.name: function for function in functions})
        return Engine(library, guards=guards)

    def compile(self, source: str, *, has_valid_parts: bool = False) -> Program:
        """Check `source`, and return its program. Raises `ExpressionError`.

        `has_valid_parts` means that it only combines expressions that this engine has compiled.
        """
        if len(source) > (most := self.library.limits.expression_length_max):
            message = f"the expression is longer than the limit of {most} characters"
            raise ExpressionError(message, code="expression_length_max", limit=True)
        tree, generator = (
            source_tree.parse_completely(source),
            Generator(self.library, keeps_types=True),
        )
        try:
            generator.write(tree)
        except RecursionError:
            raise source_tree.too_deep() from None
        if not has_valid_parts:
            if generator.unknown:
                raise self._unknown_name_error(generator.unknown[0])
            for call, function in generator.calls:
                _check_call(call, function)
        program = Program(source, tree, generator)
        self.called.update(program.used)
        self.read.update(program.names)
        self.markup.update(*map(_markup_in, sources_of(program)))
        return program

    def _unknown_name_error(self, term: Term) -> ExpressionError:
        if term.text == "$eval":
            message = (
                "$eval is not allowed, because all expressions must be known when the process is "
                "built"
            )
            return ExpressionError(message, code="eval", position=term.position)
        if term.text == "$raw":
            message = (
                "$raw must enclose a whole placeholder of a template, as in ${$raw(rows)}, or a "
                "value that `&` puts between tags"
            )
            return ExpressionError(message, code="unknown_name", position=term.position)
        near = difflib.get_close_matches(term.text[1:], [*BOUND, *self.functions], n=1)
        available = f"available variables: {', '.join(f'${candidate}' for candidate in BOUND)}"
        return ExpressionError(
            f"unknown variable or function {term.text}",
            code="unknown_name",
            position=term.position,
            hint=f"did you mean ${near[0]}?" if near else available,
        )


def sources_of(program: Program) -> list[str]:
    """Return the source of an expression, and of each custom function that it uses."""
    functions = (one for one in program.used.values() if one.file)
    return [program.source, *(one.source or one.script for one in functions)]


@lru_cache(maxsize=256)
def _markup_in(source: str) -> tuple[str, ...]:
    return tuple(_MARKUP.findall(source))


def _check_call(call: Term, function: Function) -> None:
    count, message = len(call.operands), ""
    if not function.arguments_min <= count <= function.arguments_max:
        most = "" if function.arguments_min or function.file else " at most"
        message = f"{call.text} {function.arity_text}{most}, but got {count}"
    elif function.check and (error := function.check(source_tree.literals_of(call))):
        message = f"{call.text}: {error}"
    if message:
        raise ExpressionError(message, code="arguments", position=call.position)
