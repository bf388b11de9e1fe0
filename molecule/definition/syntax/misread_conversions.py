"""Refuse a conversion that would fail for every document, or read some as another value."""

from typing import Final

from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.expression import source_tree
from molecule.expression.dates.calendar_functions import check_to_millis
from molecule.expression.expression import Expression
from molecule.expression.source_tree import Form, Term
from molecule.expression.template import StringTemplate, Template

_GROUP: Final = r"(\d{3})\b/"


def refuse(source: str, position: tuple[int, int], where: str, findings: Findings) -> None:
    """Record an admission error for each such conversion in a valid expression."""
    if "$toMillis" not in source and _GROUP not in source:
        return
    for term in source_tree.walk(source_tree.parse_completely(source)):
        is_call = (term.form, term.text) == (Form.CALL, "$toMillis")
        if is_call and (problem := check_to_millis(source_tree.literals_of(term))):
            findings.refuse(position, where, f"$toMillis: {problem}")
        if misread := misread_number(source, term):
            findings.refuse(position, where, *misread)


def misread_number(source: str, term: Term) -> tuple[str, str] | None:
    """Return the problem and its fix if a term of `source` only replaces a number's separators."""
    if (value := _replaced(term, f"/,{_GROUP}", "$1")) is not None:
        grouping, decimal = ",", "."
    elif (digits := _replaced(term, ",", ".")) and (
        value := _replaced(digits, rf"/\.{_GROUP}", "$1")
    ):
        grouping, decimal = ".", ","
    else:
        return None
    options = f'{{"decimal": "{decimal}", "grouping": "{grouping}", "strict": true}}'
    written = source[term.position : term.end]
    return (
        f"{written} only replaces separators, so it reads 0{grouping}125 as 125",
        f'write $parse_decimal({source[value.position : value.end]}, "#,##0.#", {options})',
    )


def _replaced(term: Term, pattern: str, replacement: str) -> Term | None:
    """Return the first argument, if a term is a `$replace` with these other two."""
    is_call = (term.form, term.text) == (Form.CALL, "$replace")
    is_same = [one.text for one in term.operands[1:]] == [pattern, replacement]
    return term.operands[0] if is_call and is_same else None


def refuse_in_template(template: Template, node: YamlNode, where: str, findings: Findings) -> None:
    """Do the same for the expressions of a template."""
    rest = [template.shape]
    while rest:
        match rest.pop():
            case Expression() as expression:
                refuse(expression.source, (node.line, node.column), where, findings)
            case StringTemplate(parts=parts) | (list() | tuple() as parts):
                rest += parts
            case dict() as fields:
                rest += fields.values()
