"""The functions that the expressions of one engine can call."""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from molecule.expression import source_tree
from molecule.expression.custom_function import Function
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.procedures import Native
from molecule.expression.source_tree import Form, Term
from molecule.model.settings.limits import Limits


class Dialect(NamedTuple):
    """Replacements for a few rules, with which an expression gives another spelling of a key.

    `operators` may have the binary arithmetic operators, `=`, `in`, `truth`, `text` for an operand
    of `&`, and `present` for the test of `??`. `prepare` changes each input that is read.
    """

    operators: Mapping[str, Callable[..., Any]]
    functions: tuple[Function, ...]
    prepare: Callable[[Any], Any]


class Library:
    """Functions by name, with what all expressions that call them share."""

    def __init__(
        self,
        name: str,
        functions: Mapping[str, Function],
        limits: Limits,
        base: Library | None = None,
    ) -> None:
        self.name, self.functions, self.limits, self._base = name, functions, limits, base
        self._natives: dict[str, Native] = {}
        self._trees: dict[str, Term] = {}

    def extended(self, functions: Mapping[str, Function]) -> Library:
        """Return a library in which these functions are added or replaced."""
        return Library(self.name, {**self.functions, **functions}, self.limits, self)

    def native(self, name: str) -> Native:
        """Return a function that is written in Python."""
        if self._base is not None and self._base.functions.get(name) is self.functions[name]:
            return self._base.native(name)
        if name not in self._natives:
            self._natives[name] = Native(self.functions[name])
        return self._natives[name]

    def tree_of(self, function: Function) -> Term:
        """Return the tree of a function in JSONata. An invalid one is reported in its own file."""
        if function.name not in self._trees:
            try:
                self._trees[function.name] = source_tree.parse_completely(function.source)
            except ExpressionError:
                self._trees[function.name] = Term(Form.BLOCK, "", 0)
        return self._trees[function.name]
