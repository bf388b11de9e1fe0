"""Find the earlier steps that a stored document can pass again, for current lookups and mappings.

Invariant: `find` lists a step only if the stored document still has all that the step has read.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from molecule.component.data_flow import Records
from molecule.component.purposes import Store
from molecule.definition.analysis import origins, step_roles
from molecule.definition.analysis.record_safety import decided_writes
from molecule.definition.process import state_usage
from molecule.definition.process.model import OutputMode, ProcessDefinition, Restart, StepNode
from molecule.model.effect import Effect

_ALL: Final = ""
"""Stands for every field of a document."""
_WHOLE_BLOCKS: Final = ("block:paths", "block:rounds")
_SINGLE_PATH_BLOCKS: Final = ("block", "block:each")
_UNSTABLE: Final = re.compile(r"\$(?:uuid|random|now|millis)\b")


class Sources(NamedTuple):
    """The steps that have produced the fields which one step reads. Paths are in file order."""

    repeatable: tuple[str, ...] = ()
    """Those at which the step's document can start again."""
    writes: tuple[str, ...] = ()
    """The writes that it would then pass for a second time."""
    has_lost_lookup: bool = False
    """Whether one is a lookup at which the document cannot start again."""


def find(steps: Sequence[StepNode], failed: StepNode) -> Sources:
    """Return the sources of a step's input."""
    earlier = list(step_roles.before(steps, failed.path))
    if not earlier:
        return Sources()
    # A redrive cannot restore the variables and caches as they were at an earlier step.
    is_open = not any(map(_has_state, earlier))
    needed, overwritten, repeatable, writes = _uses(failed), set[str](), [], list[str]()
    has_lost_lookup = False
    for step in _route(steps, failed.path):
        if step_roles.is_inside(failed.path, step):
            # The block may now choose another path, to which the writes on this one do not belong.
            is_open &= not writes and not (step.undo or step.capabilities.into)
            needed |= _inputs(step)
            continue
        sets = _sets(step)
        if _ALL in sets and step.spec.reads_outside:
            break  # The record itself comes from this read.
        overwritten |= sets
        if is_write := step_roles.delivers(step):
            writes.append(step.path)
        is_open &= _ALL not in sets and (
            _can_leave_out(step) if is_write else _can_repeat(step, overwritten, writes)
        )
        if is_write or not _overlap(sets, needed):
            continue
        needed = _uses(step) | (set() if _ALL in sets and not step.paths else needed)
        if is_open:
            repeatable.append(step.path)
        else:
            has_lost_lookup |= any(map(is_lookup, step_roles.nested([step])))
    return Sources(tuple(repeatable[::-1]), tuple(writes[::-1]), has_lost_lookup)


def restart_of(definition: ProcessDefinition, path: str) -> Restart | None:
    """Return where the row of a document that fails at this step can start again, if anywhere."""
    known = definition.restarts.by_step
    if path not in known:
        known[path] = _restart(definition.steps, path)
    return known[path]


def kept_places(definition: ProcessDefinition) -> Mapping[str, str]:
    """Return the `Restart.place` of each step whose input a later dead letter needs."""
    if definition.restarts.kept_places is None:
        every = list(step_roles.nested(definition.steps)) if _has_rows(definition) else []
        found = (restart_of(definition, one.path) for one in every)
        definition.restarts.kept_places = {x.step: x.place for x in found if x and x.is_mapped}
    return definition.restarts.kept_places


def _has_rows(definition: ProcessDefinition) -> bool:
    """Return False if a record is the whole input of its execution, which can simply run again."""
    trigger = definition.trigger
    return (
        bool(definition.rereads.reads)
        or trigger.capabilities.delivers_rows_once
        or step_roles.may_start_with_many(trigger)
        or any(map(step_roles.saves_progress, definition.all_steps()))
    )


def _restart(steps: Sequence[StepNode], path: str) -> Restart | None:
    is_known = any(one.path == path for one in step_roles.nested(steps))
    if not is_known or any(map(_has_state, step_roles.before(steps, path))):
        return None
    start, place, writes, is_mapped = path, "", list[str](), False
    # Each step on the way must find the same place, so only the step itself may end the search.
    for step in _route(steps, path):
        if step_roles.is_inside(path, step):
            if step.undo or step.capabilities.into or step.spec.per in _WHOLE_BLOCKS:
                place = f"{step.path}/"
                break
            if writes and (step.when or step.spec.per not in _SINGLE_PATH_BLOCKS):
                return None  # The block may now choose a path to which these writes do not belong.
        elif step_roles.delivers(step) and _can_leave_out(step) and not _sets(step):
            writes.append(step.path)
        elif all(map(_keeps_rows_apart, inside := list(step_roles.nested([step])))):
            if not all(_can_repeat(one, set(), writes) for one in inside):
                return None
            is_mapped |= any(map(decided_writes.reshapes, inside))
        else:
            place = step.path
            break
        start = step.path
    return Restart(start, place, tuple(writes[::-1]), is_mapped)


def _keeps_rows_apart(step: StepNode) -> bool:
    """Return whether a step leaves at most one document for a row, and can run for it again."""
    if step.paths:
        may_copy = step.spec.per in _WHOLE_BLOCKS or step.capabilities.joins_source
    else:
        may_copy = step_roles.may_split(step)
    return not (may_copy or step.members) and _can_repeat(step, set(), ())


def is_lookup(step: StepNode) -> bool:
    """Return whether a step adds outside data to a document that keeps its other fields."""
    is_read = step.spec.reads_outside or step.capabilities.reads_store is Store.KEY_TABLE
    return is_read and step.effect is Effect.PURE and step.output.mode is OutputMode.INTO


def _route(steps: Sequence[StepNode], path: str) -> Iterator[StepNode]:
    """Yield the earlier steps of each list around a step, and their blocks, latest first."""
    for index, step in enumerate(steps):
        if step.path == path or step_roles.is_inside(path, step):
            for inner in step.paths.values() if step.path != path else ():
                yield from _route(inner, path)
            yield from reversed(steps[: index + (step.path != path)])


def _has_state(step: StepNode) -> bool:
    return step.capabilities.writes_store in (Store.VARIABLES, Store.EXECUTION_CACHE)


def _can_leave_out(write: StepNode) -> bool:
    # A redrive that starts after the write may have to fetch its lost response.
    may_lack_result = write.verify is not None and write.verify.result is not None
    return not (write.when or write.undo or write.joins_rows or may_lack_result)


def _can_repeat(step: StepNode, overwritten: set[str], later_writes: Sequence[str]) -> bool:
    if step.effect is not Effect.PURE or step.spec.waits or step_roles.saves_progress(step):
        return False
    if step.spec.per == "list" and not _judges_each(step):
        return False
    expressions = state_usage.expressions_in(step.config)
    if later_writes and any(_UNSTABLE.search(one.source) for one in expressions):
        return False  # A write has sent the first value.
    return not _overlap(_uses(step), overwritten)


def _judges_each(step: StepNode) -> bool:
    """Return whether a list step passes a single document as it would among the others."""
    if "together" in step.config and step.config.has("together"):
        return False
    return step.spec.keeps and (step.spec.by_row or step.spec.divisible)


def _sets(step: StepNode) -> set[str]:
    """Return the fields that a step may set."""
    if step.paths:
        return {_ALL}
    if step.output.is_property or step.capabilities.writes_store is Store.PROPERTIES:
        return {origins.PROPERTIES}
    if step.output.mode is OutputMode.KEEP:
        return set()
    if step.output.mode is OutputMode.INTO:
        return {step.output.into.partition(".")[0]}
    flow = step.data_flow
    if flow.sets is None or flow.records not in (Records.KEEPS, Records.FILTERS):
        return {_ALL}
    return {name.partition(".")[0] for name in flow.sets}


def _inputs(step: StepNode) -> set[str]:
    """Return the fields that a step's own expressions read."""
    names = step_roles.input_settings(step)
    settings = [step.when, step.once_key, step.record_key, *map(step.config.anything, names)]
    scope = {"$$": origins.of_input(), origins.PROPERTIES: origins.of_input(origins.PROPERTIES)}
    return {path[0] if path else _ALL for path in origins.evaluate(settings, scope).origin.inputs}


def _uses(step: StepNode) -> set[str]:
    """Return the fields on which a step's result may depend."""
    is_merge = step.capabilities.maps_fields and _ALL not in _sets(step)
    is_whole = bool(step.paths) or (step.data_flow.reads_document and not is_merge)
    return {_ALL} if is_whole else _inputs(step)


def _overlap(some: set[str], others: set[str]) -> bool:
    return bool(some and others) and (_ALL in some or _ALL in others or not some.isdisjoint(others))
