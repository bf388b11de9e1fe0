"""Refuse a process that puts the file of a `combine` where a whole file does not fit."""

from itertools import pairwise
from typing import Final

from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.findings import Findings

_NOT_APPENDABLE: Final = frozenset({"json", "xml", "excel", "parquet", "avro"})


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Check the file writes and the response of a process."""
    # Called processes are checked separately.
    steps = [step for step in definition.all_steps() if step.place.file == definition.file]
    for path in (definition.steps, *(path for step in steps for path in step.paths.values())):
        for before, step in pairwise(path):
            if _file_format(before) and _writes_input(step) and step.place.file == definition.file:
                _check_write(before, step, findings)
    if _replies_with_result(definition) and _file_format(last := definition.steps[-1]):
        findings.refuse(
            (last.place.line, last.place.column),
            last.path,
            "the caller receives the combined file as base64 inside JSON",
            "add a `respond` step with a `content-type` header to send the file itself, or a "
            "`data.encode` step to send it as base64",
        )


def _check_write(combine: StepNode, write: StepNode, findings: Findings) -> None:
    format_, layout = _file_format(combine), combine.config.anything("layout") or {}
    is_unchanged = write.config.is_omitted("format") or write.config.text("format") in (
        "auto",
        "bytes",
    )
    if not is_unchanged and combine.output.mode is OutputMode.REPLACE:
        what = f"step {combine.id} outputs a finished {format_} file, which is serialized again"
        hint = "remove `format` to write it unchanged"
    elif not (write.config.has("if_exists") and write.config.text("if_exists") == "append"):
        return
    elif format_ == "csv" and layout.get("header") is not False:
        what = "each append repeats the header row of the combined file"
        hint = "remove `combine` and set `format: csv` here, which writes the header once"
    elif format_ in _NOT_APPENDABLE:
        what = f"appending one {format_} file to another makes the result invalid"
        hint = "use `format: json_lines`, or put ${$execution.id} in the path"
    else:
        return
    findings.refuse((write.place.line, write.place.column), write.path, what, hint)


def _file_format(step: StepNode) -> str:
    """Return the format of the bytes that a `combine` step outputs, or else an empty string."""
    format_ = step.config.optional_text("format") if step.capabilities.packs_rows else None
    return format_ if format_ and format_ != "text" else ""


def _writes_input(step: StepNode) -> bool:
    return (
        step.capabilities.handles_files
        and {"content", "format"} <= step.spec.fields.keys()
        and not step.config.has("content")
    )


def _replies_with_result(definition: ProcessDefinition) -> bool:
    trigger, steps = definition.trigger, list(definition.all_steps())
    is_waited_for = trigger.capabilities.serves_api and trigger.config.text("reply") == "result"
    return is_waited_for and bool(steps) and not any(step.capabilities.responds for step in steps)
