"""The interface to JSONata engines: JSON text in, JSON text out, within fixed limits.

An engine compiles and runs expressions. It knows nothing about documents, steps or error classes.

Invariant: a `Program` finishes within its limits on any input, and the same input, instant and seed
produce the same text.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Protocol

from molecule.config import Limits

if TYPE_CHECKING:
    from molecule.expression.compiled.program import CompiledProgram
    from molecule.expression.custom_function import Function


@dataclass(frozen=True, slots=True)
class EvaluationLimits:
    """The resource limits for one evaluation, taken from `config.Limits`."""

    time_ms: int
    depth: int
    steps: int
    items: int
    result_bytes: int
    source_length: int

    @classmethod
    def from_limits(cls, limits: Limits) -> "EvaluationLimits":
        """Return the expression limits from the node's limits."""
        return cls(
            limits.expression_ms_max,
            limits.expression_depth_max,
            limits.expression_steps_max,
            limits.expression_items_max,
            limits.expression_result_bytes_max,
            limits.expression_length_max,
        )


CpuClock = Callable[[], float]
"""A function that returns the CPU time of the calling thread, in seconds."""

_TIMEOUT_CODES: Final = frozenset({"D1012", "U1006"})
"""The JSONata error codes for exceeding the time limit and the step limit."""


class ExpressionError(Exception):
    """An error in compiling or evaluating an expression. `position` is a 0-based offset."""

    def __init__(
        self, message: str, *, code: str, position: int | None, limit: bool, hint: str = ""
    ) -> None:
        super().__init__(message)
        self.message, self.code, self.position, self.limit = message, code, position, limit
        self.hint = hint
        self.took_too_long = code in _TIMEOUT_CODES


class Program(Protocol):
    """A compiled expression. It is safe to use from several threads."""

    @property
    def source(self) -> str:
        """The source text of the expression."""
        ...

    @property
    def names(self) -> tuple[str, ...]:
        """The variables (`$name`) that the expression reads, whether or not they are defined."""
        ...

    @property
    def fields(self) -> Mapping[str, frozenset[str]]:
        """The fields that the expression reads from each variable, by variable name.

        For `$parent.number`, this maps `parent` to `{"number"}`. A variable that is not listed may
        be needed in full.
        """
        ...

    def run(
        self, document: str | None, names: Mapping[str, Any], *, now_ms: int, seed: int
    ) -> str | None:
        """Return the result as JSON text, or None if there is none. Raises `ExpressionError`."""
        ...


class Compiler(Protocol):
    """An adapter for a JSONata library."""

    def compile(self, source: str, functions: Mapping[str, Callable[..., Any]]) -> Program:
        """Compile an expression that may call `functions` by name.

        Raises `ExpressionError` with the position for invalid syntax, `$eval` or an overlong
        source.
        """
        ...


class Engine(Protocol):
    """Compiles user-written expressions and tracks the functions and variables they use."""

    @property
    def called(self) -> set[str]:
        """The non-standard functions that the expressions compiled so far call."""
        ...

    @property
    def read(self) -> set[str]:
        """The variables (`$name`) that the expressions compiled so far read."""
        ...

    def compile(self, source: str) -> Program:
        """Compile `source`. Raises `ExpressionError` for invalid syntax or an unknown variable."""
        ...

    def to_python(self, program: Program) -> "CompiledProgram | None":
        """Return the lazily compiled form of a program, or None if this engine only interprets."""
        ...

    def is_defined(self, name: str) -> bool:
        """Return True if `$name` is already a function or a built-in variable."""
        ...

    def with_functions(self, functions: "Iterable[Function]") -> "Engine":
        """Return a new engine with these additional functions and no recorded usage."""
        ...
