"""The `molecule process graph` command: print a process as a Mermaid flowchart."""

from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from molecule.cli.client import output, repository_files, version_lookup
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import routes
from molecule.component.registry import discover_lazily
from molecule.config import Limits
from molecule.definition.authoring.mermaid import flowchart
from molecule.definition.imported.components import ImportedConnectors
from molecule.definition.process.parser import parse_process
from molecule.definition.process.subprocess_calls import ProcessIndex


def graph(
    process: Annotated[
        str, Parameter(help="Name or file of the process. Optional if the folder has only one.")
    ] = "",
    *,
    folder: Annotated[
        Path | None,
        Parameter(
            name=["--folder", "--file", "-f"],
            help="Repository folder that contains processes/. Default: the current folder.",
        ),
    ] = None,
    environment: Annotated[
        str, Parameter(help="Draw the version that is active in this environment.")
    ] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Print a process as a Mermaid flowchart."""
    if environment and (folder is not None or not process):
        raise Failure(
            "--environment needs a process name, and cannot be combined with --folder",
            hint="use: molecule process graph NAME --environment ENVIRONMENT",
            code=ExitCode.WRONG_USAGE,
        )
    limits, file = Limits(), ""
    if environment:
        files = _deployed_files(process, environment, shared)
    elif process.endswith(".yaml"):
        file, files = process, _files_around(Path(process))
    else:
        files = repository_files.read(folder or Path())
    index = ProcessIndex(files, limits)
    if file:
        content = Path(file).read_bytes()
    else:
        file = _find(index, process)
        content = files[file]
    registry = ImportedConnectors.of(files, discover_lazily()).registry()
    parsed = parse_process(content, file, registry, limits, processes=index)
    if parsed.definition is None:
        raise Failure(
            f"cannot draw {file}",
            why="\n".join(map(str, parsed.findings)),
            hint="fix the listed errors",
        )
    chart = flowchart(parsed.definition)
    if shared.output == "table":
        print(chart)
    else:
        output.show({"process": parsed.definition.name, "mermaid": chart}, form=shared.output)


def _files_around(file: Path) -> dict[str, bytes]:
    """Return the repository that contains a process file, for the processes that it calls."""
    folders = (parent.parent for parent in file.resolve().parents if parent.name == "processes")
    root = next(folders, None)
    return {} if root is None else repository_files.read(root)


def _deployed_files(process: str, environment: str, shared: CommonOptions) -> dict[str, bytes]:
    with shared.cluster() as cluster:
        description = version_lookup.fetch_process(cluster, process)
        version = version_lookup.resolve_version(description, environment)
        call = routes.GET_VERSION.request(f"graph {process}", process, version)
        sources = cluster.request(call).value
    return {name: text.encode() for name, text in sources["files"].items()}


def _find(index: ProcessIndex, process: str) -> str:
    """Return the file of the named process, or of the only one."""
    known = index.by_name()
    name = process or (next(iter(known)) if len(known) == 1 else "")
    if name in known:
        return known[name][0]
    raise Failure(
        f"there is no process named {name}" if name else "name the process to draw",
        why=f"the readable processes are: {', '.join(known) or 'none'}",
        hint="run `molecule process lint`, or add --environment to draw a deployed process",
        code=ExitCode.WRONG_USAGE,
    )
