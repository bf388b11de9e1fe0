"""Find the steps that would give a wrong copy if they saw only the rows that have changed."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from molecule.component.field_changes import field_changes_of
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OnError, OutputMode, StepNode
from molecule.definition.process.replication.expression_facts import is_same_for_table, is_volatile

_WRITE_HINT: Final = "use a table write such as `sql.write` or `delta.write`"
_FILTER_HINT: Final = "use a `branch` with a `filter` before the write"


class Obstacle(NamedTuple):
    """The reason why a step cannot run on changed rows, and the fix."""

    step: StepNode
    problem: str
    hint: str


def writes_in(steps: Sequence[StepNode]) -> list[StepNode]:
    """Return the steps that can apply changes to a table, in file order."""
    return [step for step in step_roles.nested(steps) if step.capabilities.applies_changes]


def find(steps: Sequence[StepNode], volatile: frozenset[str]) -> Iterator[Obstacle]:
    """Yield the obstacles among the steps after `sql.extract`."""
    for step in steps:
        check = _write_problems if step.capabilities.applies_changes else _step_problems
        yield from (Obstacle(step, *problem) for problem in check(step, volatile))
        if step.when_empty is not None and not step.capabilities.runs_when_empty:
            yield Obstacle(step, "would act on a quiet period", "remove `when_empty`")
        for name, path in step.paths.items():
            if name not in step.spec.closed_paths:
                yield from find(path, volatile)


def _write_problems(step: StepNode, volatile: frozenset[str]) -> Iterator[tuple[str, str]]:
    config = step.config
    for name in ("mode", "changes", "delete_when"):
        if config.anything(name) and (name, config.anything(name)) != ("mode", "replace"):
            yield "must let the trigger choose how it writes", f"remove `{name}`"
    if not is_same_for_table(config.anything("table"), volatile):
        yield "cannot know the table of a deleted row", "use only `$trigger.table` in `table`"
    if is_volatile(step.when, volatile):
        yield "selects other rows at another time", "remove the time or `$trigger.op` from `when`"
    if config.has("table") and not is_same_for_table(step.when, volatile):
        yield "cannot test `when` on a deleted row", _FILTER_HINT
    if step.output.mode is not OutputMode.KEEP:
        yield "must pass its rows on", "remove `output`"


def _step_problems(step: StepNode, volatile: frozenset[str]) -> Iterator[tuple[str, str]]:
    changes = field_changes_of(step.component)
    if changes is None:
        if step_roles.delivers(step):
            yield "cannot apply a delete", _WRITE_HINT
        elif step.spec.per == "list":
            yield "needs all rows, but gets only the changed ones", "use `method: full`"
        else:
            yield (
                "does not declare that it keeps each row and its key",
                "use `filter`, `lookup`, `validate` or a `map` with field names in `to`",
            )
        return
    if step.output.mode is not OutputMode.REPLACE:
        yield "must pass its result on as the row", "remove `output`"
    if step.on_error is OnError.CONTINUE:
        yield "would let a row pass unchanged after an error", "use `on_error: dead_letter`"
    if changes.selects and is_volatile((step.when, step.config), volatile):
        yield (
            "selects other rows at another time, although they have not changed",
            "use `method: full`, or a condition on the row alone",
        )
    is_fixed = is_same_for_table((step.when, step.config), volatile) and not step.spec.closed_paths
    if writes_in([step]) and not is_fixed:
        yield "cannot choose the path of a deleted row", _FILTER_HINT
