"""Derive the desired state of each site from the hub's own versions and settings."""

import asyncio
import hashlib
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import orjson

from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.data.codec import lossless_json
from molecule.model.hybrid.deployment import Active, DeployRequest, EnvironmentStatus
from molecule.model.settings import site_overrides
from molecule.node.access.promotion_records import CHANGE_SETS
from molecule.node.hybrid.feature_interface import HybridContext
from molecule.node.tenants import hub_source_files


@dataclass(frozen=True, slots=True)
class Target:
    """The desired state of an environment at one site."""

    settings: dict[str, Any]
    digest: str
    processes: dict[str, Active]

    def matches(self, status: EnvironmentStatus) -> bool:
        """Return whether the site runs exactly these settings and versions."""
        return status.settings == self.digest and status.processes == self.processes


@dataclass(slots=True)
class Release:
    """The settings and the active versions of an environment at one moment."""

    id: str
    settings: Mapping[str, Any]
    deployments: Sequence[Deployment]
    triggered: frozenset[str]
    """The processes that have a trigger or a listener."""
    folders: hub_source_files.Versions
    files: bytes
    _targets: dict[str, Target] = field(default_factory=dict)

    def target(self, site: str) -> Target:
        """Return the desired state of a site, which contains no other site's overrides."""
        key = site if site in self.settings.get("sites", {}) else ""
        if key not in self._targets:
            switches = {each.process: each.trigger_on for each in self.deployments}
            settings = site_overrides.for_site({**self.settings, "triggers": switches}, key)
            on = {name for name in self.triggered if settings["triggers"][name]}
            settings["triggers"] = dict.fromkeys(on, True)
            self._targets[key] = Target(
                settings,
                _digest(settings),
                {
                    each.process: Active(version=each.version, trigger_on=each.process in on)
                    for each in self.deployments
                },
            )
        return self._targets[key]

    def request(self, site: str, actor: str) -> DeployRequest:
        """Return the request that deploys this release to a site."""
        return DeployRequest.model_construct(
            environment=self.settings["environment"],
            actor=actor,
            # Pydantic writes a Python integer of any size, but an `ExactNumber` as a string.
            settings=json.loads(lossless_json.dumps(self.target(site).settings)),
            folders=[dict(versions) for versions in self.folders],
            body=self.files,
        )


def release_id(state: ClusterState, environment: str, deployments: Sequence[Deployment]) -> str:
    """Return the digest of everything that is rolled out; empty before the first apply."""
    settings = state.environments.get(environment)
    active = sorted((each.process, each.version, each.trigger_on) for each in deployments)
    return _digest([settings.digest, active]) if settings else ""


async def load(context: HybridContext, environment: str) -> Release | None:
    """Read an environment's release. Returns None if it changed in the meantime."""
    state = context.state()
    deployments = state.deployed_in(environment)
    id_ = release_id(state, environment, deployments)
    stored = await context.sources.settings(environment)
    if id_ != release_id(state, environment, state.deployed_in(environment)):
        return None
    versions = [state.versions[each.process, each.version] for each in deployments]
    packages = [(version.id, await context.sources.package(version)) for version in versions]
    triggered = frozenset(each.process for each in versions if each.has_trigger or each.listener)

    def assemble() -> Release:
        settings = lossless_json.loads_stored(stored)
        folders, files = hub_source_files.pack(packages, settings.get("route_files", {}))
        return Release(id_, settings, deployments, triggered, folders, orjson.dumps(files))

    return await asyncio.to_thread(assemble)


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


def _digest(value: object) -> str:
    return hashlib.sha256(lossless_json.dumps(value, option=orjson.OPT_SORT_KEYS)).hexdigest()
