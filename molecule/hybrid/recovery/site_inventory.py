"""Tell the hub what hubs have deployed to this site, and store the hub's revisions.

Invariant: a site returns files and settings only to the enrolment that sent them.
"""

import hashlib
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import Final

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.credential import Credential, CredentialName
from molecule.definition.package import as_stored
from molecule.definition.resources import stored_connections
from molecule.hybrid.deployment import held_triggers, site_policy
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.records import UPLINK, UPLINK_NAME
from molecule.model.codec import lossless_json
from molecule.model.hybrid import recovery
from molecule.model.hybrid.deployment import Active, Problem, Wanted
from molecule.model.hybrid.recovery import (
    FetchReply,
    FetchRequest,
    InspectReply,
    InspectRequest,
    Inventory,
    StoredCredential,
)
from molecule.model.naming.credential_references import is_name
from molecule.node.access.records.record_store import RecordKind
from molecule.node.access.records.site_attachment_records import MANAGED, is_from_hub, is_managed


@dataclass(frozen=True, slots=True)
class Delivery:
    """The hub's stamp of a credential, and the version under which this site stored it."""

    stamp: str
    version: int


DELIVERIES: Final = RecordKind("hub_credential", Delivery)
_REVISIONS: Final = RecordKind("hub_revision", str)


def alias(credential: Credential) -> str:
    """Return what the hub calls a credential whose name it may not learn."""
    return f"{recovery.UNNAMED}{credential.version}"


def binding_digest(destinations: Iterable[str] | None) -> str:
    """Return a value that identifies a binding without naming its destinations."""
    if destinations is None:
        return ""
    return hashlib.sha256(orjson.dumps(sorted(destinations))).hexdigest()[:16]


def is_from_this_hub(state: ClusterState, actor: str, at_ms: int) -> bool:
    """Return whether a change came from the hub of the site's present enrolment."""
    uplink = state.access.get(UPLINK.name, UPLINK_NAME)
    return is_from_hub(actor) and uplink is not None and at_ms >= uplink.changed_at_ms


class SiteInventory:
    """Answers the hub's questions on the leader of a site."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._used: dict[str, tuple[tuple[str, ...], set[str]]] = {}

    def register(self) -> None:
        """Serve the hub's calls."""
        self._context.calls.from_hub.serve(recovery.INSPECT, self._inspect)
        self._context.calls.from_hub.serve(recovery.FETCH, self._fetch)

    def refusal(self, environment: str, wanted: Wanted) -> Problem | None:
        """Refuse a hub that has not issued the site's revision."""
        stored = self._context.records.get(_REVISIONS, environment)
        if not stored or recovery.covers(wanted.revision, stored):
            return None
        message = f"the site has changes to {environment} that the hub has not compared yet"
        return Problem(code=recovery.HUB_BEHIND, message=message, is_temporary=True)

    async def follow(self, environment: str, wanted: Wanted) -> None:
        """Store the hub's revision, which must happen before the site acts on it."""
        stored = self._context.records.get(_REVISIONS, environment)
        if wanted.revision and wanted.revision != stored:
            await commit(self._context, _REVISIONS.put(environment, wanted.revision))

    async def used_credentials(self, environment: str) -> set[str]:
        """Return the credentials that a hub's deployment refers to."""
        state = self._context.state()
        settings = state.environments.get(environment)
        if settings is None or not is_from_hub(settings.actor):
            return set()
        deployed = (settings.digest, *(each.version for each in state.deployed_in(environment)))
        cached = self._used.get(environment)
        if cached is None or cached[0] != deployed:
            cached = deployed, await self._context.bindings().deployed_names(environment)
            self._used[environment] = cached
        return cached[1]

    async def missing_credentials(self, environment: str) -> list[str]:
        """Return the credentials that a hub's deployment refers to, and that are not set."""
        used = await self.used_credentials(environment)
        return unset(self._context.state(), environment, used)

    async def _inspect(self, _hub: str, request: InspectRequest) -> InspectReply:
        context, state = self._context, self._context.state()
        managed = [name for name in context.records.all(MANAGED) if is_managed(state, name)]
        return InspectReply(
            environments={
                name: await self._inventory(name, request.environments.get(name, ()))
                for name in {*managed, *request.environments}
                if site_policy.ownership_refusal(state, context.residency, name) is None
            }
        )

    async def _inventory(self, environment: str, named: Collection[str]) -> Inventory:
        context, state = self._context, self._context.state()
        settings, active = state.environments.get(environment), state.deployed_in(environment)
        delivered = {
            name.name: each
            for name, each in state.credentials.items()
            if name.environment == environment and is_from_hub(each.actor)
        }
        used = await self.used_credentials(environment) if delivered else set()
        bound = context.bindings().policy(environment).stored.from_hub
        credentials, bindings = {}, {}
        for name, each in delivered.items():
            is_shared = (
                name in named
                or name in used
                or is_from_this_hub(state, each.actor, each.set_at_ms)
                or context.residency.shares("structure", environment)
            )
            shown = name if is_shared else alias(each)
            delivery = context.records.get(DELIVERIES, f"{environment}/{name}")
            stamp = delivery.stamp if delivery and delivery.version == each.version else ""
            credentials[shown] = StoredCredential(stamp=stamp, is_used=name in used)
            bindings[shown] = binding_digest(bound.get(name))
        return Inventory(
            revision=context.records.get(_REVISIONS, environment) or "",
            settings=settings.digest if settings and is_from_hub(settings.actor) else "",
            processes={
                each.process: Active(version=each.version, trigger_on=each.trigger_on)
                for each in active
            },
            held=tuple(each.process for each in held_triggers.undecided(state, environment)),
            credentials=credentials,
            local_credentials=tuple(
                name
                for name in named
                if CredentialName(environment, name) in state.credentials and name not in delivered
            ),
            bindings=bindings,
        )

    async def _fetch(self, _hub: str, request: FetchRequest) -> FetchReply:
        context, state, environment = self._context, self._context.state(), request.environment
        settings = state.environments.get(environment)
        if settings is None or site_policy.ownership_refusal(state, context.residency, environment):
            return FetchReply(is_withheld=True)
        active = [one for one in state.deployed_in(environment) if one.process in request.processes]
        changes = [(each.actor, each.activated_at_ms) for each in active]
        if request.with_settings:
            changes.append((settings.actor, settings.put_at_ms))
        if not all(is_from_this_hub(state, *change) for change in changes):
            return FetchReply(is_withheld=True)
        versions = [state.versions[each.process, each.version] for each in active]
        content: dict[str, object] = {}
        if request.with_settings:
            stored = lossless_json.loads_stored(await context.sources.settings(environment))
            content["settings"] = stored_connections.without_files(stored)
        content["packages"] = {
            str(each.process): as_stored(await context.sources.package(each)).decode()
            for each in versions
        }
        return FetchReply(body=lossless_json.dumps(content))


def unset(state: ClusterState, environment: str, references: Iterable[str]) -> list[str]:
    """Return the names among these references for which the cluster has no credential."""
    names = {reference for reference in references if is_name(reference)}
    return sorted(name for name in names if (environment, name) not in state.credentials)
