"""The state and the helpers that all code for one expression is written with."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Final, NamedTuple

from molecule.expression.custom_function import Function
from molecule.expression.evaluator import constructors, procedures
from molecule.expression.evaluator.budget import in_time
from molecule.expression.evaluator.inputs import DOCUMENT, Input
from molecule.expression.evaluator.library import Dialect, Library
from molecule.expression.evaluator.python_code import Module, at_site
from molecule.expression.names import BOUND
from molecule.expression.source_tree import Form, Term

NESTING_MAX: Final = 20
"""Deeper terms move to a function of their own, because Python allows 200 open brackets."""
_SITES_PER_CHECK: Final = 16


class Context(NamedTuple):
    """The code for `$`, or "" where that is the document, and for the item that `%` gives."""

    value: str = ""
    parent: str = "None"


class Site(NamedTuple):
    """A place in the expression, or in one of the custom functions that it calls."""

    position: int
    function: Function | None


class CodeWriter(ABC):
    """Notes what the code of one expression reads and calls."""

    def __init__(
        self,
        library: Library,
        *,
        keeps_types: bool,
        dialect: Dialect | None = None,
        computed: Mapping[Term, str] | None = None,
    ) -> None:
        self.library, self.module, self.context = library, Module(), Context()
        self.replaced = dialect.operators if dialect else {}
        self.keeps_types, self._computed = keeps_types, computed or {}
        self.inputs: dict[Input, str] = {}
        self.sites: list[Site] = []
        self.used: dict[str, Function] = {}
        self.calls: list[tuple[Term, Function]] = []
        """The expression's own calls of library functions."""
        self.unknown: list[Term] = []
        self.root = Term(Form.BLOCK, "", 0)
        """The tree of the expression, or of the custom function that is being written."""
        self._custom: Function | None = None
        self._linked: dict[str, str] = {}
        self._nesting = 0
        self._has_contextual_lambda = False

    @abstractmethod
    def value(self, term: Term, *, copied: bool = False, is_tail: bool = False) -> str:
        """Return code for a term's value. In tail position, that may be a `TailCall`."""

    @abstractmethod
    def list_code(self, term: Term, *, copied: bool) -> str:
        """Return code for `[...]`, in which only a list that is written as one stays nested."""

    @abstractmethod
    def native_call(self, term: Term, native: procedures.Native, *, copied: bool) -> str:
        """Return code for a call of a function in Python."""

    def operands(self, term: Term, write_code: Callable[[Term], str]) -> list[str]:
        """Return the code of a term's operands, for an operator that nests without `value`."""
        outer, codes = self._nesting, []
        for one in term.operands:
            self._nesting = outer + 1
            if self._nesting < NESTING_MAX:
                codes.append(write_code(one))
            else:
                self._nesting = 0
                codes.append(self.module.define([], partial(write_code, one)) + "()")
        self._nesting = outer
        return codes

    def input(
        self, root: str, fields: tuple[str, ...], *, copied: bool, is_narrowed: bool = False
    ) -> str:
        """Return the parameter that has a part of the document or of a variable."""
        wanted = Input(root, fields, copied and self.keeps_types, is_narrowed)
        return self.inputs.setdefault(wanted, f"i{len(self.inputs)}")

    def root_of(self, term: Term) -> str | None:
        """Return the root of an input, if a term is the document or a built-in variable."""
        if term.form is not Form.VARIABLE:
            return None
        if term.text == "$$" or (term.text == "$" and not self.context.value):
            return DOCUMENT
        name = term.text[1:]
        is_free = name not in self.library.functions or name == "error"
        return name if name in BOUND and is_free and not self.module.local(term.text) else None

    def context_value(self, *, copied: bool) -> str:
        """Return code for `$`."""
        return self.context.value or self.input(DOCUMENT, (), copied=copied)

    @contextmanager
    def within(self, context: Context) -> Iterator[None]:
        """Change the context for the code that is written meanwhile."""
        outer, self.context = self.context, context
        yield
        self.context = outer

    def of_item(self, write_body: Callable[[], str], parent: str = "None") -> str:
        """Define a function whose argument is the context, and return its name."""
        with self.within(Context(name := self.module.fresh("x"), parent)):
            return self.module.define([name], write_body)

    def located(self, term: Term, code: str) -> str:
        """Return code that can fail or take long, marked with its place in the source."""
        self.sites.append(Site(term.position, self._custom))
        if len(self.sites) % _SITES_PER_CHECK == 0:
            code = self.module.call(in_time, code)
        return at_site(len(self.sites) - 1, code)

    def grouping(self, term: Term, items: str, pairs: tuple[Term, ...], *, copied: bool) -> str:
        """Return code that groups items by the keys of these pairs."""
        functions = [
            self.of_item(
                partial(self.value, one, copied=copied and at % 2 == 1), self.context.parent
            )
            for at, one in enumerate(pairs)
        ]
        return self.located(term, self.module.call(constructors.grouped, items, *functions))

    def native_of(self, term: Term) -> procedures.Native | None:
        """Return the function in Python that a term certainly calls."""
        function = self.library.functions.get(term.text[1:]) if term.form is Form.CALL else None
        if function is None or function.source or self.module.local(term.text):
            return None
        return self.library.native(function.name)
