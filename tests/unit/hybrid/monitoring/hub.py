"""A hub's report store on a state machine, with a clock and links that the test controls."""

from molecule.access.policy import ADMIN
from molecule.cluster.state.command_outcome import Applied
from molecule.hybrid.link.status import LinkStatus
from molecule.hybrid.monitoring.leader_queries import link_view
from molecule.hybrid.monitoring.report_store import SITE_REPORTS, ReportStore
from molecule.hybrid.monitoring.site_views import Site
from molecule.hybrid.records import SITES, SiteRecord
from molecule.model.hybrid.report import SendReport, SiteReport
from molecule.node.access.records.record_store import RecordStore
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import NOW_MS, Replica


class Hub(RecordStore):
    def __init__(self, *sites):
        self.replica, self.now_ms, self.commits = Replica(), NOW_MS, 0
        super().__init__(lambda: self.replica.state, None, lambda: self.now_ms)
        self.connected = set(sites)
        self.change(*(SITES.put(site, SiteRecord(enrolment="1")) for site in sites))
        self.fail_over()

    def fail_over(self):
        self.reports = ReportStore(
            self,
            stored_names=lambda: list(self.all(SITE_REPORTS)),
            connected=self.connected,
            certificate_expiry=lambda _site: 0,
            actor=ADMIN,
            now_ms=lambda: self.now_ms,
        )

    def change(self, *changes):
        outcome = self.replica.say(change_access=wire.ChangeAccess(changes=changes))
        assert isinstance(outcome, Applied), outcome

    async def commit(self, _actor, changes, *, within_s):
        self.commits += 1
        self.change(*changes)

    async def receive(self, site, clock_ms=NOW_MS, **fields):
        """Receive a report, or without fields the confirmation of the previous one."""
        report = SiteReport.model_validate(fields) if fields else None
        receipt = await self.reports.receive(site, SendReport(clock_ms=clock_ms, report=report))
        return receipt.has_report

    def site(self, name, **status):
        link = LinkStatus(connected=name in self.connected, **status)
        return Site(
            name=name,
            labels={},
            link=link_view(link, is_enrolled=True, now_ms=self.now_ms),
            received=self.reports.latest(name),
            now_ms=self.now_ms,
        )
