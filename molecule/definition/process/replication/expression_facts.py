"""Find out what the expressions of a replication's steps, or of a key, depend on."""

from collections.abc import Collection, Iterable, Iterator
from typing import Final

from molecule.definition.process.state_usage import expressions_in
from molecule.expression.custom_function import Function
from molecule.expression.expression import Expression
from molecule.expression.tokenizer import tokenize

_TIME_AND_CHANCE: Final = frozenset({"$now", "$millis", "$random", "$shuffle", "$uuid"})
_VOLATILE: Final = _TIME_AND_CHANCE | {"$variables"}
_STABLE_FIELDS: Final = {"trigger": {"table", "name", "step"}, "execution": {"process"}}


def volatile_names(functions: Iterable[Function]) -> frozenset[str]:
    """Return the functions and variables whose values differ between two executions."""
    return _with_callers(_VOLATILE, functions)


def varies_by_run(expression: Expression) -> bool:
    """Return whether an expression uses the clock, chance or the identity of its execution."""
    program, engine = expression.program, expression.engine
    names = _with_callers(_TIME_AND_CHANCE, engine.functions.values() if engine else ())
    fields = program.fields.get("execution")
    is_stable = fields is not None and fields <= _STABLE_FIELDS["execution"]
    if "execution" in program.names and not is_stable:
        return True
    return not names.isdisjoint(_words(expression.source))


def _with_callers(called: frozenset[str], functions: Iterable[Function]) -> frozenset[str]:
    used = {f"${one.name}": set(_words(one.source)) for one in functions}
    names = set(called)
    while more := {name for name, words in used.items() if words & names} - names:
        names |= more
    return frozenset(names)


def is_volatile(settings: object, names: Collection[str]) -> bool:
    """Return whether a setting reads one of `names`, or a fact about the current execution."""
    return any(
        _reads_execution(one) or any(word in names for word in _words(one.source))
        for one in expressions_in(settings)
    )


def is_same_for_table(settings: object, volatile: Collection[str]) -> bool:
    """Return whether a setting has one value for all rows of a table, at all times."""
    return not is_volatile(settings, volatile) and all(
        one.is_constant and {"properties", "error", "parent"}.isdisjoint(one.program.names)
        for one in expressions_in(settings)
    )


def _reads_execution(expression: Expression) -> bool:
    program = expression.program
    words = " ".join(_words(expression.source))
    names_target = words.count("replication") == words.count("replication . table")
    return any(
        name not in program.fields
        or not program.fields[name] <= stable | ({"replication"} if names_target else set())
        for name, stable in _STABLE_FIELDS.items()
        if name in program.names
    )


def _words(source: str) -> Iterator[str]:
    return (token.text.strip("`") for token in tokenize(source))
