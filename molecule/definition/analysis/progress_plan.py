"""Find the steps that remember how far a load has come, and what they depend on."""

import hashlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from molecule.component.data_flow import Records
from molecule.component.purposes import Purpose
from molecule.definition.analysis import bookmarks, inherited_keys, rereads, step_roles
from molecule.definition.process.model import (
    BaselinePlan,
    ChangeReceiver,
    InheritedKey,
    ProgressPlan,
    StepNode,
    TriggerNode,
)
from molecule.expression.expression import Expression
from molecule.expression.template import StringTemplate, Template
from molecule.model.effect import Effect, WriteKind

_KEEPING: Final = (WriteKind.APPEND, WriteKind.SEND, WriteKind.OVERWRITE)
_LOCATING_FIELDS: Final = ("path", "pattern", "key", "url", "statement", "query", "table", "entity")
_REPORTING: Final = (Purpose.REPORT, Purpose.TRANSFORM, Purpose.SUMMARISE, Purpose.PACK)


def plan(steps: Sequence[StepNode], trigger: TriggerNode) -> ProgressPlan:
    """Return the plan for the steps of a process."""
    every = list(step_roles.nested(steps))
    receivers = dict(_receivers(steps, every))
    inherited = dict(_inherited(steps, every))
    dedups = {one.path: one for one in every if one.capabilities.claims_keys}
    final_steps = {path: _final_steps(steps, every, one) for path, one in dedups.items()}
    protected = {
        path: [
            write
            for write in step_roles.after(steps, path)
            if _must_not_repeat(every, write) and not _may_be_emptied(steps, path, write)
        ]
        for path in dedups
    }
    return ProgressPlan(
        dict(_baselines(steps, every, trigger, receivers, inherited)),
        tuple(
            step
            for step in every
            if step.capabilities.compares_baseline or step_roles.replaces_rows(step)
        ),
        dict(bookmarks.find(steps)),
        {dedup: final for dedup, final in final_steps.items() if final},
        tuple(
            write.path
            for dedup, final in final_steps.items()
            for write in step_roles.after(steps, dedup)
            if write.path not in final and _must_not_repeat(every, write)
            if write.effect is Effect.ONCE or not _may_be_emptied(steps, dedup, write)
        ),
        receivers,
        inherited,
        frozenset(one.tracker for one in inherited.values()),
        {path: tuple(one.path for one in writes) for path, writes in protected.items()},
        {path: _undeclared(steps, path, writes) for path, writes in protected.items()},
    )


def _undeclared(steps: Sequence[StepNode], dedup: str, writes: list[StepNode]) -> tuple[str, ...]:
    return tuple(
        step.path
        for step in step_roles.before(steps, dedup)
        if any(rereads.removing_steps([step], write) for write in writes)
    )


def _inherited(
    steps: Sequence[StepNode], every: list[StepNode]
) -> Iterator[tuple[str, InheritedKey]]:
    for tracker in filter(inherited_keys.is_tracker, every):
        writes = {
            _name(every, write): write
            for write in step_roles.after(steps, tracker.path)
            if _must_not_repeat(every, write) or _starts_again(write)
            if not _may_be_emptied(steps, tracker.path, write)
        }
        yield from inherited_keys.plan(steps, tracker, _name(every, tracker), writes).items()


def _starts_again(write: StepNode) -> bool:
    """Return whether another execution would start a second process for the same record."""
    is_plain = write.effect is Effect.IDEMPOTENT and write.effect_key is None and not write.undo
    return write.capabilities.starts_process and is_plain


def _must_not_repeat(every: list[StepNode], write: StepNode) -> bool:
    """Return whether a write outlasts a failure, and another execution would apply it again."""
    if write.once_per is not None:
        return False
    is_keyed = rereads.relies_on_keys(write) and rereads.is_deduplicated(write)
    is_added = (is_keyed or write.appends_list) and write.effect_key is None
    if not (step_roles.delivers(write) and (write.effect is Effect.ONCE or is_added)):
        return False
    is_undone = any(one.undo for one in (write, *_around(every, write)))
    is_refresh = write.writes.kind is WriteKind.CLEAR or rereads.clearing_steps(every, write)
    return not (is_undone or is_refresh)


def _may_be_emptied(steps: Sequence[StepNode], path: str, write: StepNode) -> bool:
    """Return whether a step before `path` is declared to remove what earlier runs have written."""
    removing = rereads.removing_steps(list(step_roles.before(steps, path)), write)
    return any(one.writes.kind is not WriteKind.UNKNOWN for one in removing)


def _receivers(
    steps: Sequence[StepNode], every: list[StepNode]
) -> Iterator[tuple[str, ChangeReceiver]]:
    for diff in (step for step in every if step.capabilities.compares_baseline):
        later = list(step_roles.after(steps, diff.path))
        for step in later:
            if not _must_not_repeat(every, step):
                continue
            around = _around(every, step)
            if any(one.spec.per == "block:each" and one.component.spread for one in around):
                continue  # Child executions do not report their requests to the parent.
            between = (one for one in step_roles.before(steps, step.path) if one in later)
            if step.effect is not Effect.ONCE and _may_be_emptied(steps, diff.path, step):
                continue
            removing = rereads.removing_steps(list(step_roles.before(steps, diff.path)), step)
            is_list = step.appends_list and step.effect is not Effect.ONCE
            receiver = ChangeReceiver(
                name=_name(every, step),
                diff=diff.path,
                can_skip=not (removing or inherited_keys.needs_result(steps, step)),
                is_combined=any(map(step_roles.combines, between)),
                is_looped=any(one.spec.per == "block:rounds" for one in around),
                has_ledger=step.effect is not Effect.ONCE and not step.joins_rows,
            )
            if not is_list or (
                step.writes.kind is WriteKind.APPEND and receiver.has_single_changes
            ):
                yield step.path, receiver


def _around(every: list[StepNode], step: StepNode) -> list[StepNode]:
    return [block for block in every if step_roles.is_inside(step.path, block)]


def _baselines(
    steps: Sequence[StepNode],
    every: list[StepNode],
    trigger: TriggerNode,
    receivers: Mapping[str, ChangeReceiver],
    inherited: Mapping[str, InheritedKey],
) -> Iterator[tuple[str, BaselinePlan]]:
    sources = {
        step.path: _source(steps, step, trigger)
        for step in every
        if step.capabilities.compares_baseline
    }
    uses = Counter(sources.values())
    for step in every:
        if step_roles.has_cursor(step):
            yield step.path, BaselinePlan(_name(every, step))
        elif source := sources.get(step.path):
            writes = list(filter(step_roles.delivers, step_roles.after(steps, step.path)))
            heirs = {path: one.name for path, one in inherited.items() if one.tracker == step.path}
            unkeyed = [one for one in writes if one.once_per is None and one.path not in heirs]
            resends = bool(writes) and _only_overwrite(unkeyed)
            own_source = source if uses[source] == 1 else ""
            names = tuple(one.name for one in receivers.values() if one.diff == step.path)
            name, has_target = _name(every, step), len(writes) > len(names) or bool(heirs)
            yield (
                step.path,
                BaselinePlan(name, own_source, has_target, resends, names, tuple(heirs.values())),
            )


def _final_steps(
    steps: Sequence[StepNode], every: list[StepNode], dedup: StepNode
) -> frozenset[str]:
    """Return the steps after which a claimed row needs nothing more, if a repeat would harm."""
    later = list(step_roles.after(steps, dedup.path))
    writes = list(filter(step_roles.delivers, later))
    # An earlier write may clear the target, which then needs every row again.
    earlier = filter(step_roles.delivers, step_roles.before(steps, dedup.path))
    if not writes or any(one.writes.kind not in _KEEPING for one in earlier):
        return frozenset()
    around = _around(every, dedup)
    on_the_way = later[: later.index(writes[-1])]
    is_traceable = not (
        dedup.effect_key
        or any(rereads.clearing_steps(every, write) for write in writes)
        or any(map(_hides_delivery, (*around, *later)))
        or any(map(step_roles.combines, on_the_way))
        or any(
            step_roles.may_split(one) and one.capabilities.purpose is not Purpose.REQUEST
            for one in on_the_way
        )
    )
    if not is_traceable or _only_overwrite(writes):
        return frozenset()
    return frozenset(
        step.path
        for step in (*around, *later)
        if all(one.capabilities.purpose in _REPORTING for one in step_roles.after(steps, step.path))
    )


def _hides_delivery(step: StepNode) -> bool:
    """Return whether a row that the step has output may still need it again."""
    if step.paths:
        return (
            step.data_flow.records is Records.UNKNOWN
            or step.spec.per in ("block:paths", "block:rounds")
            or "finally" in step.paths
            or bool(step.undo)
        )
    is_joint = step.capabilities.writes_jointly and not step.appends_list
    return (
        is_joint
        or step.writes.kind in (WriteKind.REPLACE, WriteKind.CLEAR)
        or bool(step.undo)
        or step.capabilities.starts_process
    )


def _only_overwrite(writes: Sequence[StepNode]) -> bool:
    kinds = (WriteKind.OVERWRITE, WriteKind.DELETE)
    return all(one.writes.kind in kinds and one.effect is not Effect.ONCE for one in writes)


def _name(every: list[StepNode], step: StepNode) -> str:
    """Return the step's id, after the ids of the calls that lead to its process."""
    calls = (one for one in every if one.spec.calls and step_roles.is_inside(step.path, one))
    return "/".join(one.id for one in (*calls, step))


def _source(steps: Sequence[StepNode], diff: StepNode, trigger: TriggerNode) -> str:
    read = next(filter(step_roles.reads, step_roles.before(steps, diff.path)), None) or trigger
    facts = [diff.config.expression("by").source, read.type, read.connection or ""]
    for name in _LOCATING_FIELDS:
        if name in read.config and read.config.has(name):
            facts += _words(read.config.anything(name))
    return hashlib.sha256("\0".join(facts).encode()).hexdigest()[:32]


def _words(setting: object) -> list[str]:
    match setting:
        case Template():
            return _words(setting.shape)
        case StringTemplate():
            return [word for part in setting.parts for word in _words(part)]
        case Expression():
            return setting.source.split()
        case _:
            return setting.split() if isinstance(setting, str) else []
