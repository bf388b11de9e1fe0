"""Make a read stricter if later steps would take a part of its list for the whole."""

from typing import Protocol, runtime_checkable

from molecule.component.imported_api import MayMissPages
from molecule.definition.analysis import failed_reads, replacements, step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode


@runtime_checkable
class ReadsPages(Protocol):
    """An operation that cannot always tell the end of its list from a wrong setting."""

    def require_whole_list(self) -> None:
        """Also fail if the pages only suggest that items are missing."""
        ...


@runtime_checkable
class _SendsOneRequest(Protocol):
    def require_last_page(self) -> None: ...


def require_whole_lists(definition: ProcessDefinition) -> None:
    """Notify each imported list whose result is used, and each read that feeds a replacement."""
    for step in definition.all_steps():
        if step.output.mode is not OutputMode.KEEP and isinstance(step.component, MayMissPages):
            step.component.require_all_pages(step.type)
    kinds = (ReadsPages, _SendsOneRequest)
    reads = [step for step in definition.all_steps() if isinstance(step.component, kinds)]
    writes = [one.write for one in replacements.among(definition.steps)] if reads else []
    if not writes:
        return
    lineage = Lineage(definition)
    for write in writes:
        sources = lineage.of_result(write).reads
        for read in (one for one in reads if one.path in sources):
            if isinstance(read.component, ReadsPages):
                read.component.require_whole_list()
            elif _supplies_rows(definition, read, write) and not _is_repeated(definition, read):
                read.component.require_last_page()


def _supplies_rows(definition: ProcessDefinition, read: StepNode, write: StepNode) -> bool:
    """Return False for a lookup, whose response only adds fields to the rows."""
    later = list(step_roles.after(definition.steps, read.path))
    route = later[: later.index(write)] if write in later else []
    if failed_reads.gives_rows(read, route):
        return True
    if read.output.mode is OutputMode.INTO:
        takes_list = write.config.has("values") and write.config.is_one_expression("values")
        return takes_list and failed_reads.mentions(write, read.output.into)
    return not any(map(step_roles.may_split, step_roles.before(definition.steps, read.path)))


def _is_repeated(definition: ProcessDefinition, read: StepNode) -> bool:
    """Return whether the step is in a loop, which may request one page after another."""
    blocks = (one for one in definition.all_steps() if step_roles.is_inside(read.path, one))
    return any(one.capabilities.feeds_back for one in blocks)
