"""Warn when many documents are written to the same file or object.

Users of tools that treat a file as one document tend to read records and write them straight back.
Within one execution that fails at run time; across executions, only the last record is kept. The
warning is given only if there are certainly several documents, or if a query could be declared to
return one row. A watch of several files also loses data if every execution writes the same path.
"""

import re
from typing import Final

from molecule.component.data_flow import Extent, Records, declared_by
from molecule.component.file_path_conflicts import SAME_PATH, WritesFiles
from molecule.definition.analysis import step_roles
from molecule.definition.process.checks.paged_sources import ReadsPages
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.expression import Expression
from molecule.expression.template import StringTemplate, Template

_SAME_IN_EXECUTION: Final = re.compile(
    r"\s*\$(?!trigger\.(?:line|record|member)\b)"
    r"(?:(?:trigger|execution|environment)(?:\.\w+)*|now\(\))\s*"
)
_SAME_IN_FILE: Final = re.compile(r"\s*\$(?:trigger\.(?:file|name)|environment(?:\.\w+)*)\s*")
_SAME_IN_ENVIRONMENT: Final = re.compile(r"\s*\$environment(?:\.\w+)*\s*")
_WILDCARD: Final = re.compile(r"[*?\[]")
_SINGLE_DOCUMENT_FORMATS: Final = frozenset({"json", "text", "bytes"})
"""Formats in which a file is a single document."""
_OVERWRITE_HINT: Final = f"to keep only the last, set `{SAME_PATH}: overwrite`"


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Warn about each step that writes every document of a list to the same file."""
    trigger = definition.trigger
    has_records = (
        trigger.capabilities.handles_files
        and trigger.config.text("format") not in _SINGLE_DOCUMENT_FORMATS
    )
    is_per_record = has_records and trigger.config.text("per") == "document"
    pattern = trigger.config.text("pattern") if trigger.capabilities.handles_files else ""
    checker = _OverwriteChecker(
        definition,
        findings,
        is_per_record=is_per_record,
        has_many_files=bool(_WILDCARD.search(pattern)),
    )
    checker.check_steps(definition.steps, many=has_records and not is_per_record, is_loop=False)


class _OverwriteChecker:
    def __init__(
        self,
        definition: ProcessDefinition,
        findings: Findings,
        *,
        is_per_record: bool,
        has_many_files: bool,
    ) -> None:
        self._file = definition.file
        self._findings = findings
        self._is_per_record = is_per_record
        self._has_many_files = has_many_files

    def check_steps(self, steps: tuple[StepNode, ...], *, many: bool, is_loop: bool) -> bool:
        """Check the steps and return True if several documents may come out of the last one.

        `many` says whether several documents go in, and `is_loop` whether the steps run in several
        iterations of a `foreach`.
        """
        for step in steps:
            # Called processes are checked separately.
            if step.when is None and step.place.file == self._file:
                self._check_write(step, many=many or is_loop)
            many = self._outputs_many(step, many=many, is_loop=is_loop)
        return many

    def _check_write(self, step: StepNode, *, many: bool) -> None:
        operation = step.component
        if not isinstance(operation, WritesFiles) or not operation.checks_same_path:
            return
        path = step.config.template(operation.path_field)
        if _ends_in_slash(path):
            return  # A move into a folder keeps each file's name.
        report, code = self._findings.warn, WarningCode.OVERWRITTEN_FILE.value
        if many and _uses_only(path, _SAME_IN_EXECUTION):
            what = "every document is written to the same file, so the step fails if they differ"
            hint = "combine the documents first, or put a document field in the path with ${...}"
            code = ""  # The step fails instead of losing a document.
        elif self._is_per_record and _uses_only(path, _SAME_IN_FILE):
            what = "each record's execution writes the same file, so only the last record is kept"
            hint = "use `per: event` and `combine`, or put a document field in the path with ${...}"
        elif self._has_many_files and _replaces(step) and _uses_only(path, _SAME_IN_ENVIRONMENT):
            what = "each watched file's execution writes the same file, so only the last is kept"
            hint = "put ${$trigger.file} or ${$execution.id} in the path"
            report = self._findings.advise
        else:
            return
        position = (step.place.line, step.place.column)
        report(position, step.path, what, f"{hint}; {_OVERWRITE_HINT}", code)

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
        return step.config.text("format") not in _SINGLE_DOCUMENT_FORMATS
    flow = step.data_flow
    is_whole_list = step.spec.reads_outside and flow.is_list and flow.extent is not Extent.PART
    # Without a declaration, `is_list` only follows from the name of the step's type.
    is_known = step.follows_conventions or declared_by(step.component) is not None
    is_paged = "paginate" in step.spec.fields and isinstance(step.component, ReadsPages)
    return is_paged or (is_known and (step_roles.unpacks(step) or is_whole_list))


def _replaces(step: StepNode) -> bool:
    return "if_exists" not in step.config or step.config.text("if_exists") == "replace"


def _ends_in_slash(path: Template) -> bool:
    last = path.shape.parts[-1] if isinstance(path.shape, StringTemplate) else path.shape
    return isinstance(last, str) and last.endswith("/")


def _uses_only(path: Template, variables: re.Pattern[str]) -> bool:
    """Return True if the path is fixed, or each of its expressions matches `variables`."""
    if path.fixed:
        return True
    return isinstance(path.shape, StringTemplate) and all(
        variables.fullmatch(part.source) is not None
        for part in path.shape.parts
        if isinstance(part, Expression)
    )
