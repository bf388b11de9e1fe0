"""Decide whether a document that is rejected at an approval stops there.

It stops unless every later write depends on the decision, which shows that the process handles
rejections itself. If only some do, the author must say what is meant.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final

from molecule.component.data_flow import Records
from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OnError, OutputMode, ProcessDefinition, StepNode
from molecule.definition.process.state_usage import expressions_in
from molecule.definition.syntax.findings import Findings

_DETAIL: Final = re.compile(r"\.(?:by|at|comment)\b")
_NAME: Final = re.compile(r"\w+(?:\.(?:by|at|comment)\b)?")


@dataclass(slots=True)
class _Uses:
    """The later steps of an approval, by what they do with its decision."""

    ignoring: list[StepNode] = field(default_factory=list)
    """The writes that a rejected document would reach like an approved one."""
    handling: list[StepNode] = field(default_factory=list)
    """The steps that may be meant for rejected documents too."""


def stops(definition: ProcessDefinition, approval: StepNode) -> bool:
    """Return whether the documents that are not approved end at this step."""
    if approval.config.has("on_reject"):
        return approval.config.text("on_reject") != "continue"
    uses = _uses(definition, approval)
    return bool(uses.ignoring) and not uses.handling


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse each approval whose later steps do not show whether a rejected document may go on."""
    for top in definition.steps:
        for step in step_roles.nested([top]):
            if step.capabilities.offers_choice and (problem := _problem(definition, step)):
                place = (step if step.place.file == definition.file else top).place
                findings.refuse((place.line, place.column), step.path, *problem)


def _problem(definition: ProcessDefinition, approval: StepNode) -> tuple[str, str] | None:
    if approval.config.has("on_reject"):
        return None
    uses = _uses(definition, approval)
    if not uses.ignoring:
        return None
    what = f"{uses.ignoring[0].path!r} does not depend on the decision"
    if not approval.component.rejecting:
        hint = "name a choice `approve` or `reject`, or add `on_reject: continue`"
        return f"{what}, and `choices` does not show which ones are rejections", hint
    if not uses.handling:
        return None
    hint = "add `on_reject: stop`, or `on_reject: continue` if rejected documents must reach both"
    return f"{what}, but {uses.handling[0].path!r} may handle rejections", hint


def _uses(definition: ProcessDefinition, approval: StepNode) -> _Uses:
    uses, names = _Uses(), _names_of_decision(approval)
    every = list(step_roles.nested(definition.steps))
    # A loop around the approval may ask until it is approved.
    loops = (one for one in every if step_roles.is_inside(approval.path, one))
    is_tested = any(one.spec.per == "block:rounds" and names & _names(one.config) for one in loops)
    blocks: list[StepNode] = []
    for step in step_roles.after(definition.steps, approval.path):
        if step.capabilities.only_logs:
            continue
        in_condition, in_settings = _names(step.when), _names_in_settings(step)
        is_selected = bool(names & in_condition) or any(
            step_roles.is_inside(step.path, block) for block in blocks
        )
        is_named = bool(names & in_settings)
        is_write = step_roles.delivers(step)
        tested = in_condition | (in_settings if step.paths or _may_remove(step) else set())
        if any(_DETAIL.sub("", one) in names for one in tested - names):
            uses.handling.append(step)
        if is_write and (is_tested or is_selected or is_named):
            uses.handling.append(step)
        elif is_write:
            uses.ignoring.append(step)
            if _passes_on_document(step):
                uses.handling.append(step)
        elif is_selected or is_named:
            is_tested |= _may_remove(step)
            blocks += [step] if step.paths else []
            uses.handling += [step] if step.capabilities.responds else []
            names |= _derived_names(step, names, is_selected=is_selected)
        elif step.kind == "step" and not (step.names_its_inputs or step.is_block or is_tested):
            uses.handling.append(step)  # A plug-in may check the decision in its code.
    return uses


def _names_of_decision(approval: StepNode) -> set[str]:
    output = approval.output
    names = {"choice"} if output.mode is OutputMode.REPLACE else set(_NAME.findall(output.into))
    return names | ({"error"} if approval.on_error is OnError.CONTINUE else set())


def _derived_names(step: StepNode, names: set[str], *, is_selected: bool) -> set[str]:
    """Return the fields, properties and variables that a step computes from the decision."""
    assigned = step_roles.assignments(step).items()
    targets = [name for name, value in assigned if is_selected or names & _names(value)]
    return set(_NAME.findall(" ".join((*targets, step.output.into))))


def _may_remove(step: StepNode) -> bool:
    declared = step.capabilities
    if step_roles.delivers(step) or declared.responds:
        return False
    if declared.raises_error or declared.ends_path or declared.purpose is Purpose.CHECK:
        return True
    return not step.paths and step.data_flow.records is not Records.KEEPS


def _passes_on_document(step: StepNode) -> bool:
    """Return whether another process gets the decision, and may check it."""
    return step.capabilities.starts_process and not step.config.has("input")


def _names_in_settings(step: StepNode) -> set[str]:
    names = _names((step.config, step.members and [one.config for one in step.members]))
    if step.kind == "step" and step.data_flow.reads_document:
        # The code of a script or of `sql.transform` is not an expression.
        names.update(_words(one for one in step.config.all_values() if isinstance(one, str)))
    return names


def _names(setting: object) -> set[str]:
    """Return the words in a setting's expressions. `decision.by` does not count as `decision`."""
    names: set[str] = set()
    for expression in expressions_in(setting):
        own = set(_words([expression.source]))
        functions = expression.engine.functions if expression.engine else {}
        names.update(own, _words(functions[name].source for name in own & functions.keys()))
    return names


def _words(texts: Iterable[str]) -> Iterator[str]:
    for text in texts:
        yield from _NAME.findall(text)
