"""Compare the replies that a step receives with what the rest of its process does with them."""

import re
from collections.abc import Iterator
from functools import cached_property

from molecule.component.contract import Reply, Request
from molecule.component.doubts import Doubt
from molecule.definition.analysis import step_roles
from molecule.definition.mistakes.settings import Mistake
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.process.state_usage import expressions_in
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression import source_tree
from molecule.expression.source_tree import Form, walk


class ReplyInspector:
    """Finds the mistakes that the replies of one step reveal."""

    def __init__(self, definition: ProcessDefinition, step: StepNode) -> None:
        self._definition, self._step = definition, step

    def mistakes(self, request: Request | None, reply: Reply) -> Iterator[Mistake]:
        """Yield the mistakes that the reply reveals, unless accepted."""
        find = self._step.capabilities.find_doubts
        for doubt in find(request, reply) if find else ():
            if doubt.code not in self._accepted and not self._is_handled(doubt):
                yield Mistake(WarningCode(doubt.code), doubt.what, doubt.hint)

    def _is_handled(self, doubt: Doubt) -> bool:
        is_discarded = self._step.output.mode is OutputMode.KEEP
        if doubt.table and any(self._writes(one, doubt.table) for one in self._later):
            return True
        return not is_discarded and not self._names_read.isdisjoint(map(_plain, doubt.fields))

    def _writes(self, step: StepNode, table: str) -> bool:
        """Return whether a step may add the rows that this one did not find."""
        if step.connection != self._step.connection or not step_roles.delivers(step):
            return False
        texts = [one for one in step.config.all_values() if isinstance(one, str)]
        pattern = rf"(?i)(?:^|\bINTO\s+)[\w.\"`]*?\b{re.escape(table)}\b"
        return any(re.search(pattern, text) for text in texts)

    @cached_property
    def _blocks(self) -> list[StepNode]:
        steps = self._definition.all_steps()
        return [one for one in steps if step_roles.is_inside(self._step.path, one)]

    @cached_property
    def _later(self) -> list[StepNode]:
        return list(step_roles.after(self._definition.steps, self._step.path))

    @cached_property
    def _accepted(self) -> set[str]:
        return {code for one in (self._step, *self._blocks) for code in one.accepted_warnings}

    @cached_property
    def _names_read(self) -> set[str]:
        """Return the names in all expressions that may see the result, at any depth."""
        values: list[object] = [(one.when, one.config) for one in (*self._later, *self._blocks)]
        trees = (source_tree.parse(one.source) for one in expressions_in(values))
        return {
            _plain(term.text) for tree in trees for term in walk(tree) if term.form is Form.NAME
        }


def _plain(name: str) -> str:
    return name.lower().replace("_", "")
