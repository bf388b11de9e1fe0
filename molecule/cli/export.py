"""The `molecule export` command: write an environment's active sources to a folder.

Invariant: files are written only if applying them would change nothing. A file with different
content is overwritten only with `--overwrite`.
"""

from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from molecule.cli import output
from molecule.cli.apply import collect
from molecule.cli.calls import WORK_S, Call
from molecule.cli.failures import Failure
from molecule.cli.options import SHARED, Shared


def export(
    *,
    file: Annotated[
        Path, Parameter(name=["--file", "-f"], help="Folder to write to. It is created if needed.")
    ],
    environment: Annotated[
        str, Parameter(help="Environment whose active processes and settings are exported.")
    ],
    overwrite: Annotated[
        bool, Parameter(help="Replace existing files that have different content.")
    ] = False,
    shared: Shared = SHARED,
) -> None:
    """Export an environment's active processes and settings to a folder."""
    path = f"/api/v1/environments/{environment}/files"
    read = Call(f"export {environment}", "GET", path, query={"fresh": "true"}, wait_s=WORK_S)
    with shared.cluster() as cluster:
        files: dict[str, str] = cluster.ask(read).value["files"]
        again = Call(
            f"check the export of {environment}",
            "POST",
            "/api/v1/apply/plan",
            query={"environment": environment},
            body={"files": files},
            wait_s=WORK_S,
        )
        plan = cluster.ask(again).value
    if plan["changes"]:
        raise Failure(
            f"export {environment}: nothing was written, because the environment changed "
            "during the export",
            then="retry the command",
        )
    written = {file / name: text.encode() for name, text in files.items()}
    _refuse_others(written, overwrite=overwrite)
    for place, content in written.items():
        _write(place, content)
        print(place)
    _tell_others(file, environment, files)


def _refuse_others(written: dict[Path, bytes], *, overwrite: bool) -> None:
    try:
        other = [
            str(place)
            for place, content in written.items()
            if place.exists() and place.read_bytes() != content
        ]
    except OSError as error:
        raise _unwritable(Path(str(error.filename)), error) from None
    if other and not overwrite:
        raise Failure(
            f"nothing was written: {output.count(len(other), 'file')} would be overwritten",
            why="\n".join(other),
            then="choose another folder, or add --overwrite",
        )


def _tell_others(folder: Path, environment: str, files: dict[str, str]) -> None:
    """Warn about existing files that the next `apply` of this folder would also deploy."""
    more = sorted(collect(folder, environment).keys() - files.keys())
    if more:
        output.talk(
            f"{folder} also contains files that are not active in {environment}: {', '.join(more)}"
        )


def _write(place: Path, content: bytes) -> None:
    try:
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_bytes(content)
    except OSError as error:
        raise _unwritable(place, error) from None


def _unwritable(place: Path, error: OSError) -> Failure:
    return Failure(f"cannot write {place}", why=error.strerror or str(error))
