"""Decide whether a trigger delivers independent messages as one list, and check such a process."""

from collections.abc import Sequence
from itertools import combinations
from typing import Final

from molecule.definition.process.checks import batch_obstacles
from molecule.definition.process.model import BatchingPlan, Options, ProcessDefinition, StepNode
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.effect import Effect

_BATCHED: Final = "waiting messages share an execution, and one that fails becomes a dead letter"
_SHARED: Final = "in a backlog, a few messages share an execution, and each has its own request"


def plan(definition: ProcessDefinition, *, is_automatic: bool) -> BatchingPlan:
    """Return the plan of a process whose trigger batches."""
    steps = definition.steps
    if is_automatic and batch_obstacles.sends_requests(definition):
        # Other messages pass one that is in doubt, so only those without an order may share it.
        has_once = any(step.effect is Effect.ONCE for step in _all_steps(steps))
        return BatchingPlan(sharing="unordered" if has_once else "all", explanation=_SHARED)
    obstacle = next(batch_obstacles.of_ordered_writes(steps), None)
    if is_automatic:
        # Even a single step's bulk statement may accept a row that the database would refuse alone.
        return BatchingPlan(orders_writes=obstacle is None, explanation=_BATCHED)
    if not _may_reorder(steps):
        return BatchingPlan(explanation=_BATCHED)
    if obstacle:
        explanation = (
            f"a batch ends before a repeated key, because {obstacle.subject} {obstacle.problem}"
        )
        if definition.options.concurrency_by is None:
            explanation += "; set `options.concurrency.by` to the record's key"
        return BatchingPlan(may_reorder=True, explanation=explanation)
    return BatchingPlan(orders_writes=True, may_reorder=True, explanation=_BATCHED)


def unbatched(reason: object) -> BatchingPlan:
    """Return the plan of a process for which `per: auto` does not batch."""
    return BatchingPlan(
        has_obstacle=True, explanation=f"one execution per message, because {reason}"
    )


def check(root: YamlNode, reader: ValueReader, options: Options, steps: Sequence[StepNode]) -> None:
    """Report the settings with which one message would decide the outcome of the others."""
    reasons = []
    if options.overlap in ("skip", "replace"):
        reasons.append(f"`overlap: {options.overlap}` would discard whole batches")
    for step in _all_steps(steps):
        if step.undo:
            reasons.append(f"the `undo` of step {step.path} would apply to the whole batch")
        stops = step.capabilities.ends_path and not step.spec.returns
        if stops and step.config.text("what") != "path":
            reasons.append(f"step {step.path} would stop the whole batch")
    for reason in reasons:
        reader.report(
            root.items["trigger"].items.get("per", root.items["trigger"]),
            "trigger.per",
            f"cannot be `batch`, because {reason}",
            "use `per: message`",
        )


def _may_reorder(steps: Sequence[StepNode]) -> bool:
    """Return whether one list may leave a target in another state than its messages one by one.

    A step handles the whole list before the next one starts. If one step upserts and another
    deletes, for example, all upserts precede all deletes.
    """
    everything = _all_steps(steps)
    loops = [step for step in everything if step.spec.per == "block:each"]
    if any(step.effect is not Effect.PURE for step in _all_steps(loops)):
        return True
    operations = [
        step
        for step in everything
        if step.kind == "operation" and not step.capabilities.claims_keys
    ]
    return any(_may_conflict(*pair) for pair in combinations(operations, 2))


def _may_conflict(first: StepNode, second: StepNode) -> bool:
    if first.connection != second.connection or first.effect is second.effect is Effect.PURE:
        return False
    tables = {_table(first), _table(second)}
    return len(tables) == 1 or "" in tables


def _table(step: StepNode) -> str:
    table = step.config.anything("table") if "table" in step.config else None
    return table.lower().rpartition(".")[2] if isinstance(table, str) else ""


def _all_steps(steps: Sequence[StepNode]) -> list[StepNode]:
    return [step for top in steps for step in top.all_steps()]
