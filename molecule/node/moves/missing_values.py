"""Warn about the environment values that processes read, and that a site does not have.

This is never a refusal, because a process may treat a value as optional.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

import orjson

from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.model.errors import MoleculeError
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.runtime.versions import process_sites
from molecule.model.settings import site_overrides
from molecule.model.settings.site_overrides import Settings
from molecule.node.access import visibility
from molecule.node.moves.fleet_plan import listed
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.wire.v1 import commands_pb2 as c

_FIELD: Final = re.compile(rb"\$environment\.values\.(\w+(?:\.[A-Za-z_]\w*)+)")


async def of_deployed(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    sites: Collection[str],
    settings: Settings | None = None,
) -> list[str]:
    """Check the active versions that the caller may see, by default with the stored settings."""
    versions = [
        state.versions[each.process, each.version]
        for each in state.deployed_in(environment)
        if visibility.includes(environment, each.process)
    ]
    if not versions or not sites:
        return []
    try:
        processes = {str(each.process): (each, await sources.package(each)) for each in versions}
        settings = settings or orjson.loads(await sources.settings(environment))
    except MoleculeError as error:
        return [_unchecked(error)]
    return await of_packages(sources, processes, settings, sites)


async def of_packages(
    sources: SourceQueries,
    processes: Mapping[str, tuple[Version | c.VersionOptions, bytes]],
    settings: Settings,
    sites: Collection[str],
) -> list[str]:
    """Return a warning for each value and set of processes, with the sites that lack the value."""
    try:
        read = {name: await sources.values_read(each) for name, (_, each) in processes.items()}
    except MoleculeError as error:
        return [_unchecked(error)]
    readers = defaultdict[str, list[str]](list)
    paths: dict[str, list[str]] = {}
    for process in sorted(read):
        own = {name: [name] for name in read[process]}
        fields = (one.decode().split(".") for one in _FIELD.findall(processes[process][1]))
        own |= {".".join(path): path for path in fields if path[0] in read[process]}
        paths |= own
        for value in own:
            readers[value].append(process)
    lacking = defaultdict[tuple[str, tuple[str, ...]], list[str]](list)
    for site in sorted(set(sites) - {HUB}) if readers else ():
        values = site_overrides.for_site(settings, site)["values"]
        for value in (name for name, path in paths.items() if _lacks(values, path)):
            running = tuple(
                process
                for process in readers[value]
                if process_sites.includes(processes[process][0].traits, site)
            )
            if running:
                lacking[value, running].append(site)
    return [
        _describe(settings["environment"], paths[value], running, names)
        for (value, running), names in sorted(lacking.items())
    ]


def _lacks(values: Any, path: Sequence[str]) -> bool:
    """Return whether the last name of a path is missing. A missing value has its own warning."""
    if len(path) > 1 and path[0] not in values:
        return False
    for name in path:
        if not isinstance(values, dict):
            return False
        if name not in values:
            return True
        values = values[name]
    return False


def _describe(
    environment: str, path: Sequence[str], processes: Collection[str], sites: list[str]
) -> str:
    site = "SITE" if sites[1:] else sites[0]
    remedy = (
        f"add it to the value {path[0]} that applies there, as a field"
        if path[1:]
        else f"run `molecule site table set {environment} {site} values.{path[0]}=VALUE`, or add a "
        "shared value"
    )
    return (
        f"$environment.values.{'.'.join(path)} is not set at {listed(sites)}, but is read there by "
        f"{listed(processes)}: {remedy}, which may be null if it is optional"
    )


def _unchecked(error: MoleculeError) -> str:
    return f"the values of the sites could not be checked: {error.message}"
