"""Translate all components of an export into the files of a repository, without I/O."""

import csv
import io
from collections.abc import Mapping, Sequence
from typing import Any, Final, get_args

from molecule.boomi import missing_components, yaml_layout
from molecule.boomi.connectors import environments, trading_partners
from molecule.boomi.dependencies import Dependencies
from molecule.boomi.export_reader import Component
from molecule.boomi.flow.call_graph import CallGraph
from molecule.boomi.flow.processes import ProcessTranslator
from molecule.boomi.maps import mapping
from molecule.boomi.translation import (
    Names,
    ReportEntry,
    Status,
    Translation,
    unread_findings,
)
from molecule.boomi.values import FUNCTIONS
from molecule.component.registry import discover_lazily
from molecule.definition import package
from molecule.definition.resources import forwarded_rows
from molecule.definition.syntax import keywords
from molecule.definition.syntax.warning_codes import WarningCode

REPORT_FILE: Final = "boomi-report.md"
ENVIRONMENT: Final = "dev"
ENVIRONMENT_FILE: Final = f"environments/{ENVIRONMENT}.yaml"


def translate(components: Sequence[Component], other_files: Sequence[str]) -> Translation:
    """Return the repository's files and the report's entries."""
    names: dict[str, Names] = {}
    translation = Translation(
        {component.id: component for component in components},
        {
            component.id: names.setdefault(component.type, Names()).allocate(
                component.name, "unnamed"
            )
            for component in components
        },
    )
    environments.prepare(translation)
    for component in components:
        trading_partners.detach_lines(component)
    calls = CallGraph(translation)
    translation.called = calls.called
    processes = {
        f"processes/{process['process']}.yaml": (translation.names[id_], process)
        for id_ in calls.graphs
        for process in ProcessTranslator(
            translation.components[id_], translation, calls
        ).translate()
    }
    translation.files |= {path: yaml_layout.dump(one) for path, (_, one) in processes.items()}
    for path, content in environments.finish(translation).items():
        translation.files[path] = yaml_layout.dump(content)
    for component in components:
        name = translation.names[component.id]
        if component.type in environments.COMPONENT_TYPES:
            continue
        if component.type == "crossref":
            translation.files[f"tables/{name}.csv"] = _table(component)
            translation.entries.append(ReportEntry(name, "", component.type, "translated"))
        elif component.type != "process" and component.id not in translation.used:
            reason = "only an untranslated shape, or none, refers to it"
            translation.entries.append(ReportEntry(name, "", component.type, "unused", reason))
            continue
        if component.type != "process":
            translation.entries += [
                ReportEntry(name, "", component.type, *finding)
                for finding in unread_findings(component.body)
            ]
    translation.entries += [
        ReportEntry(name, "", "file", "unused", "it contains no component") for name in other_files
    ]
    for name, source in FUNCTIONS.items():
        translation.files[f"functions/{name}.jsonata"] = source
    translation.entries = missing_components.without_premature_findings(translation)
    assessed = {id_ for id_, _ in translation.map_functions}
    for component in components:
        if component.type == "transform.map" and component.id not in assessed:
            mapping.assess(component, translation)
    _remove_unused_functions(translation.files)
    _accept_repeats(translation, processes)
    return translation


def _accept_repeats(
    translation: Translation, processes: Mapping[str, tuple[str, dict[str, Any]]]
) -> None:
    """Accept each risk that Boomi has too, such as a write for which the export names no key."""
    files = {path: text.encode() for path, text in translation.files.items()}
    read = package.read(files, discover_lazily(extensions=False))
    uses = {str(name): forwarded_rows.of_process(one) for name, one in read.definitions.items()}
    for refusal in dict.fromkeys((*read.refusals(), *forwarded_rows.refusals(uses))):
        if not refusal.code:
            continue
        name, process = processes[refusal.file]
        if refusal.where == "trigger":
            process["trigger"]["dedup"] = keywords.NO_DEDUP
            fix = "set `dedup` to the field that identifies a request"
        else:
            codes = list(dict.fromkeys((*process.get("accept_warnings", ()), str(refusal.code))))
            process |= {"accept_warnings": codes, "steps": process.pop("steps")}
            fix = f"give the step {refusal.where} a key, and remove `accept_warnings`"
        translation.files[refusal.file] = yaml_layout.dump(process)
        reason = "a record that comes again is written again, as in Boomi"
        if refusal.code != WarningCode.MISSING_ONCE_PER:
            reason, fix = f"in the step {refusal.where}, {refusal.what}", refusal.hint
        translation.entries.append(ReportEntry(name, "", "process", "review", reason, fix))


def _remove_unused_functions(files: dict[str, str]) -> None:
    used = Dependencies(files).of(*(path for path in files if path.startswith("processes/")))
    for path in files.keys() - used:
        if path.startswith("functions/"):
            del files[path]


def count_shapes(entries: Sequence[ReportEntry]) -> dict[str, int]:
    """Count the shapes by outcome. A shape with any untranslated part is untranslated."""
    shapes: dict[str, set[tuple[str, str]]] = {status: set() for status in get_args(Status)}
    for entry in entries:
        if entry.shape:
            shapes[entry.status].add((entry.component, entry.shape))
    return {
        "translated": len((shapes["translated"] | shapes["review"]) - shapes["untranslated"]),
        "untranslated": len(shapes["untranslated"]),
        "unused": len(shapes["unused"]),
    }


def _table(component: Component) -> str:
    """Return a cross-reference table as CSV, with a row number if the first column repeats."""
    header = [item.findtext(".", "") for item in component.body.findall("ColumnHeaders/*")]
    rows = [
        [cells.get(str(index), "") for index in range(len(header))]
        for row in component.body.findall("Rows/row")
        for cells in [{cell.get("colIdx"): cell.get("value", "") for cell in row.iter("ref")}]
    ]
    if len({row[0] for row in rows if row and row[0]}) != len(rows):
        header = ["row_number", *header]
        rows = [[str(number), *row] for number, row in enumerate(rows, 1)]
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows([header, *rows])
    return text.getvalue()
