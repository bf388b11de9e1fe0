"""Send the site's report to the hub when the link comes up, and every few seconds after that."""

import asyncio
from functools import lru_cache
from typing import Final

import structlog

from molecule.cluster.state.entry_changes import EntryResult
from molecule.hybrid.deployment import site_policy
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.monitoring.outcomes import RecentOutcomes
from molecule.hybrid.monitoring.report_builder import build_report
from molecule.model.errors import MoleculeError
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.hybrid.report import SEND_REPORT, SendReport, SiteReport
from molecule.node.clocks.cluster_clock import wall_ms

_log = structlog.get_logger()

_EVERY_S: Final = 3.0
_POLL_S: Final = 0.2


class Reporter:
    """The reporting of a site's leader."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._settings = context.residency.settings
        self._is_shared = lru_cache(maxsize=1_024)(context.residency.includes)
        self._outcomes: RecentOutcomes | None = None
        self._queues = context.declared_queues()
        self._is_listening = False
        self._acknowledged: SiteReport | None = None

    async def run(self) -> None:
        """Report until cancelled."""
        context = self._context
        if not self._is_listening:
            # Registered here, so that a cluster that is not a site pays nothing per entry.
            context.replica.add_listener(self._observe)
            self._is_listening = True
        try:
            while True:
                # The counts of one policy may include environments that the next one hides.
                self._settings = context.residency.settings
                self._is_shared.cache_clear()
                self._outcomes = outcomes = RecentOutcomes(self._is_shared)
                await self._load(outcomes)
                await self._report_regularly(outcomes)
        finally:
            self._outcomes = None

    async def _load(self, outcomes: RecentOutcomes) -> None:
        try:
            await outcomes.load(self._context.store, now_ms=self._now_ms())
        except MoleculeError as error:
            # A site with a full or failing disk must still report.
            _log.warning("site_history_not_counted", reason=error.message)

    def _observe(self, result: EntryResult) -> None:
        if self._outcomes is not None:
            self._outcomes.observe(result)

    def _now_ms(self) -> int:
        return max(wall_ms(), self._context.state().time_ms)

    def _is_policy_current(self) -> bool:
        return self._settings is self._context.residency.settings

    async def _report_regularly(self, outcomes: RecentOutcomes) -> None:
        links, clock = self._context.calls.links, asyncio.get_running_loop().time
        while self._is_policy_current():
            link = links.get(HUB)
            if link is None:
                outcomes.expire(now_ms=self._now_ms())
            else:
                await self._send(outcomes)
            due_s = clock() + _EVERY_S
            while links.get(HUB) is link and clock() < due_s:
                if not self._is_policy_current():
                    return
                await asyncio.sleep(_POLL_S)

    async def _send(self, outcomes: RecentOutcomes) -> None:
        context = self._context
        report = await build_report(
            context.state(),
            outcomes,
            settings=context.residency.settings,
            is_shared=self._is_shared,
            declared=await self._queues.names(),
            voters=context.voters(),
            disks=context.disks(),
            trust=site_policy.trust(context.state(), context.residency, context.config.security),
            now_ms=self._now_ms(),
        )
        if not self._is_policy_current():
            return
        is_unchanged, self._acknowledged = report == self._acknowledged, None
        try:
            if (is_unchanged and await self._call(None)) or await self._call(report):
                self._acknowledged = report
        except MoleculeError as error:
            _log.info("site_report_not_sent", reason=error.message)

    async def _call(self, report: SiteReport | None) -> bool:
        request = SendReport(clock_ms=self._now_ms(), report=report)
        return (await self._context.calls.call(HUB, SEND_REPORT, request)).has_report
