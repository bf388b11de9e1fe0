"""Find out which documents a step writes to one and the same file."""

import re
from typing import Final

from molecule.component.file_path_conflicts import WritesFiles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.expression.expression import Expression
from molecule.expression.template import StringTemplate, Template

_SAME_IN_EXECUTION: Final = re.compile(
    r"\s*\$(?!trigger\.(?:line|record|member)\b)"
    r"(?:(?:trigger|execution|environment)(?:\.\w+)*|now\(\))\s*"
)
_SAME_IN_FILE: Final = re.compile(r"\s*\$(?:trigger\.(?:file|name)|environment(?:\.\w+)*)\s*")
_SAME_IN_ENVIRONMENT: Final = re.compile(r"\s*\$environment(?:\.\w+)*\s*")


def checked_path(definition: ProcessDefinition, step: StepNode) -> Template | None:
    """Return the path of a step that replaces a file for each document, and must lose none."""
    operation = step.component
    # Called processes are checked separately.
    if step.when is not None or step.place.file != definition.file:
        return None
    if not isinstance(operation, WritesFiles) or not operation.checks_same_path:
        return None
    path = step.config.template(operation.path_field)
    last = path.shape.parts[-1] if isinstance(path.shape, StringTemplate) else path.shape
    # A move into a folder keeps each file's name.
    return None if isinstance(last, str) and last.endswith("/") else path


def is_same_for_execution(path: Template) -> bool:
    """Return whether all documents of an execution get the same path."""
    return _uses_only(path, _SAME_IN_EXECUTION)


def is_same_for_file(path: Template) -> bool:
    """Return whether all executions of one watched file get the same path."""
    return _uses_only(path, _SAME_IN_FILE)


def is_same_for_all(path: Template) -> bool:
    """Return whether all executions of an environment get the same path."""
    return _uses_only(path, _SAME_IN_ENVIRONMENT)


def _uses_only(path: Template, variables: re.Pattern[str]) -> bool:
    """Return True if the path is fixed, or each of its expressions matches `variables`."""
    if path.fixed:
        return True
    return isinstance(path.shape, StringTemplate) and all(
        variables.fullmatch(part.source) is not None
        for part in path.shape.parts
        if isinstance(part, Expression)
    )
