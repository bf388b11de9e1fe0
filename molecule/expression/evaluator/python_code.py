"""Assemble the Python source of an expression: its functions, variables and constants.

Invariant: the source contains only this package's own strings and numbered names. Field names and
literals reach it as constants, so a user's text never becomes code.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.expression.nothing import NOTHING

_SITE: Final = re.compile(r"#([0-9]+)$")


@dataclass(slots=True)
class Definition:
    """A Python function that returns one expression."""

    name: str
    parameters: list[str]
    body: str = ""
    inner: list[Definition] = field(default_factory=list)
    nonlocals: set[str] = field(default_factory=set)

    def lines(self, indent: str = "") -> Iterator[str]:
        """Yield the source."""
        yield f"{indent}def {self.name}({', '.join(self.parameters)}):"
        if self.nonlocals:
            yield f"{indent} nonlocal {', '.join(sorted(self.nonlocals))}"
        for one in self.inner:
            yield from one.lines(f"{indent} ")
        yield f"{indent} return ({self.body})"


@dataclass(slots=True)
class Frame:
    """The variables of a block or a lambda, each with its name in Python."""

    outer: Frame | None
    owner: Definition
    names: dict[str, str]
    assigned: set[str]
    """The variables whose assignment precedes the code that is being written."""
    is_lambda: bool = False


class Module:
    """The code of one expression while it is being written."""

    def __init__(self) -> None:
        self.main = self.definition = Definition("evaluate", [])
        self.frame: Frame | None = None
        self.namespace: dict[str, Any] = {
            "__builtins__": {one.__name__: one for one in (type, len, isinstance, str, int, dict)},
            "NOTHING": NOTHING,
        }
        self._constants: dict[int, str] = {}
        self._count = 0

    def fresh(self, prefix: str) -> str:
        """Return a name that is not yet in use."""
        self._count += 1
        return f"{prefix}{self._count}"

    def constant(self, value: Any) -> str:
        """Return the name under which the code reads a value."""
        if id(value) not in self._constants:
            self.namespace[self._constants.setdefault(id(value), self.fresh("c"))] = value
        return self._constants[id(value)]

    def call(self, function: Callable[..., Any], *arguments: str) -> str:
        """Return code for a call."""
        return f"{self.constant(function)}({', '.join(arguments)})"

    def saved(self, code: str) -> tuple[str, str]:
        """Return code that evaluates and saves a value, and the name that has it afterwards."""
        if code.isidentifier() and code[0] != "v":  # A later operand can assign a variable.
            return code, code
        name = self.fresh("t")
        return f"({name} := {code})", name

    def define(self, parameters: list[str], write_body: Callable[[], str]) -> str:
        """Add a function to the current one, and return its name."""
        outer, inner = self.definition, Definition(self.fresh("f"), parameters)
        outer.inner.append(inner)
        self.definition = inner
        inner.body = write_body()
        self.definition = outer
        return inner.name

    @contextmanager
    def framed(
        self, names: dict[str, str], *, are_assigned: bool = True, is_lambda: bool = False
    ) -> Iterator[None]:
        """Add variables for the code that is written meanwhile."""
        outer = self.frame
        self.frame = Frame(
            outer, self.definition, names, set(names if are_assigned else ()), is_lambda
        )
        yield
        self.frame = outer

    def local(self, variable: str) -> str | None:
        """Return the Python name of a variable, unless the expression has not bound it here."""
        frame, is_deferred = self.frame, False
        while frame is not None:
            # A lambda runs later, so it can see a variable that is assigned after it.
            if variable in (frame.names if is_deferred else frame.assigned):
                return frame.names[variable]
            is_deferred |= frame.is_lambda
            frame = frame.outer
        return None

    def assignment(self, variable: str, code: str) -> str:
        """Return code that assigns a variable of the innermost block."""
        frame = self.frame
        while frame is not None:
            if name := frame.names.get(variable):
                frame.assigned.add(variable)
                if frame.owner is not self.definition:
                    self.definition.nonlocals.add(name)
                return f"({name} := {code})"
            frame = frame.outer
        raise LookupError(variable)


def last_of(parts: Iterable[str]) -> str:
    """Return code that evaluates all parts in order, and has the value of the last."""
    listed = list(parts)
    return listed[0] if len(listed) == 1 else f"({', '.join(listed)})[-1]"


def at_site(number: int, code: str) -> str:
    """Start a line with this code, so that a traceback tells where an error came from."""
    return f"( #{number}\n{code})"


def compiled(module: Module, label: str) -> tuple[Callable[..., Any], dict[int, int]]:
    """Return the main function, and the site that starts on each line."""
    source = "\n".join(module.main.lines())
    code = compile(source, f"<{label} expression>", "exec")
    exec(code, module.namespace)  # noqa: S102 - see the module's invariant
    matches = enumerate(map(_SITE.search, source.split("\n")), 2)
    return module.namespace[module.main.name], {at: int(one[1]) for at, one in matches if one}
