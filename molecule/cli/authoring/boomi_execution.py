"""The `molecule import boomi-execution` command."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated, Any

from cyclopts import Parameter

from molecule.boomi import dependencies, yaml_layout
from molecule.boomi.export_reader import ExportError
from molecule.boomi.translation import Names
from molecule.boomi.verification.execution_case import CaseBuilder, Documents
from molecule.boomi.verification.execution_documents import SIZE_HINT, read_documents
from molecule.cli.client import output, repository_files
from molecule.cli.client.failures import Failure
from molecule.component.registry import discover_lazily
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.syntax.findings import did_you_mean
from molecule.model import instants
from molecule.model.naming.ids import ProcessName


def boomi_execution(
    process: Annotated[str, Parameter(help="Name of the imported process.")],
    *,
    expect: Annotated[
        list[str],
        Parameter(
            negative=(),
            help="Documents that Boomi wrote: a file, folder or zip archive. If several steps "
            "write, repeat it as STEP=PATH. Returned documents are result=PATH.",
        ),
    ],
    inputs: Annotated[
        list[str] | None,
        Parameter(
            name="--input",
            negative=(),
            help="Documents that Boomi read. If several steps read, repeat it as STEP=PATH. "
            "Documents that the process started with are trigger=PATH.",
        ),
    ] = None,
    ignore: Annotated[
        list[str] | None,
        Parameter(negative=(), help="A field that may differ, such as Header/Created. Repeatable."),
    ] = None,
    at: Annotated[
        str, Parameter(help="Start time of the execution, such as 2026-03-01T08:00:00Z.")
    ] = "",
    name: Annotated[str, Parameter(help="Name of the test case.")] = "matches Boomi",
    environment: Annotated[
        str, Parameter(help="Environment file whose values the test case uses.")
    ] = "dev",
    folder: Annotated[
        Path,
        Parameter(name=["--folder", "-f"], help="Repository folder. Default: the current folder."),
    ] = Path(),
    overwrite: Annotated[bool, Parameter(help="Replace a test case of the same name.")] = False,
) -> None:
    """Write a test that compares a process with the documents of a Boomi execution."""
    if at and instants.milliseconds(at) is None:
        raise Failure(f"--at {at} is not a time with a zone", hint="write 2026-03-01T08:00:00Z")
    file = folder / "tests" / f"{process}.{Names().allocate(name, 'boomi')}.yaml"
    if file.exists() and not overwrite:
        raise Failure(f"{file} already exists", hint="choose another --name, or pass --overwrite")
    definition, values = _read_process(folder, ProcessName(process), environment)
    builder = CaseBuilder(definition)
    try:
        for role, add, arguments in (
            ("input", builder.add_input, inputs or []),
            ("expected", builder.add_output, expect),
        ):
            for step, documents in _read(arguments):
                count = output.pluralize(len(documents), f"{role} document")
                output.print_status(f"{add(step, documents)}: {count}")
    except ExportError as error:
        raise Failure(str(error), why=error.why, hint=error.hint) from None
    context = {key: value for key, value in (("at", at), ("values", values)) if value}
    case = {"name": name, **context, **builder.case(ignore or [])}
    text = yaml_layout.dump({"process": process, "cases": [case]})
    if not dependencies.parse(text):
        raise Failure("the documents exceed the limits of a test file", hint=SIZE_HINT)
    file.parent.mkdir(exist_ok=True)
    file.write_bytes(text.encode())
    print(file)
    if unanswered := builder.unanswered():
        output.print_status(f"these steps need an --input if they run: {', '.join(unanswered)}")
    if unchecked := builder.unchecked():
        output.print_status(f"these steps are not compared: {', '.join(unchecked)}")
    output.print_status(f"run: molecule process test {folder} --case {process}")


def _read(arguments: Sequence[str]) -> Iterator[tuple[str, Documents]]:
    """Yield the step and documents of each `[STEP=]PATH`, and last all those without a step."""
    unnamed = []
    for argument in arguments:
        step, _, path = argument.partition("=")
        if not path or Path(argument).exists():
            step, path = "", argument
        documents = read_documents(Path(path).expanduser(), Limits().yaml_bytes_max)
        if step:
            yield step, documents
        elif not documents:
            hint = "if a step had no documents, name it: STEP=PATH"
            raise ExportError(f"{path} contains no documents", hint=hint)
        else:
            unnamed += documents
    if unnamed:
        yield "", unnamed


def _read_process(
    folder: Path, process: ProcessName, environment: str
) -> tuple[ProcessDefinition, dict[str, Any]]:
    """Return a process and the environment values that it uses. Other processes may be invalid."""
    files = repository_files.read(folder)
    texts = {path: content.decode(errors="replace") for path, content in files.items()}
    repository = package.read(files, discover_lazily(), Limits(findings_max=100_000))
    if process not in repository.definitions:
        if (path := f"processes/{process}.yaml") not in files:
            hint = did_you_mean(process, repository.definitions)
            raise Failure(f"{folder} has no valid process {process}", hint=hint)
        used = dependencies.Dependencies(texts).of(path)
        findings = dict.fromkeys(item for item in repository.findings if item.file in used)
        raise Failure(
            f"the process {process} has errors",
            why="\n".join(repository_files.format_finding(item, folder) for item in findings),
            hint="replace its placeholders first",
        )
    if (path := f"environments/{environment}.yaml") not in files:
        raise Failure(f"{folder / path} does not exist", hint="choose another --environment")
    values = dependencies.parse(texts[path]).get("values") or {}
    sources = (texts[file] for file in repository.files[process])
    return repository.definitions[process], dependencies.values_used(values, sources)
