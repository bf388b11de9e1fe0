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
            help="The release that deployed the files. The command writes out the defaults of "
            "that release, and lists the later changes that need a choice."
        ),
    ] = "",
    process: Annotated[
        list[str] | None, Parameter(help="Upgrade only this process. Repeatable.", negative=())
    ] = None,
    dry_run: Annotated[bool, Parameter(help="List the changes without writing them.")] = False,
    form: output.OutputOption = "table",
) -> None:
    """Rewrite process files to the latest language version. No cluster is needed."""
    release, files, registry = _number(written_for), repository_files.read(folder), discover()
    try:
        upgraded = language_upgrade.upgrade(
            files,
            registry,
            Limits(),
            is_pinned=release == (0, 5),
            cascades=() < release < (0, 7),
            only=process or (),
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
    # Without a release, only the original files show which of them are old.
    checked = {**files, **{one.file: one.content for one in upgraded if release}}
    choices = [
        {"process": name, "step": step, "since": one.release, "change": one.what, "fix": one.choice}
        for name, step, one in language_upgrade.open_choices(
            checked, registry, Limits(), release=release
        )
        if not process or name in process
    ]
    if form == "table" and not upgraded:
        which = "These" if process else "All"
        output.print_status(f"{which} process files already use language version {LATEST}.")
    elif form == "table":
        _print(upgraded, folder, dry_run=dry_run, knows_release=bool(written_for))
    else:
        views = [{"file": one.file, "settings": list(map(_view, one.settings))} for one in upgraded]
        output.show(
            {"language_version": LATEST, "dry_run": dry_run, "files": views, "choices": choices},
            form=form,
        )
    for one in choices if form == "table" else ():
        where = f"{one['process']} (step {one['step']})" if one["step"] else one["process"]
        print(f"{where}: since {one['since']}, {one['change']}. {one['fix']}")


def _number(release: str) -> tuple[int, ...]:
    match = re.fullmatch(r"(\d+)\.(\d+)(\.\d+(\.dev\d+)?)?", release)
    number = tuple(map(int, match.group(1, 2))) if match else ()
    if release and not (0, 1) <= number <= tuple(map(int, __version__.split(".")[:2])):
        raise Failure(
            f"--written-for {release} names no release",
            hint=f"name one from 0.1.0 to {__version__}, such as 0.5.0",
        )
    return number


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
