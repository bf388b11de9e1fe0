"""The `molecule process diff` command: compare two versions' sources and effects.

Each side is either a version stored in the cluster or the version that `apply` would build from a
folder.
"""

import difflib
import io
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli import output, repository_files, versions
from molecule.cli.calls import Call, Cluster
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.options import SHARED, Shared

_STEPS: Final = ("change", "step", "type", "effect", "connection")
_TOLD: Final = "Version to compare: a hash prefix, or an environment where it is active."


@dataclass(frozen=True, slots=True)
class Side:
    """One side of a diff: its display name, its source files, and its effect steps by path."""

    name: str
    version: str
    files: Mapping[str, str]
    effects: Mapping[str, Mapping[str, Any]]


def diff(
    process: Annotated[str, Parameter(help="Name of the process.")],
    *,
    from_: Annotated[
        str, Parameter(name="--from", help=f"{_TOLD} This is the older side. Default: see above.")
    ] = "",
    to: Annotated[str, Parameter(help=_TOLD)] = "",
    file: Annotated[
        Path | None,
        Parameter(
            name=["--file", "-f"],
            help="Compare with the process in this repository folder, instead of --to.",
        ),
    ] = None,
    shared: Shared = SHARED,
) -> int:
    """Show the differences between two versions of a process."""
    if file is not None and to:
        raise Failure("--to and --file cannot be used together", code=ExitCode.WRONG_USAGE)
    with shared.cluster() as cluster:
        shown = versions.show(cluster, process)
        if file is not None:
            active = from_ or versions.only_deployment(shown, "--from")["environment"]
            before, after = _kept(cluster, shown, active), _written(process, file)
        else:
            active = to or versions.only_deployment(shown, "--to")["environment"]
            before = _kept(cluster, shown, from_ or _replaced(shown, active))
            after = _kept(cluster, shown, active)
    files, steps = _files(before, after), _steps(before, after)
    if shared.output == "table":
        _tell(process, before, after, files, steps)
    else:
        sides = {"from": _named(before), "to": _named(after)}
        told = {"process": process, **sides, "files": files, "effects": steps}
        output.show(told, form=shared.output)
    return ExitCode.DIFFERENT if files else ExitCode.DONE


def _replaced(shown: Mapping[str, Any], place: str) -> str:
    for deployment in shown["deployments"]:
        if deployment["environment"] == place and deployment.get("replaced"):
            return str(deployment["replaced"])
    raise Failure(
        f"no previous version is recorded for {place}, so there is nothing to compare with",
        then="add --from with an environment or a version prefix",
        code=ExitCode.WRONG_USAGE,
    )


def _kept(cluster: Cluster, shown: Mapping[str, Any], place: str) -> Side:
    process, version = shown["process"], versions.named(shown, place)
    path = f"{versions.PATH}/{process}/versions/{version}"
    told = cluster.ask(Call(f"fetch version {place} of {process}", "GET", path)).value
    is_environment = any(one["environment"] == place for one in shown["deployments"])
    name = place if is_environment else version[: output.VERSION_SHOWN]
    return Side(name, version, told["files"], {one["step"]: one for one in told["effects"]})


def _written(process: str, folder: Path) -> Side:
    """Build the process from a repository folder. No environment is needed for that."""
    from molecule.component.registry import discover
    from molecule.config import Limits
    from molecule.definition import description, package
    from molecule.model.ids import ProcessName

    files, name, limits = repository_files.read(folder), ProcessName(process), Limits()
    read = package.read(files, discover(), limits)
    if name not in read.definitions:
        faults = "\n".join(repository_files.told(one, folder) for one in read.findings)
        raise Failure(
            f"{folder} does not contain a valid process named {process}",
            why=faults or f"it contains: {', '.join(sorted(read.definitions)) or 'none'}",
            then=f"see: molecule process lint {folder}",
        )
    made = description.of_repository(read, files, name, limits)
    return Side(folder.as_posix(), "", made.files, {one.step: asdict(one) for one in made.effects})


def _files(before: Side, after: Side) -> list[dict[str, str]]:
    return [
        {
            "file": path,
            "change": _change(path, before.files, after.files),
            "diff": "".join(_lines(path, before, after)),
        }
        for path in sorted(before.files.keys() | after.files.keys())
        if before.files.get(path) != after.files.get(path)
    ]


def _steps(before: Side, after: Side) -> list[dict[str, str]]:
    """Return the effect steps that differ, in the newer side's order, then the removed ones."""
    found = {**before.effects, **after.effects}
    return [
        {"change": _change(step, before.effects, after.effects), **found[step]}
        for step in dict.fromkeys([*after.effects, *before.effects])
        if before.effects.get(step) != after.effects.get(step)
    ]


def _change(name: str, before: Mapping[str, Any], after: Mapping[str, Any]) -> str:
    if name not in before:
        return "added"
    return "changed" if name in after else "removed"


def _lines(path: str, before: Side, after: Side) -> Iterator[str]:
    texts = [side.files.get(path) for side in (before, after)]
    names = [
        f"{side.name}/{path}" if text is not None else "/dev/null"
        for side, text in zip((before, after), texts, strict=True)
    ]
    # Split only on line feeds. Other Unicode line breaks may be part of the text.
    old, new = (list(io.StringIO(text or "", newline="\n")) for text in texts)
    for line in difflib.unified_diff(old, new, names[0], names[1]):
        yield line if line.endswith("\n") else f"{line}\n\\ No newline at end of file\n"


def _tell(
    process: str,
    before: Side,
    after: Side,
    files: Sequence[Mapping[str, str]],
    steps: Sequence[Mapping[str, str]],
) -> None:
    for one in files:
        print(one["diff"], end="")
    if steps:
        print("\nsteps with effects:")
        output.table(steps, _STEPS)
    if not files:
        output.talk(f"{process}: {before.name} and {after.name} are the same version")
    elif not steps:
        output.talk("no step with an effect was added, changed or removed")


def _named(side: Side) -> dict[str, str]:
    return {"name": side.name, "version": side.version}
