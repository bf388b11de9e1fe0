"""Point out a variable in a template that lacks its `${...}`, and so is sent as literal text."""

import re
from collections.abc import Iterator
from typing import Final

from molecule.definition.process.model import ProcessDefinition
from molecule.definition.syntax.findings import Advisory, OptionalAdvisory
from molecule.definition.syntax.safe_yaml import YamlNode, all_nodes
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.template import StringTemplate, Template

_VARIABLE: Final = re.compile(
    r"(?<![\w$])\$(?:(?:variables|trigger|properties|parent|environment|execution|error|result)"
    r"(?:\.\w+)+|now\(\))"
)


def advisories(definition: ProcessDefinition, root: YamlNode) -> Iterator[Advisory]:
    """Yield a finding for each such string in the process's own file."""
    steps = {
        (step.place.line, step.place.column): step
        for step in definition.all_steps()
        if step.place.file == definition.file
    }
    for where, node in all_nodes(root):
        if (step := steps.get((node.line, node.column))) is None:
            continue
        for name, written in node.items.items():
            if name in step.config and isinstance(value := step.config.anything(name), Template):
                yield from _in_template(value.shape, written, definition.file, f"{where}.{name}")


def _in_template(part: object, node: YamlNode, file: str, where: str) -> Iterator[Advisory]:
    if isinstance(part, dict):
        for name in filter(part.__contains__, node.items):
            yield from _in_template(part[name], node.items[name], file, f"{where}.{name}")
    elif isinstance(part, list):
        for index, (item, element) in enumerate(zip(part, node.elements, strict=False)):
            yield from _in_template(item, element, file, f"{where}[{index}]")
    for text in part.parts if isinstance(part, StringTemplate) else (part,):
        # A literal `${` was escaped on purpose.
        if isinstance(text, str) and "${" not in text and (match := _VARIABLE.search(text)):
            what = f"{match[0]} is literal text here"
            hint = f"write `${{{match[0]}}}` to insert its value"
            yield OptionalAdvisory(
                file, node.line, node.column, where, what, hint, WarningCode.LITERAL_EXPRESSION
            )
