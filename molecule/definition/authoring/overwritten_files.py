"""Warn when many documents are written to the same file or object.

Users of tools that treat a file as one document tend to read records and write them straight back.
That fails at run time. The warning is given only if there are certainly several documents, or if a
query could be declared to return one row.
"""

from molecule.component.data_flow import Extent, Records, declared_by
from molecule.component.file_path_conflicts import OVERWRITE_HINT
from molecule.definition.analysis import step_roles, written_paths
from molecule.definition.process.checks.paged_sources import ReadsPages
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.formats.records import SINGLE_RECORD_FORMATS


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Warn about each step that writes every document of a list to the same file."""
    trigger = definition.trigger
    many = trigger.capabilities.handles_files and step_roles.may_start_with_many(trigger)
    _OverwriteChecker(definition, findings).check_steps(definition.steps, many=many, is_loop=False)


class _OverwriteChecker:
    def __init__(self, definition: ProcessDefinition, findings: Findings) -> None:
        self._definition = definition
        self._findings = findings

    def check_steps(self, steps: tuple[StepNode, ...], *, many: bool, is_loop: bool) -> bool:
        """Check the steps and return True if several documents may come out of the last one.

        `many` says whether several documents go in, and `is_loop` whether the steps run in several
        iterations of a `foreach`.
        """
        for step in steps:
            if many or is_loop:
                self._check_write(step)
            many = self._outputs_many(step, many=many, is_loop=is_loop)
        return many

    def _check_write(self, step: StepNode) -> None:
        path = written_paths.checked_path(self._definition, step)
        if path is not None and written_paths.is_same_for_execution(path):
            what = "every document is written to the same file, so the step fails if they differ"
            hint = "combine the documents first, or put a document field in the path with ${...}"
            position = (step.place.line, step.place.column)
            self._findings.warn(position, step.path, what, f"{hint}; {OVERWRITE_HINT}")

    def _outputs_many(self, step: StepNode, *, many: bool, is_loop: bool) -> bool:
        is_loop = is_loop or (many and step.spec.per == "block:each")
        ends = {
            name: self.check_steps(path, many=many, is_loop=is_loop)
            for name, path in step.paths.items()
        }
        match step.spec.per:
            case "block":
                return ends.get("body", any(ends.values()))
            case "block:paths":
                return many and not step.config.has("take")
            case "block:each":  # The iterations write one after another.
                return many or any(ends.values())
        flow = step.data_flow
        if step.kind == "step" and flow.records is Records.MERGES and flow.sets is None:
            return many and step.config.has("by")
        return many or _makes_many(step) or any(ends.values())


def _makes_many(step: StepNode) -> bool:
    if step.output.mode is not OutputMode.REPLACE:
        return False
    is_read = step.spec.reads_outside and step.follows_conventions
    if is_read and step.config.has("rows"):
        return bool(step.config.anything("rows") == "each")
    if is_read and step.capabilities.handles_files:
        return step.config.text("format") not in SINGLE_RECORD_FORMATS
    flow = step.data_flow
    is_whole_list = step.spec.reads_outside and flow.is_list and flow.extent is not Extent.PART
    # Without a declaration, `is_list` only follows from the name of the step's type.
    is_known = step.follows_conventions or declared_by(step.component) is not None
    is_paged = "paginate" in step.spec.fields and isinstance(step.component, ReadsPages)
    return is_paged or (is_known and (step_roles.unpacks(step) or is_whole_list))
