"""Find the reads that run once for their list, because its documents make no difference to them."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from molecule.component.data_flow import Records
from molecule.component.purposes import Store
from molecule.definition.analysis import origins, step_roles
from molecule.definition.process.model import OnError, OutputMode, StepNode, TriggerNode
from molecule.definition.process.state_usage import expressions_in
from molecule.model.effect import Effect

_DOCUMENT: Final = {"$$": origins.of_input()}
_RECORD: Final = "trigger.record"
"""Stands for the fields of `$trigger` that differ between the records of one file."""
_OF_FILE: Final = frozenset({"name", "file"})


def marked(trigger: TriggerNode, top: tuple[StepNode, ...]) -> tuple[StepNode, ...]:
    """Return the steps with `reads_once` set."""

    def mark(steps: tuple[StepNode, ...], *, is_each: bool) -> tuple[StepNode, ...]:
        return tuple(mark_step(step, is_each=is_each) for step in steps)

    def mark_step(step: StepNode, *, is_each: bool) -> StepNode:
        if not (step.paths or step.members):
            is_single = not is_each and _is_single(trigger, top, step)
            return replace(step, reads_once=True) if is_single else step
        if not any(map(_is_plain_read, step_roles.nested((step, *step.members)))):
            return step
        # A block with `into` needs a result for each of its inputs.
        is_loop = step.spec.per == "block:each" and step.component.size == 1
        is_each = not is_loop and (is_each or bool(step.capabilities.into))
        paths = {name: mark(steps, is_each=is_each) for name, steps in step.paths.items()}
        return replace(step, paths=paths, members=mark(step.members, is_each=False))

    return mark(top, is_each=False)


def _is_plain_read(step: StepNode) -> bool:
    """Return whether a step replaces each document by data that only its settings select."""
    if step.kind != "operation" or step.effect is not Effect.PURE or step.spec.per == "list":
        return False
    if step.output.mode is not OutputMode.REPLACE or not step_roles.gets_outside_data(step):
        return False
    uses_context = step.capabilities.reads_context or not step.names_its_inputs
    return not (uses_context or step.data_flow.reads_document)


def _is_single(trigger: TriggerNode, steps: Sequence[StepNode], read: StepNode) -> bool:
    if not _is_plain_read(read):
        return False
    varying = _varying_variables(trigger, steps, read)
    if _reads(read, {"$", "parent", "error", *varying}):
        return False
    return not _is_paired_later(steps, read, {"parent", *varying} - {"variables"})


def _varying_variables(trigger: TriggerNode, steps: Sequence[StepNode], read: StepNode) -> set[str]:
    """Return the variables, apart from the document and its parent, that differ within a list."""
    has_many = step_roles.may_start_with_many(trigger)
    earlier = list(step_roles.before(steps, read.path))
    names = set[str]()
    if has_many and "per" in trigger.config:
        is_file = trigger.capabilities.handles_files and trigger.config.text("per") == "event"
        names.add(_RECORD if is_file else "trigger")
    for step in earlier:
        if step.capabilities.gathers_executions:
            has_many = True
            names |= {"trigger", "properties"}
        is_own = has_many and (
            step.data_flow.reads_document or _reads(step, {"$", "parent", "error", *names})
        )
        if is_own and step.capabilities.writes_store is Store.VARIABLES:
            names.add("variables")
        if is_own and (
            step.capabilities.writes_store is Store.PROPERTIES or step.output.is_property
        ):
            names.add("properties")
        if has_many and (step.on_error is OnError.CONTINUE or step.config.catches):
            names.add("properties")  # Only the documents that have failed get `error`.
        may_split = step_roles.may_split(step) and step.data_flow.records is not Records.KEEPS
        has_many = has_many or may_split
    return names


def _is_paired_later(steps: Sequence[StepNode], read: StepNode, names: set[str]) -> bool:
    """Return whether a later step tells the copies of a row apart by the document before them."""
    level = read.path.rpartition("/")[0]
    for step in step_roles.after(steps, read.path):
        if _reads(step, names) or any(
            _reads(one, names) for one in step_roles.nested(step.members)
        ):
            return True
        # Code gets the properties without an expression.
        is_code = step.kind == "step" and step.data_flow.records is Records.UNKNOWN
        if is_code and "properties" in names and "properties" in str([*step.config.all_values()]):
            return True
        if step.path.rpartition("/")[0] == level and not step.when:
            if step.data_flow.records is Records.MERGES:
                break
            if step_roles.splits(step) or (_is_plain_read(step) and step.when_empty is None):
                names = names - {"parent"}
    return False


def _reads(step: StepNode, variables: set[str]) -> bool:
    """Return whether a step's own expressions read one of these. `$` is its document."""
    keys = (step.effect_key, step.once_key, step.record_key, step.source_version)
    settings = [step.when, *keys, *map(step.config.anything, step_roles.input_settings(step))]
    for expression in expressions_in([*settings, *step.config.named.values()]):
        program = expression.program
        if not variables.isdisjoint(program.names):
            return True
        facts = (program.fields.get("trigger") or ("",)) if "trigger" in program.names else ()
        if _RECORD in variables and not _OF_FILE.issuperset(facts):
            return True
        if "$" in variables and origins.evaluate(expression, _DOCUMENT).origin.inputs:
            return True
    return False
