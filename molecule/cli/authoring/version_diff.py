"""The `molecule process diff` command: compare two versions' sources and effects.

Each side is either a version stored in the cluster or the version that `apply` would build from a
folder.
"""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import output, repository_files, version_lookup
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import routes
from molecule.model.encoding import unified_diff

if TYPE_CHECKING:
    from molecule.model.responses.processes import ProcessShape

_STEP_COLUMNS: Final = ("change", "step", "type", "effect", "connection")
_VERSION_HELP: Final = "Version to compare: a hash prefix, or an environment where it is active."


@dataclass(frozen=True, slots=True)
class DiffSide:
    """One side of a diff: its display name, its source files, and its effect steps by path."""

    name: str
    version: str
    files: Mapping[str, str]
    effects: Mapping[str, Mapping[str, Any]]


def diff(
    process: Annotated[str, Parameter(help="Name of the process.")],
    *,
    from_: Annotated[
        str,
        Parameter(
            name="--from", help=f"{_VERSION_HELP} This is the older side. Default: see above."
        ),
    ] = "",
    to: Annotated[str, Parameter(help=_VERSION_HELP)] = "",
    file: Annotated[
        Path | None,
        Parameter(
            name=["--file", "-f"],
            help="Compare with the process in this repository folder, instead of --to.",
        ),
    ] = None,
    shared: CommonOptions = SHARED,
) -> int:
    """Show the differences between two versions of a process."""
    if file is not None and to:
        raise Failure("--to and --file cannot be used together", code=ExitCode.WRONG_USAGE)
    with shared.cluster() as cluster:
        process_view = version_lookup.fetch_process(cluster, process)
        if file is not None:
            active = from_ or version_lookup.only_deployment(process_view, "--from")["environment"]
            before, after = _stored_side(cluster, process_view, active), _folder_side(process, file)
        else:
            active = to or version_lookup.only_deployment(process_view, "--to")["environment"]
            before = _stored_side(
                cluster, process_view, from_ or _previous_version(process_view, active)
            )
            after = _stored_side(cluster, process_view, active)
    files, steps = _file_changes(before, after), _step_changes(before, after)
    if shared.output == "table":
        _print_diff(process, before, after, files, steps)
    else:
        sides = {"from": _side_summary(before), "to": _side_summary(after)}
        result = {"process": process, **sides, "files": files, "effects": steps}
        output.show(result, form=shared.output)
    return ExitCode.DIFFERENT if files else ExitCode.DONE


def _previous_version(process_view: "ProcessShape", reference: str) -> str:
    for deployment in process_view["deployments"]:
        if deployment["environment"] == reference and deployment.get("replaced"):
            return deployment["replaced"]
    raise Failure(
        f"no previous version is recorded for {reference}, so there is nothing to compare with",
        hint="add --from with an environment or a version prefix",
        code=ExitCode.WRONG_USAGE,
    )


def _stored_side(cluster: ClusterClient, process_view: "ProcessShape", reference: str) -> DiffSide:
    process, version = (
        process_view["process"],
        version_lookup.resolve_version(process_view, reference),
    )
    call = routes.GET_VERSION.request(f"fetch version {reference} of {process}", process, version)
    stored = cluster.request(call).value
    is_environment = any(entry["environment"] == reference for entry in process_view["deployments"])
    name = reference if is_environment else version[: output.SHORT_VERSION_LENGTH]
    return DiffSide(
        name, version, stored["files"], {entry["step"]: entry for entry in stored["effects"]}
    )


def _folder_side(process: str, folder: Path) -> DiffSide:
    """Build the process from a repository folder. No environment is needed for that."""
    from molecule.component.registry import discover_lazily
    from molecule.config import Limits
    from molecule.definition import package, version_description
    from molecule.model.naming.ids import ProcessName

    files, name, limits = repository_files.read(folder), ProcessName(process), Limits()
    read = package.read(files, discover_lazily(), limits)
    if name not in read.definitions:
        errors = "\n".join(
            repository_files.format_finding(entry, folder) for entry in read.findings
        )
        raise Failure(
            f"{folder} does not contain a valid process named {process}",
            why=errors or f"it contains: {', '.join(sorted(read.definitions)) or 'none'}",
            hint=f"see: molecule process lint {folder}",
        )
    described = version_description.of_repository(read, files, name, limits)
    return DiffSide(
        folder.as_posix(),
        "",
        described.files,
        {entry.step: asdict(entry) for entry in described.effects},
    )


def _file_changes(before: DiffSide, after: DiffSide) -> list[dict[str, str]]:
    return [
        {
            "file": path,
            "change": _change(path, before.files, after.files),
            "diff": unified_diff.of_file(
                path, before.files.get(path), after.files.get(path), (before.name, after.name)
            ),
        }
        for path in sorted(before.files.keys() | after.files.keys())
        if before.files.get(path) != after.files.get(path)
    ]


def _step_changes(before: DiffSide, after: DiffSide) -> list[dict[str, str]]:
    """Return the effect steps that differ, in the newer side's order, then the removed ones."""
    all_steps = {**before.effects, **after.effects}
    return [
        {"change": _change(step, before.effects, after.effects), **all_steps[step]}
        for step in dict.fromkeys([*after.effects, *before.effects])
        if before.effects.get(step) != after.effects.get(step)
    ]


def _change(name: str, before: Mapping[str, Any], after: Mapping[str, Any]) -> str:
    if name not in before:
        return "added"
    return "changed" if name in after else "removed"


def _print_diff(
    process: str,
    before: DiffSide,
    after: DiffSide,
    files: Sequence[Mapping[str, str]],
    steps: Sequence[Mapping[str, str]],
) -> None:
    for entry in files:
        print(entry["diff"], end="")
    if steps:
        print("\nsteps with effects:")
        output.print_table(steps, _STEP_COLUMNS)
    if not files:
        output.print_status(f"{process}: {before.name} and {after.name} are the same version")
    elif not steps:
        output.print_status("no step with an effect was added, changed or removed")


def _side_summary(side: DiffSide) -> dict[str, str]:
    return {"name": side.name, "version": side.version}
