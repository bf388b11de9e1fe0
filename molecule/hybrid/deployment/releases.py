"""Derive the desired state of each site from the hub's own versions and settings."""

import asyncio
import hashlib
import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import orjson

from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState, Deployment, Version
from molecule.config import Limits
from molecule.definition.resources import stored_connections
from molecule.hybrid.deployment import site_abilities
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.codec import lossless_json, stored_settings
from molecule.model.hybrid.deployment import Active, DeployRequest, EnvironmentStatus
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.runtime.versions import process_sites
from molecule.model.settings import site_overrides
from molecule.node.access.records.promotion_records import CHANGE_SETS, settings_digest
from molecule.node.tenants import hub_source_files

_Packed = tuple[hub_source_files.Versions, bytes]


@dataclass(frozen=True, slots=True)
class Target:
    """The desired state of an environment at one site."""

    settings: dict[str, Any]
    digests: tuple[str, str]
    """The result of `digests` for the settings."""
    processes: dict[str, Active]
    requires: dict[str, tuple[str, ...]]

    def matches(self, status: EnvironmentStatus) -> bool:
        """Return whether the site runs exactly these settings and versions."""
        # A site that has not finalized its upgrade may run the last release, which sorts values.
        is_current = status.abilities.rules >= RULES_VERSION
        accepted = self.digests[:1] if is_current else self.digests
        return status.settings in accepted and status.processes == self.processes


@dataclass(slots=True)
class Release:
    """The settings and the active versions of an environment at one moment."""

    id: str
    settings: Mapping[str, Any]
    deployments: Sequence[Deployment]
    versions: Mapping[str, Version]
    packages: Mapping[str, bytes]
    parts: tuple[str, ...] = ()
    """A digest for each part that a rollback can restore separately."""
    _targets: dict[str, Target] = field(default_factory=dict)
    _shared_targets: dict[tuple[str, ...], Target] = field(default_factory=dict)
    _packed: dict[tuple[str, ...], _Packed] = field(default_factory=dict)
    _too_new: dict[int, dict[str, str]] = field(default_factory=dict)
    _parsing: asyncio.Lock = field(default_factory=asyncio.Lock)

    def target(self, site: str) -> Target:
        """Return the desired state of a site, without other sites' overrides and processes."""
        if site not in self._targets:
            switches: dict[str, bool] = {
                each.process: each.trigger_on
                for each in self.deployments
                if process_sites.includes(self.versions[each.process].traits, site)
            }
            key = (site if site in self.settings.get("sites", {}) else "", *switches)
            if key not in self._shared_targets:
                self._shared_targets[key] = self._build_target(site, switches)
            self._targets[site] = self._shared_targets[key]
        return self._targets[site]

    def _build_target(self, site: str, switches: Mapping[str, bool]) -> Target:
        settings = site_overrides.for_site({**self.settings, "triggers": switches}, site)
        # A site receives connection files only with processes, so its digest cannot cover these.
        settings = stored_connections.without_files(settings)
        versions = [self.versions[process] for process in switches]
        triggered = (each.process for each in versions if each.has_trigger or each.listener)
        on = {name for name in triggered if settings["triggers"][name]}
        settings["triggers"] = dict.fromkeys(on, True)
        return Target(
            settings,
            digests(settings),
            {one.process: Active(version=one.id, trigger_on=one.process in on) for one in versions},
            site_abilities.requirements({one.process: one for one in versions}, settings),
        )

    async def obstacles(
        self, site: str, status: EnvironmentStatus, limits: Limits
    ) -> dict[str, str]:
        """Return why a site cannot take the new version, for each process to which that applies."""
        rules = status.abilities.rules
        async with self._parsing:
            if rules not in self._too_new:
                self._too_new[rules] = await asyncio.to_thread(
                    site_abilities.too_new, self.packages, rules, limits
                )
        reasons = status.abilities.lacking | self._too_new[rules]
        actual = {process: each.version for process, each in status.processes.items()}
        return {
            process: reasons[process]
            for process, wanted in self.target(site).processes.items()
            if process in reasons and actual.get(process) != wanted.version
        }

    async def request(self, site: str, actor: str) -> DeployRequest:
        """Return the request that deploys this release to a site."""
        target = self.target(site)
        processes = tuple(target.processes)
        if processes not in self._packed:
            self._packed[processes] = await asyncio.to_thread(self._pack, processes)
        folders, files = self._packed[processes]
        return DeployRequest.model_construct(
            environment=self.settings["environment"],
            actor=actor,
            # Pydantic writes a Python integer of any size, but an `ExactNumber` as a string.
            settings=json.loads(lossless_json.dumps(target.settings)),
            folders=[dict(versions) for versions in folders],
            body=files,
        )

    def _pack(self, processes: Sequence[str]) -> _Packed:
        packages = [(self.versions[name].id, self.packages[name]) for name in processes]
        folders, files = hub_source_files.pack(packages, self.settings.get("route_files", {}))
        return folders, orjson.dumps(files)


def release_id(state: ClusterState, environment: str, deployments: Sequence[Deployment]) -> str:
    """Return the digest of everything that is rolled out; empty before the first apply."""
    settings = state.environments.get(environment)
    active = sorted((each.process, each.version, each.trigger_on) for each in deployments)
    return digest([settings.digest, active]) if settings else ""


async def load(context: HybridContext, environment: str) -> Release | None:
    """Read an environment's release. Returns None if it changed in the meantime."""
    state = context.state()
    deployments = state.deployed_in(environment)
    id_ = release_id(state, environment, deployments)
    stored = await context.sources.settings(environment)
    if id_ != release_id(state, environment, state.deployed_in(environment)):
        return None
    digest = settings_digest(state, environment)
    versions = {str(one.process): state.versions[one.process, one.version] for one in deployments}
    packages = {name: await context.sources.package(each) for name, each in versions.items()}
    settings = await asyncio.to_thread(lossless_json.loads_stored, stored)
    return Release(id_, settings, deployments, versions, packages, _parts(digest, deployments))


def _parts(settings_digest: str, deployments: Sequence[Deployment]) -> tuple[str, ...]:
    active = [(each.process, each.version, each.trigger_on) for each in deployments]
    # The list of names is a part too, or else every deletion would count as a rollback.
    names = [each.process for each in deployments]
    return tuple(digest(part)[:12] for part in (settings_digest, names, *active))


async def keeping(
    context: HybridContext, release: Release, processes: Collection[str], status: EnvironmentStatus
) -> Release:
    """Return the release with these processes as a site has them now.

    If the hub no longer stores the site's version, the new one stays, and the site refuses the
    release. Leaving the process out would delete it there.
    """
    versions, packages, state = dict(release.versions), dict(release.packages), context.state()
    for process in processes:
        if (active := status.processes.get(process)) is None:
            del versions[process], packages[process]
        elif kept := state.versions.get((ProcessName(process), VersionId(active.version))):
            versions[process], packages[process] = kept, await context.sources.package(kept)
    deployments = [each for each in release.deployments if each.process in versions]
    return Release(release.id, release.settings, deployments, versions, packages)


def author(context: HybridContext, environment: str) -> str:
    """Return the subject of the user who made the latest change to an environment."""
    state = context.state()
    settings = state.environments[environment]
    changes = [(settings.put_at_ms, settings.actor)]
    deleted_at_ms = 0
    for deployment in state.deployments.values():
        if deployment.environment == environment:
            changes.append((deployment.activated_at_ms, deployment.actor))
            deleted_at_ms = max(deleted_at_ms, deployment.deleted_at_ms)
    changed_at_ms, actor = max(changes)
    if deleted_at_ms <= changed_at_ms:
        return actor
    # Only the history names the author of a deletion.
    history = context.records.all(CHANGE_SETS).values()
    own = (each for each in history if each.index and each.content.environment == environment)
    return max(((each.index, each.author) for each in own), default=(0, actor))[1]


def digests(settings: Mapping[str, Any]) -> tuple[str, str]:
    """Return the digest under which a site stores settings, and that with sorted values."""
    return hashlib.sha256(stored_settings.encode(settings)).hexdigest(), digest(settings)


def digest(value: object) -> str:
    """Return the digest of a JSON value, whatever the order of its keys."""
    return hashlib.sha256(lossless_json.dumps(value, option=orjson.OPT_SORT_KEYS)).hexdigest()
