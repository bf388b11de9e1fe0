"""Turn a hub's active versions into folders of source files, and build those folders at a site.

One folder is not always enough. After a rollback, two active versions may contain different copies
of the same connection or table.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import Final

import orjson

from molecule.migrations import process_packages
from molecule.model.errors import Finding, InvalidProcess
from molecule.wire.v1 import worker_pb2 as w

Versions = Sequence[Mapping[str, str]]
"""For each folder, the version that each of its processes must have."""

_PINNED: Final = "pinned/"
"""Precedes the ID of a version with that mark, in the path of an empty file outside the folders."""


@dataclass(slots=True)
class _Folder:
    files: dict[tuple[str, str], tuple[str, str]]
    """The path and the text of each file, by its top-level folder and its name."""
    versions: dict[str, str] = field(default_factory=dict)


def pack(
    packages: Iterable[tuple[str, bytes]], route_files: Mapping[str, str]
) -> tuple[Versions, dict[str, str]]:
    """Merge the packages of these versions into few folders, and return their files as `N/PATH`.

    Folder 0 has the connections of the notification routes, which are part of the settings.
    """
    folders = [_Folder(_by_name(route_files))]
    pins = {}
    for version, package in packages:
        if process_packages.marks_of(package)[0]:
            pins[_PINNED + version] = ""
        content = orjson.loads(process_packages.as_stored(package))
        files = _by_name(content["files"])
        folder = next((each for each in folders if _agree(each.files, files)), None)
        if folder is None:
            folders.append(folder := _Folder(_by_name(route_files)))
        folder.files |= files
        folder.versions[content["process"]] = version
    texts = {
        f"{number}/{path}": text
        for number, folder in enumerate(folders)
        for path, text in folder.files.values()
    }
    return [folder.versions for folder in folders], texts | pins


def _by_name(files: Mapping[str, str]) -> dict[tuple[str, str], tuple[str, str]]:
    named = {}
    for path, text in files.items():
        kind = path.partition("/")[0]
        name = path if kind in ("processes", "schemas") else PurePosixPath(path).stem
        named[kind, name] = (path, text)
    return named


def _agree(left: Mapping[tuple[str, str], object], right: Mapping[tuple[str, str], object]) -> bool:
    return all(left.get(name, file) == file for name, file in right.items())


async def build(
    build_folder: Callable[[w.BuildPackage], Awaitable[w.WorkerReply]],
    environment: str,
    files: Mapping[str, bytes],
    folders: Versions,
) -> w.WorkerReply:
    """Build each folder with the environment file, and return the expected versions as one build.

    The versions are already stored at the hub, so admission errors do not refuse them.

    Raises `InvalidProcess` if a folder is invalid or does not yield the expected versions.
    """
    settings_file = f"environments/{environment}.yaml"
    combined = w.WorkerReply()
    for number, expected in enumerate(folders):
        prefix = f"{number}/"
        own = {path[len(prefix) :]: text for path, text in files.items() if path.startswith(prefix)}
        own[settings_file] = files[settings_file]
        # With `deployed`, the folder need not contain every process that the settings name.
        part = w.Deployed(environment=environment)
        is_pinned = any(_PINNED + version in files for version in expected.values())
        migrated = await asyncio.to_thread(
            process_packages.migrate_folder, own, is_pinned=is_pinned
        )
        changed = {path for path in own if migrated[path] != own[path]}
        reply = await build_folder(
            w.BuildPackage(environment=environment, files=migrated, deployed=part, is_stored=True)
        )
        built = {version.process: version for version in reply.versions}
        for process, version in expected.items():
            own_build = built.get(process)
            stored = own_build and process_packages.restore(
                own_build.package, own, changed, version
            )
            if not stored:
                what = f"the files of {process} do not build version {version[:12]} at this site"
                hint = "upgrade the site to the hub's release, and finalize the upgrade"
                raise InvalidProcess((Finding("processes", 1, 1, "", what, hint),))
            built[process].version = version
            built[process].package = process_packages.with_marks(
                stored, is_pinned=_PINNED + version in files, cascades=False
            )
            combined.versions.append(built[process])
        combined.environment_settings = combined.environment_settings or reply.environment_settings
    return combined
