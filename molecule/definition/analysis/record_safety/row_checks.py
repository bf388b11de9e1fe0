"""Plan which reads are repeated after a wait or before a mark, and where their rows are compared.

`engine/operations/source_checks.py` carries out the plan.
"""

from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from dataclasses import replace
from itertools import dropwhile
from typing import Any, Final, Protocol, Self, runtime_checkable

from molecule.component.config import Config
from molecule.component.spec import Spec
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.origins import PROPERTIES
from molecule.definition.analysis.record_safety import own_source, record_risks, row_marks
from molecule.definition.process import accepted_warnings
from molecule.definition.process.model import (
    OnError,
    OutputMode,
    ProcessDefinition,
    RowCheck,
    RowMark,
    StepNode,
)
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.field_paths import FieldPath
from molecule.model.effect import Effect
from molecule.model.naming.ids import StepId
from molecule.model.settings.limits import Limits

WATCH: Final = "$trigger"
"""The path of the read that repeats a watch. No step can have it."""
_WATCH_SPEC: Final = Spec(
    summary="Read a watched row again.", effect=None, connection=True, reads_outside=True
)


@runtime_checkable
class _RepeatsChanges(Protocol):
    def for_repeat(self, rows: Iterable[Any]) -> Self:
        """Return a copy that reads at least these rows, and ignores the saved cursor."""
        ...


@runtime_checkable
class _WatchesRows(Protocol):
    def row_reader(self) -> object | None:
        """Return an operation that outputs the row of an input, unless the row has left."""
        ...


@runtime_checkable
class _NamesVolatileColumns(Protocol):
    def volatile_columns(self) -> frozenset[str]:
        """Return the columns that only the clock or chance computes."""
        ...


def plan(definition: ProcessDefinition, limits: Limits) -> dict[str, RowCheck]:
    """Return the check of each read or watch whose rows can wait, or are marked as sent."""
    checks = []
    for read in step_roles.nested(definition.steps):
        if _is_repeatable(definition, read) and (steps := _steps_to_rows(definition, read)):
            checks.append(_check(definition, steps))
        elif _reads_rows(definition, read):
            late = _late_sends(definition, _after(definition, read), read.connection)
            checks.append(RowCheck((read,), after_stalls=frozenset(one.path for one in late)))
    if watch := watch_step(definition, limits):
        checks.append(_check(definition, (watch,)))
    return {
        one.steps[0].path: one
        for one in checks
        if one.after_waits or one.after_outages or one.after_stalls or one.mark
    }


def unchecked_request(definition: ProcessDefinition) -> StepNode | None:
    """Return a final write that gets the rows of a watch which cannot read them again.

    A backlog of inputs looks like an outage, so the engine cannot set such rows aside instead.
    """
    trigger, declared = definition.trigger, definition.trigger.capabilities
    is_log = record_risks.is_change_log(definition)
    if not declared.delivers_rows_once or is_log or _row_reader(definition) is not None:
        return None
    late = _late_sends(definition, list(step_roles.nested(definition.steps)), trigger.connection)
    return next(late, None)


def _row_reader(definition: ProcessDefinition) -> object | None:
    watch = definition.trigger.component
    return watch.row_reader() if isinstance(watch, _WatchesRows) else None


def watch_step(definition: ProcessDefinition, limits: Limits) -> StepNode | None:
    """Return a step that reads each input's row again, if the trigger is a watch that can."""
    trigger, reader = definition.trigger, _row_reader(definition)
    if reader is None or trigger.connection is None:
        return None
    return StepNode(
        *(StepId(WATCH), WATCH, trigger.type, "", _WATCH_SPEC, "operation"),
        *(reader, Config({}), trigger.place),
        connections=(trigger.connection,),
        timeout_ms=limits.operation_timeout_default_ms,
        may_wait_for_target=True,
    )


def _after(definition: ProcessDefinition, read: StepNode) -> list[StepNode]:
    top = definition.steps
    return list(step_roles.nested(top) if read.path == WATCH else step_roles.after(top, read.path))


def used_fields(definition: ProcessDefinition, read: StepNode) -> list[FieldPath]:
    """Return the fields of a row that later steps use. The empty path is the whole row."""
    later = _after(definition, read)
    lineage, used = _lineage_of_rows(definition, read), set[FieldPath]()
    for step in later:
        keys = (step.when, step.once_key, step.effect_key, step.record_key, step.source_version)
        if step.is_block:
            used |= lineage.of_setting(step, (keys, step.config)).inputs
        elif not step.capabilities.only_logs:
            used |= lineage.of_setting(step, keys).inputs | lineage.of_result(step).inputs
    return sorted(path for path in used if path[:1] != (PROPERTIES,))


def volatile_columns(read: StepNode) -> frozenset[str]:
    """Return the columns in which a read is known to differ each time."""
    if isinstance(read.component, _NamesVolatileColumns):
        return read.component.volatile_columns()
    return frozenset()


def _lineage_of_rows(definition: ProcessDefinition, last: StepNode) -> Lineage:
    """Return the lineage in which the output of a step is the input."""
    later = _after(definition, last)
    paths = {one.path for one in later}
    outermost = tuple(one for one in later if one.path.rpartition("/")[0] not in paths)
    return Lineage(replace(definition, steps=outermost))


def repeated_steps(check: RowCheck, rows: Iterable[Any]) -> tuple[StepNode, ...]:
    """Return copies of the steps that have read `rows`, which leave no trace in the execution."""
    read, *later = map(_silent_copy, check.steps)
    if step_roles.has_cursor(read) and isinstance(read.component, _RepeatsChanges):
        read = replace(read, component=read.component.for_repeat(rows))
    return (read, *later)


def _silent_copy(step: StepNode) -> StepNode:
    # As in `verify`, the engine then keeps the result in memory and out of the timeline.
    config = copy(step.config)
    config.in_verify = True
    # Counts, marks and row ids are planned by path, so none applies to the copy.
    return replace(
        step,
        path=f"{step.path}/reread",
        config=config,
        on_error=OnError.DROP,
        has_default_on_error=False,
        handles_only_data=True,
        when_empty=None,
    )


def _reads_rows(definition: ProcessDefinition, read: StepNode) -> bool:
    """Return whether the step outputs rows that can still change, unlike files and taken items."""
    declared = read.capabilities
    if read.effect is not Effect.PURE or read.output.mode is not OutputMode.REPLACE:
        return False
    if declared.handles_files or declared.downloads or declared.leases_items or declared.replicates:
        return False
    if read.spec.reads_current or read.is_over_http:
        return True
    source = own_source.find(definition) if read.spec.reads_outside else None
    return source is not None and source.step == read.path


def _is_repeatable(definition: ProcessDefinition, read: StepNode) -> bool:
    """Return whether the step runs once, and its request would show the rows' present state."""
    declared, state = read.capabilities, definition.state
    if read.effect is not Effect.PURE or not (read.spec.reads_current or read.is_over_http):
        return False
    if read.output.mode is not OutputMode.REPLACE or read.spec.per == "list":
        return False
    # An ordinary second read would leave out delivered rows, and move the cursor past new ones.
    repeats_changes = isinstance(read.component, _RepeatsChanges) and step_roles.splits(read)
    if step_roles.saves_progress(read) and not repeats_changes:
        return False
    if declared.downloads or declared.leases_items:
        return False
    if state is not None and state.is_changed and read.path in state.readers:
        return False
    around = (one for one in definition.all_steps() if step_roles.is_inside(read.path, one))
    earlier = step_roles.before(definition.steps, read.path)
    # The documents that wait alone would each repeat the read.
    return not (
        any(one.spec.per in ("block:each", "block:rounds") for one in around)
        or any(one.capabilities.asks_once_per for one in earlier)
    )


def _steps_to_rows(definition: ProcessDefinition, read: StepNode) -> tuple[StepNode, ...]:
    """Return the read with the steps that split its response into rows, or nothing if unclear."""
    later = list(step_roles.after(definition.steps, read.path))
    at = next((at for at, one in enumerate(later) if step_roles.unpacks(one)), None)
    if at is None or step_roles.splits(read) or read.data_flow.is_list:
        return (read,)
    steps, level = later[: at + 1], read.path.rpartition("/")[0]
    if any(map(_waits, steps)):
        return (read,)  # The record waits as a whole, and is split afterwards.
    is_local = all(
        one.kind == "step" and one.path.rpartition("/")[0] == level for one in steps
    ) and not any(one.paths or one.spec.changes_state or one.spec.per == "list" for one in steps)
    return (read, *steps) if is_local else ()


def _check(definition: ProcessDefinition, steps: tuple[StepNode, ...]) -> RowCheck:
    top, connection = definition.steps, steps[0].connection
    every = _after(definition, steps[-1])
    # A child execution does not have the rows as they were read.
    spread = [one for one in every if one.is_block and one.capabilities.spread]
    later = [x for x in every if not any(step_roles.is_inside(x.path, one) for one in spread)]
    paths = {one.path for one in later}
    merged = {
        step.path for one in later if _merges(one) for step in step_roles.after(top, one.path)
    }
    waits, after_waits, after_outages = set[str](), set[str](), set[str]()
    for step in later:
        if step.path in merged or not _may_be_checked(definition, step):
            continue
        route = [one for one in step_roles.before(top, step.path) if one.path in paths]
        if _needs_no_check(route, step, connection):
            continue
        if unchecked := list(_unchecked_waits(route, step, connection)):
            waits.update(unchecked)
            after_waits.add(step.path)
        if _sends_outside(step) and (unchecked or _is_first_final(route, step)):
            after_outages.add(step.path)
    late = {one.path for one in _late_sends(definition, every, connection)}
    return RowCheck(
        steps,
        waits=frozenset(waits),
        after_waits=frozenset(after_waits),
        after_outages=frozenset(after_outages),
        after_stalls=frozenset(late - after_outages),
        single=frozenset(paths - merged),
        is_repeatable=True,
        reports_removals=any(one.capabilities.compares_baseline for one in later),
        mark=_checked_mark(definition, steps),
    )


def _late_sends(
    definition: ProcessDefinition, later: Sequence[StepNode], connection: str | None
) -> Iterator[StepNode]:
    """Yield the steps among `later` that must not send a read's outdated rows after an outage."""
    paths = {one.path for one in later}
    for step in later:
        if _sends(step) and _sends_outside(step) and _may_be_checked(definition, step):
            route = [x for x in step_roles.before(definition.steps, step.path) if x.path in paths]
            if _is_first_final(route, step) and not _needs_no_check(route, step, connection):
                yield step


def _is_first_final(route: Sequence[StepNode], step: StepNode) -> bool:
    # Once a record has had an effect, its other effects must match that one.
    return record_risks.cannot_be_corrected(step) and not any(map(_sends, route))


def _checked_mark(definition: ProcessDefinition, steps: tuple[StepNode, ...]) -> RowMark | None:
    mark = _find_mark(definition, steps)
    if mark is None or mark.changer or _child_around(definition, mark.step):
        return None
    if accepted_warnings.accepts(definition, mark.write, WarningCode.STALE_RECORD):
        return None
    later = {one.path for one in _after(definition, steps[-1])}
    route = (x for x in step_roles.before(definition.steps, mark.step.path) if x.path in later)
    return RowMark(mark.step.path, tuple(sorted(mark.key)), any(map(_merges, route)))


def unchecked_mark(definition: ProcessDefinition) -> tuple[StepNode, str] | None:
    """Return a mark that may cover a change which was never sent, and why nothing checks it."""
    source = own_source.find(definition)
    if source is None:
        return None
    read = next(one for one in definition.all_steps() if one.path == source.step)
    steps = _steps_to_rows(definition, read)
    mark = _find_mark(definition, steps or (read,))
    if mark is None or mark.is_conditional:
        return None
    if not (steps and _is_repeatable(definition, read)):
        return mark.write, f"the engine cannot repeat {read.path!r}"
    if mark.changer:
        return mark.write, f"{mark.changer.path!r} may itself change what {read.path!r} returns"
    if block := _child_around(definition, mark.step):
        return mark.write, f"the child executions of {block.path!r} cannot repeat {read.path!r}"
    return None


def _find_mark(definition: ProcessDefinition, steps: tuple[StepNode, ...]) -> row_marks.Mark | None:
    read, writes = steps[0], list(filter(_sends, _after(definition, steps[-1])))
    if read.capabilities.handles_files or all(x.connection != read.connection for x in writes):
        return None
    source = own_source.find(definition)
    if source is None or source.step != read.path or not row_marks.may_rely_on(definition, source):
        return None
    return row_marks.find(definition, read, writes, _lineage_of_rows(definition, steps[-1]))


def _child_around(definition: ProcessDefinition, step: StepNode) -> StepNode | None:
    """Return the block that runs a step in a child execution."""
    around = (one for one in definition.all_steps() if step_roles.is_inside(step.path, one))
    return next((one for one in around if one.is_block and one.capabilities.spread), None)


def _may_be_checked(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether the step sends rows, or is the last that has single rows before a write."""
    if step_roles.delivers(step):
        writes = [step]
    elif step.is_block and step.capabilities.spread:
        writes = list(filter(step_roles.delivers, step_roles.nested([step])))
    elif _merges(step) and not step_roles.saves_progress(step):
        writes = list(filter(step_roles.delivers, step_roles.after(definition.steps, step.path)))
    else:
        return False
    # A replacement would delete the old version of a row that was set aside.
    return bool(writes) and not any(
        WarningCode.STALE_RECORD in one.accepted_warnings
        or step_roles.replaces_rows(one)
        or one.path in definition.rereads.refreshed
        for one in writes
    )


def _needs_no_check(route: Sequence[StepNode], step: StepNode, connection: str | None) -> bool:
    """Return whether the rows are read again by the process, or only marked as sent."""
    after_wait = dropwhile(lambda one: not _waits(one), route)
    is_read_again = any(
        step_roles.reads(one) and one.output.mode is OutputMode.REPLACE
        for one in after_wait
        if one.connection == connection
    )
    is_sent = any(_sends(one) and one.connection != connection for one in route)
    return is_read_again or (is_sent and step.connection == connection)


def _unchecked_waits(
    route: Sequence[StepNode], step: StepNode, connection: str | None
) -> Iterator[str]:
    """Yield the waits that no mark precedes, and after which no earlier write is sure to check."""
    waits, is_taken = list[str](), False
    for one in route:
        level = one.path.rpartition("/")[0]
        is_certain = one.when is None and (not level or step.path.startswith(f"{level}/"))
        if _waits(one) and not is_taken:
            waits.append(one.path)
        elif _sends(one) and is_certain:
            waits.clear()
        is_taken |= _marks(one, connection)
    yield from waits


def _waits(step: StepNode) -> bool:
    return step.kind == "step" and record_risks.is_long_wait(step)


def _sends(step: StepNode) -> bool:
    return step_roles.delivers(step) and not step.capabilities.notifies_people


def _marks(step: StepNode, connection: str | None) -> bool:
    return step.connection == connection and _sends(step) and own_source.may_mark(step)


def _merges(step: StepNode) -> bool:
    declared = step.capabilities
    return step_roles.combines(step) and not (declared.drops_unmatched or step_roles.delivers(step))


def _sends_outside(step: StepNode) -> bool:
    return step_roles.delivers(step) and not (step.spec.inside or step.spec.per == "list")
