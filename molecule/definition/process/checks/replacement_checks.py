"""Check that a write which replaces a table gets all rows, and also runs if there are none."""

from collections.abc import Iterator, Sequence
from typing import Final

from molecule.definition.analysis import step_roles
from molecule.definition.process.model import (
    OutputMode,
    ProcessDefinition,
    StepNode,
    TriggerNode,
    WhenEmpty,
)
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader

_CHANGE_TRIGGERS: Final = ("sql.watch", "sql.cdc", "odata.watch", "salesforce.watch")
_WHOLE_PARENTS: Final = (
    "give the step the whole list, or use `children` if each document is a parent"
)


def check(
    root: YamlNode, reader: ValueReader, trigger: TriggerNode, steps: Sequence[StepNode]
) -> None:
    """Report a replacement with rows that the trigger divides among several executions."""
    # A single message may hold a whole table, whereas a batch ends at an arbitrary message.
    if trigger.type in _CHANGE_TRIGGERS or trigger.batches_messages:
        hint = "use `mode: merge`"
    elif "per" in trigger.config and trigger.config.anything("per") == "document":
        hint = "set `per: event`, or use `mode: merge`"
    else:
        return
    for step in _replacements_of_single_rows(steps):
        problem = f"{trigger.type} divides its rows among executions, {_only_last(step)}"
        reader.report(root.items["trigger"], "trigger", problem, _WHOLE_PARENTS)
    for step in _replacements_of_input(steps):
        if step.component.has_fixed_target:
            hint = hint.replace("mode: merge", "sql.upsert") if step.type == "sql.replace" else hint
            problem = (
                f"{trigger.type} divides its rows among executions, so step {step.path} would "
                "replace the table with only the last of them"
            )
            reader.report(root.items["trigger"], "trigger", problem, hint)


def check_blocks(definition: ProcessDefinition, findings: Findings) -> None:
    """Report each replacement that an empty list would skip together with its block.

    It is only a warning if the write is conditional, since the skip may then be intended.
    """
    for loop in step_roles.nested(definition.steps):
        is_own = loop.spec.per == "block:each" and loop.place.file == definition.file
        for step in _replacements_of_single_rows(loop.paths["steps"]) if is_own else ():
            problem = f"this loop divides its rows among iterations, {_only_last(step)}"
            findings.add((loop.place.line, loop.place.column), loop.path, problem, _WHOLE_PARENTS)
    everything = (step for top in definition.steps for step in top.all_steps())
    sequences = [definition.steps, *(path for step in everything for path in step.paths.values())]
    for block in (step for sequence in sequences for step in sequence[1:] if step.paths):
        is_handled = block.when_empty is WhenEmpty.FAIL or block.spec.per == "block:each"
        if is_handled or block.place.file != definition.file:
            continue
        for step in _replacements_of_input([block]):
            report = findings.add if _always_reaches(block, step) else findings.advise
            report(
                (block.place.line, block.place.column),
                block.path,
                f"an empty list skips this block, so step {step.path} would leave the old rows",
                "move the read and the steps after it into the block, or set `when_empty: fail` "
                f"on {block.path}",
            )


def _always_reaches(block: StepNode, step: StepNode) -> bool:
    body = block.paths.get("body", ()) if block.spec.per == "block" else ()
    return block is step or any(_always_reaches(inner, step) for inner in body)


def _replacements_of_input(steps: Sequence[StepNode]) -> Iterator[StepNode]:
    """Yield the replacements that come before any step which fetches other rows."""
    for step in (step for top in steps for step in top.all_steps()):
        if step.capabilities.runs_when_empty:
            yield step
        elif step.kind == "operation" and step.output.mode is not OutputMode.KEEP:
            return


def _replacements_of_single_rows(steps: Sequence[StepNode]) -> Iterator[StepNode]:
    """Yield the other replacements whose rows are the very documents that start `steps`."""
    for step in step_roles.nested(steps):
        if step_roles.may_split(step):
            return
        if step_roles.needs_all_rows(step) and not (
            step.component.has_fixed_target and step.capabilities.runs_when_empty
        ):
            yield step


def _only_last(step: StepNode) -> str:
    return f"so step {step.path} would replace its old rows with only the last of them"
