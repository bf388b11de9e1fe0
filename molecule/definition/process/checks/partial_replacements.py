"""Keep a write that replaces rows from getting only a part of them.

A process is refused only if it certainly loses rows. Where the declarations leave that open, it may
be right, and gets a warning.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple, Protocol, runtime_checkable

from molecule.component.data_flow import Extent
from molecule.definition.analysis import extents, rereads, step_roles
from molecule.definition.analysis.extents import Coverage
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.origins import PROPERTIES
from molecule.definition.process.model import ProcessDefinition, StepNode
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

    def deliver_whole_lists(self, *, from_start: bool) -> bool:
        """Start one execution per list, or return False if the configuration rules that out.

        With `from_start`, also include the rows that earlier executions have had.
        """
        ...


@runtime_checkable
class _DeclaresTarget(Protocol):
    has_fixed_target: bool


class _Risk(NamedTuple):
    write: StepNode
    rows: Coverage


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Report each replacement whose list may lack rows, unless the trigger can supply them all."""
    trigger, every = definition.trigger, list(definition.all_steps())
    writes = [step for step in every if _replaces(step) or _refills(every, step)]
    # A replication chooses for each execution whether its write replaces.
    if not writes or trigger.capabilities.replicates:
        return
    lineage = Lineage(definition)
    risks = list(_risks(writes, extents.of_inputs(definition, lineage), lineage))
    if isinstance(trigger.component, DeliversWholeLists):
        risks = _after_asking(trigger.component, definition, risks, lineage)
    for write, rows in risks:
        is_lost = rows.is_certain and rows.is_incomplete and rows.cause is trigger
        is_shared = _replaces_table(write) or step_roles.needs_all_rows(write)
        if is_lost and is_shared and step_roles.replaces_rows(write):
            position = (trigger.place.line, trigger.place.column)
            problem = (
                f"{trigger.type} divides its rows among executions, so step {write.path} would "
                "replace its old rows with only the last of them"
            )
            findings.add(position, "trigger", problem, _hint(write, rows))
        else:
            place = write.place if write.place.file == definition.file else trigger.place
            findings.advise((place.line, place.column), write.path, *_warning(write, rows))


def _replaces(step: StepNode) -> bool:
    return step_roles.replaces_rows(step) or step.writes.kind is WriteKind.REPLACE


def _refills(every: list[StepNode], write: StepNode) -> bool:
    """Return whether the step adds rows to a table that every execution empties first."""
    return any(
        step.path in rereads.clearing_steps(every, write)
        for step in every
        if step.writes.kind is WriteKind.CLEAR and not any(expressions_in(step.config))
    )


def _replaces_table(write: StepNode) -> bool:
    """Return whether every execution replaces the same rows."""
    return isinstance(write.component, _DeclaresTarget) and write.component.has_fixed_target


def _risks(
    writes: Sequence[StepNode], coverage: dict[str, Coverage], lineage: Lineage
) -> Iterator[_Risk]:
    for write in writes:
        rows = coverage[write.path]
        is_by_parent = write.writes.kind is WriteKind.OVERWRITE or (
            rows.is_split and step_roles.needs_all_rows(write)
        )
        if rows.extent is Extent.WHOLE or (is_by_parent and not _replaces_table(write)):
            continue
        # The input may only be the signal to store what a read has found.
        values = lineage.of_setting(write, write.config)
        is_signal = bool(values.reads) and not values.inputs
        yield _Risk(write, rows._replace(is_certain=False) if is_signal else rows)


def _after_asking(
    trigger: DeliversWholeLists, definition: ProcessDefinition, risks: list[_Risk], lineage: Lineage
) -> list[_Risk]:
    """Ask the trigger for whole lists if a write needs them, and return the remaining risks."""
    own = [one for one in risks if one.rows.cause is definition.trigger]
    doubts = [_Risk(write, rows._replace(is_certain=False)) for write, rows in risks]
    writes = list(filter(step_roles.delivers, definition.all_steps()))
    if all(_may_want_parts(one.write, writes, lineage) for one in own):
        return doubts
    from_start = all(step.writes.kind in _REPEATABLE for step in writes)
    if not trigger.deliver_whole_lists(from_start=from_start):
        return risks
    return [one for one in risks if one not in own] if from_start else doubts


def _may_want_parts(write: StepNode, writes: list[StepNode], lineage: Lineage) -> bool:
    """Return whether the process may be right on lists that are too long for one execution."""
    is_staging = any(
        later.connection == write.connection and later.writes.kind is WriteKind.UNKNOWN
        for later in writes[writes.index(write) + 1 :]
    )
    has_own_target = not _replaces_table(write) and write.may_read("execution")
    takes_some_lists = any(path[:1] == (PROPERTIES,) for path in lineage.of_condition(write).inputs)
    return is_staging or has_own_target or (takes_some_lists and not all(map(_replaces, writes)))


def _hint(write: StepNode, rows: Coverage) -> str:
    if not _replaces(write):
        return "use an upsert instead of emptying the table"
    if step_roles.needs_all_rows(write) and not _replaces_table(write):
        return WHOLE_PARENTS
    hint = "use `mode: merge`" if "mode" in write.config else "use an upsert such as `sql.upsert`"
    config = rows.cause.config
    is_per_record = config.has("per") and config.anything("per") == "document"
    return f"set `per: event`, or {hint}" if is_per_record else hint


def _warning(write: StepNode, rows: Coverage) -> tuple[str, str]:
    cause, hint = rows.cause, _hint(write, rows)
    name = f"step {cause.path}" if isinstance(cause, StepNode) else cause.type
    if rows.extent is Extent.UNKNOWN:
        problem = f"{name} does not declare that it outputs a whole list"
    elif isinstance(cause, StepNode):
        problem = f"{name} outputs only {'new' if rows.extent is Extent.CHANGES else 'some'} rows"
    else:
        problem = f"{name} divides its rows among executions"
    return (
        f"{problem}, and this step's target loses the rows that its list lacks",
        f"unless each execution has all the rows that it replaces, {hint}",
    )
