"""On a hub, offer the bundle to the sites of each stage, and serve its parts."""

import asyncio
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final

import structlog

from molecule.hybrid.deployment import rollout_stages
from molecule.hybrid.deployment.rollout_stages import Halt, Rollout, SiteProgress, SiteState
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import ONLY
from molecule.hybrid.records import SITES
from molecule.hybrid.upgrades.bundle_store import BundleStore
from molecule.model.errors import MoleculeError
from molecule.model.hybrid import upgrades
from molecule.model.hybrid.link_call_types import BinaryMessage, LinkMessage
from molecule.model.hybrid.upgrades import Offer, PartRequest, SiteStatus, UpgradeOrder
from molecule.node.access.records.record_store import RecordKind
from molecule.node.access.records.site_attachment_records import Attachment
from molecule.node.clocks.cluster_clock import wall_ms

_log = structlog.get_logger()

_ROUND_S: Final = 1.0
_OFFER_SPACING_S: Final = 0.02
_ERROR_LENGTH_MAX: Final = 1000
_ROLLOUT_STATES: Final[dict[str, SiteState]] = {
    "upgraded": "deployed",
    "refused": "refused",
    "offline": "unknown",
}


@dataclass(frozen=True, slots=True)
class SiteUpgrade:
    """The hub's latest upgrade of sites."""

    order: UpgradeOrder
    sites: dict[str, int]
    """The stage of each site that matched at the start."""
    soak_ms: int
    rollout: Rollout
    failure: str = ""
    is_complete: bool = False


SITE_UPGRADES: Final = RecordKind("site_upgrade", SiteUpgrade)


@dataclass(frozen=True, slots=True)
class Observation:
    """A site's last status, and the time at which it arrived."""

    status: SiteStatus
    at_ms: int = 0


def advance(upgrade: SiteUpgrade, seen: dict[str, Observation], now_ms: int) -> SiteUpgrade:
    """Return the upgrade after it has failed, completed or moved through its stages."""
    if upgrade.rollout.has_failed:
        return upgrade
    progress = []
    for site, stage in upgrade.sites.items():
        last = seen.get(site, Observation(SiteStatus(state="offline")))
        if last.status.state == "failed":
            rollout = replace(upgrade.rollout, halt=Halt("failures", site))
            return replace(upgrade, rollout=rollout, failure=last.status.error[:_ERROR_LENGTH_MAX])
        state = _ROLLOUT_STATES.get(last.status.state, "pending")
        progress.append(SiteProgress(site, stage, state, observed_at_ms=last.at_ms))
    timing = Attachment(soak_ms=upgrade.soak_ms)
    return replace(
        upgrade,
        rollout=rollout_stages.advance(upgrade.rollout, timing, progress, now_ms),
        is_complete=all(site.state == "deployed" for site in progress),
    )


class HubRollout:
    """Drives the stored upgrade on the leader, and keeps a copy of its bundle on each voter."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._bundles = BundleStore(Path(context.config.data))
        self._attempt = ""
        self._seen: dict[str, Observation] = {}

    def register(self) -> None:
        """Serve the calls of the sites and of the other voters."""
        calls = self._context.calls
        calls.from_sites.serve(upgrades.FETCH_PART, self._read_for_site, is_paced=True)
        calls.from_voters.serve(upgrades.FETCH_PART, self._read_part)
        calls.from_voters.serve(upgrades.STORE_PART, self._store_part)
        calls.from_voters.serve(upgrades.READ_OBSERVATIONS, self._observations)

    async def lead(self) -> None:
        """Advance the upgrade until cancelled."""
        self._attempt = ""
        while True:
            await self.step()
            await asyncio.sleep(_ROUND_S)

    async def mirror(self) -> None:
        """Copy the leader's bundle, so that the upgrade survives a failover."""
        fetch = partial(self._context.calls.call_leader, upgrades.FETCH_PART)
        while True:
            upgrade = self._upgrade()
            if upgrade and not upgrade.is_complete and self._context.epoch() is None:
                await asyncio.to_thread(self._bundles.keep_only, upgrade.order.bundle.sha256)
                while await self._bundles.fetch_part(upgrade.order.bundle, fetch):
                    pass
            await asyncio.sleep(_ROUND_S)

    async def step(self) -> None:
        """Make one offer to each site whose stage has started, and store the result."""
        records, stored = self._context.records, self._upgrade()
        if stored is None or stored.is_complete:
            return
        version = records.version(SITE_UPGRADES, ONLY)
        if stored.order.attempt != self._attempt:
            self._attempt, self._seen = stored.order.attempt, {}
        sites = {site: stage for site, stage in stored.sites.items() if site in records.all(SITES)}
        offer = Offer(order=stored.order, may_start=stored.rollout.halt is None)
        async with asyncio.TaskGroup() as group:
            for site, stage in sites.items():
                if stage <= stored.rollout.stage and self._upgrade() is stored:
                    group.create_task(self._offer(site, offer))
                    await asyncio.sleep(_OFFER_SPACING_S)
        upgrade = advance(replace(stored, sites=sites), self._seen, wall_ms())
        if upgrade != stored:
            await commit(self._context, SITE_UPGRADES.put(ONLY, upgrade, expected=version))
            if halt := upgrade.rollout.halt:
                _log.warning("site_upgrade_halted", site=halt.site, cause=halt.cause)

    async def _offer(self, site: str, offer: Offer) -> None:
        try:
            status = await self._context.calls.call(site, upgrades.OFFER_UPGRADE, offer)
        except MoleculeError as error:
            # The old observation keeps its time, so it cannot end a soak.
            if site in self._seen and self._seen[site].status.state == "upgraded":
                return
            status = SiteStatus(state="offline", error=error.message)
        self._seen[site] = Observation(status, wall_ms())

    def _upgrade(self) -> SiteUpgrade | None:
        return self._context.records.all(SITE_UPGRADES).get(ONLY)

    async def _read_for_site(self, site: str, request: PartRequest) -> BinaryMessage:
        upgrade = self._upgrade()
        if upgrade and site in upgrade.sites and upgrade.order.bundle.sha256 == request.sha256:
            return await self._read_part(site, request)
        return BinaryMessage()

    async def _read_part(self, _caller: str, request: PartRequest) -> BinaryMessage:
        return await asyncio.to_thread(self._bundles.read, request)

    async def _store_part(self, _voter: str, part: upgrades.UploadedPart) -> upgrades.Received:
        upgrade = self._upgrade()
        in_use = upgrade.order.bundle.sha256 if upgrade else ""
        await asyncio.to_thread(self._bundles.keep_only, part.sha256, in_use)
        received_bytes = await asyncio.to_thread(
            self._bundles.append, part.sha256, part.size_bytes, part.offset, part.body
        )
        return upgrades.Received(received_bytes=received_bytes)

    async def _observations(self, _voter: str, _request: LinkMessage) -> upgrades.Observations:
        upgrade = self._upgrade()
        seen = self._seen if upgrade and upgrade.order.attempt == self._attempt else {}
        return upgrades.Observations(
            sites={site: each.status for site, each in seen.items()},
            has_bundle=upgrade is not None and self._bundles.has(upgrade.order.bundle.sha256),
        )
