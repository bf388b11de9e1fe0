"""The `molecule export` command: write an environment's active sources to a folder.

Invariant: files are written only if applying them would change nothing, unless `--newest` chose
between copies. A file with different content is overwritten only with `--overwrite`.
"""

from dataclasses import replace
from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from molecule.cli.authoring.apply import collect_files
from molecule.cli.client import file_names, output
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import SHARED, CommonOptions, non_empty
from molecule.client import routes
from molecule.definition.resources.environment_export import without_included_changes
from molecule.model.errors import Conflict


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
    newest: Annotated[
        bool,
        Parameter(
            help=(
                "If processes have different copies of a file, such as a table that was edited "
                "in the console, export the newest instead of failing."
            )
        ),
    ] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Export an environment's active processes, settings and tests to a folder."""
    export_request = routes.EXPORT_ENVIRONMENT.request(
        f"export {environment}", environment, query=non_empty(fresh="true", newest="true" * newest)
    )
    with shared.cluster() as cluster:
        try:
            query = {**export_request.query, "tests": "true"}
            exported = cluster.request(replace(export_request, query=query)).value
        except Failure as failure:
            if failure.problem == Conflict.code:
                failure.then = "to export the newest copy of each file, add --newest"
            raise
        files: dict[str, str] = exported["files"]
        has_changed = cluster.request(export_request).value["files"] != files
    if differing := exported.get("differing"):
        output.print_status(
            f"exported the newest copy of {', '.join(differing)}; applying the folder updates the "
            "processes that have an older one"
        )
    elif has_changed:
        raise Failure(
            f"export {environment}: nothing was written, because the environment changed "
            "during the export",
            hint="retry the command",
        )
    file_names.check([*files, *exported.get("tests", ())])
    written = {file / name: text.encode() for name, text in files.items()}
    _check_no_overwrite(written, overwrite=overwrite)
    for name, text in exported.get("tests", {}).items():
        try:
            _check_no_overwrite({file / name: text.encode()}, overwrite=overwrite)
            written[file / name] = text.encode()
        except Failure:
            output.print_status(
                f"{file / name} differs from the saved test; --overwrite replaces it"
            )
    for destination, content in written.items():
        _write(destination, content)
        print(destination)
    _warn_extra_files(file, environment, files)


def _check_no_overwrite(written: dict[Path, bytes], *, overwrite: bool) -> None:
    try:
        conflicts = [
            str(path)
            for path, content in written.items()
            if path.exists()
            and without_included_changes(path.read_bytes()) != without_included_changes(content)
        ]
    except OSError as error:
        raise _unwritable(Path(str(error.filename)), error) from None
    if conflicts and not overwrite:
        raise Failure(
            f"nothing was written: {output.pluralize(len(conflicts), 'file')} would be overwritten",
            why="\n".join(conflicts),
            hint="choose another folder, or add --overwrite",
        )


def _warn_extra_files(folder: Path, environment: str, files: dict[str, str]) -> None:
    """Warn about existing files that the next `apply` of this folder would also deploy."""
    more = sorted(collect_files(folder, environment).keys() - files.keys())
    if more:
        output.print_status(
            f"{folder} also contains files that are not active in {environment}: {', '.join(more)}"
        )


def _write(path: Path, content: bytes) -> None:
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
    except OSError as error:
        raise _unwritable(path, error) from None


def _unwritable(path: Path, error: OSError) -> Failure:
    return Failure(f"cannot write {path}", why=error.strerror or str(error))
