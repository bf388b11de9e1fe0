"""Check that a replacement knows its target without rows, and that no block divides or skips it."""

from collections.abc import Iterator, Sequence

from molecule.component.data_flow import Records
from molecule.component.replacements import IF_INCOMPLETE, takes_incomplete_list
from molecule.definition.analysis import step_roles
from molecule.definition.process.checks.partial_replacements import WHOLE_PARENTS, position_of
from molecule.definition.process.model import (
    OutputMode,
    ProcessDefinition,
    StepNode,
    WhenEmpty,
)
from molecule.definition.syntax.findings import Findings
from molecule.expression.expression import Expression
from molecule.model.effect import WriteKind


def check_blocks(definition: ProcessDefinition, findings: Findings) -> None:
    """Report each replacement that an empty list would skip together with its block.

    It is only a warning if the write is conditional, since the skip may then be intended.
    """
    for loop in step_roles.nested(definition.steps):
        is_own = loop.spec.per == "block:each" and loop.place.file == definition.file
        for step in _replacements_of_single_rows(loop.paths["steps"]) if is_own else ():
            problem = f"this loop divides its rows among iterations, {_only_last(step)}"
            findings.add((loop.place.line, loop.place.column), loop.path, problem, WHOLE_PARENTS)
    everything = (step for top in definition.steps for step in top.all_steps())
    sequences = [definition.steps, *(path for step in everything for path in step.paths.values())]
    for block in (step for sequence in sequences for step in sequence[1:] if step.paths):
        is_handled = block.when_empty is WhenEmpty.FAIL or block.spec.per == "block:each"
        if is_handled or block.place.file != definition.file:
            continue
        for step, is_certain in _replacements_of_input(block):
            report = (
                findings.add if is_certain and _always_reaches(block, step) else findings.suggest
            )
            report(
                (block.place.line, block.place.column),
                block.path,
                f"an empty list skips this block, so step {step.path} would leave the old rows",
                "move the read and the steps after it into the block, or set `when_empty: fail` "
                f"on {block.path}",
            )


def check_targets(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse a replacement whose target is named by the rows of a list, which may lack one."""
    for step in definition.all_steps():
        if not (step.joins_rows and step.writes.kind is WriteKind.REPLACE):
            continue
        is_confirmed = step.config.has("if_empty") and step.config.text("if_empty") == "keep"
        if is_confirmed or not (_is_named_by_rows(step) and _follows_list(definition, step)):
            continue
        if step_roles.needs_all_rows(step):
            what = "`where` reads the rows, so a parent that has no rows left keeps its old ones"
            hint = (
                "take `where` from a variable, `$trigger` or `$parent`, or use `children` if each "
                "document is a parent"
            )
        else:
            what = "`table` reads the rows, so a table that has no rows left keeps its old ones"
            hint = "take the name from a variable or `$trigger`"
        hint += "; if the old rows should stay, add `if_empty: keep`"
        findings.add(position_of(definition, step), step.path, what, hint)


def check_records(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse to replace a whole table with the rows of a request that is one record of many."""
    if definition.trigger.listening is None:
        return
    every = list(definition.all_steps())
    if (saved := next((one for one in every if _saves_record(definition, one)), None)) is None:
        return
    for step in every:
        is_whole = step.joins_rows and step_roles.has_fixed_target(step)
        if not is_whole or step.config.has("where") or takes_incomplete_list(step.config):
            continue
        if not _follows_read(definition, step):
            findings.refuse(
                position_of(definition, step),
                step.path,
                f"step {saved.path} saves each request as one record, but this step would delete "
                "the rows of all other records from its table",
                "set `where` to the columns that identify the record, such as an order's ID, or "
                f"set `{IF_INCOMPLETE}: replace` if each request holds the whole table",
            )


def _saves_record(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether a step writes the trigger's one record under a key that it reads from it."""
    writes = step.writes
    is_fixed = all(isinstance(one, Expression) and one.is_constant for one in writes.key_sources)
    has_key = bool(writes.key) and not (writes.key_sources and is_fixed)
    return writes.kind is WriteKind.OVERWRITE and has_key and not _follows_list(definition, step)


def _follows_read(definition: ProcessDefinition, step: StepNode) -> bool:
    earlier = step_roles.before(definition.steps, step.path)
    return any(step_roles.reads(one) and one.data_flow.is_list for one in earlier)


def _is_named_by_rows(step: StepNode) -> bool:
    if not step_roles.needs_all_rows(step):
        return not step.capabilities.runs_when_empty
    where = step.config.expressions("where").items.values() if step.config.has("where") else ()
    return any(not one.is_constant or "properties" in one.program.names for one in where)


def _follows_list(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return False if the step gets only the trigger's one record, which names its own target."""
    return step_roles.may_start_with_many(definition.trigger) or any(
        step_roles.splits(one) or one.data_flow.is_list or one.data_flow.records is Records.UNKNOWN
        for one in step_roles.before(definition.steps, step.path)
        if one.output.mode is OutputMode.REPLACE and not one.paths
    )


def _always_reaches(block: StepNode, step: StepNode) -> bool:
    body = block.paths.get("body", ()) if block.spec.per == "block" else ()
    return block is step or any(_always_reaches(inner, step) for inner in body)


def _replacements_of_input(block: StepNode) -> Iterator[tuple[StepNode, bool]]:
    """Yield each replacement whose rows may be the block's input, and whether that is certain."""
    is_certain = True
    for step in block.all_steps():
        if step.capabilities.runs_when_empty:
            yield step, is_certain
        elif step.kind == "operation" and step.output.mode is OutputMode.REPLACE:
            return
        elif step.kind == "operation" and step.output.mode is OutputMode.INTO:
            is_certain = False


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
