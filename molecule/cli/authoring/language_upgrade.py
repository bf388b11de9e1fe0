"""The `molecule process upgrade` command: rewrite files to the latest language version."""

import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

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
    dry_run: Annotated[bool, Parameter(help="List the changes without writing them.")] = False,
    form: output.OutputOption = "table",
) -> None:
    """Rewrite process files to the latest language version. No cluster is needed."""
    try:
        upgraded = language_upgrade.upgrade(repository_files.read(folder), discover(), Limits())
    except InvalidProcess as error:
        raise Failure(
            f"cannot upgrade {folder}, so no file was changed",
            why="\n".join(repository_files.format_finding(one, folder) for one in error.findings),
            hint="fix the listed errors, and run the command again",
        ) from None
    if not dry_run:
        for each in upgraded:
            _replace(folder / each.file, each.content)
    if form == "table":
        _print(upgraded, folder, dry_run=dry_run)
    else:
        files = [{"file": one.file, "settings": list(map(_view, one.settings))} for one in upgraded]
        output.show({"language_version": LATEST, "dry_run": dry_run, "files": files}, form=form)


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


def _print(upgraded: Sequence[UpgradedFile], folder: Path, *, dry_run: bool) -> None:
    if not upgraded:
        output.print_status(f"All process files already use language version {LATEST}.")
        return
    for each in upgraded:
        print((folder / each.file).as_posix())
        for setting in each.settings:
            print(f"  {setting.subject}: {setting.yaml}")
    if settings := [setting for each in upgraded for setting in each.settings]:
        print(f"\nRemove a setting to get the default of version {LATEST}:")
    for row in dict.fromkeys(setting.default for setting in settings):
        print(f"  {row.path}: {as_text(row.value_in(LATEST))}. {row.effect}")
    if strict := {one.default.path for one in settings if one.value != one.default.release_0_5}:
        print(
            f"\nRelease 0.5.0 had other defaults for {', '.join(sorted(strict))}. If it deployed "
            "these processes, read the warnings of `molecule apply --plan` before you deploy."
        )
    output.print_status(
        f"{'Would upgrade' if dry_run else 'Upgraded'} {output.pluralize(len(upgraded), 'file')} "
        f"to language version {LATEST}, with {output.pluralize(len(settings), 'old default')} "
        "written out."
    )
