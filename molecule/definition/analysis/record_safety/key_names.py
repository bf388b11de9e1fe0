"""Refuse a `once_per` name under which one step would leave out the records of another.

All steps of an environment that use a name share its keys, so the first to send a record is the
only one. That is right only for two ways to send the same request.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import takewhile
from typing import Final, NamedTuple

from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety import key_advice
from molecule.definition.process import accepted_warnings
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.template import StringTemplate, Template
from molecule.model.errors import Finding

_CODE: Final = WarningCode.SHARED_ONCE_PER
_TARGET_SETTINGS: Final = (
    *("method", "path", "url", "operation", "action", "function", "procedure", "process"),
    *("table", "object", "entity_set", "resource"),
    *("topic", "queue", "exchange", "stream", "address", "channel"),
)


class NameUse(NamedTuple):
    """A step with `once_per` that does not accept a shared name. It is stored as a JSON list."""

    name: str
    step: str
    place: tuple[str, int, int]
    target: str
    """The step's type and connection, and the fixed parts of its request's address."""
    own_setting: str
    """The step's `once_per` under a name that no other step has."""


def of_process(definition: ProcessDefinition) -> list[NameUse]:
    """Return the uses of names in a process. A called process is part of its callers."""
    if definition.trigger.capabilities.is_called:
        return []
    return [use for _, use in _uses(definition)]


def within(definition: ProcessDefinition) -> Iterator[Finding]:
    """Yield an error for each step that a record can reach after another with the same name."""
    earlier: dict[str, list[StepNode]] = defaultdict(list)
    for step, use in _uses(definition):
        # A process that is called twice has one step in two places.
        rivals = (one for one in earlier[use.name] if one.place != step.place)
        if first := next((one for one in rivals if _may_both_run(definition, one, step)), None):
            what = f"the step {first.path!r} uses the `once_per` name {use.name} too"
            yield _error(use, f"{what}, so only one of the two would send a record")
        earlier[use.name].append(step)


def between(uses: Mapping[str, Sequence[NameUse]], new: Collection[str]) -> Iterator[Finding]:
    """Yield an error for each step of a `new` process whose name has another target elsewhere."""
    users: dict[str, dict[str, dict[str, NameUse]]] = defaultdict(lambda: defaultdict(dict))
    for process, own in uses.items():
        for use in own:
            users[use.name][use.target].setdefault(process, use)
    for process in new:
        # Alternatives within a process may each have a counterpart in the other one.
        shared = {(one.name, one.target) for one in uses[process]}
        for use in uses[process]:
            rivals = (
                (name, other)
                for target, others in users[use.name].items()
                for name, other in others.items()
                if name != process and target != use.target
                if (use.name, target) not in shared or name not in users[use.name][use.target]
            )
            if rival := next(rivals, None):
                what = (
                    f"the step {rival[1].step!r} of the process {rival[0]} uses the `once_per` "
                    f"name {use.name} for another target, so only one of the two would get a record"
                )
                yield _error(use, what)


def _error(use: NameUse, what: str) -> Finding:
    hint = f"give this step a name of its own, as in {use.own_setting}"
    return Question(_CODE, what, hint, "only one of them may send a record").at(use.place, use.step)


def _uses(definition: ProcessDefinition) -> Iterator[tuple[StepNode, NameUse]]:
    for step in definition.all_steps():
        if (setting := step.once_per) is None or accepted_warnings.accepts(definition, step, _CODE):
            continue
        place = (step.place.file, step.place.line, step.place.column)
        own = key_advice.once_per(definition, step, setting.key.source.strip())
        yield step, NameUse(setting.name, step.path, place, _target(step), own)


def _may_both_run(definition: ProcessDefinition, first: StepNode, second: StepNode) -> bool:
    """Return False for alternatives: two paths of a choice, a `catch`, or a path that ends."""
    around = [
        one
        for one in definition.all_steps()
        if step_roles.is_inside(first.path, one) and step_roles.is_inside(second.path, one)
    ]
    paths = around[-1].paths if around else {}
    names = {name for name, steps in paths.items() if _holds(steps, (first.path, second.path))}
    if len(names) > 1:
        return around[-1].spec.per == "block:paths" or "finally" in names
    level = first.path.rpartition("/")[0]
    later = step_roles.after(definition.steps, first.path)
    between = takewhile(lambda one: one is not second, later)
    return not any(_ends_path(one) and one.path.rpartition("/")[0] == level for one in between)


def _ends_path(step: StepNode) -> bool:
    copies = step.spec.returns and step.config.boolean("copy")
    return step.capabilities.ends_path and step.when is None and not copies


def _holds(steps: Iterable[StepNode], paths: Collection[str]) -> bool:
    return any(one.path in paths for one in step_roles.nested(steps))


def _target(step: StepNode) -> str:
    settings = (step.config.anything(name) for name in _TARGET_SETTINGS if name in step.config)
    return " ".join((step.type, step.connection or "", *map(_fixed_text, settings)))


def _fixed_text(setting: object) -> str:
    """Return a setting without its expressions, which may have equal values under other names."""
    shape = setting.shape if isinstance(setting, Template) else setting
    if isinstance(shape, StringTemplate):
        return "".join(part if isinstance(part, str) else "*" for part in shape.parts)
    return shape if isinstance(shape, str) else ""
