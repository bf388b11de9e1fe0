"""Read the tree of an expression."""

from molecule.expression.source_tree import Form, Term


def bare(term: Term) -> Term:
    """Return a term without the parentheses around it."""
    return bare(term.operands[0]) if term.form is Form.BLOCK and len(term.operands) == 1 else term


def is_operator(term: Term, *operators: str) -> bool:
    """Return whether a term applies one of these operators to at least two operands."""
    return term.form is Form.OPERATOR and term.text in operators and len(term.operands) > 1


def is_literal(term: Term) -> bool:
    """Return whether a term is a string, a number, true, false or null."""
    return term.form in (Form.STRING, Form.NUMBER, Form.CONSTANT)


def text_of(term: Term, source: str) -> str:
    """Return a term as it was written, on one line."""
    end = term.end or term.position + len(term.text)
    return " ".join(source[term.position : end].split())[:100]


def chain(term: Term, operator: str) -> list[Term]:
    """Return the operands of a series such as `a or b or c`."""
    if not is_operator(term := bare(term), operator):
        return [term]
    return [one for operand in term.operands for one in chain(operand, operator)]


def with_literal(comparison: Term) -> tuple[Term, Term] | None:
    """Return the two sides of a comparison with the literal last, if exactly one is a literal."""
    left, right = map(bare, comparison.operands)
    if is_literal(left) == is_literal(right):
        return None
    return (right, left) if is_literal(left) else (left, right)


def quoted_name(name: str) -> str:
    """Return a field's name as an expression must spell it."""
    return name if name.isidentifier() else f"`{name}`"
