"""Refuse a watch whose executions all write one file, unless only the last is meant to be kept."""

from molecule.component.file_path_conflicts import OVERWRITE_HINT
from molecule.definition.analysis import written_paths
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.syntax.findings import Findings
from molecule.formats.records import SINGLE_RECORD_FORMATS


def check(definition: ProcessDefinition, findings: Findings) -> None:
    """Refuse each step whose path is the same for all records or all files of the watch."""
    config = definition.trigger.config
    if not definition.trigger.capabilities.handles_files:
        return
    has_records = config.text("format") not in SINGLE_RECORD_FORMATS
    is_per_record = has_records and config.text("per") == "document"
    has_many_files = any(mark in config.text("pattern") for mark in "*?[")
    for step in definition.all_steps():
        if (path := written_paths.checked_path(definition, step)) is None:
            continue
        if is_per_record and written_paths.is_same_for_file(path):
            what = "each record's execution writes the same file, so only the last record is kept"
            hint = "use `per: event` and `combine`, or put a document field in the path with ${...}"
        elif has_many_files and written_paths.is_same_for_all(path):
            what = "each watched file's execution writes the same file, so only the last is kept"
            hint = "put ${$trigger.file} or ${$execution.id} in the path"
        else:
            continue
        position = (step.place.line, step.place.column)
        findings.refuse(position, step.path, what, f"{hint}; {OVERWRITE_HINT}")
