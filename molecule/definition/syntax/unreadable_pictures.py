"""Refuse a picture with which `$toMillis` would fail for every document."""

from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.expression import source_tree
from molecule.expression.dates.calendar_functions import check_to_millis
from molecule.expression.expression import Expression
from molecule.expression.source_tree import Form
from molecule.expression.template import StringTemplate, Template


def refuse(source: str, position: tuple[int, int], where: str, findings: Findings) -> None:
    """Record an admission error for each such picture in a valid expression."""
    if "$toMillis" not in source:
        return
    for term in source_tree.walk(source_tree.parse_completely(source)):
        is_call = (term.form, term.text) == (Form.CALL, "$toMillis")
        if is_call and (problem := check_to_millis(source_tree.literals_of(term))):
            findings.refuse(position, where, f"$toMillis: {problem}")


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
