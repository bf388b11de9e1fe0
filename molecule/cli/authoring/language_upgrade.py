"""The `molecule process upgrade` command: rewrite files to the latest language version."""

import re
import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from molecule import __version__
from molecule.cli.client import output, repository_files
from molecule.cli.client.failures import Failure
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring import language_upgrade
from molecule.definition.authoring.language_upgrade import UpgradedFile
from molecule.definition.process.language_versions import LATEST, VersionedSetting, as_text
from molecule.model.errors import InvalidProcess


def upgrade(
    folder: Annotated[
        Path,
        Parameter(
            name=["--folder", "-f"],
            help="Repository folder that contains processes/. Default: the current folder.",
        ),
    ] = Path(),
    *,
    written_for: Annotated[
        str,
        Parameter(
            help="The release whose defaults the files rely on. Name 0.5.0 if that release "
            "deployed them. All other releases have the same defaults."
        ),
    ] = "",
    process: Annotated[
        list[str] | None, Parameter(help="Upgrade only this process. Repeatable.", negative=())
    ] = None,
    dry_run: Annotated[bool, Parameter(help="List the changes without writing them.")] = False,
    form: output.OutputOption = "table",
) -> None:
    """Rewrite process files to the latest language version. No cluster is needed."""
    is_pinned, files = _is_release_0_5(written_for), repository_files.read(folder)
    try:
        upgraded = language_upgrade.upgrade(
            files, discover(), Limits(), is_pinned=is_pinned, only=process or ()
        )
    except InvalidProcess as error:
        raise Failure(
            f"cannot upgrade {folder}, so no file was changed",
            why="\n".join(repository_files.format_finding(one, folder) for one in error.findings),
            hint="fix the listed errors, and run the command again",
        ) from None
    if not dry_run:
        for each in upgraded:
            _replace(folder / each.file, each.content)
    if form == "table" and not upgraded:
        which = "These" if process else "All"
        output.print_status(f"{which} process files already use language version {LATEST}.")
    elif form == "table":
        _print(upgraded, folder, dry_run=dry_run, knows_release=bool(written_for))
    else:
        views = [{"file": one.file, "settings": list(map(_view, one.settings))} for one in upgraded]
        output.show({"language_version": LATEST, "dry_run": dry_run, "files": views}, form=form)


def _is_release_0_5(release: str) -> bool:
    match = re.fullmatch(r"(\d+)\.(\d+)(\.\d+(\.dev\d+)?)?", release)
    number = tuple(map(int, match.group(1, 2))) if match else ()
    if release and not (0, 1) <= number <= tuple(map(int, __version__.split(".")[:2])):
        raise Failure(
            f"--written-for {release} names no release",
            hint=f"name one from 0.1.0 to {__version__}, such as 0.5.0",
        )
    return number == (0, 5)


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


def _view(setting: VersionedSetting) -> dict[str, object]:
    return {
        "where": setting.subject,
        "setting": setting.default.path,
        "value": setting.value,
        "new_default": setting.default.value_in(LATEST),
        "effect": setting.default.effect,
    }


def _print(
    upgraded: Sequence[UpgradedFile], folder: Path, *, dry_run: bool, knows_release: bool
) -> None:
    for each in upgraded:
        print((folder / each.file).as_posix())
        for setting in each.settings:
            print(f"  {setting.subject}: {setting.yaml}")
    if settings := [setting for each in upgraded for setting in each.settings]:
        print(f"\nRemove a setting to get the default of version {LATEST}:")
    for row in dict.fromkeys(setting.default for setting in settings):
        print(f"  {row.path}: {as_text(row.value_in(LATEST))}. {row.effect}")
    strict = {one.default.path for one in settings if one.value != one.default.release_0_5}
    if strict and not knows_release:
        print(
            f"\nRelease 0.5.0 had other defaults for {', '.join(sorted(strict))}. If it deployed "
            "these processes, upgrade the original files with `--written-for 0.5.0` instead."
        )
    output.print_status(
        f"{'Would upgrade' if dry_run else 'Upgraded'} {output.pluralize(len(upgraded), 'file')} "
        f"to language version {LATEST}, with {output.pluralize(len(settings), 'old default')} "
        "written out."
    )
