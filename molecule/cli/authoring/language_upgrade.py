"""The `molecule process upgrade` command: rewrite a repository's files in today's language."""

import shutil
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from molecule.cli.client import output, repository_files
from molecule.cli.client.failures import Failure
from molecule.component.registry import discover_lazily
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.process.parser import LANGUAGE_VERSION
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode, load
from molecule.migrations import process_files
from molecule.model.errors import Finding


def upgrade(
    folder: Annotated[
        Path,
        Parameter(
            name=["--folder", "-f"],
            help="Repository folder that contains processes/. Default: the current folder.",
        ),
    ] = Path(),
    *,
    dry_run: Annotated[bool, Parameter(help="List the changes without writing them.")] = False,
    form: output.OutputOption = "table",
) -> None:
    """Rewrite process and connection files in today's language. No cluster is needed."""
    files = repository_files.read(folder)
    texts, urls = dict(_texts(files)), _urls(files)
    upgraded = {
        path: migrated
        for path, text in texts.items()
        if process_files.may_be_old(path, text)
        and (migrated := process_files.migrate(path, texts, urls=urls)).changes
    }
    contents = {path: one.text.encode() for path, one in upgraded.items()}
    remaining = package.read(files | contents, discover_lazily(), Limits()).findings
    for path, content in () if dry_run else contents.items():
        _replace(folder / path, content)
    if form == "table":
        _print(upgraded, folder, dry_run=dry_run, is_complete=not remaining)
    else:
        views = [{"file": path, "changes": one.changes} for path, one in upgraded.items()]
        view = {"language_version": LANGUAGE_VERSION, "dry_run": dry_run, "files": views}
        output.show(view | {"remaining": list(map(str, remaining))}, form=form)
    if remaining:
        raise _needs_edits(remaining, folder, dry_run=dry_run)


def _texts(files: Mapping[str, bytes]) -> Iterator[tuple[str, str]]:
    for path, content in files.items():
        with suppress(UnicodeDecodeError):  # Reading the repository reports it.
            yield path, content.decode()


def _urls(files: Mapping[str, bytes]) -> dict[str, list[str]]:
    """Return the URLs that each connection has in the environments and at their sites."""
    urls: dict[str, list[str]] = defaultdict(list)

    def collect(name: str, node: YamlNode) -> None:
        if "url" in node.items:
            urls[name].append(node.items["url"].text)
        for key, item in node.items.items():
            collect(key, item)

    for path in (path for path in files if path.startswith("environments/")):
        if root := load(files[path], Findings(path, limit=1), Limits()):
            collect("", root)
    return urls


def _replace(path: Path, content: bytes) -> None:
    """Replace a file in one step, so that a full disk cannot leave half of it."""
    target = path.resolve()
    temporary = target.with_name(f".{target.name}.upgrade")
    try:
        temporary.write_bytes(content)
        shutil.copymode(target, temporary)
        temporary.replace(target)
    except OSError as error:
        with suppress(OSError):
            temporary.unlink()
        raise Failure(
            f"cannot write {path}",
            why=error.strerror or str(error),
            hint="fix the cause, and run the command again to upgrade the remaining files",
        ) from None


def _print(
    upgraded: Mapping[str, process_files.MigratedFile],
    folder: Path,
    *,
    dry_run: bool,
    is_complete: bool,
) -> None:
    for path, one in upgraded.items():
        print((folder / path).as_posix(), *one.changes, sep="\n  ")
    if upgraded:
        verb = "Would upgrade" if dry_run else "Upgraded"
        output.print_status(f"{verb} {output.pluralize(len(upgraded), 'file')}.")
    elif is_complete:
        output.print_status("The files need no upgrade.")


def _needs_edits(remaining: tuple[Finding, ...], folder: Path, *, dry_run: bool) -> Failure:
    return Failure(
        f"{output.pluralize(len(remaining), 'line')} must be changed by hand",
        why="\n".join(repository_files.format_finding(one, folder) for one in remaining),
        hint="run the command without --dry-run, and then change these lines"
        if dry_run
        else "change these lines, and apply the files",
    )
