"""Plan how a load stays correct if it runs again and its source has changed.

A row's id, and with it its effect keys, comes from its position in the list that was read. The same
position may hold another row the next time, so each write after a read is protected in one way:

* A write that overwrites gets new effect keys, and writes every row again.
* For a write that relies on its keys, rows are matched by content and keep their first ids.
* A write that appends a whole list keeps its one key, and compares the list's checksum.
* A step that empties a target, and the writes that fill it, all get new keys and run again.
"""

from collections.abc import Sequence
from itertools import takewhile
from typing import Final

from molecule.component.purposes import Purpose
from molecule.component.writes import Writes
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import (
    OutputMode,
    ProcessDefinition,
    RereadPlan,
    RowSource,
    StepNode,
)
from molecule.model.effect import Effect, WriteKind

_OVERWRITING: Final = frozenset({WriteKind.OVERWRITE, WriteKind.DELETE, WriteKind.REPLACE})
_REMOVING: Final = frozenset({WriteKind.DELETE, WriteKind.CLEAR, WriteKind.UNKNOWN})
_TABLE_FORMATS: Final = frozenset(
    {"csv", "json_lines", "fixed_width", "parquet", "excel", "avro", "protobuf"}
)


def plan(steps: Sequence[StepNode]) -> RereadPlan:
    """Return the plan for the steps of a process."""
    every = list(step_roles.nested(steps))
    sources: dict[str, RowSource] = {}
    renewed: dict[str, set[str]] = {}
    keyed: set[str] = set()
    harmless: set[str] = set()
    reads: dict[str, bool] = {}
    for source in (step for step in every if _numbers_rows(steps, step)):
        is_list, combined_by = _is_always_list(source), ""
        if source.capabilities.compares_baseline:
            combined_by = source.path
        for step in step_roles.after(steps, source.path):
            if step_roles.combines(step) and step.capabilities.purpose is not Purpose.MATCH:
                combined_by = combined_by or step.path
            if step.spec.streams and (_setting(source, "large") or source.capabilities.downloads):
                is_list, combined_by = True, combined_by or step.path
            if not step_roles.delivers(step):
                continue
            reads[source.path] = is_list
            clearing = clearing_steps(every, step)
            if step.effect is Effect.ONCE or step.effect_key is not None:
                continue
            if step.appends_list:
                if loop := _loop_between(every, source, step):
                    grouped_by = loop.path if loop.component.size > 1 else ""
                    sources[source.path] = RowSource(step.path, is_list, combined_by or grouped_by)
                    keyed.add(step.path)
            elif clearing or step.joins_rows or _overwrites(step):
                renewed.setdefault(step.path, set()).update(clearing or [source.path])
                retrying = (one for one in every if clearing and one.retries_body)
                if any(step_roles.is_inside(source.path, one) for one in retrying):
                    sources.setdefault(source.path, RowSource(step.path, is_list))
            elif not step.spec.inside or step.capabilities.starts_process:
                sources[source.path] = RowSource(step.path, is_list, combined_by)
                keyed.add(step.path)
    for step in every:
        for path in clearing_steps(every, step):
            # A refresh starts again in full, so its target ends up equal to the new read.
            harmless.update((path, step.path))
            for repeated in (path, step.path):
                renewed.setdefault(repeated, set()).add(path)
    unpaired = {
        step.path: removers
        for step in every
        if step.path not in harmless and relies_on_keys(step)
        if (
            removers := tuple(
                one.path for one in removing_steps(every, step) if reads or not is_deduplicated(one)
            )
        )
    }
    return RereadPlan(
        sources,
        renewed,
        tuple(sorted(keyed)),
        frozenset(harmless),
        unpaired,
        reads,
        _rewritable(every),
    )


def _rewritable(every: list[StepNode]) -> frozenset[str]:
    """Return the overwrites whose repetition undoes no later write that a rerun would skip."""
    result: set[str] = set()
    kept: list[StepNode] = []
    for step in filter(step_roles.delivers, reversed(every)):
        later = (one.writes for one in kept if one.connection == step.connection)
        is_apart = all(one.targets and not _share_target(one, step.writes) for one in later)
        is_keyed = step.effect is Effect.IDEMPOTENT and step.effect_key is None
        if is_keyed and is_apart and _overwrites(step):
            result.add(step.path)
        elif step.writes.kind is not WriteKind.SEND:
            kept.append(step)
    return frozenset(result)


def _loop_between(every: list[StepNode], source: StepNode, write: StepNode) -> StepNode | None:
    """Return the `foreach` whose iterations, and so the write's keys, follow the source's rows."""
    loops = (one for one in every if one.spec.per == "block:each")
    around = (one for one in loops if step_roles.is_inside(write.path, one))
    return next((one for one in around if not step_roles.is_inside(source.path, one)), None)


def _numbers_rows(steps: Sequence[StepNode], step: StepNode) -> bool:
    """Return whether the ids of a step's output are positions in outside data."""
    if step.output.mode is not OutputMode.REPLACE:
        return False
    if step_roles.unpacks(step):
        return any(map(step_roles.reads, step_roles.before(steps, step.path)))
    is_single = step.capabilities.purpose is Purpose.REQUEST or _setting(step, "rows") == "one"
    return step_roles.saves_progress(step) or (step_roles.reads(step) and not is_single)


def _is_always_list(step: StepNode) -> bool:
    """Return whether even a single result is a row, and not a lookup for the input document."""
    is_table = _setting(step, "format") in _TABLE_FORMATS
    return is_table or step.data_flow.is_list or step_roles.has_cursor(step)


def _overwrites(step: StepNode) -> bool:
    """Return whether repeating a write is harmless whatever its effect key is."""
    if step.spec.inside or (step.kind == "operation" and step.component.effect is Effect.ONCE):
        return False
    return step.writes.kind in _OVERWRITING


def relies_on_keys(step: StepNode) -> bool:
    """Return whether only its effect keys keep a write from being applied twice."""
    is_write = step.effect is Effect.IDEMPOTENT and step_roles.delivers(step)
    return is_write and step.writes.kind not in (*_OVERWRITING, WriteKind.CLEAR)


def repeated_removals(definition: ProcessDefinition, write: str) -> list[str]:
    """Return the steps that would run again although a write after them skips its rows.

    No operator is asked before a `try`, a failover or a trigger repeats work, so they must not.
    """
    removing = definition.rereads.unpaired.get(write, ())
    return [
        step.path
        for step in (definition.all_steps() if removing else ())
        if step.path in removing and step.effect is Effect.IDEMPOTENT
        if _setting(step, "exactly_once") is False
    ]


def is_deduplicated(step: StepNode) -> bool:
    """Return whether the target records the effect key together with the write."""
    return bool(_setting(step, "exactly_once"))


def removing_steps(every: list[StepNode], write: StepNode) -> list[StepNode]:
    """Return the earlier steps that may remove rows of the kind that a write stores."""
    if not step_roles.delivers(write) or write.writes.kind in (WriteKind.DELETE, WriteKind.CLEAR):
        return []
    return [
        step
        for step in takewhile(lambda one: one is not write, every)
        if step_roles.delivers(step)
        if step.connection == write.connection and may_remove(step.writes, write.writes)
        if not any(are_alternatives(block, step, write) for block in every)
    ]


def may_remove(first: Writes, later: Writes) -> bool:
    """Return whether a write may remove rows of the kind that another stores on its connection."""
    if first.kind is not WriteKind.DELETE:
        return first.kind in _REMOVING
    if later.kind is WriteKind.OVERWRITE and first.key == later.key:
        return False
    return not (first.targets and later.targets) or _share_target(first, later)


def _share_target(first: Writes, later: Writes) -> bool:
    return not set(first.targets).isdisjoint(later.targets)


def are_alternatives(block: StepNode, *steps: StepNode) -> bool:
    """Return whether `block` sends each document to at most one of the steps."""
    if block.spec.per != "document" or not all(step_roles.is_inside(s.path, block) for s in steps):
        return False
    paths = ({one.path for one in step_roles.nested(path)} for path in block.paths.values())
    return not any(all(step.path in path for step in steps) for path in paths)


def clearing_steps(every: list[StepNode], write: StepNode) -> list[str]:
    """Return the steps that delete, in every run, the rows that an insert then writes."""
    if write.writes.kind in _OVERWRITING or write.effect_key is not None:
        return []
    return [
        step.path
        for step in removing_steps(every, write)
        if step.when is None and step.effect_key is None and _empties(step, write.writes)
        if not any(_may_skip(block, step, write) for block in every)
    ]


def _empties(step: StepNode, later: Writes) -> bool:
    first = step.writes
    if first.kind is WriteKind.CLEAR:
        return _share_target(first, later) if first.targets else later.kind is WriteKind.APPEND
    is_single = step.effect is Effect.ONCE or is_deduplicated(step)
    return first.kind is WriteKind.DELETE and not is_single and _share_target(first, later)


def _may_skip(block: StepNode, step: StepNode, write: StepNode) -> bool:
    """Return whether `block` may let the write run without `step`."""
    if not step_roles.is_inside(step.path, block):
        return False
    name = next(name for name, path in block.paths.items() if step in step_roles.nested(path))
    is_in_turn = block.spec.per in ("block", "block:paths") and block.capabilities.at_once == 1
    is_certain = is_in_turn and not name.startswith("catch.")
    return write not in step_roles.nested(block.paths[name]) and not (
        is_certain and block.when is None
    )


def _setting(step: StepNode, name: str) -> str | bool | None:
    value = step.config.anything(name) if name in step.config and step.config.has(name) else None
    return value if isinstance(value, str | bool) else None
