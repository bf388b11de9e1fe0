"""Find the steps that remember how far a load has come, and what they depend on."""

import hashlib
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from molecule.definition.process import rereads, step_roles
from molecule.definition.process.model import BaselinePlan, ProgressPlan, StepNode, TriggerNode
from molecule.expression.expression import Expression
from molecule.expression.template import StringTemplate, Template

_LOCATING_FIELDS: Final = ("path", "pattern", "key", "url", "statement", "query", "table", "entity")


def plan(steps: Sequence[StepNode], trigger: TriggerNode) -> ProgressPlan:
    """Return the plan for the steps of a process."""
    every = list(step_roles.nested(steps))
    return ProgressPlan(
        dict(_baselines(steps, every, trigger)),
        tuple(step for step in every if step.type == "diff" or step_roles.replaces_rows(step)),
    )


def _baselines(
    steps: Sequence[StepNode], every: list[StepNode], trigger: TriggerNode
) -> Iterator[tuple[str, BaselinePlan]]:
    sources = {step.path: _source(steps, step, trigger) for step in every if step.type == "diff"}
    uses = Counter(sources.values())
    for step in every:
        if step_roles.has_cursor(step):
            yield step.path, BaselinePlan(_name(every, step))
        elif source := sources.get(step.path):
            writes = list(filter(step_roles.delivers, step_roles.after(steps, step.path)))
            resends = bool(writes) and _only_overwrite(steps, writes)
            own_source = source if uses[source] == 1 else ""
            yield step.path, BaselinePlan(_name(every, step), own_source, bool(writes), resends)


def _only_overwrite(steps: Sequence[StepNode], writes: Sequence[StepNode]) -> bool:
    renewed = rereads.plan(steps).renewed
    return all(write.path in renewed for write in writes)


def _name(every: list[StepNode], step: StepNode) -> str:
    """Return the step's id, after the ids of the calls that lead to its process."""
    calls = (one for one in every if one.type == "call" and step_roles.is_inside(step.path, one))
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
