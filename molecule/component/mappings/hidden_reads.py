"""Find the keys that an expression reads without naming their path, as through a wildcard."""

from collections.abc import Iterator
from functools import lru_cache
from operator import attrgetter
from typing import Final

from molecule.component.mappings.field_plans import ends_in_null
from molecule.expression import source_tree
from molecule.expression.source_tree import SELECTIONS, Form, Term, is_operator

ABSENT: Final = "a hidden key is absent"
"""The error of a probe."""
_INPUTS: Final = ("$", "$$", "$parent")
_SEARCHES: Final = ("$filter", "$sift")


@lru_cache(maxsize=1024)
def probe(source: str, functions: tuple[tuple[str, str], ...] = ()) -> str:
    """Return a form of an expression that fails if such a key is absent, or "" if it reads none.

    The probe's input has the expression's context in `item`, and its document in `root`.
    `functions` has the name and JSONata source of each custom function that may get an object. The
    source of a script is empty. Its reads are unknown, so any object of the input fails the probe.
    """
    if definitions := "".join(f"${name} := {text}\n; " for name, text in functions if text):
        source = f"({definitions}{source}\n)"
    tree = source_tree.parse_completely(source)
    writer = _ProbeWriter(source, tree, {f"${name}" for name, text in functions if not text})
    text = writer.written(tree, has_checks=True)
    return f"item.({text})" if writer.has_found else ""


def _steps(path: Term) -> list[Term]:
    """Return the steps of a path, without their selections."""
    if is_operator(path, "."):
        return [step for one in path.operands for step in _steps(one)]
    return _steps(path.operands[0]) if is_operator(path, *SELECTIONS) else [path]


def _owners(read: Term) -> Iterator[Term]:
    """Yield the parts of a read that give the objects in which it looks."""
    while is_operator(read, ".", *SELECTIONS) or (read.form is Form.CALL and read.operands):
        yield (read := read.operands[0])


def _states_absence(term: Term) -> bool:
    """Return whether an operator says what an absent first operand means."""
    is_guard = is_operator(term, "?") and len(term.operands) == 2
    return is_guard or (is_operator(term, "??") and ends_in_null(term))


class _ProbeWriter:
    def __init__(self, source: str, tree: Term, scripts: set[str]) -> None:
        self._source, self._scripts, self.has_found = source, scripts, False
        self._locals: set[str] = set()
        """The variables that may hold a part of the input."""
        for term in source_tree.walk(tree):
            if term.form is Form.LAMBDA:
                self._locals.update(one.text for one in term.operands[:-1])
            elif is_operator(term, ":=") and self._is_input(term.operands[1]):
                self._locals.add(term.operands[0].text)

    def written(self, term: Term, *, has_checks: bool, is_step: bool = False) -> str:
        """Return the source of a term, with a check around each hidden read."""
        if (term.form, term.text) == (Form.VARIABLE, "$$"):
            return "$$.root"
        text, at = "", term.position
        for one in sorted(term.operands, key=attrgetter("position")):
            is_first = one is term.operands[0]
            operand = self.written(
                one,
                has_checks=has_checks and not (is_first and _states_absence(term)),
                is_step=is_operator(term, ".") or (is_first and is_operator(term, *SELECTIONS)),
            )
            if term.form is Form.CALL and term.text in self._scripts and self._is_input(one):
                self.has_found = True
                is_object = '"object" in [$_given].$type($)'
                operand = f'($_given := {operand}; {is_object} ? $error("{ABSENT}") : $_given)'
            text += self._source[at : one.position] + operand
            at = one.end
        text += self._source[at : term.end]
        if is_step or not has_checks or not self._is_hidden(term):
            return text
        self.has_found = True
        nulls = (f'$type({self.written(one, has_checks=False)}) = "null"' for one in _owners(term))
        is_sent = " or ".join(("$type($_read)", *nulls))
        return f'($_read := {text}; {is_sent} ? $_read : $error("{ABSENT}"))'

    def _is_input(self, term: Term) -> bool:
        first = _steps(source_tree.without_parentheses(term))[0]
        if first.form is Form.CALL and first.text in ("$lookup", *_SEARCHES):
            return all(map(self._is_input, first.operands[:1]))
        if first.form is Form.VARIABLE:
            return first.text in _INPUTS or first.text in self._locals
        return first.form is Form.NAME or _is_wildcard(first)

    def _is_hidden(self, term: Term) -> bool:
        if not self._is_input(term) or term.form is Form.BLOCK:
            return False
        first, *rest = steps = _steps(term)
        is_computed = first.form is not Form.NAME and first.text not in _INPUTS
        return (is_computed and bool(rest)) or any(map(self._has_computed_key, steps))

    def _has_computed_key(self, step: Term) -> bool:
        is_lookup = (step.form, step.text) == (Form.CALL, "$lookup")
        return _is_wildcard(step) or (is_lookup and self._is_input(step))


def _is_wildcard(term: Term) -> bool:
    return term.form is Form.OPAQUE and term.text in ("*", "**")
