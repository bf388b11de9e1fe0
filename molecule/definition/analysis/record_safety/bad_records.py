"""Decide what must fail together with a document: nothing, the record that it is a part of, or all.

Invariant: no step that stands for a record or a list runs for one that lacks a failed document,
unless the author has chosen that with `on_error` or `max_failed`.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain

from molecule.component.data_flow import Records
from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety import own_source
from molecule.definition.process import state_usage
from molecule.definition.process.model import (
    FailureReach,
    OnError,
    OutputMode,
    ProcessDefinition,
    StepNode,
)
from molecule.model.effect import WriteKind


def reach_of(definition: ProcessDefinition, step: StepNode) -> FailureReach:
    """Return what depends on a document that fails at this step."""
    return _reaches(definition).get(step.path) or FailureReach()


def splits_records(definition: ProcessDefinition, step: StepNode) -> bool:
    """Return whether an input of this step is set aside if one of its parts fails later."""
    return _splits(step) and any(one.split == step.path for one in _reaches(definition).values())


def keeps_only_claims(definition: ProcessDefinition) -> bool:
    """Return whether `dedup` is all the progress that a process has.

    A failed execution keeps the claims of its delivered records, so a corrected one may come again.
    """
    steps = list(definition.all_steps())
    savers = [
        one for one in steps if step_roles.saves_progress(one) or one.capabilities.leases_items
    ]
    has_state = definition.progress.bookmarks or (definition.state and definition.state.persistent)
    return bool(savers) and not has_state and all(one.capabilities.claims_keys for one in savers)


def fails_as_one(paths: Mapping[str, Sequence[StepNode]]) -> bool:
    """Return whether a `try` with these paths catches all its documents together by default."""
    body = _reached(list(step_roles.nested(paths.get("body", ()))))
    every = (one for step in chain(*paths.values()) for one in step.all_steps())
    # A single document cannot leave a child execution to be caught.
    is_spread = any(one.spec.per == "block:each" and one.component.spread for one in every)
    return is_spread or any(_needs_list(one) or one.writes.ordering_key for one in body)


def totals_among(definition: ProcessDefinition, steps: Sequence[StepNode]) -> frozenset[str]:
    """Return the steps whose result would be wrong if the list of the first one lacked a record.

    A `diff` and a replacement are left out, because they have rules of their own for such a list.
    """
    own_rules = {one.path for one in definition.progress.whole_lists}
    return frozenset(
        one.path
        for one in _reached(list(step_roles.nested(steps)))
        if _needs_list(one) and one.path not in own_rules
        if one.capabilities.purpose is not Purpose.CHECK
    )


def _reaches(definition: ProcessDefinition) -> dict[str, FailureReach]:
    if not definition.failure_reaches:
        reaches = {one.path: _reach(definition, one) for one in step_roles.nested(definition.steps)}
        if _may_send_twice(definition):
            reaches = {path: replace(one, needs_list=True) for path, one in reaches.items()}
        definition.failure_reaches.update(reaches)
    return definition.failure_reaches


def _may_send_twice(definition: ProcessDefinition) -> bool:
    """Return whether both the next run and a repair could send a dead letter's record.

    Unlike a cursor, a bookmark that the steps set moves past that record only if a later one works.
    """
    source = own_source.find(definition) if definition.progress.bookmarks else None
    return source is not None and bool(source.unrepeatable)


def _reach(definition: ProcessDefinition, step: StepNode) -> FailureReach:
    around = [one for one in definition.all_steps() if step_roles.is_inside(step.path, one)]
    loop = next(filter(_has_single_iterations, reversed(around)), None)
    inside = step_roles.nested(chain(*step.paths.values()))
    later = _reached([*inside, *step_roles.after(definition.steps, step.path)])
    shared = [one for one in later if not (loop and step_roles.is_inside(one.path, loop))]
    is_ordered = any(one.writes.ordering_key for one in (step, *later))
    split = _record_split(definition, step, later, loop)
    return FailureReach(
        split=split.path if split else "",
        needs_list=any(map(_needs_list, shared)),
        needs_order=is_ordered,
    )


def _reached(later: list[StepNode]) -> list[StepNode]:
    """Leave out the steps that get only rejected documents."""
    rejecting = (
        path
        for one in later
        for name, path in one.paths.items()
        if name.startswith("catch.") or name in one.spec.closed_paths
    )
    unreached = {one.path for one in step_roles.nested(chain(*rejecting))}
    loops = list(filter(_has_single_iterations, later))
    return [
        one
        for one in later
        if one.path not in unreached
        # A later loop gives each document a list of its own.
        if one.spec.per != "list" or not any(step_roles.is_inside(one.path, x) for x in loops)
    ]


def _needs_list(step: StepNode) -> bool:
    declared = step.capabilities
    if step.spec.per == "list":
        is_gate = declared.purpose is Purpose.CHECK
        return step.kind == "operation" or is_gate or declared.carries_state or _merges(step)
    if declared.writes_jointly:
        is_merge = step.joins_rows and step.writes.kind is not WriteKind.REPLACE
        return not is_merge or step_roles.replaces_rows(step)
    return declared.responds


def _record_split(
    definition: ProcessDefinition, step: StepNode, later: list[StepNode], loop: StepNode | None
) -> StepNode | None:
    """Return the step whose input is the record of which this step gets the parts."""
    candidates = list(_splits_before(definition, step, loop))
    if not candidates or step.on_error in (OnError.CONTINUE, OnError.DROP):
        return None
    last = candidates[-1][0]
    certain = next((split for split, is_certain in candidates if is_certain), None)
    rejoined = list(_rejoined_writes(definition, last, later))
    if step.on_error is OnError.DEAD_LETTER or not step.has_default_on_error:
        # The author wants only this document set aside, but not its record marked as sent.
        is_marked = step_roles.delivers(step) and any(map(own_source.may_mark, rejoined))
        return (certain or last) if is_marked and step.on_error is not OnError.FAIL else None
    if loop and any(_joins(one) and step_roles.is_inside(one.path, loop) for one in later):
        own = (split for split, _ in candidates if step_roles.is_inside(split.path, loop))
        return next(own, certain)
    uses_parent = definition.reads_parent and any(
        step_roles.delivers(one) and (_splits_fields(last) or one.may_read("parent"))
        for one in later
    )
    uses_parent = uses_parent and not _reads_only_inner_parents(definition, last)
    return certain or (last if rejoined or uses_parent else None)


def _reads_only_inner_parents(definition: ProcessDefinition, split: StepNode) -> bool:
    """Return whether each later `$parent` is the input of a later split, such as one order."""
    later = list(step_roles.after(definition.steps, split.path))
    inner = {
        one.path
        for other in later
        if _splits(other) and other.when is None
        for one in step_roles.after(definition.steps, other.path)
        if one.path.startswith(other.path.removesuffix(other.id))
    }
    readers = {one.path for one in later if _reads_parent_itself(one)}
    return bool(readers) and readers <= inner and not any(map(_joins, later))


def _reads_parent_itself(step: StepNode) -> bool:
    if not step.paths:
        return step.may_read("parent")
    own = state_usage.expressions_in((step.when, step.config))
    return any("parent" in one.program.names for one in own)


def _splits_before(
    definition: ProcessDefinition, step: StepNode, loop: StepNode | None
) -> list[tuple[StepNode, bool]]:
    """Return the steps that may have split records, and whether their inputs certainly were such.

    A file or a response may hold many records, so its rows are parts only if a later step says so.
    """
    has_records = is_record = definition.trigger.capabilities.delivers_rows_once
    found: list[tuple[StepNode, bool]] = []
    for one in step_roles.before(definition.steps, step.path):
        if _joins(one) and found:
            found = []
        elif _splits(one):
            is_looped = loop is not None and step_roles.is_inside(one.path, loop)
            if has_records or is_looped or _splits_fields(one):
                found.append((one, is_record and _splits_fields(one)))
            has_records = is_record = True
        elif _merges(one):
            has_records = is_record = step_roles.unpacks(one)
        elif step_roles.reads(one) and one.output.mode is OutputMode.REPLACE:
            is_record = False
    return found


def _rejoined_writes(
    definition: ProcessDefinition, split: StepNode, later: list[StepNode]
) -> Iterator[StepNode]:
    """Yield the later writes that no longer get single parts."""
    is_rejoined = False
    for one in later:
        is_rejoined = is_rejoined or _joins(one)
        if is_rejoined and step_roles.delivers(one):
            yield one
    for block in step_roles.nested(definition.steps):
        if keeps_inputs(block) and step_roles.is_inside(split.path, block):
            yield from writes_after(definition, block, split)


def keeps_inputs(block: StepNode) -> bool:
    """Return whether a block's inputs continue as they were before its steps split them."""
    return block.spec.per == "block:paths" or bool(block.capabilities.into)


def writes_after(definition: ProcessDefinition, block: StepNode, step: StepNode) -> list[StepNode]:
    """Return the writes that get a block's inputs after the path of a step inside it."""
    paths = [list(step_roles.nested(path)) for path in block.paths.values()]
    own = (at for at, path in enumerate(paths) if any(one.path == step.path for one in path))
    later = chain(*paths[next(own, 0) + 1 :], step_roles.after(definition.steps, block.path))
    return list(filter(step_roles.delivers, later))


def _has_single_iterations(step: StepNode) -> bool:
    return step.spec.per == "block:each" and step.component.size == 1


def _splits(step: StepNode) -> bool:
    if step.data_flow.records is not Records.SPLITS or step.output.mode is not OutputMode.REPLACE:
        return False
    return step_roles.reads(step) or step_roles.unpacks(step)


def _splits_fields(step: StepNode) -> bool:
    """Return whether the step outputs the items of a list in a document, and parses no file."""
    is_parser = "format" in step.config and step.config.has("format")
    return step_roles.unpacks(step) and not is_parser


def _merges(step: StepNode) -> bool:
    return step_roles.combines(step) and step.data_flow.sets is None


def _joins(step: StepNode) -> bool:
    """Return whether the step may leave one document for several, as `distinct` does."""
    if step.spec.per != "list" or step.kind != "step" or step_roles.unpacks(step):
        return False
    declared = step.capabilities
    is_choice = not (declared.sees_each or declared.purpose is Purpose.CHECK)
    return _merges(step) or (step.data_flow.records is Records.FILTERS and is_choice)
