"""Let the steps of a replication see loaded and changed rows in one shape.

`sql.extract` outputs the key of every row to remove, with the operation `delete`, and then the
current rows. An implicit `when` takes the keys past all steps to the write. A changed row is
therefore removed from the target unless it arrives there again.

An execution serves one write, which `$trigger.step` names, and skips the steps of the others.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Final

import orjson

from molecule.component.field_changes import field_changes_of
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import RowShape, StepNode, TriggerNode
from molecule.definition.process.replication import expression_facts, obstacles
from molecule.definition.process.replication.expression_facts import is_same_for_table
from molecule.definition.process.replication.obstacles import writes_in
from molecule.definition.process.step_parser import StepParser
from molecule.expression.expression import compile_one

_IS_DELETE: Final = '$trigger.op = "delete"'
_AS_EVENTS: Final = "set `shape: events` on the trigger if the steps handle changes themselves"
_Steps = tuple[StepNode, ...]


def apply(
    trigger: TriggerNode, steps: _Steps, parser: StepParser
) -> tuple[_Steps, RowShape | None]:
    """Return the steps to execute, and their shape unless they get change events."""
    if not (trigger.capabilities.replicates and steps and steps[0].capabilities.replicates):
        return steps, None
    method, shape = trigger.config.text("method"), trigger.config.text("shape")
    engine, body = parser.reader.engine, steps[1:]
    functions = [engine.functions[name] for name in sorted(engine.called & engine.functions.keys())]
    volatile = expression_facts.volatile_names(functions)
    if shape == "events" or not _takes_rows(trigger, body, volatile, parser):
        return steps, None
    for write in writes_in(body):
        # A row that a step sets aside must not keep the table from following its source.
        write.capabilities.accepts_lost_rows = method != "full"
    gated = _rewritten(body, lambda step: _gated(step, body, volatile, parser))
    return (steps[0], *gated), RowShape(body, volatile, tuple(one.source for one in functions))


def _takes_rows(
    trigger: TriggerNode, steps: _Steps, volatile: frozenset[str], parser: StepParser
) -> bool:
    """Return whether the steps are right on rows, and report the reason if they are not."""
    method = trigger.config.text("method")
    writes, found = writes_in(steps), list(obstacles.find(steps, volatile))
    if method == "full" or (method == "cursor" and not writes):
        # These executions have rows anyway. A filter may be what picks the source of a fixed table.
        is_fixed = any(write.config.has("table") for write in writes)
        return bool(writes) and not found and not (is_fixed and any(map(_drops_rows, steps)))
    for step, problem, hint in found:
        place = step.place if step.place.file == parser.file else trigger.place
        parser.reader.findings.add(
            (place.line, place.column),
            step.path,
            f"in a replication, this step {problem}",
            f"{hint}, or {_AS_EVENTS}",
        )
    return bool(writes) and not found


def _drops_rows(top: StepNode) -> bool:
    return any(
        (changes := field_changes_of(step.component)) is not None
        and changes.selects
        and not is_same_for_table(step.config, ())
        for step in top.all_steps()
    )


def _rewritten(steps: _Steps, rewrite: Callable[[StepNode], StepNode]) -> _Steps:
    def paths(step: StepNode) -> dict[str, _Steps]:
        closed = step.spec.closed_paths
        return {
            name: path if name in closed else _rewritten(path, rewrite)
            for name, path in step.paths.items()
        }

    return tuple(replace(rewrite(step), paths=paths(step)) for step in steps)


def _gated(step: StepNode, steps: _Steps, volatile: frozenset[str], parser: StepParser) -> StepNode:
    """Return the step with its implicit `when`."""
    own = condition = f"({step.when.source}\n)" if step.when else "true"
    writes, inside = writes_in(steps), writes_in([step])
    if not inside:
        condition = f"({_IS_DELETE} ? false : {own})"
    elif not is_same_for_table(step.when, volatile):
        condition = f"({_IS_DELETE} ? true : {own})"
    later = [] if step.capabilities.applies_changes else step_roles.after(steps, step.path)
    served = {one.path for one in (*inside, *later) if one.capabilities.applies_changes}
    if served and (others := [one.path for one in writes if one.path not in served]):
        condition = f"$trigger.step in {orjson.dumps(others).decode()} ? false : {condition}"
    if condition == own:
        return step
    read = None if step.variables_read is None else step.variables_read | {"trigger"}
    when = compile_one(condition, parser.reader.engine, field="when")
    return replace(step, when=when, variables_read=read)
