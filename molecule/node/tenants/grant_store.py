"""Store what each environment may reach, and find what a deployment would add to that.

Invariant: only an administrator adds a place. Anyone may bind an unused credential to one.
"""

import asyncio
import hashlib
import os
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import batched, product
from pathlib import Path
from typing import Final

import orjson

from molecule.access import policy
from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import outbound_views
from molecule.definition.resources import stored_connections
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.operations.environments import ALLOW_OUTBOUND
from molecule.model.schemas.access.outbound import NewGrant
from molecule.model.settings import outbound_grants
from molecule.model.settings.outbound_grants import RECORDED, Grant, Grants
from molecule.model.settings.outbound_list import ANY_URL, Destination, OutboundList
from molecule.node.access.records.promotion_records import Content
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.tenants.destination_checks import Uses
from molecule.node.tenants.site_destinations import SiteDestinations
from molecule.wire.v1 import commands_pb2 as c

_GRANTS: Final = RecordKind(outbound_grants.RECORD_KIND, Grant)
_GRANTS_RULES: Final = 13
_CHANGES_PER_COMMIT: Final = 500
_LISTED_MAX: Final = 10
_CONNECTION_FILE: Final = b'"connections/'
"""Spares decoding the packages that have no connection."""
_DOWNLOAD: Final = b"http.download"
"""Spares compiling the packages that cannot request a whole URL."""

type _Use = tuple[Destination, str, str]
"""A destination, the credential that goes there if any, and the site whose settings name it."""


@dataclass(frozen=True, slots=True)
class Additions:
    """The grants that a deployment needs and its environment lacks."""

    grants: tuple[Grant, ...] = ()
    needs_administrator: bool = False
    has_connections: bool = False


def is_administrator(actor: Actor) -> bool:
    """Return whether the actor administers this cluster, which a user of its hub never does."""
    return actor.kind is not ActorKind.HUB and _has_permission(actor)


def _has_permission(actor: Actor) -> bool:
    # A site's policy never lets a hub's user change its lists, so only the hub's roles count.
    unlimited = replace(actor, limits=()) if actor.kind is ActorKind.HUB else actor
    return policy.allows(replace(unlimited, owner=None), ALLOW_OUTBOUND.permission) and (
        actor.owner is None or _has_permission(actor.owner)
    )


def describe(grants: Sequence[Grant]) -> str:
    """Name the first few grants, for a message."""
    more = f", and {len(grants) - _LISTED_MAX} more" if len(grants) > _LISTED_MAX else ""
    return ", ".join(f"the {grant.label}" for grant in grants[:_LISTED_MAX]) + more


@dataclass(frozen=True, slots=True)
class GrantStore:
    """Reads and changes the grants of all environments."""

    records: RecordStore
    state: Callable[[], ClusterState]
    sources: SourceQueries
    trusts_hub: bool = False

    @property
    def can_store(self) -> bool:
        """Whether the upgrade is finalized, so that every node knows grants."""
        return self.state().rules_version >= _GRANTS_RULES

    def trusts_hub_in(self, environment: str) -> bool:
        """Return whether this site leaves grants to its hub. An allow list then limits the hub."""
        return self.trusts_hub or bool(outbound_views.stored_list(self.state(), environment))

    def may_grant(self, actor: Actor, environment: str) -> bool:
        """Return whether the actor's deployments and drafts need no earlier grant."""
        if actor.kind is not ActorKind.HUB:
            return is_administrator(actor)
        # A rollout has no limits, and has passed the hub's own check of grants.
        return self.trusts_hub_in(environment) and (not actor.limits or _has_permission(actor))

    async def current(self, environment: str) -> Grants:
        """Return the stored grants or, before there are any, what the environment uses."""
        stored = outbound_views.stored_grants(self.state(), environment)
        return Grants(stored if RECORDED in stored else await self._in_use(environment))

    async def additions(
        self,
        actor: Actor,
        content: Content,
        packages: Collection[bytes],
        settings: bytes,
        files: Mapping[str, bytes],
        *,
        stated: bytes | None = None,
    ) -> Additions:
        """Return what a change needs. `packages` are its new versions, and `settings` its own.

        An administrator also grants the connections in `files` that no process uses yet. With
        `stated`, the part of the settings that they wrote, they grant only what follows from that.
        """
        environment = content.environment
        may_grant = self.may_grant(actor, environment)
        current = await self.sources.settings(environment)
        settings = settings if content.changes_settings else current
        is_redirected = content.changes_settings and _addresses(settings) != _addresses(current)
        if is_redirected:
            # New settings also redirect the versions that stay active or are still running.
            replaced = {
                item.process for item in content.processes if item.version != item.previous_version
            }
            packages = [*packages, *await self._packages(environment, without=replaced)]
        elif not packages:
            return Additions()
        named = {
            path: text.decode("utf-8-sig", errors="replace")
            for path, text in (files if may_grant else {}).items()
            if path.startswith(("connections/", "connectors/"))
        }
        uses = await self._uses(packages, settings, named, with_stored=is_redirected)
        granted = await self.current(environment)
        missing = [use async for use in in_slices(uses) if not granted.covers(*use)]
        state = self.state()
        stored = outbound_views.stored_list(state, environment)
        listed = OutboundList.decode(stored) if stored else None
        bindings = outbound_views.binding_policy(state, environment)

        def is_permitted(destination: Destination, credential: str, site: str) -> bool:
            if credential:  # A binding, if there is one, has its own check.
                is_bound = bindings.binding(credential) is not None
                return is_bound or granted.may_send(credential, destination, site)
            if destination.kind == "store":
                return False
            return listed is not None and listed.refusal(destination) is None

        unapproved = {use for use in missing if not is_permitted(*use)}
        if unapproved and may_grant:
            if stated in (None, settings):
                unapproved.clear()
            else:
                unapproved -= {*await self._uses(packages, stated or b"", named, with_stored=True)}
        return Additions(
            tuple(sorted({Grant.of(*use) for use in missing})),
            needs_administrator=bool(unapproved),
            has_connections=bool(uses or orjson.loads(settings or b"{}").get("connections")),
        )

    async def add(
        self, actor: Actor, environment: str, grants: Iterable[Grant], *, within_s: float
    ) -> None:
        """Store grants. The first time, also store what the environment already uses."""
        if not self.can_store:
            return  # An active version counts as granted until then.
        stored = outbound_views.stored_grants(self.state(), environment)
        if RECORDED not in stored:
            grants = (*grants, *await self._in_use(environment), RECORDED)
        new = [grant for grant in dict.fromkeys(grants) if grant not in stored]
        await self._commit(actor, [_put(environment, grant) for grant in new], within_s)

    async def withdraw_unused(self, actor: Actor, environment: str, *, within_s: float) -> None:
        """Leave the environment with exactly the granted places that it uses now."""
        if not self.can_store or not (
            stored := outbound_views.stored_grants(self.state(), environment)
        ):
            return
        granted, uses = Grants(stored), await self._active_uses(environment)
        kept = {
            RECORDED,
            *await asyncio.to_thread(lambda: [Grant.of(*u) for u in uses if _reaches(granted, u)]),
        }
        changes = [_put(environment, grant) for grant in sorted(kept - stored)]
        changes += (_GRANTS.delete(_name(environment, grant)) for grant in sorted(stored - kept))
        await self._commit(actor, changes, within_s)

    async def shared_places(self) -> list[tuple[str, str, str]]:
        """Return each pair of environments with each place that both are granted."""
        names = list(self.state().environments)
        return outbound_grants.shared_places({name: await self.current(name) for name in names})

    async def with_sharers(
        self, actor: Actor, environment: str, grants: Collection[Grant]
    ) -> list[NewGrant]:
        """Describe new grants. An administrator also learns of other environments' places."""
        sharers: dict[str, list[str]] = {grant.label: [] for grant in grants}
        others = self.state().environments if grants and is_administrator(actor) else ()
        for other in sorted({*others} - {environment}):
            pair = {environment: Grants(grants), other: await self.current(other)}
            for *_, label in outbound_grants.shared_places(pair):
                sharers.setdefault(label, []).append(other)
        return [NewGrant(place=label, shared_with=names) for label, names in sharers.items()]

    async def _commit(self, actor: Actor, changes: list[c.AccessChange], within_s: float) -> None:
        for batch in batched(changes, _CHANGES_PER_COMMIT, strict=False):
            await self.records.commit(actor, batch, within_s=within_s, is_repeatable=True)

    async def _in_use(self, environment: str) -> list[Grant]:
        return [Grant.of(*use) for use in await self._active_uses(environment)]

    async def _active_uses(self, environment: str) -> list[_Use]:
        if environment not in self.state().environments:
            return []
        packages, settings = (
            await self._packages(environment),
            await self.sources.settings(environment),
        )
        return await self._uses(packages, settings, {}, with_stored=True)

    async def _packages(self, environment: str, without: Collection[str] = ()) -> list[bytes]:
        """Return the active versions, and those of unfinished executions."""
        state = self.state()
        active = (each for each in state.deployed_in(environment) if each.process not in without)
        names = {(each.process, each.version) for each in active} | {
            (each.process, each.version)
            for each in state.executions.values()
            if each.environment == environment
        }
        versions = [state.versions[name] for name in sorted(names) if name in state.versions]
        return [await self.sources.package(v) async for v in in_slices(versions)]

    async def _uses(
        self,
        packages: Collection[bytes],
        settings: bytes,
        files: Mapping[str, str],
        *,
        with_stored: bool,
    ) -> list[_Use]:
        """List the uses here and at each site. `with_stored` adds what the settings hold alone."""
        if not settings:
            return []
        parsed = orjson.loads(settings)
        packages = [each for each in packages if _CONNECTION_FILE in each]
        stored = {**(stored_connections.files_in(parsed) if with_stored else {}), **files}
        if not packages and not stored:
            return []
        sites = ["", *(n for n, own in parsed.get("sites", {}).items() if own.get("connections"))]
        unused = orjson.dumps({"files": stored})
        resolved = await SiteDestinations.load(self.sources, [*packages, unused], parsed, sites)
        found = [(site, resolved.of_connections(site)) async for site in in_slices(sites)]
        if with_stored and parsed.get("routes"):
            found += [(site, await resolved.uses(site, ())) for site in sites]
        for package, site in product((each for each in packages if _DOWNLOAD in each), sites):
            receivers = await resolved.receivers(site, package)
            found.append((site, Uses(tuple(one for one in receivers if one[1] == ANY_URL))))
        # A version of an earlier release may open only as a whole, after its migration.
        if whole := [each for each in packages if not resolved.is_valid_somewhere(each)]:
            found.append(("", await Uses.of_packages(self.sources, whole, settings)))
        uses: dict[_Use, None] = {}
        async for site, each in in_slices(sorted(found, key=lambda item: item[0])):
            pairs = [(place, "") for _, place in each.destinations if place.kind != "site"]
            pairs += ((place, credential) for _, credential, place in each.credentials)
            for place, credential in pairs:
                if (place, credential, "") not in uses:
                    uses[place, credential, "" if site == HUB else site] = None
        return list(uses)


def _reaches(granted: Grants, use: _Use) -> bool:
    """Return whether a use is granted. An exact grant of a link would also grant its target."""
    destination, _, site = use
    if destination.kind != "file" or site or Grant.of(*use) in granted.all:
        return granted.covers(*use)
    path = Path(os.path.realpath(destination.name))
    return granted.covers(*use) and any(
        path.is_relative_to(os.path.realpath(each)) for each in granted.paths()
    )


def _addresses(settings: bytes) -> dict[str, object]:
    """Return the settings without the sections that cannot name a destination."""
    parsed: dict[str, object] = orjson.loads(settings or b"{}")
    return {name: section for name, section in parsed.items() if name not in ("values", "triggers")}


def _name(environment: str, grant: Grant) -> str:
    return f"{environment}/{hashlib.sha256(orjson.dumps(grant)).hexdigest()[:32]}"


def _put(environment: str, grant: Grant) -> c.AccessChange:
    return _GRANTS.put(_name(environment, grant), grant)
