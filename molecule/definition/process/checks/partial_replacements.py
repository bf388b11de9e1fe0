"""Refuse a replacement whose list has only changes, one batch, or the rest of a failed read.

Invariant: a stored version still opens, and its executions fail before they delete a row.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple, Protocol, runtime_checkable

from molecule.component.data_flow import Extent, WholeLists
from molecule.component.purposes import Purpose
from molecule.component.replacements import IF_INCOMPLETE, takes_incomplete_list
from molecule.definition.analysis import extents, failed_reads, replacements, step_roles
from molecule.definition.analysis.extents import Coverage
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.origins import PROPERTIES
from molecule.definition.analysis.replacements import Replacement
from molecule.definition.process.model import OnError, ProcessDefinition, StepNode
from molecule.definition.process.state_usage import expressions_in
from molecule.definition.syntax.findings import Findings
from molecule.model.effect import WriteKind

WHOLE_PARENTS: Final = (
    "give the step the whole list, or use `children` if each document is a parent"
)
_REPEATABLE: Final = (WriteKind.REPLACE, WriteKind.OVERWRITE, WriteKind.DELETE)


@runtime_checkable
class DeliversWholeLists(Protocol):
    """A trigger that divides its lists among executions unless the process needs them whole."""

    def deliver_whole_lists(self, needs: WholeLists) -> bool:
        """Start one execution per list, and return False if a list may still hold only changes."""
        ...


class _Risk(NamedTuple):
    replacement: Replacement
    rows: Coverage


def check(definition: ProcessDefinition, findings: Findings) -> dict[str, str]:
    """Report each replacement whose list lacks rows, and return why each such step must fail."""
    _check_failed_reads(definition, findings)
    _check_undeclared_removals(definition, findings)
    trigger = definition.trigger
    # A replication chooses for each execution whether its write replaces.
    found = [] if trigger.capabilities.replicates else list(replacements.among(definition.steps))
    if not found:
        return {}
    lineage = Lineage(definition)
    risks = list(_risks(definition, found, lineage))
    if isinstance(trigger.component, DeliversWholeLists):
        risks = _after_asking(trigger.component, definition, risks, lineage)
    # An error ends the attempt to batch, and no author has chosen such batches.
    is_automatic = trigger.batches_messages and trigger.config.text("per") == "auto"
    refused: dict[str, str] = {}
    for one, rows in risks:
        if not takes_incomplete_list(one.remover.config) or (
            is_automatic and rows.cause is trigger
        ):
            problem, hint = _problem(one.write, rows), _hint(one, rows)
            findings.add(position_of(definition, one.write), one.write.path, problem, hint)
            refused |= dict.fromkeys((one.remover.path, one.write.path), f"{problem}; {hint}")
    return refused


def position_of(definition: ProcessDefinition, step: StepNode) -> tuple[int, int]:
    """Return the position of a step, or that of the call which leads to its file."""
    around = (one for one in definition.all_steps() if step_roles.is_inside(step.path, one))
    places = [one.place for one in (*around, step) if one.place.file == definition.file]
    place = places[-1] if places else definition.trigger.place
    return place.line, place.column


def _check_failed_reads(definition: ProcessDefinition, findings: Findings) -> None:
    for handler in definition.all_steps():
        is_silent = handler.on_error in (OnError.CONTINUE, OnError.DROP)
        if not (is_silent or failed_reads.catches(handler)):
            continue  # The setting may be meant for bad rows, and a failed read stops the write.
        for one in failed_reads.losses(definition.steps, handler):
            if not one.write.capabilities.compares_baseline:  # It keeps the keys of such a read.
                findings.add(
                    position_of(definition, one.write),
                    one.write.path,
                    f"step {handler.path} handles a failed read, whose rows step {one.write.path} "
                    "would then remove from its target",
                    f"let that read fail the run{_or_accept(one, 'the other rows are enough')}",
                )


def _check_undeclared_removals(definition: ProcessDefinition, findings: Findings) -> None:
    for step in definition.all_steps():
        for dedup, paths in definition.progress.undeclared.items():
            if step.path in paths:
                findings.add(
                    position_of(definition, step),
                    step.path,
                    f"this step may delete rows that step {dedup} does not pass again",
                    "set `write_kind: clear` if it empties their table, and else "
                    "`write_kind: append`",
                )


def _risks(
    definition: ProcessDefinition, found: Sequence[Replacement], lineage: Lineage
) -> Iterator[_Risk]:
    coverage = extents.of_inputs(definition, lineage)
    partial_reads = {x.path for x in definition.all_steps() if x.data_flow.extent in extents.PARTS}
    for one in found:
        write, rows = one.write, coverage[one.write.path]
        if not rows.is_incomplete or _has_whole_parents(write, rows):
            continue
        if write.capabilities.compares_baseline and not rows.is_certain:
            continue  # The input may name a file that holds the whole list.
        if not step_roles.has_fixed_target(write) and _has_own_target(write):
            continue
        # The input may only be the signal to store what a read has found.
        values = lineage.of_setting(write, write.config)
        is_signal = values.reads and not (values.inputs or values.reads & partial_reads)
        if not is_signal or isinstance(rows.cause, StepNode):
            yield _Risk(one, rows)


def _has_whole_parents(write: StepNode, rows: Coverage) -> bool:
    is_by_parent = rows.is_split and step_roles.needs_all_rows(write)
    return is_by_parent and not step_roles.has_fixed_target(write)


def _has_own_target(write: StepNode) -> bool:
    """Return whether each execution replaces a table or rows that are named after it."""
    settings = [write.config.anything(x) for x in ("table", "where") if write.config.has(x)]
    return any("$execution.id" in one.source for one in expressions_in(settings))


def _after_asking(
    trigger: DeliversWholeLists, definition: ProcessDefinition, risks: list[_Risk], lineage: Lineage
) -> list[_Risk]:
    """Ask the trigger for whole lists if a write needs them, and return the remaining risks."""
    own = [one for one in risks if one.rows.cause is definition.trigger]
    if all(_is_staging(definition, one.replacement) for one in own):
        return risks
    every, replacing = list(definition.all_steps()), [one.replacement.write for one in own]
    # The rows of each parent may be in one batch, whereas a table needs those of all batches.
    is_copy = all(
        rows.is_certain
        and (
            step_roles.has_fixed_target(one.write)
            or (one.write.capabilities.runs_when_empty and not step_roles.needs_all_rows(one.write))
        )
        for one, rows in own
    )
    needs = WholeLists(
        from_start=is_copy
        and all(step.writes.kind in _REPEATABLE for step in filter(step_roles.delivers, every)),
        is_required=is_copy,
        takes_empty=is_copy
        and all(x.capabilities.clears_when_empty and x in definition.steps for x in replacing)
        and all(step in replacing or step.when_empty is None for step in every)
        and not any(x.when and _depends_on_rows(x, lineage) for x in replacing),
        has_one_target=any(step_roles.has_fixed_target(one) and not one.when for one in replacing),
    )
    is_whole = trigger.deliver_whole_lists(needs) and needs.is_required
    return [one for one in risks if one not in own] if is_whole else risks


def _depends_on_rows(write: StepNode, lineage: Lineage) -> bool:
    condition = lineage.of_condition(write)
    return bool(condition.reads) or any(x[:1] != (PROPERTIES,) for x in condition.inputs)


def _is_staging(definition: ProcessDefinition, one: Replacement) -> bool:
    """Return whether the author accepts parts, and a later operation may use each of them."""
    return takes_incomplete_list(one.remover.config) and any(
        later.kind == "operation" and later.capabilities.purpose is not Purpose.REPORT
        for later in step_roles.after(definition.steps, one.write.path)
        if later.writes.kind in (WriteKind.UNKNOWN, WriteKind.SEND) or "statement" in later.config
    )


def _problem(write: StepNode, rows: Coverage) -> str:
    cause = rows.cause
    name = f"step {cause.path}" if isinstance(cause, StepNode) else cause.type
    part = "new rows" if rows.extent is Extent.CHANGES else "a part of its rows"
    return f"{name} outputs only {part}, so step {write.path} would remove all other rows"


def _hint(one: Replacement, rows: Coverage) -> str:
    write, config = one.write, rows.cause.config
    if write.capabilities.compares_baseline:
        return "give the step the whole list"
    if write.capabilities.handles_files:
        hint = "give each run's file its own name"
    elif step_roles.needs_all_rows(write) and not step_roles.has_fixed_target(write):
        hint = WHOLE_PARENTS
    else:
        hint = "use `mode: merge`" if "mode" in write.config else "use an upsert"
    if config.has("per") and config.anything("per") == "document":
        hint = f"set `per: event` on the trigger, or {hint}"
    return hint + _or_accept(one, "each list may replace the last one, as in a staging table")


def _or_accept(one: Replacement, condition: str) -> str:
    line = f", or add `{IF_INCOMPLETE}: replace` to step {one.remover.path} if {condition}"
    return line if IF_INCOMPLETE in one.remover.spec.fields else ""
