"""Build the deployment with which a hub takes over what its held sites run."""

import asyncio
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.package import as_stored, version_of
from molecule.definition.resources import environment_export
from molecule.hybrid.deployment.releases import Release
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.recovery import adopted_settings, differences
from molecule.model.codec import lossless_json
from molecule.model.errors import Conflict, LinkDown
from molecule.model.hybrid import recovery
from molecule.model.hybrid.recovery import FetchRequest, InspectRequest, Inventory
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.runtime.versions import process_sites
from molecule.node.access.records import site_attachment_records
from molecule.node.moves import site_holds
from molecule.node.moves.fleet_plan import listed
from molecule.node.queries.deployed.source_files import short_version
from molecule.node.tenants import hub_source_files


@dataclass(frozen=True, slots=True)
class SiteDeployment:
    """What one site runs, with the packages that the hub no longer stores."""

    inventory: Inventory
    settings: dict[str, Any]
    packages: Mapping[str, bytes]


@dataclass(frozen=True, slots=True)
class Adoption:
    """The arguments of an `apply` at the hub."""

    folders: hub_source_files.Versions
    files: dict[str, bytes]


async def inspect(context: HybridContext, environment: str, site: str) -> Inventory:
    """Return what a site runs now. Raises `Conflict` if it cannot be asked."""
    request = InspectRequest(environments={environment: ()})
    try:
        reply = await context.calls.call(site, recovery.INSPECT, request)
    except LinkDown:
        raise Conflict(
            f"site {site} is offline, so the hub cannot read its deployment; wait for it, or name "
            "the other sites with --site"
        ) from None
    if environment not in reply.environments:
        raise Conflict(f"site {site} no longer lets the hub manage {environment}")
    return reply.environments[environment]


async def fetch(
    context: HybridContext, environment: str, site: str, release: Release | None
) -> SiteDeployment:
    """Read a site's deployment. The site is asked only for what the hub lacks."""
    inventory, stored = await inspect(context, environment, site), context.state().versions
    settings = differences.same_settings(release.target(site) if release else None, inventory)
    packages = {}
    for name, each in inventory.processes.items():
        if version := stored.get((ProcessName(name), VersionId(each.version))):
            packages[name] = as_stored(await context.sources.package(version))
    lacking = tuple(inventory.processes.keys() - packages.keys())
    if lacking or settings is None:
        request = FetchRequest(
            environment=environment, processes=lacking, with_settings=settings is None
        )
        reply = await context.calls.call(site, recovery.FETCH, request)
        if reply.is_withheld:
            reason = "they came from an earlier enrolment, and no policy of a site shares files"
            raise needs_export(context.state(), environment, site, reason)
        content = await asyncio.to_thread(lossless_json.loads_stored, reply.body)
        settings = settings or content["settings"]
        packages |= {name: text.encode() for name, text in content["packages"].items()}
        for name in lacking:
            version_id = version_of(packages.get(name, b""))
            if version_id != inventory.processes[name].version:
                raise Conflict(f"{name} has just changed at site {site}; try again")
    return SiteDeployment(inventory, settings, packages)


def needs_export(state: ClusterState, environment: str, site: str, reason: str) -> Conflict:
    """Return the error that explains how to bring a site's files to the hub by hand."""
    attached = site_attachment_records.attached_clusters(state, environment) or ()
    held = (name for name, _, _ in site_holds.holds(state, environment))
    apply = f"molecule apply --environment {environment} -f"
    merge = (
        f"Copy its processes, and the files that they use, into the environment's repository, put "
        f"its addresses and values under `sites:` for {site} in environments/{environment}.yaml, "
        f"and run `{apply} REPOSITORY` at the hub."
    )
    if others := sorted({*attached, *held} - {site}):
        advice = (
            f"Do not apply the export itself, because {listed(others)} would get this site's "
            f"addresses and values. {merge}"
        )
    else:
        # A new hub does not know the sites that have yet to reconnect.
        advice = (
            f"If no other site will run {environment}, run `{apply} FOLDER --prune` at the hub. "
            f"Otherwise the others would get this site's addresses and values, so merge it "
            f"instead. {merge}"
        )
    return Conflict(
        f"site {site} does not return the files of {environment}, because {reason}. Run `molecule "
        f"export --environment {environment} -f FOLDER` at the site. {advice} If the site is then "
        f"still held, run `molecule site adopt {environment} --site {site}`"
    )


def build(
    environment: str,
    release: Release | None,
    sites: Mapping[str, SiteDeployment],
    others: Collection[str],
) -> Adoption:
    """Return the files that make the hub agree with all of these sites. Raises `Conflict`."""
    packages: dict[str, tuple[str, bytes]] = {}
    switches = {str(one.process): one.trigger_on for one in release.deployments} if release else {}
    if release:
        for name, version in release.versions.items():
            if not any(process_sites.includes(version.traits, site) for site in sites):
                packages[name] = (version.id, release.packages[name])
    sources: dict[str, str] = {}
    for site, own in sites.items():
        for name, active in own.inventory.processes.items():
            if name in sources and packages[name][0] != active.version:
                raise Conflict(
                    f"{name} has version {short_version(packages[name][0])} at {sources[name]} "
                    f"and {short_version(active.version)} at {site}, but an environment has one "
                    "version of a process; adopt one site with --site, and then overwrite the other"
                )
            packages[name], sources[name] = (active.version, own.packages[name]), site
    empty = {"environment": environment, "values": {}, "connections": {}}
    switches = {name: switches.get(name, False) for name in packages}
    hub = {**(release.settings if release else empty), "triggers": switches}
    hub["sites"] = {
        site: own
        | {"triggers": {n: on for n, on in own.get("triggers", {}).items() if n in packages}}
        for site, own in hub.get("sites", {}).items()
    }
    adopted = {}
    for site, own in sites.items():
        elsewhere = switches | hub["sites"].get(site, {}).get("triggers", {})
        on = {name: each.trigger_on for name, each in own.inventory.processes.items()}
        adopted[site] = {**own.settings, "triggers": elsewhere | on}
    settings = adopted_settings.merge(hub, adopted, others)
    folders, files = hub_source_files.pack(packages.values(), settings.get("route_files", {}))
    files[f"environments/{environment}.yaml"] = environment_export.format_environment(settings)
    return Adoption(folders, {path: text.encode() for path, text in files.items()})
