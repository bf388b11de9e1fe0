"""Translate an uploaded Boomi export into the contents of drafts."""

from collections.abc import Iterator, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from molecule.boomi import dependencies, export_reader, repository, yaml_layout
from molecule.boomi.export_reader import ExportError
from molecule.boomi.verification import assessment, report
from molecule.boomi.verification.execution_documents import read_within
from molecule.design.task_input import TaskInput
from molecule.formats.compression.zip_archives import zip_members
from molecule.formats.records import UnreadableInput
from molecule.model.errors import InvalidInput
from molecule.model.migration_assessment import Assessment

_SIZE_HINT: Final = "import the export in parts, or with `molecule import boomi`"


def translate(task: TaskInput) -> dict[str, Any]:
    """Return the assessment, the repository's files, and the files of each draft."""
    name, content, limits = task.arguments["name"], task.files["export"], task.limits
    try:
        files = [(name, content)]
        if content.startswith(b"PK"):
            # Skipped members count as well, because they may have to be decompressed.
            members = read_within(zip_members([content]), limits.package_bytes_max, _SIZE_HINT)
            files = sorted(file for file in members if file[0].lower().endswith((".xml", ".json")))
        if len(files) > limits.files_per_package_max:
            count = limits.files_per_package_max
            raise InvalidInput(f"{name} has more than {count} files: {_SIZE_HINT}")
        translation = repository.translate(*export_reader.parse_export(Path(name), files))
    except ExportError as error:
        why = f" ({error.why})" if error.why else ""
        raise InvalidInput(f"{error}{why}: {error.hint}") from None
    except UnreadableInput as error:
        raise InvalidInput(f"cannot read {name}: {error}") from None
    assessed = assessment.assess(translation, task.registry, limits)
    return {
        "assessment": asdict(assessed),
        "files": translation.files
        | {repository.REPORT_FILE: report.render(assessed, translation.entries)},
        "drafts": list(_drafts(assessed, translation.files)),
    }


def _drafts(assessed: Assessment, files: Mapping[str, str]) -> Iterator[dict[str, Any]]:
    """Yield a draft for each process, except for those that are part of a caller's draft."""
    references = dependencies.Dependencies(files)
    environment = dependencies.parse(files[repository.ENVIRONMENT_FILE])
    used = {item.name: references.of(f"processes/{item.name}.yaml") for item in assessed.processes}
    included: set[str] = set()
    for process, paths in sorted(used.items(), key=lambda item: -len(item[1])):  # Callers first.
        if paths[0] in included:
            continue
        included.update(paths)
        texts = (files[path] for path in paths)
        sections = {
            "environment": repository.ENVIRONMENT,
            "values": dependencies.values_used(environment.get("values", {}), texts),
            "connections": {
                name: settings
                for name, settings in environment.get("connections", {}).items()
                if f"connections/{name}.yaml" in paths
            },
        }
        text = yaml_layout.dump({key: value for key, value in sections.items() if value})
        yield {"process": process, "paths": paths, "environment_file": text}
