"""Recognize two `when` conditions that no document can both meet."""

from molecule.definition.process.model import StepNode
from molecule.expression.source_tree import Form, Term, is_operator, parse, without_parentheses


def are_exclusive(first: StepNode, second: StepNode) -> bool:
    """Return True if one condition negates the other, or they want different strings."""
    if first.when is None or second.when is None:
        return False
    (subject, value, holds), (other, other_value, other_holds) = (
        _test(one.source, parse(one.source)) for one in (first.when, second.when)
    )
    if subject != other:
        return False
    if value == other_value:
        return holds != other_holds
    return holds and other_holds and None not in (value, other_value)


def _test(source: str, term: Term) -> tuple[str, str | None, bool]:
    """Return what a condition tests, the string that it is compared with, and whether it holds."""
    term = without_parentheses(term)
    if term.form is Form.CALL and term.text == "$not" and len(term.operands) == 1:
        subject, value, holds = _test(source, term.operands[0])
        return subject, value, not holds
    if is_operator(term, "=", "!=") and term.operands[1].form is Form.STRING:
        left, right = term.operands
        return source[left.position : left.end], right.text, term.text == "="
    return source[term.position : term.end], None, True
