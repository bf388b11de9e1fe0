"""Warn when many documents are written to the same file or object, overwriting each other.

Users of tools that treat a file as one document tend to read records and write them straight back,
which keeps only the last record. The warning is given only if there are certainly several
documents, or if a query could be declared to return one row.
"""

import re
from typing import Final

from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.expression.expression import Expression
from molecule.expression.template import StringTemplate, Template

_SAME_FOR_ALL: Final = re.compile(
    r"\s*\$(?:(?:trigger|execution|environment)(?:\.\w+)*|now\(\))\s*"
)
_SINGLE_DOCUMENT_FORMATS: Final = frozenset({"json", "text", "bytes"})
"""Formats in which a file is a single document."""
_WATCHES: Final = frozenset({"file.watch", "sftp.watch", "ftp.watch", "object.watch"})
_READS: Final = frozenset({"file.read", "sftp.read", "ftp.read", "object.get"})
_WRITES: Final = frozenset({"file.write", "sftp.write", "ftp.write", "object.put"})
_MAY_MAKE_ONE: Final = frozenset({"aggregate", "combine", "sql.transform"})


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Warn about each step that writes every document of a list to the same file."""
    trigger = definition.trigger
    begins_with_many = (
        trigger.type in _WATCHES
        and trigger.config.text("per") == "event"
        and trigger.config.text("format") not in _SINGLE_DOCUMENT_FORMATS
    )
    _OverwriteChecker(definition.file, findings).check_steps(
        definition.steps, many=begins_with_many
    )


class _OverwriteChecker:
    def __init__(self, file: str, findings: Findings) -> None:
        self._file = file
        self._findings = findings

    def check_steps(self, steps: tuple[StepNode, ...], *, many: bool) -> bool:
        """Check the steps and return True if several documents may come out of the last one.

        `many` says whether several documents go in.
        """
        for step in steps:
            if many and step.type in _WRITES and step.when is None:
                self._check_write(step)
            many = self._outputs_many(step, many=many)
        return many

    def _check_write(self, step: StepNode) -> None:
        is_here = step.place.file == self._file  # Called processes are checked separately.
        if is_here and _is_same_for_all(step.config.template("path")):
            what = "every document is written to the same file, so only the last one is kept"
            hint = "combine the documents first, or put a document field in the path with ${...}"
            self._findings.warn((step.place.line, step.place.column), step.path, what, hint)

    def _outputs_many(self, step: StepNode, *, many: bool) -> bool:
        ends = {name: self.check_steps(path, many=many) for name, path in step.paths.items()}
        match step.spec.per:
            case "block":
                return ends.get("body", any(ends.values()))
            case "block:paths":
                return many and not step.config.has("take")
            case "block:each":  # The iterations write one after another.
                return many or any(ends.values())
        if step.type in _MAY_MAKE_ONE:
            return many and step.config.has("by")
        return many or _makes_many(step) or any(ends.values())


def _makes_many(step: StepNode) -> bool:
    if step.output.mode is not OutputMode.REPLACE:
        return False
    if step.type == "sql.query":
        return step.config.text("rows") == "each"
    if step.type in _READS:
        return step.config.text("format") not in _SINGLE_DOCUMENT_FORMATS
    return step.type == "split"


def _is_same_for_all(path: Template) -> bool:
    if path.fixed:
        return True
    return isinstance(path.shape, StringTemplate) and all(
        _SAME_FOR_ALL.fullmatch(part.source) is not None
        for part in path.shape.parts
        if isinstance(part, Expression)
    )
