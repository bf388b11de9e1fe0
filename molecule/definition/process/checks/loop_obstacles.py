"""Decide whether a `foreach` can run its steps for many iterations at once, with the same result.

A batch passes through each step before the next one starts. That is safe if no iteration reads what
another one writes, no two writes depend on their order, and a failure concerns only its document.

Invariant: a step is an obstacle unless its declarations show that it is none.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, combinations

from molecule.component.batches.table_uses import TableUse
from molecule.component.data_flow import Records
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety import bad_records
from molecule.definition.process.model import (
    LoopPlan,
    MaxFailed,
    OnError,
    ProcessDefinition,
    StepNode,
    WhenEmpty,
)
from molecule.model.effect import Effect


def plan_of(definition: ProcessDefinition, loop: StepNode) -> LoopPlan:
    """Return how the iterations of a `foreach` may be batched."""
    if (plan := definition.loop_plans.get(loop.path)) is None:
        plan = definition.loop_plans[loop.path] = _plan(definition, loop)
    return plan


def _plan(definition: ProcessDefinition, loop: StepNode) -> LoopPlan:
    if not loop.component.may_batch:
        return LoopPlan()
    body = loop.paths["steps"]
    steps = list(step_roles.nested(body))
    operations = tuple(one for one in steps if one.kind == "operation")
    catches = (path for one in steps for name, path in one.paths.items() if "catch." in name)
    in_catch = {one.path for one in step_roles.nested(chain(*catches))}
    stopper = next(_stoppers(definition, loop, body, is_caught=False), None)
    obstacles = chain(
        (f"step {one.path} {why}" for one in steps if (why := _step_problem(definition, one))),
        (
            f"steps {first.path} and {second.path} {why}"
            for first, second in combinations(operations, 2)
            if (why := _pair_problem(first, second, in_catch))
        ),
    )
    if obstacle := next(obstacles, ""):
        return LoopPlan(obstacle=obstacle)
    if stopper is not None and not _can_start_again(loop, steps, operations):
        return LoopPlan(obstacle=f"a failure of step {stopper.path} stops later iterations")
    return LoopPlan(
        is_batched=True,
        is_tentative=stopper is not None,
        operations=operations,
        table_uses=_table_uses(operations, in_catch),
    )


def _step_problem(definition: ProcessDefinition, step: StepNode) -> str:
    """Return how the step lets one iteration affect another, if it does."""
    spec, declared = step.spec, step.capabilities
    if spec.changes_state:
        return "changes a variable or a cache"
    if spec.waits or step.retries_body:
        return "waits"
    if step.undo or step.when_empty not in (None, WhenEmpty.HAND_ON):
        return "has `undo` or `when_empty`"
    if (spec.per == "list" and not spec.by_row) or declared.writes_jointly or declared.responds:
        return "works on its whole list"
    if spec.of_whole or step_roles.saves_progress(step) or declared.leases_items:
        return "affects the whole execution"
    return (
        _operation_problem(definition, step) if step.kind == "operation" else _local_problem(step)
    )


def _local_problem(step: StepNode) -> str:
    spec, declared = step.spec, step.capabilities
    if spec.catch_path:
        is_separate = declared.each and "finally" not in step.paths
    elif spec.per == "block:each":
        is_separate = step.component.size == 1 and not (declared.spread or declared.at_once > 1)
    elif declared.ends_path:
        is_separate = not spec.returns and step.config.text("what") == "path"
    else:
        parses = spec.streams and step.config.has("format")
        is_separate = step.follows_conventions and not (step.is_block or parses)
    if step.paths and not (step.has_default_on_error or spec.catch_path):
        is_separate = False
    return "" if is_separate else "does not handle each document separately"


def _operation_problem(definition: ProcessDefinition, step: StepNode) -> str:
    declared = step.capabilities
    if declared.adapts_target:
        return "chooses column types from the rows of each request"
    if declared.starts_process or declared.gathers_executions or declared.sends_signal:
        return "hands its documents to other executions"
    is_list = step.data_flow.records not in (Records.KEEPS, Records.FILTERS)
    if step.effect is Effect.PURE and (
        (is_list and step_roles.may_split(step)) or declared.handles_files or declared.downloads
    ):
        return "reads a list or a file for each document"
    if step.path in definition.rereads.sources:
        return "reads rows from which later effect keys derive"
    return ""


def _pair_problem(first: StepNode, second: StepNode, in_catch: set[str]) -> str:
    """Judge two operations in file order. `CheckTables` later judges those that use tables."""
    writes = [one for one in (first, second) if one.effect is not Effect.PURE]
    use_tables = all(one.capabilities.check_tables for one in (first, second))
    are_apart = set(first.connections).isdisjoint(second.connections)
    match writes:
        case []:
            return ""
        case [write]:
            # A query may see what an API has stored. Loading an API into tables is the usual job.
            is_load = write is second and write.capabilities.check_tables
            is_unseen = are_apart and (is_load or write.capabilities.notifies_people)
            return "" if use_tables or is_unseen else "may read and write the same data"
        case _:
            is_report = are_apart and first.path not in in_catch and second.path in in_catch
            return "" if is_report or (use_tables and not are_apart) else "must write in turns"


def _stoppers(
    definition: ProcessDefinition, loop: StepNode, steps: Sequence[StepNode], *, is_caught: bool
) -> Iterator[StepNode]:
    """Yield the steps at which a failed document keeps later iterations from running."""
    for step in steps:
        reach = bad_records.reach_of(definition, step)
        fails = step.on_error is OnError.FAIL
        passes_on = is_caught and fails
        is_default = step.on_error is OnError.FAIL_DOCUMENT and step.has_default_on_error
        if not passes_on and (
            fails
            or step.handles_only_data
            or (is_default and reach.needs_list and definition.options.max_failed == MaxFailed())
            or (reach.split and not step_roles.is_inside(reach.split, loop))
        ):
            yield step
        for path in step.paths.values():
            yield from _stoppers(
                definition, loop, path, is_caught=passes_on or bool(step.spec.catch_path)
            )


def _can_start_again(
    loop: StepNode, steps: Sequence[StepNode], operations: Sequence[StepNode]
) -> bool:
    """Return whether a batch has had no effect yet whenever one of its documents fails."""
    if any(one.spec.per == "block:each" or one.capabilities.only_logs for one in steps):
        return False
    writes = [one for one in operations if one.effect is not Effect.PURE]
    if not all(one.capabilities.check_tables for one in operations):
        return False
    if not writes:
        return True
    write, *others = writes
    is_last = not any(step_roles.after(loop.paths["steps"], write.path)) and write is steps[-1]
    is_one_request = not any(one.kind == "step" and step_roles.may_split(one) for one in steps)
    is_plain = write.effect is Effect.IDEMPOTENT and not write.output.is_used
    return is_last and is_one_request and is_plain and not others


def _table_uses(
    operations: Sequence[StepNode], in_catch: set[str]
) -> Mapping[str, tuple[TableUse, ...]]:
    steps = [one for one in operations if one.capabilities.check_tables]
    # A catch may never run, and the loop would wait for its connection's answer in vain.
    if all(one.effect is Effect.PURE for one in steps) or (
        len(steps) == 1 and steps[0].path in in_catch
    ):
        return {}
    connections = {one.connection or "" for one in steps}
    return {name: tuple(_table_use(one, name) for one in steps) for name in connections}


def _table_use(step: StepNode, connection: str) -> TableUse:
    members = step_roles.nested(step.members or (step,))
    operations = [one.capabilities for one in members if one.kind == "operation"]
    return TableUse(operations, step.effect is not Effect.PURE, step.connection == connection)
