"""Stand in for the columns that a write inside a block returns, which no execution records."""

import re
from typing import Final

from molecule.component.contract import Reply
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import StepNode
from molecule.definition.process.state_usage import expressions_in
from molecule.engine.protocol.instructions import PerformRequest

_NAME: Final = re.compile(r"\w+")
_ONLY_COPIES: Final = re.compile(r"""(?!.*\b(?:and|or|in)\b)[\w\s$.,:{}"'`]*""", re.DOTALL)


def placeholder(block: StepNode, item: PerformRequest) -> Reply | None:
    """Return a marker for each column, or None if a later step may do more than copy one."""
    step, holders = item.step, set(_NAME.findall(item.step.output.into))
    if step.output.joins and step.capabilities.returns_results:
        holders = set(step.config.texts("returning"))
    if not (holders and step.capabilities.returns_results) or isinstance(item.request.body, list):
        return None
    for later in step_roles.after(block.members, step.path):
        assigned = step_roles.assignments(later)
        for expression in expressions_in((later.when, later.config)):
            if holders.isdisjoint(_NAME.findall(expression.source)):
                continue
            copies = [name for name, one in assigned.items() if one is expression]
            is_written = step_roles.delivers(later) and expression is not later.when
            if not ((copies or is_written) and _ONLY_COPIES.fullmatch(expression.source)):
                return None
            holders.update(_NAME.findall(" ".join(copies)))
    table = " ".join(step.writes.targets)
    return Reply(
        ({name: f"(generated {table}.{name})" for name in step.config.texts("returning")},)
    )
