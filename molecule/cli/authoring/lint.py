"""The `molecule process lint` and `schema` commands, which need no cluster."""

# First, to keep unneeded modules from loading.
from molecule.telemetry import startup_tuning  # noqa: F401

# isort: split
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import Annotated, Literal

from cyclopts import Parameter

from molecule.cli.client import output, repository_files
from molecule.cli.client.failures import ExitCode
from molecule.component.registry import discover_lazily
from molecule.definition.authoring.lint import LintResult
from molecule.definition.authoring.lint import lint as look_at
from molecule.definition.imported.components import ImportedConnectors
from molecule.model.errors import Finding
from molecule.model.settings.limits import Limits


def lint(
    folder: Annotated[
        Path,
        Parameter(
            name=["--folder", "-f"],
            help="Repository folder that contains processes/. Default: the current folder.",
        ),
    ] = Path(),
    *,
    strict: Annotated[bool, Parameter(help="Treat warnings as errors.")] = False,
    environment: Annotated[
        str, Parameter(help="Check only this environment. Default: each file in environments/.")
    ] = "",
    form: output.OutputOption = "table",
) -> int:
    """Check a repository for errors and likely mistakes. No cluster is needed."""
    result = look_at(repository_files.read(folder), discover_lazily(), Limits(), environment)
    if form == "table":
        for line in format_findings(result, folder):
            print(line)
        for finding in result.suggestions:
            file = (folder / finding.file).as_posix()
            output.print_status(f"{file}:{_format_finding(finding, 'suggestion')}")
        errors, warnings = len(result.faults), len(result.warnings)
        output.print_status(
            f"{output.pluralize(errors, 'error')}, {output.pluralize(warnings, 'warning')}"
        )
    else:
        output.show(asdict(result), form=form)
    return ExitCode.FAILED if result.faults or (strict and result.warnings) else ExitCode.DONE


def schema(
    *,
    of: Annotated[
        Literal["processes", "tests", "schemas"],
        Parameter(help="Kind of file to describe: processes (default), tests or schemas."),
    ] = "processes",
    folder: Annotated[
        Path,
        Parameter(
            name=["--folder", "-f"],
            help="Repository whose connectors/ add steps. Default: the current folder.",
        ),
    ] = Path(),
) -> None:
    """Print the JSON Schema of process, test or schema files, for completion in editors."""
    from molecule.definition.authoring import case_file_schema, schema_file_schema
    from molecule.definition.authoring.process_schema import process_schema

    others = {"tests": case_file_schema.schema, "schemas": schema_file_schema.schema}
    if of in others:
        output.show(others[of](), form="json")
        return
    files = repository_files.read(folder, needs_processes=False)
    output.show(
        process_schema(ImportedConnectors.of(files, discover_lazily()).registry()), form="json"
    )


def format_findings(result: LintResult, folder: Path) -> Iterator[str]:
    """Yield one line per finding, in the compiler format that editors and CI systems parse."""
    by_severity = [(item, "error") for item in result.faults]
    by_severity += [(item, "warning") for item in result.warnings]
    by_severity.sort(key=lambda each: (each[0].file, each[0].line, each[0].column))
    for finding, severity in by_severity:
        yield f"{(folder / finding.file).as_posix()}:{_format_finding(finding, severity)}"


def _format_finding(finding: Finding, severity: str) -> str:
    where = f"{finding.where}: " if finding.where else ""
    hint = f" ({finding.hint})" if finding.hint else ""
    code = f" [{finding.code}]" if finding.code else ""
    return f"{finding.line}:{finding.column}: {severity}: {where}{finding.what}{hint}{code}"
