"""Keep each site's latest report on the hub's leader.

Reports are in memory, so that hundreds of sites barely write to the log. One is also written to a
record when its link comes up or drops, and every ten minutes, so that the next leader knows the
last report of a site that stays offline.
"""

import asyncio
from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

import structlog

from molecule.access.policy import Actor
from molecule.cluster.state.records.access import VALUE_BYTES_MAX
from molecule.hybrid.records import SITES
from molecule.model.codec import lossless_json
from molecule.model.errors import MoleculeError
from molecule.model.hybrid.report import ReportReceipt, SendReport, SiteReport
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_SWEEP_S: Final = 0.5
_STORE_EVERY_MS: Final = 600_000
_STORE_SPACING_MS: Final = 3_000
"""The least time between two writes for a site, whose link may be flapping."""
_BATCH: Final = 10
_WITHIN_S: Final = 10.0
_REPORT_BYTES_MAX: Final = VALUE_BYTES_MAX - 1_024


@dataclass(frozen=True, slots=True)
class ReceivedReport:
    """A site's report, with the time of its arrival on both clocks."""

    enrolment: str
    received_at_ms: int
    site_clock_ms: int
    report: dict[str, Any] = field(default_factory=dict)
    """A `SiteReport` as JSON values, which cost the garbage collector less than models."""
    certificate_expires_at_ms: int = 0
    """Kept with the report, because a new leader never sees an offline site's certificate."""


SITE_REPORTS: Final = RecordKind("site_report", ReceivedReport)


@dataclass(frozen=True, slots=True)
class _Write:
    at_ms: int
    was_connected: bool


class ReportStore:
    """The latest report of each site."""

    def __init__(
        self,
        records: RecordStore,
        *,
        stored_names: Callable[[], list[str]],
        connected: Container[str],
        certificate_expiry: Callable[[str], int],
        actor: Actor,
        now_ms: Callable[[], int],
    ) -> None:
        self._records, self._stored_names = records, stored_names
        self._connected, self._certificate_expiry = connected, certificate_expiry
        self._actor, self._now_ms = actor, now_ms
        self._latest: dict[str, ReceivedReport] = {}
        self._received: set[str] = set()
        """The sites that have sent this leader a full report. Only those can be confirmed."""
        self._writes: dict[str, _Write] = {}

    async def receive(self, site: str, request: SendReport) -> ReportReceipt:
        """Keep a report, or note that the previous one is still current."""
        record = self._records.all(SITES).get(site)
        if request.report is not None:
            report = request.report.model_dump(mode="json")
        elif site in self._received and (previous := self.latest(site)):
            report = previous.report
        else:
            return ReportReceipt(has_report=False)
        if record is not None:
            self._latest[site] = ReceivedReport(
                record.enrolment,
                self._now_ms(),
                request.clock_ms,
                report,
                self._certificate_expiry(site),
            )
            self._received.add(site)
        return ReportReceipt(has_report=record is not None)

    def latest(self, site: str) -> ReceivedReport | None:
        """Return the last report of the site's current enrolment."""
        latest = self._latest.get(site)
        if latest is None and (stored := self._records.get(SITE_REPORTS, site)):
            # Validation adds the fields that the release which stored the report did not have.
            report = SiteReport.model_validate(stored.report).model_dump(mode="json")
            latest = self._latest[site] = replace(stored, report=report)
        record = self._records.all(SITES).get(site)
        return latest if latest and record and latest.enrolment == record.enrolment else None

    async def run(self) -> None:
        """Write and delete the records, until cancelled."""
        try:
            while True:
                await asyncio.sleep(_SWEEP_S)
                try:
                    await self.sweep()
                except MoleculeError as error:
                    _log.info("site_reports_not_stored", reason=error.message)
        finally:
            # Another leader may receive newer reports.
            self._latest.clear()
            self._received.clear()
            self._writes.clear()

    async def sweep(self) -> None:
        """Delete the reports of removed sites, and write one batch of those that are due."""
        sites, now_ms = self._records.all(SITES), self._now_ms()
        for site in self._latest.keys() - sites.keys():
            del self._latest[site]
            self._received.discard(site)
            self._writes.pop(site, None)
        changes: list[c.AccessChange] = [
            SITE_REPORTS.delete(site) for site in self._stored_names() if site not in sites
        ]
        # A dropped link comes first, because its report will not be sent again.
        due = sorted(
            (site in self._connected, site) for site in self._received if self._is_due(site, now_ms)
        )[:_BATCH]
        for _, site in due:
            latest = self._latest[site]
            changes.append(SITE_REPORTS.put(site, replace(latest, report=_fit(latest.report))))
            await asyncio.sleep(0)
        if changes:
            await self._records.commit(self._actor, changes, within_s=_WITHIN_S)
        self._writes.update((site, _Write(now_ms, is_connected)) for is_connected, site in due)

    def _is_due(self, site: str, now_ms: int) -> bool:
        last = self._writes.get(site)
        if last is None:
            return True
        has_news = self._latest[site].received_at_ms > last.at_ms
        is_connected = site in self._connected
        if is_connected and last.was_connected:
            return has_news and now_ms - last.at_ms >= _STORE_EVERY_MS
        has_changed = has_news or (last.was_connected and not is_connected)
        return has_changed and now_ms - last.at_ms >= _STORE_SPACING_MS


def _fit(report: Mapping[str, Any]) -> dict[str, Any]:
    """Return the report, with its largest lists shortened until it fits in a record."""
    fitted = dict(report)
    while len(lossless_json.dumps(fitted)) > _REPORT_BYTES_MAX:
        lists = ("processes", "executions", "alerts", "outboxes", "environments", "nodes")
        largest = max(lists, key=lambda name: len(lossless_json.dumps(fitted[name])))
        fitted[largest] = fitted[largest][: len(fitted[largest]) // 2]
    fitted["processes_omitted"] = min(
        report["processes_omitted"] + len(report["processes"]) - len(fitted["processes"]), 2**53 - 1
    )
    return fitted
