"""Work out whether the documents that reach each step are a whole list, a part or changes."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from molecule.component.data_flow import Extent, Records
from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode, TriggerNode

PARTS: Final = (Extent.PART, Extent.CHANGES)


class Coverage(NamedTuple):
    """The extent of a list, and the trigger or step that gave it that extent."""

    extent: Extent
    cause: TriggerNode | StepNode
    is_certain: bool = True
    """False if a later step may have used the incomplete list to fetch a whole one."""
    is_split: bool = False
    """Whether the documents may be the children of the cause's records, each with all siblings."""

    @property
    def is_incomplete(self) -> bool:
        """Whether the cause declares that it leaves rows out."""
        return self.extent in PARTS


def of_inputs(definition: ProcessDefinition, lineage: Lineage) -> dict[str, Coverage]:
    """Return the coverage of each step's input by its path. A loop counts as one list."""
    walker, trigger = _Walker(definition, lineage), definition.trigger
    walker.sequence(definition.steps, Coverage(trigger.data_flow.extent, trigger))
    return walker.inputs


class _Walker:
    def __init__(self, definition: ProcessDefinition, lineage: Lineage) -> None:
        self._lineage = lineage
        self._steps = list(definition.all_steps())
        self.inputs: dict[str, Coverage] = {}

    def sequence(self, steps: Sequence[StepNode], at: Coverage) -> Coverage:
        for step in steps:
            self.inputs[step.path] = at
            self.sequence((*step.undo, *(step.verify.steps if step.verify else ())), at)
            after = self._paths(step, at if step.is_block else self._after(step, at))
            at = _worst([at, after]) if step.when else after
        return at

    def _paths(self, step: StepNode, at: Coverage) -> Coverage:
        ends = {name: self.sequence(steps, at) for name, steps in step.paths.items()}
        if not ends or step.capabilities.into:
            return at
        if step.spec.per == "block:paths":
            return ends.get(step.component.take, at)
        if step.is_block:
            return ends.get("body") or next(iter(ends.values()))
        takes_all = ends.keys() >= {step.capabilities.fallback_path, *step.spec.paths}
        continuing = [end for name, end in ends.items() if name not in step.spec.closed_paths]
        return _worst(continuing if takes_all else [at, *continuing])

    def _after(self, step: StepNode, at: Coverage) -> Coverage:
        flow, declared = step.data_flow, step.capabilities
        if declared.gathers_executions:
            return at._replace(is_certain=False)
        if step.output.mode is not OutputMode.REPLACE and not declared.claims_keys:
            return at
        if flow.extent in PARTS:
            only_selects = at.is_incomplete and not step.spec.reads_outside
            return at if only_selects else Coverage(flow.extent, step)
        at = at._replace(is_split=at.is_split or step_roles.may_split(step))
        if flow.extent is Extent.WHOLE:
            return self._after_read(step, at)
        if flow.extent is Extent.UNKNOWN and not at.is_incomplete:
            return Coverage(Extent.UNKNOWN, step)
        if flow.extent is Extent.UNKNOWN and step.kind == "operation":
            return at._replace(is_certain=False)
        return self._after_computing(step, at)

    def _after_read(self, step: StepNode, at: Coverage) -> Coverage:
        used = self._lineage.of_result(step)
        if not (used.inputs or used.reads):
            return Coverage(Extent.WHOLE, step)
        # The input may name one record, or a file that holds a whole table.
        declared = step.capabilities
        may_hold_list = declared.purpose is Purpose.REQUEST or declared.outputs_one_list
        is_lookup = step.data_flow.records is Records.KEEPS and not may_hold_list
        return at if is_lookup else at._replace(is_certain=False)

    def _after_computing(self, step: StepNode, at: Coverage) -> Coverage:
        """Follow a step that may take its rows from a field in which a read has stored them."""
        flow, declared, used = step.data_flow, step.capabilities, self._lineage.of_result(step)
        reads = [
            one
            for one in self._steps
            if one.path in used.reads and one.output.mode is not OutputMode.KEEP
        ]
        if flow.sets is not None or not reads:
            return at
        is_opaque = declared.purpose is Purpose.CONVERT and flow.records is not Records.KEEPS
        may_unpack = step_roles.may_split(step) or declared.result_setting or is_opaque
        if used.inputs and not may_unpack:
            return at
        if at.extent is not Extent.WHOLE and isinstance(at.cause, TriggerNode) and used.inputs:
            return at._replace(is_certain=False)
        if isinstance(at.cause, StepNode) and at.extent is not Extent.WHOLE:
            return at
        sources = [one for one in reads if one.data_flow.extent is not Extent.AS_INPUT]
        return _worst([Coverage(one.data_flow.extent, one) for one in sources] or [at])


def _worst(alternatives: Sequence[Coverage]) -> Coverage:
    """Return the coverage of a list that took one of several ways, some of which may be unused."""
    worst = max(alternatives, key=lambda one: (one.is_incomplete, one.extent is not Extent.WHOLE))
    return worst._replace(
        is_certain=all(one.is_certain and one.cause is worst.cause for one in alternatives),
        is_split=any(one.is_split for one in alternatives),
    )
