"""The `molecule process lint` and `schema` commands, which need no cluster."""

from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import Annotated, Literal

from cyclopts import Parameter

from molecule.cli import output, repository_files
from molecule.cli.failures import ExitCode
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import case_schema
from molecule.definition.editor_schema import schema_of
from molecule.definition.lint import Linted
from molecule.definition.lint import lint as look_at
from molecule.model.errors import Finding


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
    form: Annotated[
        output.Form,
        Parameter(name=["--output", "-o"], help="Output format: table (default), json or yaml."),
    ] = "table",
) -> int:
    """Check a repository for errors and likely mistakes. No cluster is needed."""
    found = look_at(repository_files.read(folder), discover(), Limits())
    if form == "table":
        for line in told(found, folder):
            print(line)
        faults, warnings = len(found.faults), len(found.warnings)
        output.talk(f"{output.count(faults, 'error')}, {output.count(warnings, 'warning')}")
    else:
        output.show(asdict(found), form=form)
    return ExitCode.FAILED if found.faults or (strict and found.warnings) else ExitCode.DONE


def schema(
    *,
    of: Annotated[
        Literal["processes", "tests"],
        Parameter(help="Kind of file to describe: processes (default) or tests."),
    ] = "processes",
) -> None:
    """Print the JSON Schema of process or test files, for editor completion and validation."""
    found = case_schema.schema() if of == "tests" else schema_of(discover())
    output.show(found, form="json")


def told(found: Linted, folder: Path) -> Iterator[str]:
    """Yield one line per finding, in the compiler format that editors and CI systems parse."""
    marked = [(one, "error") for one in found.faults]
    marked += [(one, "warning") for one in found.warnings]
    marked.sort(key=lambda each: (each[0].file, each[0].line, each[0].column))
    for finding, weight in marked:
        yield f"{(folder / finding.file).as_posix()}:{_said(finding, weight)}"


def _said(finding: Finding, weight: str) -> str:
    where = f"{finding.where}: " if finding.where else ""
    hint = f" ({finding.hint})" if finding.hint else ""
    return f"{finding.line}:{finding.column}: {weight}: {where}{finding.what}{hint}"
