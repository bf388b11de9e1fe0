"""Compile and cache the exact forms of an expression, one for each set of decimal inputs."""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from molecule.expression.backend import Program
from molecule.expression.compiled.values import Unsupported
from molecule.expression.custom_function import Function
from molecule.expression.engine import Engine
from molecule.expression.exact import analysis, inputs, rewriting
from molecule.expression.exact.inputs import NO_SOURCES, Sources
from molecule.expression.exact.result_types import ResultType, result_type
from molecule.expression.names import Names
from molecule.model.types.field_types import FieldTypes

_MAY_CALCULATE: Final = re.compile(r"[-+*/%=<>^$?\[]|\.\.|\b(?:in|and|or)\b")
_VARIANTS_MAX: Final = 32
_COST_MAX: Final = 20
"""An exact operation calls Python, and so needs more steps and time than the engine's own."""


@dataclass(slots=True)
class ExactEngine(Engine):
    """Compiles rewritten expressions and their parts, which need no further rewriting."""

    def compile(self, source: str, *, has_valid_parts: bool = True) -> Program:
        """Compile without the checks that refuse calls of internal functions."""
        return Engine.compile(self, source, has_valid_parts=has_valid_parts)


class Rewritten(NamedTuple):
    """The exact form of an expression."""

    source: str
    engine: ExactEngine
    result_type: ResultType | None


class Variants[T]:
    """The forms of one expression or mapping. Threads may share it."""

    def __init__(self, sources: Sources, build: Callable[[Sources], T]) -> None:
        self.sources = sources
        """The inputs whose types choose the form."""
        self._build = build
        self._built: dict[Sources, T] = {}

    def of(self, value: Any, types: FieldTypes, properties: Mapping[str, Any], names: Names) -> T:
        """Return the form for a document with this value and these types."""
        decimals = inputs.of_value(self.sources, value, types, properties, names)
        return self._built.get(decimals) or self.get(decimals)

    def get(self, decimals: Sources) -> T:
        """Return the form for the case that exactly these sources are decimals."""
        if (variant := self._built.get(decimals)) is None:
            if len(self._built) >= _VARIANTS_MAX:
                self._built.clear()
            variant = self._built[decimals] = self._build(decimals)
        return variant


def may_calculate(source: str) -> bool:
    """Return False for an expression that certainly has no operator or function."""
    return _MAY_CALCULATE.search(source) is not None


def deciding_sources(source: str, engine: Engine | None) -> Sources | None:
    """Return the inputs whose types choose the form, or None if it is always the written one."""
    if engine is None or isinstance(engine, ExactEngine) or not may_calculate(source):
        return None
    try:
        findings = analysis.analyze(source, engine.functions, NO_SOURCES)
    except Unsupported:
        return None
    return frozenset(findings.operands) if findings.operands or findings.exact else None


def rewritten(source: str, engine: Engine, decimals: Sources) -> Rewritten | None:
    """Return the form for these decimal inputs, or None if that is the written one."""
    try:
        findings = analysis.analyze(source, engine.functions, decimals)
    except Unsupported:
        return None
    places = result_type(findings.result, decimals)
    if not findings.exact and not findings.timed and places is None:
        return None
    text, custom = rewriting.rewrite(source, engine.functions, findings)
    return Rewritten(text, exact_engine(engine, custom), places)


def exact_engine(engine: Engine, added: Iterable[Function]) -> ExactEngine:
    """Return an engine for rewritten expressions that call these additional functions."""
    compiler = engine.compiler
    if not isinstance(engine, ExactEngine):
        compiler = compiler.with_limits_times(_COST_MAX, keeps_sizes=True)
    functions = {**engine.functions, **{function.name: function for function in added}}
    return ExactEngine(compiler, functions, engine.python)
