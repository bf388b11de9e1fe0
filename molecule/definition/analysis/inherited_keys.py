"""Find the steps that take the key of their record from an earlier `dedup` or `diff` step."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.process import state_usage
from molecule.definition.process.model import InheritedKey, OnError, OutputMode, StepNode
from molecule.model.effect import Effect
from molecule.model.records.record_keys import DEFAULT_KEEP_MS

_KIND_OF_CHANGE: Final = re.compile(r"\b(change|before)\b")


def is_tracker(step: StepNode) -> bool:
    """Return whether the step knows the key of each record that it outputs."""
    return step.capabilities.claims_keys or step.capabilities.compares_baseline


def needs_result(steps: Sequence[StepNode], step: StepNode) -> bool:
    """Return whether a later write may get the step's result."""
    later = step_roles.after(steps, step.path)
    return step.output.mode is not OutputMode.KEEP and any(map(step_roles.delivers, later))


def plan(
    steps: Sequence[StepNode], tracker: StepNode, name: str, writes: Mapping[str, StepNode]
) -> dict[str, InheritedKey]:
    """Return the keys by path, given the writes after `tracker` that must not repeat, by name."""
    later = {one.path: one for one in step_roles.after(steps, tracker.path)}
    is_diff = tracker.capabilities.compares_baseline
    if not writes or (is_diff and tracker.output.mode is not OutputMode.REPLACE):
        return {}
    if any(map(_exposes_properties, later.values())):
        return {}  # The mark would reach a target.
    ways = {
        own: [one for one in _leading(steps, write) if one.path in later]
        for own, write in writes.items()
        if _may_inherit(steps, write)
    }
    # The pieces of a change shift when the record changes again, so they cannot have keys.
    ways = {
        own: way
        for own, way in ways.items()
        if not any(step_roles.combines(one) or (is_diff and _splits(one)) for one in way)
    }
    return {
        writes[own].path: InheritedKey(
            tracker=tracker.path,
            source=name if is_diff else tracker.component.scope,
            name=own,
            names=tuple(ways),
            keep_ms=DEFAULT_KEEP_MS if is_diff else tracker.component.window_ms,
            is_split=any(map(_splits, way)),
            is_last=not any(step_roles.after(steps, writes[own].path)),
            needs_result=needs_result(steps, writes[own]),
            is_conditional=_may_be_passed(writes[own], way),
            selects_changes=is_diff and _selects_changes(writes[own], way),
            reversed_by="" if is_diff else next(_reversing_steps(steps, writes[own]), ""),
        )
        for own, way in ways.items()
    }


def _leading(steps: Sequence[StepNode], write: StepNode) -> list[StepNode]:
    """Return the steps before a write, and the blocks around it."""
    around = (one for one in step_roles.nested(steps) if step_roles.is_inside(write.path, one))
    return [*step_roles.before(steps, write.path), *around]


def _may_inherit(steps: Sequence[StepNode], write: StepNode) -> bool:
    declared, leading = write.capabilities, _leading(steps, write)
    # A key for each row would cost a bulk write more than the row does.
    is_single = not (declared.writes_batches or declared.writes_jointly or write.spec.inside)
    return (
        (declared.starts_process or (write.effect is Effect.ONCE and is_single))
        and sum(map(is_tracker, leading)) == 1
        and not any(
            one.spec.per == "block:rounds" and step_roles.is_inside(write.path, one)
            for one in leading
        )
    )


def _reversing_steps(steps: Sequence[StepNode], write: StepNode) -> Iterator[str]:
    """Yield the steps of later catches that write to the same system, as a refund does."""
    if write.connection is None or write.capabilities.notifies_people:
        return
    for step in writes_in_catches(steps, write):
        if step.connection == write.connection:
            yield step.path


def writes_in_catches(steps: Sequence[StepNode], write: StepNode) -> Iterator[StepNode]:
    """Yield the writes of the catches that may run after a write has succeeded."""
    every = step_roles.nested(steps)
    around = (one for one in every if write in step_roles.nested(one.paths.get("body", ())))
    for block in (*around, *step_roles.after(steps, write.path)):
        for name, path in block.paths.items():
            if name.startswith("catch."):
                yield from filter(step_roles.delivers, step_roles.nested(path))


def _splits(step: StepNode) -> bool:
    return step_roles.may_split(step) and step.capabilities.purpose is not Purpose.REQUEST


def _exposes_properties(step: StepNode) -> bool:
    programs = (one.program for one in state_usage.expressions_in(step.config))
    return any("properties" in one.names and "properties" not in one.fields for one in programs)


def _may_be_passed(write: StepNode, way: list[StepNode]) -> bool:
    """Return whether a document may reach later steps without a result of the write."""
    around = (one for one in way if step_roles.is_inside(write.path, one))
    return any(
        one.when or one.on_error is OnError.CONTINUE or (one.paths and one.spec.per != "block:each")
        for one in (write, *around)
    )


def _selects_changes(write: StepNode, way: list[StepNode]) -> bool:
    has_condition = any(
        one.when or one.capabilities.discards_documents or (one.paths and not one.is_block)
        for one in (*way, write)
    )
    settings = [write.when, *((one.when, one.config) for one in way)]
    sources = (one.source for one in state_usage.expressions_in(settings))
    return has_condition and any(map(_KIND_OF_CHANGE.search, sources))
