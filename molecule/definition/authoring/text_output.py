"""Warn about XSLT and fixed-width output that a recipient would misread."""

import re
from itertools import pairwise
from typing import Final

from molecule.component.purposes import Purpose
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.formats.records import VARIABLE_WIDTH_CHARSETS

_PROLOG_OR_COMMENT: Final = re.compile(r"<!--.*?-->|<[?!][^>]*>", re.DOTALL)
_NOT_XML: Final = re.compile(r"""output\s[^>]*method\s*=\s*["'](?:text|html|json)""")


def warn(definition: ProcessDefinition, findings: Findings) -> None:
    """Check the stylesheets of a process, the steps after them, and its fixed-width writers."""

    def advise(step: StepNode, what: str, hint: str) -> None:
        if step.place.file == definition.file:  # Called processes are checked separately.
            findings.advise(
                (step.place.line, step.place.column),
                step.path,
                what,
                hint,
                WarningCode.MALFORMED_OUTPUT,
            )

    steps = list(definition.all_steps())
    for step in steps:
        if _has_uneven_lines(step):
            advise(
                step,
                "widths count characters, so a character outside ASCII lengthens its line in bytes",
                "set layout.widths to `bytes` or `characters`, or use a single-byte `charset`",
            )
    for path in (definition.steps, *(path for step in steps for path in step.paths.values())):
        for before, step in pairwise(path):
            is_result = before.output.mode is OutputMode.REPLACE
            if is_result and (xslt := _stylesheet(before)) and (hint := _quoting_fix(xslt, step)):
                advise(step, "the stylesheet's output may be sent as a quoted JSON string", hint)


def _stylesheet(step: StepNode) -> str:
    stylesheet = step.config.anything("xslt") if "xslt" in step.config else None
    return _PROLOG_OR_COMMENT.sub("", getattr(stylesheet, "text", ""))


def _written_format(step: StepNode) -> str | None:
    is_writer = "content" in step.spec.fields or step.capabilities.packs_rows
    has_formats = {"format", "charset", "layout"} <= step.spec.fields.keys()
    return step.config.optional_text("format") if is_writer and has_formats else None


def _has_uneven_lines(step: StepNode) -> bool:
    return (
        _written_format(step) == "fixed_width"
        and step.config.text("charset") in VARIABLE_WIDTH_CHARSETS
        and "widths" not in (step.config.anything("layout") or {})
    )


def _quoting_fix(xslt: str, step: StepNode) -> str:
    config = step.config
    if _written_format(step) == "json" and not config.has("content"):
        return "set `format: text`"
    if step.capabilities.purpose is Purpose.REQUEST and step.component.data_flow.reads_document:
        headers = config.template("headers").shape
        has_type = not isinstance(headers, dict) or "content-type" in map(str.lower, headers)
        if _NOT_XML.search(xslt) and not has_type:
            return "set a `Content-Type` header, such as text/plain"
    return ""
