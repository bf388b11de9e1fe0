"""Work out how records flow through a process, for its balance and its record journal."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from molecule.component.data_flow import Records
from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import (
    OutputMode,
    RecordFlow,
    StepFlow,
    StepNode,
    TriggerNode,
)
from molecule.model.records.tally import Role, StepFacts

_AUXILIARY: Final = (Purpose.CONVERT, Purpose.LOOK_UP, Purpose.HOUSEKEEPING)
"""The operations that are neither a source nor a target of records."""
_FOLLOWED: Final = (Purpose.PACK, Purpose.SUMMARISE, Purpose.MATCH)
"""The list steps whose output can be attributed to their inputs."""
_DESTINATION_FIELDS: Final = ("table", "object", "stream")


@dataclass(frozen=True, slots=True)
class _Position:
    """The history of the documents that reach a step."""

    system: str
    source: str = ""
    packer: str = ""
    via: tuple[str, ...] = ()
    upstream: frozenset[str] = frozenset({""})
    is_handler: bool = False
    is_unpacked: bool = False
    is_grouped: bool = False
    """Whether each document is a combined one, or the response to one."""
    answered_by: str = ""
    """The target whose response to a bulk request the documents hold."""


def plan(steps: Sequence[StepNode], trigger: TriggerNode) -> RecordFlow:
    """Return the flow of a process. The steps of `verify` have none."""
    flows: dict[str, StepFlow] = {}
    system = trigger.connection or trigger.type
    _walk(steps, _Position(system), flows, writes_after=False, writes_beside=False)
    facts = [flow.facts for flow in flows.values() if not flow.facts.is_handler]
    targets = [one for one in facts if one.role == Role.TARGET]
    reads = any(flow.facts.role == Role.SOURCE and not flow.via for flow in flows.values())
    reads = reads and (not targets or any(one.source for one in targets))
    return RecordFlow(flows, system, reads and trigger.capabilities.only_starts)


def _walk(
    steps: Sequence[StepNode],
    at: _Position,
    flows: dict[str, StepFlow],
    *,
    writes_after: bool,
    writes_beside: bool,
) -> _Position:
    last_write = max((index for index, step in enumerate(steps) if _writes([step])), default=-1)
    for index, step in enumerate(steps):
        role, has_later = _role(step), writes_after or index < last_write
        is_first_list = has_later and not at.via and step.output.mode is OutputMode.REPLACE
        if role is Role.TARGET and step.spec.reads_outside and is_first_list:
            role = Role.SOURCE  # Many APIs take a query as a POST.
        after = _after(step, role, at)
        system = after.system if role is Role.SOURCE else _system(step)
        facts = StepFacts(step.path, role.value, system, at.source, at.packer, int(at.is_handler))
        is_final = not writes_beside and not (role is Role.TARGET and has_later)
        flow = flows[step.path] = StepFlow(
            facts,
            at.via,
            after.via,
            after.upstream - {step.path},
            is_final,
            _is_opaque(step),
            at.is_unpacked,
            step_roles.combines(step),
            at.is_grouped and step_roles.unpacks(step),
            _adds_data(step, role),
            at.answered_by if at.answered_by and _checks_results(step, at) else "",
        )
        for undo in [one for one in step_roles.nested(step.undo) if step_roles.delivers(one)][-1:]:
            flows[undo.path] = replace(
                flow, facts=facts._replace(path=undo.path, role=Role.UNDO.value)
            )
        at = _walk_paths(step, after, flows, writes_after=has_later, writes_beside=writes_beside)
    return at


def _walk_paths(
    step: StepNode,
    at: _Position,
    flows: dict[str, StepFlow],
    *,
    writes_after: bool,
    writes_beside: bool,
) -> _Position:
    """Return the position after a step's paths."""
    is_fork, start = step.spec.per == "block:paths", at
    for index, (name, steps) in enumerate(step.paths.items()):
        is_closed = name in step.spec.closed_paths
        is_handler = start.is_handler or is_closed or name.startswith("catch.")
        others = list(step.paths.values())[index + 1 if step.capabilities.at_once == 1 else 0 :]
        beside = is_fork and (
            writes_after or any(_writes(one) for one in others if one is not steps)
        )
        end = _walk(
            steps,
            replace(start, is_handler=is_handler),
            flows,
            writes_after=writes_after,
            writes_beside=writes_beside or beside,
        )
        if (
            (is_fork and name != step.component.take)
            or is_closed
            or name == "finally"
            or step.capabilities.into
        ):
            continue
        main = end if end.via != start.via and is_handler == start.is_handler else at
        via = tuple(dict.fromkeys((*at.via, *end.via)))
        at = replace(main, via=via, upstream=at.upstream | end.upstream)
    return at


def _after(step: StepNode, role: Role, at: _Position) -> _Position:
    at = replace(at, upstream=frozenset({step.path, *(() if _is_opaque(step) else at.upstream)}))
    if role in (Role.TARGET, Role.SOURCE) or step_roles.combines(step):
        is_bulk = role is Role.TARGET and at.is_grouped and step.output.mode is not OutputMode.KEEP
        at = replace(at, answered_by=step.path if is_bulk else "")
    records = step.data_flow.records
    splits = (
        role is Role.VARYING
        and step.kind == "step"
        and records in (Records.SPLITS, Records.UNKNOWN)
    )
    if not (
        splits or step_roles.flattens(step) or role is Role.SOURCE or step_roles.combines(step)
    ):
        return at
    is_unpacked = bool(at.packer) and step.capabilities.purpose is Purpose.UNPACK
    may_keep_pack = step.capabilities.purpose is Purpose.CONVERT and records is Records.UNKNOWN
    packer = step.path if role is Role.PACK else at.packer if may_keep_pack else ""
    at = replace(at, via=(*at.via, step.path), packer=packer, is_unpacked=is_unpacked)
    stays_grouped = at.is_grouped and not (step_roles.unpacks(step) or step_roles.combines(step))
    at = replace(at, is_grouped=role is Role.PACK or stays_grouped)
    if role is not Role.SOURCE:
        return at
    return replace(
        at, source=step.path, system=_system(step) if step.kind == "operation" else at.system
    )


def _role(step: StepNode) -> Role:
    if step.paths or step.spec.per.startswith("block") or step.spec.returns:
        return Role.BLOCK
    replaces = step.output.mode is OutputMode.REPLACE
    purpose, records = step.capabilities.purpose, step.data_flow.records
    if step.kind == "operation":
        if purpose in _AUXILIARY:
            return Role.VARYING
        if step_roles.delivers(step) and (
            purpose is Purpose.REQUEST or not step.spec.reads_outside
        ):
            return Role.TARGET
        return Role.SOURCE if replaces else Role.VARYING
    if purpose is Purpose.PACK:
        return Role.PACK
    if step_roles.combines(step) and records in (Records.MERGES, Records.UNKNOWN):
        return Role.SUMMARY
    if replaces and purpose is Purpose.UNPACK and step.data_flow.reads_document:
        return Role.SOURCE  # The step parses a file.
    is_plain = records is Records.KEEPS and purpose in (Purpose.TRANSFORM, Purpose.REPORT)
    return Role.PLAIN if is_plain else Role.VARYING


def _checks_results(step: StepNode, at: _Position) -> bool:
    body = step.paths.get("body", ())
    checks = any(
        one.capabilities.purpose is Purpose.CHECK for one in (step, *step_roles.nested(body))
    )
    return checks and not (at.is_grouped or at.is_handler or _writes(body))


def _adds_data(step: StepNode, role: Role) -> bool:
    purpose = step.capabilities.purpose
    receives = purpose is Purpose.LOOK_UP or (
        step.kind == "operation" and purpose is not Purpose.CONVERT
    )
    return role is Role.SOURCE or (receives and step.output.mode is not OutputMode.KEEP)


def _is_opaque(step: StepNode) -> bool:
    return (
        step.kind == "step"
        and step_roles.combines(step)
        and step.capabilities.purpose not in _FOLLOWED
    )


def _writes(steps: Sequence[StepNode]) -> bool:
    return any(_role(step) is Role.TARGET for step in step_roles.nested(steps))


def _system(step: StepNode) -> str:
    """Name the system that a step uses, without any value from a document."""
    config = step.config
    values = (config.anything(name) for name in _DESTINATION_FIELDS if config.has(name))
    names = [value for value in values if isinstance(value, str)]
    return "/".join((step.connection or step.type, *names[:1]))
