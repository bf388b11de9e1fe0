"""Keep every site at its desired state, on the hub's leader.

The reconciler is level-triggered: it compares states and remembers no pending work. A site is
compared when its link opens, when its desired state changes, and at intervals.
"""

import asyncio
import contextlib
import time
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

import structlog

from molecule.cluster.state.cluster_state import Deployment
from molecule.hybrid.deployment import releases, rollout_stages
from molecule.hybrid.deployment.desired_state import AttachedEnvironment
from molecule.hybrid.deployment.rollout_stages import ROLLOUTS
from molecule.hybrid.deployment.site_credentials import CredentialIndex
from molecule.hybrid.deployment.site_sync import SiteSync
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.records import SITES, SiteRecord
from molecule.hybrid.recovery.guard import RecoveryGuard
from molecule.model.errors import Conflict, MoleculeError
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.clocks.cluster_clock import wall_ms

_log = structlog.get_logger()

_TICK_S: Final = 0.1
_INTERVAL_S: Final = 10.0
_WATCH_INTERVAL_S: Final = 1.0
"""The interval for a site on which a rollout is waiting."""
_SYNCS_MAX: Final = 64
_STARTS_PER_TICK_MAX: Final = 32


@dataclass(slots=True)
class _Site:
    sync: SiteSync
    guard: RecoveryGuard
    link: object = None
    due_at_s: float = 0.0
    is_running: bool = False


class Reconciler:
    """Advances the rollouts, and synchronizes the connected sites."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self.credentials = CredentialIndex(context)
        self.environments: dict[str, AttachedEnvironment] = {}
        self.refreshed_index = -1
        """The log index that `environments` reflects, or -1 while this node does not lead."""
        self._sites: dict[str, _Site] = {}
        self._site_records: Mapping[str, SiteRecord] = {}

    async def run(self) -> None:
        """Reconcile until cancelled."""
        try:
            async with asyncio.TaskGroup() as group:
                while True:
                    await self._refresh()
                    for environment in list(self.environments.values()):
                        await self._advance(environment)
                    for site in self._due_sites():
                        self._sites[site].is_running = True
                        group.create_task(self._synchronize(site, self._sites[site]))
                        await asyncio.sleep(0)  # Spreads out the requests, and so their replies.
                    await asyncio.sleep(_TICK_S)
        finally:
            self.environments, self._sites, self._site_records = {}, {}, {}
            self.refreshed_index = -1

    async def _refresh(self) -> None:
        """Derive the desired state from the replicated state, and mark the affected sites."""
        context = self._context
        state = context.state()
        index = state.index
        if index == self.refreshed_index:
            return
        await self._refresh_sites()
        deployments: dict[str, list[Deployment]] = defaultdict(list)
        for deployment in state.deployments.values() if self.environments else ():
            if deployment.environment in self.environments and not deployment.is_deleted:
                deployments[deployment.environment].append(deployment)
        with_new_credentials = self.credentials.refresh()
        for name, environment in self.environments.items():
            if name in with_new_credentials:
                self._mark(environment.stages)
            if releases.release_id(state, name, deployments[name]) != environment.release_id:
                try:
                    environment.release = await releases.load(context, name) or environment.release
                except MoleculeError as error:
                    _log.warning("release_unreadable", environment=name, reason=error.message)
        self.refreshed_index = index

    async def _refresh_sites(self) -> None:
        records = self._context.records
        attachments, sites = records.all(ATTACHMENTS), records.all(SITES)
        for name in self.environments.keys() - attachments.keys():
            self._mark(self.environments.pop(name).stages)
        for name, attachment in attachments.items():
            known = self.environments.get(name)
            if known and known.attachment is attachment and sites is self._site_records:
                continue
            environment = known or AttachedEnvironment(name, attachment)
            members = {
                site: attachment.stage_of(site, record.labels)
                for site, record in sites.items()
                if attachment.includes(site, record.labels)
            }
            self._mark(site for site, _ in members.items() ^ environment.stages.items())
            # A site may have left and returned since the last refresh, and missed a pause.
            is_new = attachment is not environment.attachment
            earlier = self._site_records
            self._mark(site for site in members if is_new or sites[site] is not earlier.get(site))
            for site in environment.observations.keys() - members.keys():
                del environment.observations[site]
            environment.attachment, environment.stages = attachment, members
            self.environments[name] = environment
            await asyncio.sleep(0)
        self._site_records = sites

    async def _advance(self, environment: AttachedEnvironment) -> None:
        """Store the next state of an environment's rollout, if it differs."""
        records, name = self._context.records, environment.name
        if environment.release is None:
            return
        stored, now_ms = records.all(ROLLOUTS).get(name), wall_ms()
        rollout = rollout_stages.start(
            stored,
            environment.release.id,
            environment.attachment,
            now_ms,
            environment.release.parts,
        )
        if not rollout.is_in_last_stage or rollout.halt or _has_refusal(environment):
            progress = [environment.progress(site) for site in environment.stages]
            rollout = rollout_stages.advance(rollout, environment.attachment, progress, now_ms)
            await asyncio.sleep(0)
        if records.all(ROLLOUTS).get(name) is not stored:
            return  # An operator has just resumed it.
        if rollout != stored:
            change = ROLLOUTS.put(name, rollout, expected=records.version(ROLLOUTS, name))
            try:
                await commit(self._context, change)
            except Conflict:
                return
            if rollout.halt and (stored is None or stored.halt != rollout.halt):
                halt = rollout.halt
                _log.warning("rollout_halted", environment=name, site=halt.site, cause=halt.cause)
        if rollout != environment.rollout:
            environment.rollout = rollout
            self._mark(environment.stages)

    def _mark(self, sites: Iterable[str]) -> None:
        for site in sites:
            if site in self._sites:
                self._sites[site].due_at_s = 0.0

    def _due_sites(self) -> list[str]:
        """Return the connected sites to synchronize now, longest overdue first."""
        links, now_s, due = self._context.calls.links, time.monotonic(), []
        for name in self._sites.keys() - links.keys():
            if not self._sites[name].is_running:
                del self._sites[name]
        for name, link in links.items():
            if name not in self._context.records.all(SITES):
                continue
            if (site := self._sites.get(name)) is None:
                guard = RecoveryGuard(self._context, name)
                sync = SiteSync(self._context, self.credentials, name, guard.screen)
                site = self._sites[name] = _Site(sync, guard)
            if site.is_running:
                continue
            if site.link is not link:
                site.link, site.due_at_s = link, 0.0
                site.sync.forget_attempts()
                site.guard.forget()
            if site.due_at_s <= now_s or site.sync.is_retry_due():
                due.append((site.due_at_s, name))
        free = _SYNCS_MAX - sum(site.is_running for site in self._sites.values())
        return [name for _, name in sorted(due)[: min(free, _STARTS_PER_TICK_MAX)]]

    async def _synchronize(self, name: str, site: _Site) -> None:
        environments = [each for each in self.environments.values() if name in each.stages]
        is_watched = any(each.is_watching(name) or each.is_held(name) for each in environments)
        site.due_at_s = time.monotonic() + (_WATCH_INTERVAL_S if is_watched else _INTERVAL_S)
        # The rollout shows the error, and the site is compared again at the next interval.
        with contextlib.suppress(MoleculeError):
            if await site.sync.run(environments):
                # Confirm the change, after the sites that have not received it yet.
                site.due_at_s = min(site.due_at_s, time.monotonic())
            elif site.guard.has_holds:
                site.due_at_s = min(site.due_at_s, time.monotonic() + _WATCH_INTERVAL_S)
            elif not environments and site.due_at_s:
                site.due_at_s = float("inf")
        site.is_running = False


def _has_refusal(environment: AttachedEnvironment) -> bool:
    return any(seen.state == "refused" for seen in environment.observations.values())
