"""Find the reads that send the same request for each document, and so multiply their rows.

Invariant: when in doubt about the number of documents, name no cause. A run counts them instead.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from molecule.component.data_flow import Extent, Records
from molecule.component.purposes import Store
from molecule.definition.analysis import origins, step_roles
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode, TriggerNode
from molecule.model.effect import Effect

Cause = TriggerNode | StepNode | None
"""The trigger or step that outputs several documents, or None if there may be only one."""

_PER_DOCUMENT: Final = ("$$", "$parent", "$properties", "$error", "$result", "$cached")


def find(definition: ProcessDefinition) -> Iterator[tuple[StepNode, TriggerNode | StepNode]]:
    """Yield each read that repeats, with the trigger or step whose list it receives."""
    trigger, causes = definition.trigger, dict[str, Cause]()
    # A caller or a person often passes a single document.
    has_list = "per" in trigger.config or trigger.data_flow.extent is not Extent.WHOLE
    is_cause = has_list and step_roles.may_start_with_many(trigger)
    _follow(definition.steps, trigger if is_cause else None, causes)
    for step in step_roles.nested(definition.steps):
        if (cause := causes[step.path]) and repeats(definition, step):
            yield step, cause


def repeats(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether a step replaces each of its documents by the result of the same read."""
    flow = step.data_flow
    if not step.spec.reads_outside or step.effect is not Effect.PURE:
        return False
    if step.spec.per == "list" or step.output.mode is not OutputMode.REPLACE:
        return False
    if flow.reads_document or step.capabilities.reads_context or not step.names_its_inputs:
        return False
    return not (_reads_input(definition, step) or _is_paired_later(definition, step))


def _reads_input(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether a step's settings may have another value for each document."""
    earlier = list(step_roles.before(definition.steps, step.path))
    names = list(_PER_DOCUMENT)
    has_many = step_roles.may_start_with_many(definition.trigger)
    if has_many or any(one.capabilities.gathers_executions for one in earlier):
        names.append("$trigger")
    for one in earlier:
        if has_many and one.capabilities.writes_store is Store.VARIABLES:
            names.append("$variables")
        has_many = has_many or step_roles.splits(one)
    scope = dict.fromkeys(names, origins.of_input())
    settings = [step.when, *map(step.config.anything, step_roles.input_settings(step))]
    return bool(origins.evaluate(settings, scope).origin.inputs)


def _is_paired_later(definition: ProcessDefinition, read: StepNode) -> bool:
    """Return whether a later step tells the copies of a row apart by the document before them."""
    earlier = step_roles.before(definition.steps, read.path)
    names = {"parent", "properties"} if any(map(_sets_property, earlier)) else {"parent"}
    for step in step_roles.after(definition.steps, read.path):
        if step.paths:
            # `variables_read` includes the nested steps, which may have another parent.
            own = origins.evaluate(
                [step.when, step.config], {"$$": origins.Value()} | _as_inputs(names)
            )
            if own.origin.inputs:
                return True
        elif names and (step.variables_read is None or names & step.variables_read):
            return True
        is_next = step.path.rpartition("/")[0] == read.path.rpartition("/")[0]
        if is_next and step_roles.splits(step) and not step.when:
            names.discard("parent")
    return False


def _as_inputs(names: set[str]) -> dict[str, origins.Value]:
    return {f"${name}": origins.of_input() for name in names}


def _sets_property(step: StepNode) -> bool:
    return step.capabilities.writes_store is Store.PROPERTIES or step.output.is_property


def _follow(steps: Sequence[StepNode], cause: Cause, causes: dict[str, Cause]) -> Cause:
    """Record the cause for each step's input, and return the one for the last step's output."""
    for step in steps:
        causes[step.path] = cause
        if step.is_block:
            cause = _after_block(step, cause, causes)
        else:
            cause = _after_paths(step, _after_step(step, cause), causes)
    return cause


def _after_step(step: StepNode, cause: Cause) -> Cause:
    declared, flow = step.capabilities, step.data_flow
    if (declared.ends_path and not declared.copies) or declared.raises_error:
        return cause if step.when else None
    if step_roles.combines(step) and flow.records in (Records.MERGES, Records.UNKNOWN):
        has_groups = flow.records is Records.MERGES and step.config.has("by")
        return cause if has_groups else None
    return step if step_roles.splits(step) else cause


def _after_paths(step: StepNode, cause: Cause, causes: dict[str, Cause]) -> Cause:
    ends = {name: _follow(steps, cause, causes) for name, steps in step.paths.items()}
    takes_all = ends.keys() >= {step.capabilities.fallback_path, *step.spec.paths}
    continuing = (end for name, end in ends.items() if name not in step.spec.closed_paths)
    for end in continuing:
        if end is not None:
            return end
    return None if takes_all else cause


def _after_block(block: StepNode, cause: Cause, causes: dict[str, Cause]) -> Cause:
    declared, is_loop = block.capabilities, block.spec.per == "block:each"
    takes_one = is_loop and block.component.size == 1
    ends: dict[str, Cause] = {}
    for name, steps in block.paths.items():
        is_handler = bool(block.spec.catch_path) and name != "body"
        is_unknown = is_handler or declared.joins_source
        ends[name] = _follow(steps, None if takes_one or is_unknown else cause, causes)
    if declared.into or declared.joins_source:
        return cause
    if block.spec.per == "block:paths":
        return ends.get(block.component.take, cause)
    if is_loop and not block.config.boolean("pass_output"):
        return None
    end = ends.get("body", next(iter(ends.values()), None))
    return end or (cause if takes_one else None)
