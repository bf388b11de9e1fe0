"""Find the deployed processes that a change to a schema or a shared connection affects.

A version has its own copy of each file that it uses, so a changed file reaches only the processes
that are deployed with it. A connection's settings belong to the environment and reach all of them.
"""

import asyncio
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import PurePosixPath
from typing import Any, Final, NamedTuple

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.resources import stored_connections
from molecule.model.codec import lossless_json
from molecule.node.access import visibility
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.wire.v1 import worker_pb2 as w

SHARED_FOLDERS: Final = ("connections/", "schemas/")
_CONSEQUENCES: Final = {
    "redeployed": "gets a new version with the changed file",
    "keeps_copy": "keeps its own copy of the file until it is deployed again",
    "new_settings": "uses the new settings from now on",
    "no_settings": "fails, because the connection's settings are removed",
}


class _Resource(NamedTuple):
    kind: str
    name: str


_Copies = Mapping[_Resource, str]
"""The text of each shared file in one version."""


@dataclass(frozen=True, slots=True, order=True)
class _Affected:
    kind: str
    name: str
    process: str
    outcome: str


class Impact(NamedTuple):
    """The affected processes that the caller may see, and warnings about redirected ones."""

    affected: list[dict[str, str]]
    warnings: list[str]


async def find(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    build: w.WorkerReply,
    *,
    files: Mapping[str, bytes],
    settings: Sequence[Mapping[str, Any]],
    left_alone: Collection[str],
) -> Impact:
    """Return the impact of a build. `settings` are the changed settings of the environment."""
    versions = [state.versions[one.process, one.version] for one in state.deployed_in(environment)]
    packages: dict[str, bytes] = {one.process: await sources.package(one) for one in versions}
    active = await asyncio.to_thread(_unpack, packages)
    built = await asyncio.to_thread(_unpack, {one.process: one.package for one in build.versions})
    staying = {name: active[name] for name in left_alone if name in active}
    planned = staying | {name: copies for name, copies in built.items() if name in active}
    affected = [
        _Affected(*resource, process, "keeps_copy" if process in staying else "redeployed")
        for resource, text in _changed_files(active, built, files).items()
        for process, copies in planned.items()
        if resource in copies and active[process].get(resource, text) != text
    ]
    warnings = []
    remaining = set(_connection_names(orjson.loads(build.environment_settings)))
    for resource in sorted({resource for copies in planned.values() for resource in copies}):
        if resource.kind != "connection" or not (changes := _changes_of(resource.name, settings)):
            continue
        users = [name for name in planned if resource in planned[name] and resource in active[name]]
        outcome = "new_settings" if resource.name in remaining else "no_settings"
        affected += (_Affected(*resource, process, outcome) for process in users)
        if resource.name in remaining and (others := staying.keys() & users):
            warnings.append(_warning(environment, resource.name, others, changes))
    views = [
        {**asdict(one), "consequence": _CONSEQUENCES[one.outcome]}
        for one in sorted(affected)
        if visibility.includes(environment, one.process)
    ]
    return Impact(views, warnings)


def _unpack(packages: Mapping[str, bytes]) -> dict[str, _Copies]:
    return {
        process: {
            _resource(path): text
            for path, text in orjson.loads(package)["files"].items()
            if path.startswith(SHARED_FOLDERS)
        }
        for process, package in packages.items()
    }


def _resource(path: str) -> _Resource:
    if name := stored_connections.name_of(path):
        return _Resource("connection", name)
    return _Resource("schema", path.removeprefix("schemas/").removesuffix(".yaml"))


def _changed_files(
    active: Mapping[str, _Copies], built: Mapping[str, _Copies], files: Mapping[str, bytes]
) -> _Copies:
    """Return the texts that replace a process's copy, or that no deployed process has yet."""
    texts = {
        _resource(path): content.decode("utf-8-sig", "replace")
        for path, content in files.items()
        if path.startswith(SHARED_FOLDERS) and PurePosixPath(path).suffix == ".yaml"
    }
    texts |= {resource: text for copies in built.values() for resource, text in copies.items()}
    return {
        resource: text
        for resource, text in texts.items()
        if any(active.get(process, {}).get(resource, text) != text for process in built)
        or all(copies.get(resource) != text for copies in active.values())
    }


def _connection_names(settings: Mapping[str, Any]) -> Iterator[str]:
    for section in (settings, *settings.get("sites", {}).values()):
        yield from section.get("connections", {})


def _changes_of(connection: str, settings: Iterable[Mapping[str, Any]]) -> list[str]:
    changes = []
    for setting in settings:
        site, is_match, field = setting["name"].partition(f"connections.{connection}.")
        if is_match and (not site or site.startswith("sites.")):
            was, becomes = (_format_value(setting[side]) for side in ("was", "becomes"))
            at_site = f" at the site {site.removeprefix('sites.')[:-1]}" if site else ""
            changes.append(f"{field}{at_site} changes from {was} to {becomes}")
    return changes


def _format_value(value: Any) -> str:
    return "the default" if value is None else lossless_json.dumps(value).decode()


def _warning(environment: str, connection: str, users: Collection[str], changes: list[str]) -> str:
    names = sorted(name for name in users if visibility.includes(environment, name))
    if len(names) < len(users):
        names.append("processes that you cannot see")
    return (
        f"the connection {connection} is also used by {', '.join(names)}, for which "
        f"{' and '.join(changes)} too (to avoid that, use a connection with another name)"
    )
